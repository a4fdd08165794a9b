package cli

import (
	"math"

	"github.com/triagemq/triagemq/fsm/arguments"
)

// catalogueEntry is the written part of one setting in docs/reference/queue-settings.md. The rest
// comes from the broker and from the flags. In texts, ´ stands for a backquote.
type catalogueEntry struct {
	key       string // the policy key, which is the queue argument without x-
	value     valueRange
	byDefault string // if empty, the broker's default or "None"
	meaning   string
}

// valueRange describes the valid values of a setting. A test compares it with the broker's checks.
type valueRange struct {
	unit      string // of an integer
	low, high int64
	choices   []any
	text      string // for any other kind of value
	sample    any    // a value that matches text
}

const (
	unlimited = math.MaxInt64
	tenYears  = arguments.ExpiryMillisMax
	billion   = 1_000_000_000
)

func millis(low, high int64) valueRange {
	return valueRange{unit: "Milliseconds", low: low, high: high}
}
func number(low, high int64) valueRange { return valueRange{unit: "An integer", low: low, high: high} }
func byteCount(high int64) valueRange   { return valueRange{unit: "Bytes", high: high} }
func choice(choices ...any) valueRange  { return valueRange{choices: choices} }

var rateValue = valueRange{
	sample: "10/1s",
	text: "A count of at most 1,000,000,000 and a period of at most 365 days, such as ´10/1s´, ´10/s´ or ´100/5m´. " +
		"The units are ´ms´, ´s´, ´m´, ´h´ and ´d´",
}

type catalogueSection struct {
	title, intro string
	entries      []catalogueEntry
}

