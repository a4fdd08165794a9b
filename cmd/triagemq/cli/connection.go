package cli

import (
	"fmt"
	"net/http"
	"net/url"

	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
)

func connectionCommand() Command {
	return Command{
		Name: "connection", Args: "COMMAND", Summary: "list, show and close client connections",
		Commands: []Command{
			listCommand("connections", "list connections", true, column{"NAME", "name"}, column{"USER", "user"}, column{"VHOST", "vhost"}, column{"NODE", "node"}, column{"CHANNELS", "channels"}, column{"STATE", "state"}, column{"CLIENT", "user_provided_name"}),
			showCommand("connection", "CONNECTION", column{"Connection", "name"}, column{"Client name", "user_provided_name"},
				column{"Client library", "client_properties.product"}, column{"Client version", "client_properties.version"},
				column{"User", "user"}, column{"Virtual host", "vhost"}, column{"Node", "node"}, column{"State", "state"},
				column{"Reason", "state_reason"},
				column{"Channels", "channels"}, column{"TLS", "ssl"}, column{"Heartbeat (s)", "timeout"},
				column{"Bytes received", "recv_oct"}, column{"Bytes sent", "send_oct"}),
			deleteCommand("close", "connection", "CONNECTION", " and requeue its unacked messages"),
			{Name: "close-user", Args: "USER [flags]", Summary: "close all connections of a user", Run: closeUserConnections},
		},
	}
}

func closeUserConnections(in *Invocation) error {
	cmd := in.newAPICommand()
	var yes bool
	addYesFlag(cmd.fs, &yes)
	words, err := cmd.open(1)
	if err != nil {
		return err
	}
	path := api.Path("connections", "username", words[0])
	var connections []struct{}
	if err := cmd.Get(in.Context, path, &connections); err != nil {
		return err
	}
	what := fmt.Sprintf("%s of user %s", output.Count(len(connections), "connection"), words[0])
	if err := in.confirm(yes || len(connections) == 0, "This will close "+what+" and requeue their unacked messages. Continue?"); err != nil {
		return err
	}
	return cmd.do(http.MethodDelete, path, nil, resultTexts{done: "Closed " + what + "."})
}

func channelCommand() Command {
	return Command{
		Name: "channel", Args: "COMMAND", Summary: "list and show channels",
		Commands: []Command{
			listCommand("channels", "list channels", true, column{"NAME", "name"}, column{"CONSUMERS", "consumer_count"}, column{"PREFETCH", "prefetch_count"}, column{"UNACKED", "messages_unacknowledged"}, column{"UNCONFIRMED", "messages_unconfirmed"}, column{"USER", "user"}, column{"VHOST", "vhost"}, column{"STATE", "state"}),
			showCommand("channel", "CHANNEL", column{"Channel", "name"}, column{"Connection", "connection_details.name"},
				column{"User", "user"}, column{"Virtual host", "vhost"}, column{"Node", "node"}, column{"State", "state"},
				column{"Consumers", "consumer_count"}, column{"Prefetch", "prefetch_count"}, column{"Unacked", "messages_unacknowledged"},
				column{"Confirm mode", "confirm"}, column{"Unconfirmed", "messages_unconfirmed"}, column{"Transactional", "transactional"}),
		},
	}
}

func consumerCommand() Command {
	return Command{
		Name: "consumer", Args: "COMMAND", Summary: "list consumers and cancel stuck ones",
		Commands: []Command{
			listCommand("consumers", "list consumers", true, append([]column{{"QUEUE", "queue.name"}}, consumerColumns...)...),
			releaseCommand(),
		},
	}
}

var consumerColumns = []column{
	{"TAG", "consumer_tag"}, {"CONSUMER NAME", "stream_consumer_name"}, {"ACTIVE", "active"}, {"PREFETCH", "prefetch_count"}, {"CHANNEL", "channel_details.name"},
	{"RENEWED", "renewed_at"}, {"PROGRESS", "progress"},
}

func releaseCommand() Command {
	return Command{
		Name: "release", Args: "QUEUE TAG [flags]", Summary: "cancel a stuck consumer and requeue its messages", Run: release,
		Help: "Cancels the consumer with the tag TAG on QUEUE. Its unacked messages return to their original positions " +
			"in the queue, and this does not count as a failed delivery. The client is notified as it is after a " +
			"consumer timeout, and its later acknowledgements are ignored. \"triagemq consumer list\" shows the tags.",
	}
}

func release(in *Invocation) error {
	cmd := in.newAPICommand()
	var vhost string
	addVHostFlag(cmd.fs, &vhost)
	channel := cmd.fs.String("channel", "", "`name` of the consumer's channel, if several consumers have the same tag")
	words, err := cmd.open(2)
	if err != nil {
		return err
	}
	query := url.Values{"consumer": {words[1]}}
	if *channel != "" {
		query.Set("channel", *channel)
	}
	var resp struct{ Released int }
	if err := cmd.Post(in.Context, api.Path("queues", vhost, words[0], "messages", "release")+"?"+query.Encode(), struct{}{}, &resp); err != nil {
		return err
	}
	_, err = output.Printf(in.Stdout, "Canceled consumer %s and requeued %s.\n", output.OneLine(words[1], 255), output.Messages(resp.Released))
	return err
}
