package cli

import (
	"encoding/json"
	"net/http"

	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
)

// Queue returns the queue command, which inspects and manages queues.
func Queue() Command {
	return Command{
		Name: "queue", Args: "COMMAND", Summary: "list, show, create, change, purge, pause and delete queues",
		Commands: []Command{
			{Name: "list", Args: "[NAME] [flags]", Summary: "list queues, those in trouble first", Run: listQueues,
				Help: "Lists queues, starting with those that need attention. With NAME, it lists only queues whose name " +
					"contains NAME.\n\n" +
					"The columns count the jobs by their state:\n" +
					"  READY       waits for a consumer\n" +
					"  UNACKED     is with a consumer\n" +
					"  RETRYING    has failed, and waits for its next attempt\n" +
					"  SCHEDULED   has not been attempted, and waits for its time\n" +
					"  DEAD        has failed permanently, and waits for you to replay or delete it\n\n" +
					"If a queue has keys or limits, LIMITED counts the ready jobs that order or a limit holds back, and KEYS counts the keys. " +
					"The messages of a stream are not jobs, so only WHY counts them.\n\n" +
					"OLDEST is the age of the oldest ready message that is not limited. WAIT P50/P99 is the median and the 99th " +
					"percentile of the time that recently delivered messages waited, rounded up to at least a second. " +
					"DRAINS IN estimates when the queue will be empty at the current rates. WHY explains the backlog and gives the last error.",
				Example: "triagemq queue list --watch\ntriagemq queue list --sort dead --limit 5\n# the names of queues without consumers\ntriagemq queue list --limit 0 --json | jq -r '.[] | select(.consumers == 0).name'",
				Details: "A queue needs attention if it has a warning or a critical finding other than " +
					"dead_letters. Delay queues and dead-letter queues come last. They show no ready jobs, " +
					"and WHY says how many messages they hold. With --json, the field messages_ready includes " +
					"those messages, as it does in RabbitMQ."},
			{Name: "show", Args: "QUEUE [flags]", Summary: "show a queue's jobs, settings, consumers and bindings", Run: showQueue,
				Example: "triagemq queue show emails",
				Details: "The command says where each setting comes from, and shows the queue's findings. If the " +
					"queue has keys, it shows the five busiest, for which you need read permission. It also " +
					"shows when each consumer last renewed its timeout, and the progress that it reported. " +
					"QUEUE can be a stream."},
			queueKeysCommand(),
			{Name: "add", Args: "NAME [--type quorum] [flags]", Summary: "create a durable queue", Run: addQueue,
				Help: "Creates a durable queue. Classic and quorum queues are replicated in the same way, but have different " +
					"defaults. As in RabbitMQ, a client that also declares the queue must use the same type and arguments. " +
					"Settings from \"triagemq queue set\" do not have that restriction, and can be changed later.\n\n" +
					retryFlagsHelp + "\n\n" + schedulingHelp,
				Example: "triagemq queue add emails --type quorum\ntriagemq queue add emails --message-ttl 1d --arguments '{\"x-max-priority\": 9}'\n" +
					"triagemq queue add invoices --min-delay 1m --max-delay 1h --delivery-limit 50\n" +
					"triagemq queue add imports --key-from header:tenant --key-concurrency 2 --key-rule acme:weight=5,concurrency=10",
				Details: "The flags for settings add queue arguments to those in --arguments. " +
					"docs/reference/queue-settings.md lists all settings."},
			queueSetCommand(),
			{Name: "purge", Args: "QUEUE [flags]", Summary: "delete a queue's waiting messages", Run: purgeQueue,
				Help: "Deletes the messages that wait in a queue, including those that wait for a retry. Unacked messages " +
					"stay, and so do jobs that wait in a delayed exchange or in another queue.\n\n" +
					"You can undo a purge for ten minutes, unless you add --forever. To delete only some messages, use " +
					"\"triagemq message delete\".",
				Example: "triagemq queue purge emails",
				Details: "The command says how many messages it deletes, and prints the undo command. Until the " +
					"ten minutes have passed, the messages still use memory or disk space. A stream is " +
					"refused with exit code 3."},
			{Name: "delete", Args: "QUEUE [flags]", Summary: "delete a queue and all its messages", Run: deleteQueue,
				Help:    "Deletes a queue and all its messages, and cancels its consumers. This cannot be undone.",
				Example: "triagemq queue delete emails --if-empty",
				Details: "The command says how many messages it deletes. QUEUE can be a stream."},
			{Name: "pause", Args: "QUEUE [flags]", Summary: "pause deliveries from a queue", Run: pauseQueue,
				Help: "Stops deliveries from a queue until you resume it. The queue still accepts messages. Consumers stay " +
					"connected and keep their unacked messages. The queue stays paused across restarts and leader changes.",
				Example: "triagemq queue pause emails    # while the mail server is down\ntriagemq queue resume emails"},
			{Name: "resume", Args: "QUEUE [flags]", Summary: "resume deliveries from a paused queue", Run: pauseQueue},
		},
	}
}

func addQueue(in *Invocation) error {
	cmd := in.newAPICommand()
	var vhost string
	var arguments json.RawMessage
	addVHostFlag(cmd.fs, &vhost)
	kind := cmd.fs.String("type", "", "`type` of the queue, not of its jobs: classic, quorum or stream; by default the virtual host's default type")
	jsonFlag(cmd.fs, &arguments, "arguments", "queue arguments as a JSON `object`, such as {\"x-message-ttl\": 60000}")
	scheduling, retries := addSchedulingFlags(cmd.fs), addRetryFlags(cmd.fs, false)
	settings := addQueueSettingFlags(cmd.fs)
	words, err := cmd.open(1)
	if err != nil {
		return err
	}
	if err := checkArguments(arguments, queueArguments); err != nil {
		return err
	}
	if arguments, err = scheduling.addTo(arguments, "arguments", "x-"); err != nil {
		return err
	}
	if arguments, err = retries.addTo(arguments, "arguments", "x-"); err != nil {
		return err
	}
	if arguments, err = settings.addTo(arguments, "arguments", "x-"); err != nil {
		return err
	}
	in.warnOfPolicyOnlyArguments(arguments)
	cmd.warnOfMissingBackOff(vhost, retries)
	if len(scheduling) > 0 {
		if err := cmd.checkSchedulingSupport(); err != nil {
			return err
		}
	}
	body := map[string]any{"durable": true, "arguments": arguments}
	if *kind != "" {
		body["type"] = *kind
	}
	return cmd.do(http.MethodPut, api.Path("queues", vhost, words[0]), body, declareTexts("queue", words[0], vhost))
}

// pauseQueue implements both pause and resume. The API action has the same name as the command.
func pauseQueue(in *Invocation) error {
	cmd := in.newAPICommand()
	var vhost string
	addVHostFlag(cmd.fs, &vhost)
	words, err := cmd.open(1)
	if err != nil {
		return err
	}
	action := in.Command.Name
	return cmd.do(http.MethodPost, api.Path("queues", vhost, words[0], "actions"), map[string]string{"action": action}, resultTexts{
		done: asSentence(action + "d queue " + words[0] + "."), missing: doesNotExist("queue", words[0], vhost),
	})
}
