package cli

import (
	"flag"
	"slices"
)

// Description is what help knows about a command. The reference pages are generated from it.
type Description struct {
	Path    string // such as "triagemq job find"
	Command *Command
	Text    string   // the help text and the details
	Aliases []string // the other words for the last word of Path, apart from a group's plural
	// Flags has the command's own flags. There is one group without a title, unless the command has
	// FlagGroups.
	Flags           []FlagGroup
	ConnectionFlags []FlagDescription
}

// FlagGroup is a list of flags under one heading.
type FlagGroup struct {
	Title string
	Flags []FlagDescription
}

// FlagDescription is what help shows for a flag.
type FlagDescription struct {
	Name    string // without dashes
	Letter  string // the one-letter form, or ""
	Value   string // the name of its value, such as "duration", or "" for a switch
	Usage   string
	Default string // "" if the default is empty, zero or false
}

// Describe returns the descriptions of all commands below root. Each is followed by those of its
// subcommands. They do not depend on the environment.
func Describe(root Command) []Description {
	in := Invocation{Path: root.Name, Command: &root, Getenv: func(string) string { return "" }}
	return in.describeSubcommands()
}

func (in Invocation) describeSubcommands() (all []Description) {
	for i := range in.Command.Commands {
		sub := in
		sub.Command = &in.Command.Commands[i]
		sub.Path += " " + sub.Command.Name
		d := Description{
			Path: sub.Path, Command: sub.Command, Text: asSentence(sub.Command.fullText()),
			Aliases: in.Command.workingAliases(sub.Command),
		}
		if sub.Command.Run != nil {
			fs, client := sub.declaredFlags()
			own, connection := describeFlags(fs, client != nil)
			d.Flags, d.ConnectionFlags = sub.Command.groupFlags(own), connection
		}
		all = append(all, d)
		all = append(all, sub.describeSubcommands()...)
	}
	return all
}

// workingAliases returns the aliases of a subcommand that no other subcommand of c takes.
func (c *Command) workingAliases(sub *Command) []string {
	return slices.DeleteFunc(c.listedAliasesOf(sub), func(word string) bool { return c.subcommand(word) != sub })
}

// describeFlags returns the flags of fs by name. The connection flags are separate if the command
// connects to a cluster.
func describeFlags(fs *flag.FlagSet, connects bool) (own, connection []FlagDescription) {
	fs.VisitAll(func(f *flag.Flag) {
		d := FlagDescription{Name: f.Name, Letter: flagAliases[f.Name]}
		d.Value, d.Usage = flag.UnquoteUsage(f)
		if !slices.Contains([]string{"0", "0s", "false"}, f.DefValue) {
			d.Default = f.DefValue
		}
		if connects && clientFlagNames[f.Name] {
			connection = append(connection, d)
		} else {
			own = append(own, d)
		}
	})
	return own, connection
}

// groupFlags divides flags among the command's FlagGroups. Those that no group names come last,
// without a title.
func (c *Command) groupFlags(all []FlagDescription) (groups []FlagGroup) {
	rest := slices.Clone(all)
	for _, declared := range c.FlagGroups {
		group := FlagGroup{Title: declared.Title}
		for _, name := range declared.Names {
			i := slices.IndexFunc(rest, func(f FlagDescription) bool { return f.Name == name })
			if i >= 0 {
				group.Flags = append(group.Flags, rest[i])
				rest = slices.Delete(rest, i, i+1)
			}
		}
		groups = append(groups, group)
	}
	if len(rest) > 0 {
		groups = append(groups, FlagGroup{Flags: rest})
	}
	return groups
}
