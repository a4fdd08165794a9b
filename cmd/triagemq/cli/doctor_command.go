package cli

import (
	"cmp"
	"net/url"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// command returns a shell command line that runs a subcommand against the cluster that doctor has
// checked. The arguments are quoted. The flags are not, so they must be constants.
func (d *doctorRun) command(name, vhost string, args []string, flags ...string) string {
	var words, options string
	for _, arg := range args {
		words += " " + output.ShellWord(arg)
	}
	for _, flag := range flags {
		options += " " + flag
	}
	options += vhostSuffix(vhost) + d.connection
	// Quotes do not stop an argument from being parsed as a flag.
	if slices.ContainsFunc(args, func(arg string) bool { return strings.HasPrefix(arg, "-") }) {
		return "triagemq " + name + options + " --" + words
	}
	return "triagemq " + name + words + options
}

// replayCommand returns a shell command line that replays a group of dead letters.
func (d *doctorRun) replayCommand(vhost string, g *schema.DeadGroup) string {
	command := groupReplayCommand(vhost, g) + d.connection
	if word := " " + output.ShellWord(g.Queue); strings.HasPrefix(g.Queue, "-") {
		return strings.Replace(command, word, "", 1) + " --" + word
	}
	return command
}

// connectionFlags returns the connection flags that another command in the same shell needs to
// reach the same cluster. Without --url, it would act on a queue of the same name in the default
// cluster. Passwords are left out, because the output is often shared.
func connectionFlags(o *api.Options, getenv func(string) string) (flags string) {
	add := func(name, value, inherited string) {
		if value != inherited {
			flags += " --" + name + " " + output.ShellWord(value)
		}
	}
	if o.URLs != cmp.Or(getenv("TRIAGEMQ_URL"), api.DefaultURL) {
		add("url", withoutPasswords(o.URLs), "")
	}
	add("user", o.User, getenv("TRIAGEMQ_USER"))
	add("password-file", o.PasswordFile, getenv("TRIAGEMQ_PASSWORD_FILE"))
	add("ca-file", o.CAFile, getenv("TRIAGEMQ_CA_FILE"))
	return flags
}

// withoutPasswords removes the passwords from a comma-separated list of URLs.
func withoutPasswords(list string) string {
	var urls []string
	for given := range strings.SplitSeq(list, ",") {
		u, err := url.Parse(strings.TrimSpace(given))
		if err != nil {
			continue // unreachable: Options.Open has validated the list
		}
		if u.User != nil {
			u.User = url.User(u.User.Username())
		}
		urls = append(urls, u.String())
	}
	return strings.Join(urls, ",")
}
