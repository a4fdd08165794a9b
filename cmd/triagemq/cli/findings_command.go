package cli

import (
	"cmp"
	"net/url"
	"regexp"
	"strings"

	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
)

// commandWords matches the leading lower-case words of a command line, with the space after them.
var commandWords = regexp.MustCompile(`^([a-z][a-z-]* )+`)

// withFlags adds flags, each of which has a space in front, to a command line that a node suggests.
func withFlags(command, flags string) string {
	if !strings.Contains(command, " -- ") {
		return command + flags
	}
	// After "--", they would be arguments.
	words := strings.TrimSuffix(commandWords.FindString(command), " ")
	return words + flags + command[len(words):]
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
	add("token-file", o.TokenFile, getenv("TRIAGEMQ_TOKEN_FILE"))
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
