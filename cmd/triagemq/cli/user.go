package cli

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/triagemq/triagemq/transport/text"
)

func userCommand() Command {
	return Command{
		Name: "user", Args: "COMMAND", Summary: "list, set and delete users",
		Commands: []Command{
			list("users", "list users", false, column{"NAME", "name"}, column{"TAGS", "tags"}),
			{Name: "set", Args: "USER --new-password-file FILE|- [flags]", Summary: "add a user, or give him another password and other tags", Run: setUser,
				Help:    "Adds a user, or replaces his password and, with --tags, his tags. He may use a virtual host once triagemq permission set has given him permissions there.",
				Example: "triagemq user set ann --tags monitoring --new-password-file -\ntriagemq permission set ann --vhost /shop --configure '' --write ''"},
			removal("delete", "delete a user, and close his connections", "USER", "%s is deleted"),
		},
	}
}

func setUser(in *Invocation) error {
	v := in.newVerb()
	file := v.fs.String("new-password-file", "", "`FILE` whose first line is his password, or - for standard input")
	tags, given := "", false
	v.fs.Func("tags", "`tags`, separated by commas: administrator, monitoring, policymaker, management; '' for an application. Without it a user keeps those he has", func(value string) error {
		tags, given = value, true
		return nil
	})
	words, err := v.open(1)
	if err != nil {
		return err
	}
	for tag := range strings.SplitSeq(tags, ",") {
		if tag = strings.TrimSpace(tag); tag != "" && !slices.Contains([]string{"administrator", "monitoring", "policymaker", "management"}, tag) {
			return UsageErrorf("--tags %s: want administrator, monitoring, policymaker or management, separated by commas", tags)
		}
	}
	password, err := firstLine(in, *file)
	if err != nil {
		return UsageErrorf("--new-password-file %s: %w", *file, err)
	}
	if !given { // a new password must not cost the only administrator his tag
		if tags, err = v.tagsOf(words[0]); err != nil {
			return err
		}
	}
	return v.do(http.MethodPut, apiPath("users", words[0]), map[string]string{"password": password, "tags": tags}, "%s may log in", words[0])
}

// tagsOf returns a user's tags with commas between them; none where there is no such user.
func (v *verb) tagsOf(name string) (string, error) {
	var user struct{ Tags []string }
	err := v.Get(v.in.Context, apiPath("users", name), &user)
	var answer *AnswerError
	if errors.As(err, &answer) && answer.Status == http.StatusNotFound {
		return "", nil
	}
	return strings.Join(user.Tags, ","), err
}

// firstLine reads the first line of a file, or of standard input.
func firstLine(in *Invocation, file string) (string, error) {
	if file == "-" && isTerminal(in.Stdin) {
		fmt.Fprint(in.Stderr, "Password (it can be seen): ")
		line, err := bufio.NewReader(in.Stdin).ReadString('\n')
		return strings.TrimRight(line, "\r\n"), err
	}
	b, err := readAll(in, file)
	if err != nil {
		return "", err
	}
	line, _, _ := strings.Cut(string(b), "\n")
	if line = strings.TrimRight(line, "\r"); line == "" {
		return "", fmt.Errorf("want a line that is not empty")
	}
	return line, nil
}

// readAll reads a text as people save it.
func readAll(in *Invocation, file string) ([]byte, error) {
	b, err := readBytes(in, file)
	if err != nil {
		return nil, err
	}
	return text.UTF8(b)
}

// readBytes reads a file as it is; - is standard input.
func readBytes(in *Invocation, file string) ([]byte, error) {
	if file == "-" {
		return io.ReadAll(in.Stdin)
	}
	return os.ReadFile(file)
}

func permissionCommand() Command {
	return Command{
		Name: "permission", Args: "COMMAND", Summary: "list, set and clear what users may do in virtual hosts",
		Commands: []Command{
			list("permissions", "list permissions", false, column{"USER", "user"}, column{"VHOST", "vhost"}, column{"CONFIGURE", "configure"}, column{"WRITE", "write"}, column{"READ", "read"}),
			{Name: "set", Args: "USER [flags]", Summary: "give a user permissions in a virtual host", Example: "triagemq permission set worker --configure '' --write '' --read '^jobs'", Run: func(in *Invocation) error {
				v := in.newVerb()
				var vhost string
				addVHost(v.fs, &vhost)
				body := map[string]*string{}
				for _, what := range []string{"configure", "write", "read"} {
					body[what] = v.fs.String(what, ".*", "regular `expression`: the queues and exchanges that he may "+what)
				}
				words, err := v.open(1)
				if err != nil {
					return err
				}
				return v.do(http.MethodPut, apiPath("permissions", vhost, words[0]), body, "%s may use %s", words[0], vhost)
			}},
			{Name: "clear", Args: "USER [flags]", Summary: "take a user's permissions in a virtual host away", Run: func(in *Invocation) error {
				v := in.newVerb()
				var vhost string
				addVHost(v.fs, &vhost)
				words, err := v.open(1)
				if err != nil {
					return err
				}
				v.missing = "%s has no permissions in %s"
				return v.do(http.MethodDelete, apiPath("permissions", vhost, words[0]), nil, "%s may no longer use %s", words[0], vhost)
			}},
		},
	}
}

func vhostCommand() Command {
	return Command{
		Name: "vhost", Args: "COMMAND", Summary: "list, add and delete virtual hosts",
		Commands: []Command{
			list("vhosts", "list virtual hosts", false, column{"NAME", "name"}, column{"MESSAGES", "messages"}, column{"DESCRIPTION", "description"}),
			{Name: "add", Args: "NAME [flags]", Summary: "add a virtual host; you get all permissions in it", Run: func(in *Invocation) error {
				v := in.newVerb()
				description := v.fs.String("description", "", "`text` for people")
				words, err := v.open(1)
				if err != nil {
					return err
				}
				return v.do(http.MethodPut, apiPath("vhosts", words[0]), map[string]string{"description": *description}, "%s is there", words[0])
			}},
			removal("delete", "delete a virtual host with its queues and all their messages", "VHOST", "%s is deleted"),
		},
	}
}

// importBound is for tens of thousands of queues.
const importBound = 10 * time.Minute

func definitionsCommand() Command {
	return Command{
		Name: "definitions", Args: "COMMAND", Summary: "export and import users, virtual hosts, queues, exchanges, bindings and policies, in RabbitMQ's format",
		Commands: []Command{
			{Name: "export", Args: "[flags]", Summary: "print the definitions", Example: "triagemq definitions export >definitions.json", Run: func(in *Invocation) error {
				v := in.newVerb()
				if _, err := v.open(0); err != nil {
					return err
				}
				var definitions json.RawMessage
				if err := v.Get(in.Context, apiPath("definitions"), &definitions); err != nil {
					return err
				}
				return PrintJSON(in.Stdout, definitions)
			}},
			{Name: "import", Args: "FILE|- [flags]", Summary: "add definitions to those that are there", Example: "triagemq definitions import definitions.json", Run: func(in *Invocation) error {
				v := in.newVerb()
				words, err := v.open(1)
				if err != nil {
					return err
				}
				b, err := readAll(in, words[0])
				if err != nil {
					return UsageErrorf("%s: %w", words[0], err)
				}
				if !json.Valid(b) {
					return UsageErrorf("%s: want JSON", words[0])
				}
				ctx, cancel := context.WithTimeout(in.Context, importBound)
				defer cancel()
				v.in.Context = ctx
				return v.do(http.MethodPost, apiPath("definitions"), json.RawMessage(b), "The definitions of %s are in", words[0])
			}},
		},
	}
}
