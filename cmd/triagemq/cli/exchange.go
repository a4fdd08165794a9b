package cli

import (
	"encoding/json"
	"net/http"

	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
)

func exchangeCommand() Command {
	return Command{
		Name: "exchange", Args: "COMMAND", Summary: "list, show, create and delete exchanges",
		Commands: []Command{
			listCommand("exchanges", "list exchanges", true, column{"NAME", "name"}, column{"VHOST", "vhost"}, column{"TYPE", "type"}, column{"DURABLE", "durable"}, column{"INTERNAL", "internal"}, column{"SCHEDULED", "messages_delayed"}, column{"ARGUMENTS", "arguments"}),
			showCommand("exchange", "EXCHANGE", column{"Exchange", "name"}, column{"Virtual host", "vhost"}, column{"Type", "type"},
				column{"ARN", "arn"},
				column{"Durable", "durable"}, column{"Auto-delete", "auto_delete"}, column{"Internal", "internal"},
				column{"Arguments", "arguments"}, column{"SNS attributes", "attributes"}, column{"Tags", "tags"}, column{"Policy", "policy"}, column{"Scheduled", "messages_delayed"},
				column{"Published/s", "message_stats.publish_in_details.rate"}, column{"Routed/s", "message_stats.publish_out_details.rate"}),
			{Name: "add", Args: "NAME [--type TYPE] [flags]", Summary: "create a durable exchange", Example: "triagemq exchange add orders --type topic", Run: func(in *Invocation) error {
				cmd := in.newAPICommand()
				var vhost string
				var arguments json.RawMessage
				addVHostFlag(cmd.fs, &vhost)
				kind := cmd.fs.String("type", "direct", "exchange `type`: direct, fanout, topic, headers, x-consistent-hash, x-modulus-hash or x-delayed-message")
				internal := cmd.fs.Bool("internal", false, "accept messages only from other exchanges")
				jsonFlag(cmd.fs, &arguments, "arguments", "exchange arguments as a JSON `object`")
				words, err := cmd.open(1)
				if err != nil {
					return err
				}
				if err := checkArguments(arguments, exchangeArguments); err != nil {
					return err
				}
				return cmd.do(http.MethodPut, api.Path("exchanges", vhost, words[0]), map[string]any{"type": *kind, "durable": true, "internal": *internal, "arguments": arguments}, declareTexts("exchange", words[0], vhost))
			}},
			deleteCommand("delete", "exchange", "EXCHANGE", ", its bindings and its delayed messages"),
		},
	}
}
