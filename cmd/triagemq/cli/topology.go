package cli

import (
	"encoding/json"
	"net/http"
)

func exchangeCommand() Command {
	return Command{
		Name: "exchange", Args: "COMMAND", Summary: "list, add and delete exchanges",
		Commands: []Command{
			list("exchanges", "list exchanges", true, column{"NAME", "name"}, column{"VHOST", "vhost"}, column{"TYPE", "type"}, column{"DURABLE", "durable"}, column{"INTERNAL", "internal"}, column{"DELAYED", "messages_delayed"}, column{"ARGUMENTS", "arguments"}),
			{Name: "add", Args: "NAME [--type TYPE] [flags]", Summary: "add an exchange", Example: "triagemq exchange add orders --type topic", Run: func(in *Invocation) error {
				v := in.newVerb()
				var vhost string
				var arguments json.RawMessage
				addVHost(v.fs, &vhost)
				kind := v.fs.String("type", "direct", "`type`: direct, fanout, topic, headers or x-delayed-message")
				jsonFlag(v.fs, &arguments, "arguments", "arguments, a JSON `object`")
				words, err := v.open(1)
				if err != nil {
					return err
				}
				if err := checkArguments(arguments, exchangeArguments); err != nil {
					return err
				}
				return v.do(http.MethodPut, apiPath("exchanges", vhost, words[0]), map[string]any{"type": *kind, "durable": true, "arguments": arguments}, "%s is there", words[0])
			}},
			removal("delete", "delete an exchange, its bindings, and the delayed messages in it", "EXCHANGE", "%s is deleted"),
		},
	}
}

func bindingCommand() Command {
	bind := func(in *Invocation) error {
		v := in.newVerb()
		var vhost string
		addVHost(v.fs, &vhost)
		key := v.fs.String("key", "", "routing `key`, or the pattern of a topic exchange")
		words, err := v.open(2)
		if err != nil {
			return err
		}
		path := apiPath("bindings", vhost, "e", words[0], "q", words[1])
		if in.Command.Name == "add" {
			return v.do(http.MethodPost, path, map[string]any{"routing_key": *key}, "%s gets what %s has for it", words[1], words[0])
		}
		var bindings []struct {
			Key        string `json:"routing_key"`
			Properties string `json:"properties_key"`
		}
		if err := v.Get(in.Context, path, &bindings); err != nil {
			return err
		}
		for _, b := range bindings {
			if b.Key == *key {
				return v.do(http.MethodDelete, path+"/"+b.Properties, nil, "%s gets no more from %s by this key", words[1], words[0])
			}
		}
		return &Error{Refused, &AnswerError{Name: "not_found", Reason: "there is no such binding: triagemq binding list"}}
	}
	return Command{
		Name: "binding", Args: "COMMAND", Summary: "list, add and delete bindings of queues to exchanges",
		Commands: []Command{
			list("bindings", "list bindings", true, column{"EXCHANGE", "source"}, column{"TO", "destination"}, column{"KIND", "destination_type"}, column{"VHOST", "vhost"}, column{"KEY", "routing_key"}, column{"ARGUMENTS", "arguments"}),
			{Name: "add", Args: "EXCHANGE QUEUE [--key KEY] [flags]", Summary: "bind a queue to an exchange", Run: bind, Example: "triagemq binding add orders emails --key 'order.*.paid'"},
			{Name: "delete", Args: "EXCHANGE QUEUE [--key KEY] [flags]", Summary: "delete a binding", Run: bind, Example: "triagemq binding delete orders emails --key 'order.*.paid'"},
		},
	}
}

func connectionCommand() Command {
	return Command{
		Name: "connection", Args: "COMMAND", Summary: "list and close clients' connections",
		Commands: []Command{
			list("connections", "list connections", false, column{"NAME", "name"}, column{"USER", "user"}, column{"VHOST", "vhost"}, column{"NODE", "node"}, column{"CHANNELS", "channels"}, column{"STATE", "state"}),
			removal("close", "close a connection; what its consumers hold returns to the queues", "CONNECTION", "%s is closed"),
		},
	}
}

func consumerCommand() Command {
	return Command{
		Name: "consumer", Args: "COMMAND", Summary: "list consumers, give back what one holds",
		Commands: []Command{
			list("consumers", "list consumers", true, column{"QUEUE", "queue"}, column{"TAG", "consumer_tag"}, column{"ACTIVE", "active"}, column{"PREFETCH", "prefetch_count"}, column{"CHANNEL", "channel_details"}),
			releaseCommand(),
		},
	}
}

func policyCommand() Command {
	return Command{
		Name: "policy", Args: "COMMAND", Summary: "list, set and delete policies, which give many queues one rule",
		Commands: []Command{
			list("policies", "list policies", true, column{"NAME", "name"}, column{"VHOST", "vhost"}, column{"PATTERN", "pattern"}, column{"APPLY TO", "apply-to"}, column{"PRIORITY", "priority"}, column{"DEFINITION", "definition"}),
			{Name: "set", Args: "NAME --pattern REGEX --definition JSON [flags]", Summary: "set a policy", Example: `triagemq policy set limits --pattern '^jobs\.' --apply-to queues --definition '{"max-length": 100000, "overflow": "reject-publish"}'`, Run: func(in *Invocation) error {
				v := in.newVerb()
				var vhost string
				var definition json.RawMessage
				addVHost(v.fs, &vhost)
				pattern := v.fs.String("pattern", "", "regular `expression` that names of queues or exchanges match")
				to := v.fs.String("apply-to", "all", "all, queues, classic_queues, quorum_queues or exchanges (`which`)")
				priority := v.fs.Int("priority", 0, "of several policies that match, the one with the highest `number` holds")
				jsonFlag(v.fs, &definition, "definition", "what holds, a JSON `object`: {\"message-ttl\": 60000}")
				words, err := v.open(1)
				if err != nil {
					return err
				}
				body := map[string]any{"pattern": *pattern, "definition": definition, "apply-to": *to, "priority": *priority}
				return v.do(http.MethodPut, apiPath("policies", vhost, words[0]), body, "%s holds", words[0])
			}},
			removal("delete", "delete a policy", "POLICY", "%s is deleted"),
		},
	}
}
