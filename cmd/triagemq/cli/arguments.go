package cli

import (
	"encoding/json"
	"maps"
	"slices"

	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/suggest"
)

// These are the queue and exchange arguments that the broker implements or accepts for
// compatibility with RabbitMQ. The broker stores unknown arguments without effect, as AMQP clients
// expect, so the CLI has to catch typing errors itself.
var (
	queueArguments = []string{
		"x-max-priority", "x-dead-letter-exchange", "x-dead-letter-routing-key", "x-delivery-limit", "x-consumer-timeout", "x-queue-type", "x-queue-mode", "x-queue-version", "x-max-in-memory-length",
		"x-max-in-memory-bytes", "x-queue-master-locator", "x-queue-leader-locator", "x-quorum-initial-group-size", "x-cancel-on-ha-failover", "x-max-length", "x-max-length-bytes", "x-overflow",
		"x-single-active-consumer", "x-dead-letter-strategy", "x-message-ttl", "x-expires", "x-delayed-retry-type", "x-delayed-retry-min", "x-delayed-retry-max",
		"x-delayed-retry-multiplier", "x-delayed-retry-jitter",
		"x-message-deduplication", "x-cache-ttl", "x-cache-size", "x-job-records",
		"x-max-age", "x-stream-max-segment-size-bytes", "x-stream-filter-size-bytes", "x-initial-cluster-size",
		"x-key-from", "x-key-ordered", "x-key-concurrency", "x-key-rate", "x-key-burst", "x-key-max-length", "x-key-rules", "x-concurrency", "x-rate", "x-burst",
	}
	exchangeArguments = []string{"alternate-exchange", "x-delayed-type", "x-message-deduplication", "x-cache-ttl", "x-cache-size", "hash-header", "hash-property"}
)

// checkArguments rejects argument names that look like misspellings of known ones.
func checkArguments(arguments json.RawMessage, known []string) error {
	var given map[string]json.RawMessage
	if err := json.Unmarshal(arguments, &given); err != nil {
		// Unreachable: jsonFlag has already parsed the value as a JSON object.
		return exit.UsageErrorf("--arguments: %w", err)
	}
	for _, name := range slices.Sorted(maps.Keys(given)) {
		if suggestion := suggest.Closest(name, known); suggestion != "" {
			return exit.UsageErrorf("--arguments: unknown argument %q: did you mean %s?", name, suggestion)
		}
	}
	return nil
}

// policyOnlyKeys lists the policy keys that are easily mistaken for queue arguments.
var policyOnlyKeys = []string{
	"debounce", "debounce-max", "due-from", "delay-queue", "late-after", "keep-jobs-for", "keep-job-bodies",
}

// warnOfPolicyOnlyArguments warns of queue arguments that work only as policy keys.
func (in *Invocation) warnOfPolicyOnlyArguments(arguments json.RawMessage) {
	var given map[string]json.RawMessage
	_ = json.Unmarshal(arguments, &given) // jsonFlag has already parsed the value.
	for _, key := range policyOnlyKeys {
		if given["x-"+key] != nil {
			in.warn("the argument x-" + key + " has no effect. To set " + key + ", use \"triagemq policy set\" with --" + key + ".")
		}
	}
}
