package cli

import (
	"flag"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/cmd/triagemq/internal/suggest"
)

// commandAliases maps the name of a command to other words that run it. A key that includes the
// group applies only to that group. This matters for destructive verbs: "policy clear" deletes a
// policy, but "queue clear" must not delete a queue.
var commandAliases = map[string][]string{
	"list":   {"ls"},
	"show":   {"get", "info", "describe", "inspect"},
	"add":    {"create", "declare", "new"},
	"set":    {"add", "create", "declare", "new", "put", "update"},
	"delete": {"rm", "remove", "del"},
	"clear":  {"delete", "rm", "remove", "del", "unset"},

	"access-key create":      {"add", "new"},
	"access-key revoke":      {"delete", "rm", "remove", "del"},
	"binding add":            {"bind"},
	"binding delete":         {"unbind"},
	"cluster members":        {"list", "ls", "nodes"},
	"connection close":       {"delete", "rm", "remove", "del", "kill"},
	"consumer release":       {"cancel"},
	"dead delete":            {"purge"},
	"dead replay":            {"retry", "requeue"},
	"job find":               {"search", "lookup"},
	"job run-again":          {"rerun"},
	"job types":              {"stats"},
	"message delete":         {"purge"},
	"message move":           {"mv"},
	"operator-policy delete": {"clear", "unset"},
	"node list":              {"status"},
	"parameter delete":       {"clear", "unset"},
	"permission clear":       {"revoke"},
	"permission set":         {"grant"},
	"policy delete":          {"clear", "unset"},
	"queue purge":            {"clear", "empty"},
	"queue resume":           {"unpause"},
	"schedule resume":        {"unpause"},
	"schedule run":           {"trigger"},
	"stream browse":          {"messages"},
	"offset reset":           {"set"},
	"triagemq batch":         {"batches"},
	"triagemq schedule":      {"cron"},
	"triagemq dead":          {"dlq", "dead-letter", "dead-letters"},
	"triagemq parameter":     {"global-parameter", "global-parameters"},
}

// commandHints maps the singular of a noun that is not a top-level command to the commands that
// manage such objects.
var commandHints = map[string]string{
	"topic": `Kafka topics are streams. Run "triagemq stream list" to list them. ` +
		`SNS topics are exchanges of type x-sns-topic. Run "triagemq exchange list" to list those`,
	"subscription": `SNS subscriptions are bindings. Run "triagemq binding list" to list them`,
}

// commandHint says what to use instead of a word that is not a command of the group, or returns "".
func (in *Invocation) commandHint(word string) string {
	jobVerbs := []string{"delete", "hurry", "retry", "status"}
	switch {
	case in.Path == in.root.Name():
		return commandHints[strings.TrimSuffix(word, "s")]
	case in.Command.Name == "job" && slices.Contains(jobVerbs, word):
		return `Run "triagemq job find ID" to see a job's state and the commands that fit it`
	}
	return ""
}

// flagAliases maps the name of a flag to its one-letter form. The -p is rabbitmqctl's.
var flagAliases = map[string]string{"vhost": "p", "yes": "y"}

// subcommand returns the subcommand that a word names, or nil. In a group, the word may also be an
// alias or a plural.
func (c *Command) subcommand(word string) *Command {
	i := slices.IndexFunc(c.Commands, func(sub Command) bool { return sub.Name == word })
	if i < 0 && c.Run == nil { // for other commands, the word may be an argument
		i = slices.IndexFunc(c.Commands, func(sub Command) bool { return slices.Contains(c.aliasesOf(&sub), word) })
	}
	if i < 0 {
		return nil
	}
	return &c.Commands[i]
}

// aliasesOf returns the other words that run a subcommand of c.
func (c *Command) aliasesOf(sub *Command) []string {
	aliases := c.listedAliasesOf(sub)
	if len(sub.Commands) == 0 {
		return aliases
	}
	if stem, ok := strings.CutSuffix(sub.Name, "y"); ok {
		return append(aliases, stem+"ies")
	}
	return append(aliases, sub.Name+"s")
}

// listedAliasesOf is aliasesOf without the plural of a group, which is not always a word.
func (c *Command) listedAliasesOf(sub *Command) []string {
	return slices.Concat(commandAliases[sub.Name], commandAliases[c.Name+" "+sub.Name])
}

// resolveAliases returns the arguments with each alias replaced by the name of its command.
func resolveAliases(c *Command, args []string) []string {
	args = slices.Clone(args)
	words := args
	if isCompletion(args) && len(args) > 1 {
		words = args[1 : len(args)-1] // the last word is still being typed
	}
	for i, word := range words {
		if word == "help" && c.Run == nil {
			continue
		}
		if c = c.subcommand(word); c == nil {
			break
		}
		words[i] = c.Name
	}
	return args
}

// similarCommands returns the commands below a group that the user may have meant by the words, the
// first of which names no command.
func (c *Command) similarCommands(words []string) (similar []string) {
	// The verb comes first in rabbitmqctl (list_queues) and in rabbitmqadmin (list queues).
	verb, noun, joined := strings.Cut(words[0], "_")
	if !joined && len(words) > 1 {
		noun = words[1]
	}
	for _, pair := range [][2]string{{noun, verb}, {verb, noun}} {
		if group := c.subcommand(strings.ReplaceAll(pair[0], "_", "-")); group != nil {
			if sub := group.subcommand(pair[1]); sub != nil {
				return []string{group.Name + " " + sub.Name}
			}
		}
	}
	var names []string
	for _, group := range c.Commands {
		names = append(names, group.Name)
		if sub := group.subcommand(words[0]); sub != nil {
			similar = append(similar, group.Name+" "+sub.Name)
		}
	}
	if len(similar) > 0 && len(similar) <= suggestionsMax {
		return similar
	}
	return similarNames(words[0], names)
}

const suggestionsMax = 3

// similarNames returns the names that begin with the word, or else those that differ least from it.
func similarNames(word string, names []string) (similar []string) {
	word = strings.ToLower(word)
	least := min(2, len(word)/2) // any two short words are only two edits apart
	for _, name := range names {
		distance := suggest.Distance(word, name)
		if len(word) > 1 && strings.HasPrefix(name, word) {
			distance = 0
		}
		if distance < least {
			least, similar = distance, nil
		}
		if distance == least {
			similar = append(similar, name)
		}
	}
	return similar[:min(len(similar), suggestionsMax)]
}

// similarFlags returns the flags of fs that the user may have meant by an unknown name.
func similarFlags(fs *flag.FlagSet, name string) []string {
	var names []string
	fs.VisitAll(func(f *flag.Flag) { names = append(names, f.Name) })
	similar := similarNames(name, names)
	for i := range similar {
		similar[i] = "--" + similar[i]
	}
	return similar
}

// didYouMean formats suggestions to follow an unknown word in an error.
func didYouMean(similar []string) string {
	if len(similar) == 0 {
		return ""
	}
	return " (did you mean " + strings.Join(similar, " or ") + "?)"
}