var catalogue = []catalogueSection{
	{"Retries and dead letters", "See [Retry failed jobs](../jobs/retries.md). The defaults below apply until " +
		"´triagemq retries enable´ gives the virtual host its own defaults: a back-off of the type ´failed´ from " +
		"10 seconds to 5 minutes, a delivery limit of 20, and ´keep-rejected´.", []catalogueEntry{
		{"delivery-limit", number(-1, unlimited), "", "The number of retries. A limit of 3 allows 4 attempts, and the " +
			"job becomes a dead letter when the last one fails. -1 means no limit."},
		{"delayed-retry-type", choice("disabled", "failed", "all", "returned"), "", "Which requeued messages " +
			"wait for the back-off. ´failed´ delays a message after each failed attempt. ´all´ and ´returned´ " +
			"also delay messages that are requeued for other reasons, such as a closed channel. A message that " +
			"has never failed then waits for the minimum delay. ´disabled´ turns the back-off off. The flag " +
			"´--min-delay´ sets the type too. In JSON, a back-off needs the type as well as a delay, unless the " +
			"defaults of the virtual host set the type."},
		{"delayed-retry-min", millis(0, tenYears), "", "The delay after the first failure. Without a multiplier, the " +
			"delay grows by this amount with each further failure. ´--min-delay 0´ turns the back-off off."},
		{"delayed-retry-max", millis(0, tenYears), "", "The longest delay. 0 means no maximum. The virtual " +
			"host's default maximum is ignored if it is shorter than the queue's own minimum delay."},
		{"delayed-retry-multiplier", number(0, 100), "", "The factor by which the delay grows with each further " +
			"failure. 1 keeps the delay constant, and 0 selects the linear back-off."},
		{"delayed-retry-jitter", number(0, 100), "", "Each delay is shortened by up to this percentage, so that jobs " +
			"that failed together are not all retried at the same time."},
		{"keep-rejected", choice(true, false), "´false´", "Whether a message that is rejected without requeue is kept in " +
			"´triagemq.dead´ if no dead-letter exchange takes it."},
		{"dead-letter-exchange", valueRange{text: "The name of an exchange, of at most 255 bytes", sample: "dead"}, "",
			"The exchange that receives the queue's [dead letters](../jobs/dead-letters.md). An empty name means the " +
				"default exchange."},
		{"dead-letter-routing-key", valueRange{text: "A routing key of at most 255 bytes", sample: "failed"},
			"The routing key of the message", "The routing key of the dead letters. It needs ´dead-letter-exchange´."},
		{"dead-letter-strategy", choice("at-most-once", "at-least-once"), "",
			"With either value, a dead letter is moved exactly once."},
		{"consumer-timeout", millis(0, unlimited), "", "How long a delivery may stay unacked before it is requeued. 0 " +
			"means no timeout. A consumer can have this argument too. See [Long jobs](../jobs/progress.md)."},
	}},
	{"Length limits and expiry", "See [Change a queue's settings](../jobs/queue-settings.md).", []catalogueEntry{
		{"max-length", number(0, unlimited), "", "The maximum number of ready messages in the queue. Unacked " +
			"messages do not count."},
		{"max-length-bytes", byteCount(unlimited), "", "In a queue, the limit on the total size of the ready " +
			"messages' bodies. In a stream, the size above which the oldest messages are removed. For a stream, " +
			"an override cannot set this to 0."},
		{"overflow", choice("drop-head", "reject-publish", "reject-publish-dlx"), "", "What a full queue does. ´drop-head´ " +
			"drops or dead-letters the message at its head. ´reject-publish´ refuses the new message, and " +
			"´reject-publish-dlx´ also dead-letters it."},
		{"message-ttl", millis(0, tenYears), "", "The time after which a waiting message expires, and is dropped or " +
			"dead-lettered. For a scheduled or debounced job, it starts when the job is due. It keeps running " +
			"during a back-off. A change affects only messages that arrive afterwards."},
		{"expires", millis(1, tenYears), "", "The time after which an unused queue is deleted with its messages. A queue " +
			"is in use while it has consumers or scheduled jobs. ´basic.get´ and declarations restart the timer."},
	}},
	{"Keys, order and rate limits", "See the guides to [fair share](../jobs/fair-share.md), " +
		"[order](../jobs/order.md) and [rate limits](../jobs/rate-limits.md). A declaration is refused if it has " +
		"a burst but no rate, or if it has a ´key-´ setting and nothing sets ´key-from´. A policy may leave " +
		"´key-from´ to the queue's arguments. An argument whose name looks like a misspelling of one of these, " +
		"such as ´x-key-form´, is refused. Other unknown arguments, such as ´x-rate-limit´, are ignored. The " +
		"capability ´triagemq.keys_and_limits´ means that the broker applies or refuses these arguments, and " +
		"never ignores them.", []catalogueEntry{
		{"key-from", valueRange{text: "´header:NAME´ or ´routing-key´", sample: "routing-key"}, "", "The source " +
			"of each message's key, such as a header that names its tenant. The keys share the consumers fairly. " +
			"The name of the header is case-sensitive. An integer header counts as its decimal text. If the " +
			"header is missing, or is neither text nor an integer, the key is empty."},
		{"key-ordered", choice(true, false), "", "Delivers each key's messages one at a time, in order of arrival."},
		{"key-concurrency", number(1, billion), "", "The maximum number of unacked messages per key."},
		{"key-rate", rateValue, "", "The maximum number of deliveries per key in a period."},
		{"key-burst", number(1, billion), "1", "The number of deliveries that ´key-rate´ allows at once after an idle period."},
		{"key-max-length", number(1, unlimited), "", "The maximum number of ready messages per key. ´overflow´ " +
			"says what happens at the limit."},
		{"key-rules", valueRange{
			text:   `A table such as ´{"acme": {"weight": 5, "concurrency": 2, "rate": "10/1s", "burst": 3}}´`,
			sample: sampleKeyRules,
		}, "", "Rules for up to 1,000 keys. Each field is optional, and replaces the corresponding per-key " +
			"setting. A weight is from 1 to 1,000. A concurrency of 0 pauses the key. The flag takes " +
			"´KEY:NAME=VALUE,…´ and can be repeated. The rules of one command replace all earlier ones. A " +
			"queue's overrides are limited to 64 KiB in total, so use a policy if you have many rules."},
		{"concurrency", number(1, billion), "", "The maximum number of unacked messages in the queue, across all " +
			"consumers and nodes."},
		{"rate", rateValue, "", "The maximum number of deliveries from the queue in a period, across all " +
			"consumers and nodes."},
		{"burst", number(1, billion), "1", "The number of deliveries that ´rate´ allows at once after an idle period."},
	}},
	{"Deduplication, debouncing and due times", "See [Deduplicate and debounce jobs](../jobs/unique.md) and " +
		"[Run a job later](../jobs/run-later.md). A change of ´debounce´, ´debounce-max´ or ´due-from´ affects only " +
		"jobs that arrive afterwards.", []catalogueEntry{
		{"message-deduplication", choice(true, false), "´false´", "Drops a message whose header ´x-deduplication-header´ " +
			"has an ID that the queue remembers. The duplicate is still confirmed."},
		{"cache-ttl", millis(1, tenYears), "As long as the message is in the queue",
			"How long a deduplicating queue remembers an ID."},
		{"cache-size", number(1, arguments.CacheSizeMax), "100,000", "The maximum number of IDs that a " +
			"deduplicating queue remembers. Each uses 84 bytes of memory. If the cache is full, a message with a " +
			"new ID is refused."},
		{"debounce", millis(0, tenYears), "", "How long a job with the header ´x-debounce-id´ waits for a later " +
			"job to replace it. With 0, the queue ignores the header."},
		{"debounce-max", millis(0, tenYears), "", "The longest total wait, counted from the first job of a series of jobs " +
			"that replace one another. With 0, a steady flow of jobs can postpone the work forever."},
		{"due-from", valueRange{text: "´header:NAME´, such as ´header:eta´", sample: "header:eta"}, "", "The header with " +
			"the time at which a job is due, in any form that ´x-run-at´ accepts. A missing or invalid value means no " +
			"wait, and a wait of more than ten years is shortened to ten."},
	}},
	{"Job records and findings", "These settings do not change how messages are delivered.", []catalogueEntry{
		{"keep-jobs-for", millis(0, tenYears), "The period that ´triagemq job keep´ has set for the virtual host",
			"How long the [job records](../jobs/find.md) of the queue's finished jobs are kept. 0 keeps none."},
		{"job-records", choice(true, false), "´false´", "Keeps job records for a day if neither a policy nor the virtual host " +
			"sets a period. The job libraries set it in the queues that they create. A later declaration need not repeat it."},
		{"keep-job-bodies", choice(true, false), "What ´triagemq job keep´ has set for the virtual host",
			"Whether a job record includes the message."},
		{"late-after", millis(1, tenYears), "15,000 (15s)", "How long work may wait before the " +
			"[findings](findings.md) count it as late. Raise it for workers that run only now and then, or for jobs " +
			"that take long."},
		{"delay-queue", choice(true, false), "The broker infers it", "Declares whether the queue is a delay queue, whose " +
			"messages are meant to wait for their TTL and then go to its dead-letter exchange."},
	}},
	{"Queue type, priorities and consumers", "These settings cannot change after the queue is declared.", []catalogueEntry{
		{"queue-type", choice("classic", "quorum", "stream"), "The default type of the virtual host, or ´classic´",
			"Classic and quorum queues are stored and replicated in the same way. They differ in their default delivery " +
				"limit, their consumer timeouts and their redelivery headers. A stream keeps its messages after they are read."},
		{"max-priority", number(0, 255), "255", "The highest [priority](../jobs/priorities.md). A message with a higher " +
			"priority is treated as having this one. Without the argument, a queue supports all 256 priorities."},
		{"single-active-consumer", choice(true, false), "´false´", "Delivers to one consumer at a time. When that " +
			"consumer leaves, the next one takes over."},
	}},
	{"Stream retention", "See [Keep a history in a stream](../events/streams.md). A stream also has " +
		"[´max-length-bytes´](#max-length-bytes) and [´late-after´](#late-after). Without a limit, it grows until the disk " +
		"alarm blocks publishers. Retention removes whole segments, so the limits are approximate. A policy applies to " +
		"a stream only if streams support all of its keys. An argument that only a queue can honor causes error 406. " +
		"The [Kafka reference](kafka.md) lists the settings of topics, such as ´retention.ms´.", []catalogueEntry{
		{"max-age", valueRange{
			text:   "A positive number followed by ´Y´ (365 days), ´M´ (30 days), ´D´, ´h´, ´m´ or ´s´, such as ´7D´. The flag also takes ´7d´",
			sample: "7D",
		}, "", "How long the stream keeps a message."},
		{"stream-max-segment-size-bytes", byteCount(3_000_000_000), "64 MiB", "The size at which the stream " +
			"starts a new segment file. Segments are smaller if the stream has a low retention limit, and larger " +
			"once the stream is more than 256 times this size. The upper limit below applies only to the queue " +
			"argument."},
	}},
}

