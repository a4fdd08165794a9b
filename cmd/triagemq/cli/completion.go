package cli

import (
	"context"
	"flag"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
	"github.com/triagemq/triagemq/transport/text"
)

// completionTimeout limits how long shell completion waits for names from the cluster.
const completionTimeout = time.Second

// resourceByPlaceholder maps a placeholder to the API resource whose names complete it. A
// placeholder is a word in a usage line (QUEUE), the name of a flag's value in its help (`queue`),
// or the name of the flag itself (--vhost).
var resourceByPlaceholder = map[string]string{
	"QUEUE": "queues", "EXCHANGE": "exchanges", "POLICY": "policies", "VHOST": "vhosts", "USER": "users", "CONNECTION": "connections", "NODE": "nodes",
	"CHANNEL": "channels", "OPERATOR-POLICY": "operator-policies", "PARAMETER": "global-parameters", "SCHEDULE": "schedules",
	"FEED":   "feeds",
	"GROUP":  "groups",
	"STREAM": "queues",

	"TRANSACTIONAL-ID": "transactions",
}

// vhostResources lists the resources that belong to a virtual host.
var vhostResources = []string{"queues", "exchanges", "policies", "operator-policies", "schedules", "feeds", "groups", "transactions"}

// filePlaceholders lists the placeholders that are completed with file names.
var filePlaceholders = []string{"FILE", "FILE|-", "DIR", "DIRECTORY", "FOLDER"}

// CompletionCommand returns the completion command, which prints a shell completion script.
func CompletionCommand() Command {
	return Command{
		Name: "completion", Args: "bash|zsh|fish", Summary: "print a shell completion script", Run: printCompletion,
		Help: "Prints a completion script for bash, zsh or fish. The script completes commands and flags, and the " +
			"names of queues, streams, exchanges, policies, schedules, virtual hosts, users, connections, channels, parameters and nodes.\n\n" +
			"Names are fetched from the cluster at --url or TRIAGEMQ_URL with your login. If the cluster does not " +
			"respond within one second, no names are offered.",
		Example: `# bash, with the package bash-completion
triagemq completion bash | sudo tee /etc/bash_completion.d/triagemq >/dev/null
# zsh: use a directory in $fpath, before compinit runs
triagemq completion zsh >"${fpath[1]}/_triagemq"
# fish
triagemq completion fish >~/.config/fish/completions/triagemq.fish`,
	}
}

func printCompletion(in *Invocation) error {
	words, err := in.Parse(in.Flags(), 1, 1)
	if err != nil {
		return err
	}
	switch words[0] {
	case "bash":
		return in.root.GenBashCompletionV2(output.Data(in.Stdout), true)
	case "zsh":
		return in.root.GenZshCompletion(output.Data(in.Stdout))
	case "fish":
		return in.root.GenFishCompletion(output.Data(in.Stdout), true)
	}
	return exit.UsageErrorf("unsupported shell %q: expected bash, zsh or fish", words[0])
}

// isCompletion reports whether args is a completion request from a shell script.
func isCompletion(args []string) bool {
	return len(args) > 0 && (args[0] == cobra.ShellCompRequestCmd || args[0] == cobra.ShellCompNoDescRequestCmd)
}

// registerCompletions sets the completion functions for a command's arguments and flag values.
func (in Invocation) registerCompletions(cmd *cobra.Command, given *flag.FlagSet, client *api.Options) {
	names := func(word string, args []string) ([]string, cobra.ShellCompDirective) {
		switch {
		case slices.Contains(filePlaceholders, word):
			return nil, cobra.ShellCompDirectiveDefault
		case word == "ORDER":
			return queueOrderNames(), cobra.ShellCompDirectiveNoFileComp
		case word == "POSITION":
			return []string{"first", "last", "next"}, cobra.ShellCompDirectiveNoFileComp
		case strings.Contains(word, "|"):
			return strings.Split(word, "|"), cobra.ShellCompDirectiveNoFileComp
		case word == "CONSUMER-NAME" && len(args) > 0:
			return in.fetchNames(api.Path("streams", given.Lookup("vhost").Value.String(), args[0], "offsets"), false, client), cobra.ShellCompDirectiveNoFileComp
		case resourceByPlaceholder[word] == "" || client == nil:
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return in.fetchNames(namesPath(resourceByPlaceholder[word], given), word == "STREAM", client), cobra.ShellCompDirectiveNoFileComp
	}
	wanted := placeholders(in.Command.Args)
	cmd.ValidArgsFunction = func(_ *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		if len(args) >= len(wanted) {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		found, directive := names(wanted[len(args)], args)
		return withPrefix(found, prefix), directive
	}
	given.VisitAll(func(f *flag.Flag) {
		word, _ := flag.UnquoteUsage(f)
		// The --user flag is the login, so it cannot be completed from the list of users.
		if word = strings.ToUpper(word); resourceByPlaceholder[strings.ToUpper(f.Name)] != "" && f.Name != "user" {
			word = strings.ToUpper(f.Name)
		}
		_ = cmd.RegisterFlagCompletionFunc(f.Name, func(_ *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
			found, directive := names(word, args)
			return withPrefix(found, prefix), directive
		}) // fails only if the flag is registered twice
	})
}

// placeholders returns the words of a usage line that stand for positional arguments.
func placeholders(args string) (words []string) {
	fields := strings.Fields(args)
	for i := 0; i < len(fields); i++ {
		word := strings.Trim(fields[i], "[]…")
		if strings.HasPrefix(word, "--") {
			i++ // skip the flag's value
		} else if word != "flags" {
			words = append(words, word)
		}
	}
	return words
}

func withPrefix(names []string, prefix string) []string {
	return slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, prefix) })
}

// namesPath returns the API path that lists the names of a resource's objects.
func namesPath(resource string, given *flag.FlagSet) string {
	path := api.Path(resource)
	if vhost := given.Lookup("vhost"); vhost != nil && vhost.Value.String() != "" && slices.Contains(vhostResources, resource) {
		path = api.Path(resource, vhost.Value.String())
	}
	return path + "?columns=name,type&disable_stats=true"
}

// fetchNames returns the names of the objects at a path, or nil on any error or timeout.
func (in Invocation) fetchNames(path string, onlyStreams bool, client *api.Options) (names []string) {
	c, err := client.Open()
	if err != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(in.Context, completionTimeout)
	defer cancel()
	var found []struct{ Name, Type string }
	if c.Get(ctx, path, &found) != nil {
		return nil
	}
	for _, each := range found {
		// Omit names that would be escaped, because the result would name a different object.
		if each.Name != "" && text.Escape(each.Name) == each.Name && (!onlyStreams || each.Type == "stream") {
			names = append(names, each.Name)
		}
	}
	return names
}
