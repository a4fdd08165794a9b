package cli

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
	"github.com/triagemq/triagemq/transport/text"
)

func userCommand() Command {
	return Command{
		Name: "user", Args: "COMMAND", Summary: "list, create, update and delete users, and set their limits",
		Commands: []Command{
			listCommand("users", "list users", false, column{"NAME", "name"}, column{"TAGS", "tags"}),
			showCommand("user", "USER", column{"User", "name"}, column{"Tags", "tags"}, column{"Limits", "limits"}),
			{Name: "set", Args: "USER [--new-password-file FILE|- | --no-password] [--tags TAGS] [flags]", Summary: "create a user, or change a user's password or tags", Run: setUser,
				Help: "Creates a user, or changes the password or the tags of an existing user. A new user needs a password, " +
					"or --no-password if it logs in only with tokens or certificates. " +
					"Use \"triagemq permission set\" to give the user access to a virtual host.",
				Example: "triagemq user set ann --tags monitoring --new-password-file -\ntriagemq permission set ann --vhost /shop --configure '' --write ''"},
			deleteCommand("delete", "user", "USER", " and close their connections"),
			limitCommand("user", "USER", "max-channels"),
		},
	}
}

func setUser(in *Invocation) error {
	cmd := in.newAPICommand()
	file := optionalFlag(cmd.fs, "new-password-file", "`FILE` whose first line is the new password, or - for standard input")
	noPassword := cmd.fs.Bool("no-password", false, "give the user no password, so that it can log in only with a token or a certificate")
	tags := optionalFlag(cmd.fs, "tags", "comma-separated `tags`: administrator, monitoring, policymaker, management; '' for none. By default an "+
		"existing user keeps their tags")
	words, err := cmd.open(1)
	if err != nil {
		return err
	}
	if *noPassword && file.given {
		return exit.UsageErrorf("--no-password and --new-password-file cannot be used together")
	}
	setsPassword := file.given || *noPassword
	// An empty file name is usually an unset variable in a script that changes a password.
	if file.value == "" && (file.given || !tags.given && !*noPassword) {
		return exit.UsageErrorf("--new-password-file FILE|- is missing; usage: %s %s", in.Path, in.Command.Args)
	}
	for tag := range strings.SplitSeq(tags.value, ",") {
		if tag = strings.TrimSpace(tag); tag != "" && !slices.Contains([]string{"administrator", "monitoring", "policymaker", "management"}, tag) {
			return exit.UsageErrorf("--tags %s: expected a comma-separated list of administrator, monitoring, policymaker and management", tags.value)
		}
	}
	body := map[string]string{"tags": tags.value}
	if file.given {
		if body["password"], err = firstLine(in, file.value); err != nil {
			return exit.UsageErrorf("--new-password-file %s: %w", file.value, err)
		}
		if strings.TrimSpace(body["password"]) != body["password"] {
			in.warn("the new password starts or ends with white space, which is part of the password")
		}
	}
	if *noPassword {
		body["password_hash"] = ""
	}
	if !setsPassword || !tags.given {
		if err := cmd.keepUserFields(words[0], body, tags.given); err != nil {
			return err
		}
	}
	return cmd.do(http.MethodPut, api.Path("users", words[0]), body, resultTexts{
		created: "Created user " + words[0] + ".", done: "Updated user " + words[0] + ".",
	})
}

// keepUserFields adds a user's current password hash or tags to the body of a request, which
// replaces both. Otherwise a password change could demote the only administrator.
func (cmd *apiCommand) keepUserFields(name string, body map[string]string, keepPassword bool) error {
	var user struct {
		Tags      []string
		Hash      string `json:"password_hash"`
		Algorithm string `json:"hashing_algorithm"`
	}
	err := cmd.Get(cmd.in.Context, api.Path("users", name), &user)
	if keepPassword {
		body["password_hash"], body["hashing_algorithm"] = user.Hash, user.Algorithm
		return nameMissing(err, doesNotExist("user", name, "")+". To create it, add --new-password-file or --no-password")
	}
	body["tags"] = strings.Join(user.Tags, ",")
	if isNotFound(err) {
		return nil
	}
	return err
}

// firstLine reads the first line of a file, or of standard input.
func firstLine(in *Invocation, file string) (string, error) {
	if file == "-" && output.IsTerminal(in.Stdin) {
		output.Printf(in.Stderr, "New password (visible as you type): ")
		line, err := bufio.NewReader(in.Stdin).ReadString('\n')
		return strings.TrimRight(line, "\r\n"), err
	}
	b, err := readText(in, file)
	if err != nil {
		return "", err
	}
	line, _, _ := strings.Cut(string(b), "\n")
	if line = strings.TrimRight(line, "\r"); line == "" {
		return "", fmt.Errorf("the first line is empty")
	}
	return line, nil
}

// readText is like readBytes, but converts the text to UTF-8 without a byte order mark.
func readText(in *Invocation, file string) ([]byte, error) {
	b, err := readBytes(in, file)
	if err != nil {
		return nil, err
	}
	return text.UTF8(b)
}

// readBytes reads a file, or standard input if file is "-".
func readBytes(in *Invocation, file string) ([]byte, error) {
	if file == "-" {
		return io.ReadAll(in.Stdin)
	}
	return os.ReadFile(file)
}