// These arguments and policy keys tune RabbitMQ's storage and replication, and have no effect.
var (
	ignoredArguments = []string{
		"x-cancel-on-ha-failover", "x-initial-cluster-size", "x-max-in-memory-bytes", "x-max-in-memory-length",
		"x-queue-leader-locator", "x-queue-master-locator", "x-queue-mode", "x-queue-version",
		"x-quorum-initial-group-size", "x-stream-filter-size-bytes",
	}
	ignoredPolicyKeys = []string{
		"ha-mode", "ha-params", "ha-promote-on-failure", "ha-promote-on-shutdown", "ha-sync-batch-size", "ha-sync-mode",
		"initial-cluster-size", "max-in-memory-bytes", "max-in-memory-length", "queue-leader-locator",
		"queue-master-locator", "queue-mode", "queue-version", "stream-filter-size-bytes", "target-group-size",
	}
)

func catalogueEntries() (all []catalogueEntry) {
	for _, section := range catalogue {
		all = append(all, section.entries...)
	}
	return all
}

const catalogueIntro = `# Queue settings reference

This page lists every setting of a queue or a stream, with its flag, queue argument, policy key, range and default. To change one queue, pass the flag to ´triagemq queue set´, as [Change a queue's settings](../jobs/queue-settings.md) shows. Arguments and policies take times in milliseconds and sizes in bytes, and flags take units, as in ´90s´, ´7d´ or ´500MiB´.
`

const catalogueRules = `
An argument that this page does not list is stored and has no effect. A policy with an unknown key is refused. The only policy key for exchanges is ´alternate-exchange´, and the [AMQP reference](amqp.md) lists their arguments.

## Settings from several places

The guide explains [which setting wins](../jobs/queue-settings.md). These are the exact rules:

- If an argument, a policy and an operator policy set the same limit or weight, the strictest value applies. The limits are ´message-ttl´, ´expires´, ´max-length´, ´max-length-bytes´, ´delivery-limit´, ´consumer-timeout´, and the limits of keys, rates and concurrency.
- For any other setting, such as ´key-from´, an argument wins over an operator policy, which wins over a policy.
- An operator policy's per-key limits also cap the ´key-rules´ of the argument and of the policy. If an operator policy sets a rate but no burst, the burst is 1.
- An override, which ´triagemq queue set´ stores, replaces the values of the argument and the policy. An operator policy limits it as it limits a policy. However, if the queue was declared with ´x-overflow´ or ´x-key-from´, an override of that argument wins over an operator policy, as the argument would.
- A default of the virtual host applies only if nothing else sets the value.
- In a stream, a policy wins over an argument, and an override wins over both. The settings of a Kafka topic win over all three. An operator policy can only lower the size limit.
`
