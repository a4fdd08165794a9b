package cli

import (
	"cmp"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
)

// Objects returns the commands that manage the objects other than queues and messages, such as
// exchanges, connections, users and policies. Each is a thin layer over the management API.
func Objects() []Command {
	return []Command{
		exchangeCommand(), bindingCommand(), connectionCommand(), channelCommand(), consumerCommand(),
		userCommand(), accessKeyCommand(), permissionCommand(), topicPermissionCommand(), vhostCommand(),
		policyCommand(), retriesCommand(), operatorPolicyCommand(), parameterCommand(), definitionsCommand(),
	}
}

// apiCommand holds the flags and the client of a command that makes simple API requests.
type apiCommand struct {
	in     *Invocation
	fs     *flag.FlagSet
	client *api.Options
	*api.Client
}

func (in *Invocation) newAPICommand() *apiCommand {
	fs := in.Flags()
	return &apiCommand{in: in, fs: fs, client: in.ClientFlags(fs)}
}

// open parses exactly argCount positional arguments, returns them, and creates the client.
func (cmd *apiCommand) open(argCount int) (given []string, err error) {
	return cmd.openBetween(argCount, argCount)
}

// openBetween is like open for a command that has optional arguments.
func (cmd *apiCommand) openBetween(minArgs, maxArgs int) (given []string, err error) {
	if given, err = cmd.in.Parse(cmd.fs, minArgs, maxArgs); err == nil {
		cmd.Client, err = cmd.client.Open()
	}
	return given, err
}

// resultTexts holds the sentences with which a command reports the response to its request.
type resultTexts struct {
	done    string
	created string // replaces done if the status is 201; optional
	missing string // replaces the node's generic "not found" error; optional
}

// do sends a request and prints the matching result text.
func (cmd *apiCommand) do(method, path string, body any, o resultTexts) error {
	var b []byte
	if body != nil {
		var err error
		if b, err = json.Marshal(body); err != nil {
			return err
		}
	}
	ctx, cancel := cmd.WithDefaultTimeout(cmd.in.Context)
	defer cancel()
	r, err := cmd.Do(ctx, method, path, b)
	if err != nil {
		return nameMissing(err, o.missing)
	}
	r.Body.Close()
	if r.StatusCode == http.StatusCreated {
		o.done = cmp.Or(o.created, o.done)
	}
	_, err = output.Println(cmd.in.Stdout, o.done)
	return err
}

// nameMissing replaces the text of the node's generic "not found" error, unless missing is empty.
func nameMissing(err error, missing string) error {
	if isGenericNotFound(err) {
		respErr, _ := errors.AsType[*api.ResponseError](err)
		respErr.Reason = cmp.Or(missing, respErr.Reason)
	}
	return err
}

// isGenericNotFound reports whether err is the "not found" error that does not name what is
// missing. A node gives it both for a missing object and for an endpoint that it lacks.
func isGenericNotFound(err error) bool {
	respErr, ok := errors.AsType[*api.ResponseError](err)
	return ok && respErr.Reason == api.NotFoundReason
}

// doesNotExist returns the error text for a missing object. The vhost is empty if the object does
// not belong to a virtual host.
func doesNotExist(noun, name, vhost string) string {
	if vhost == "" {
		return fmt.Sprintf("%s %q does not exist", noun, name)
	}
	return fmt.Sprintf("%s %q does not exist in virtual host %q", noun, name, vhost)
}

// declareTexts returns the result texts for declaring a queue or an exchange.
func declareTexts(noun, name, vhost string) resultTexts {
	return resultTexts{
		created: fmt.Sprintf("Created %s %s.", noun, name),
		done:    fmt.Sprintf("The %s %s already exists.", noun, name),
		missing: doesNotExist("virtual host", vhost, ""),
	}
}

// withArticle returns a noun with "a" or "an".
func withArticle(noun string) string {
	if strings.ContainsAny(noun[:1], "aeio") {
		return "an " + noun
	}
	return "a " + noun
}

// deleteCommand returns a subcommand that deletes or closes an object, after confirmation on a
// terminal. The placeholder stands for the object's name in the usage line, and effects continues
// the sentence "delete a NOUN".
func deleteCommand(name, noun, placeholder, effects string) Command {
	path := resourceByPlaceholder[placeholder]
	perVHost := slices.Contains(vhostResources, path)
	return Command{Name: name, Args: placeholder + " [flags]", Summary: name + " " + withArticle(noun) + effects, Run: func(in *Invocation) error {
		cmd := in.newAPICommand()
		vhost, yes := "", false
		addYesFlag(cmd.fs, &yes)
		if perVHost {
			addVHostFlag(cmd.fs, &vhost)
		}
		words, err := cmd.open(1)
		if err != nil {
			return err
		}
		if path == "policies" || path == "operator-policies" {
			change := recordChange{vhost: vhost, method: http.MethodDelete, path: objectPath(path, vhost, words[0]), deletesMessages: true}
			if _, err := cmd.warnOfLoss(change); err != nil {
				return err
			}
		}
		if err := in.confirm(yes, fmt.Sprintf("This will %s %s %s%s. Continue?", name, noun, words[0], effects)); err != nil {
			return err
		}
		return cmd.do(http.MethodDelete, objectPath(path, vhost, words[0]), nil, resultTexts{
			done: asSentence(name + "d " + noun + " " + words[0] + "."), missing: doesNotExist(noun, words[0], vhost),
		})
	}}
}
