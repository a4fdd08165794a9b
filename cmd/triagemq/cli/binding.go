package cli

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"reflect"
	"slices"

	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
)

func bindingCommand() Command {
	const args = "EXCHANGE QUEUE [--key KEY] [flags]"
	return Command{
		Name: "binding", Args: "COMMAND", Summary: "list, create and delete bindings",
		Commands: []Command{
			listCommand("bindings", "list bindings", true, column{"EXCHANGE", "source"}, column{"DESTINATION", "destination"}, column{"KIND", "destination_type"}, column{"VHOST", "vhost"}, column{"KEY", "routing_key"}, column{"ARGUMENTS", "arguments"}),
			{Name: "add", Args: args, Summary: "bind a queue or an exchange to an exchange", Run: addBinding,
				Example: `triagemq binding add orders emails --key 'order.*.paid'
triagemq binding add orders archive --to-exchange --key '#'
triagemq binding add amq.headers reports --arguments '{"x-match": "all", "format": "pdf"}'`},
			{Name: "delete", Args: args, Summary: "delete a binding", Run: deleteBinding,
				Help:    "Deletes a binding. If several bindings have the same key, select one with --arguments.",
				Example: "triagemq binding delete orders emails --key 'order.*.paid'"},
		},
	}
}

// bindingSpec is the binding that a command line describes.
type bindingSpec struct {
	*apiCommand
	vhost, source, destination, key string
	kind                            string // of the destination: "queue" or "exchange"
	arguments                       json.RawMessage
}

func parseBinding(in *Invocation) (*bindingSpec, error) {
	b := &bindingSpec{apiCommand: in.newAPICommand(), kind: "queue"}
	addVHostFlag(b.fs, &b.vhost)
	b.fs.StringVar(&b.key, "key", "", "binding `key`; a pattern for a topic exchange, or a weight such as 1 for a consistent hash exchange")
	toExchange := b.fs.Bool("to-exchange", false, "the second name is an exchange instead of a queue")
	jsonFlag(b.fs, &b.arguments, "arguments", "binding arguments as a JSON `object`, such as the headers that a headers exchange matches")
	b.arguments = nil // to recognize an absent flag
	words, err := b.open(2)
	if err != nil {
		return nil, err
	}
	if b.source, b.destination = words[0], words[1]; *toExchange {
		b.kind = "exchange"
	}
	return b, nil
}

func (b *bindingSpec) path() string {
	return api.Path("bindings", b.vhost, "e", b.source, b.kind[:1], b.destination)
}

func addBinding(in *Invocation) error {
	b, err := parseBinding(in)
	if err != nil {
		return err
	}
	body := map[string]any{"routing_key": b.key}
	if b.arguments != nil {
		body["arguments"] = b.arguments
	}
	err = b.do(http.MethodPost, b.path(), body, resultTexts{
		done:    fmt.Sprintf("Bound %s %s to exchange %s.", b.kind, b.destination, b.source),
		missing: fmt.Sprintf("exchange %q or %s %q does not exist in virtual host %q", b.source, b.kind, b.destination, b.vhost),
	})
	if isNotFound(err) && b.kind == "queue" && b.Get(in.Context, api.Path("exchanges", b.vhost, b.destination), nil) == nil {
		return fmt.Errorf("%w. To bind the exchange %q, add --to-exchange", err, b.destination)
	}
	return err
}

type bindingInfo struct {
	Key        string         `json:"routing_key"`
	Arguments  map[string]any `json:"arguments"`
	Properties string         `json:"properties_key"`
}

func deleteBinding(in *Invocation) error {
	b, err := parseBinding(in)
	if err != nil {
		return err
	}
	var found []bindingInfo
	if err := b.Get(in.Context, b.path(), &found); err != nil {
		return err
	}
	found = slices.DeleteFunc(found, func(each bindingInfo) bool { return each.Key != b.key })
	// Without --arguments, the key is enough if only one binding has it. Among several, the
	// command means the one that has no arguments.
	withKey := len(found)
	if b.arguments != nil || withKey > 1 {
		var wanted map[string]any
		_ = json.Unmarshal(b.arguments, &wanted) // jsonFlag has checked the value, if there is one
		found = slices.DeleteFunc(found, func(each bindingInfo) bool {
			return len(each.Arguments)+len(wanted) > 0 && !reflect.DeepEqual(each.Arguments, wanted)
		})
	}
	const hint = "Run \"triagemq binding list\" to see the bindings"
	switch {
	case len(found) == 0 && withKey > 1 && b.arguments == nil:
		return api.Refusal("bad_request", "%d bindings have this key, so select one with --arguments. %s", withKey, hint)
	case len(found) == 0:
		return api.Refusal("not_found", "the binding does not exist. %s", hint)
	}
	return b.do(http.MethodDelete, b.path()+"/"+url.PathEscape(found[0].Properties), nil, resultTexts{
		done: fmt.Sprintf("Deleted the binding of %s %s to exchange %s.", b.kind, b.destination, b.source),
	})
}
