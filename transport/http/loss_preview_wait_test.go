package http

import (
	"math"
	"testing"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/feature"
)

func TestDebounceOutlastsTheTTLOnlyAtOlderLevels(t *testing.T) {
	const dryRun, nothing = overridesPath + "?dry_run=true", `"warning":""`
	declare := step{"PUT", "queues/%2F/q", `{"arguments":{"x-message-ttl":7200000}}`, 201, ""}
	startAtLevel(t, feature.LimitsFromDueTime-1).runSteps(t, []step{
		declare,
		{"POST", dryRun, `{"value":{"debounce":7199999}}`, 200, nothing},
		{"POST", dryRun, `{"value":{"debounce":7200000,"debounce-max":1000}}`, 200, nothing},
		{"POST", dryRun, `{"value":{"debounce":7200000}}`, 200, "because it waits for 2 hours and the TTL is 2 hours."},
		{"POST", overridesPath, `{"value":{"debounce":7200000}}`, 204, ""},
		{"POST", dryRun, `{"value":{"concurrency":1}}`, 200, nothing},
	})
	startAtLevel(t, feature.LimitsFromDueTime).runSteps(t, []step{declare, {"POST", dryRun, `{"value":{"debounce":7200000}}`, 200, nothing}})
}

func TestEveryChangeWarnsOfALaterRetryThatExpires(t *testing.T) {
	s, _ := startNode(t)
	const dryRun, nothing = overridesPath + "?dry_run=true", `"warning":""`
	const backOff = `"delayed-retry-type":"failed","delayed-retry-min":10000,"delivery-limit":`
	const expires = "A job that keeps failing in queue q can expire before retry 3 of 5, because its delays add up to the TTL of 1 minute."
	s.runSteps(t, []step{
		{"PUT", "queues/%2F/q", `{"arguments":{"x-message-ttl":60000}}`, 201, ""},
		{"PUT", "queues/%2F/delay", `{"arguments":{"x-message-ttl":1000,"x-dead-letter-exchange":"amq.fanout"}}`, 201, ""},
		{"POST", dryRun, `{"value":{` + backOff + `2}}`, 200, nothing},
		{"POST", dryRun, `{"value":{` + backOff + `5}}`, 200, expires},
		{"PUT", "policies/%2F/p?dry_run=true", policyBody("", 0, backOff+"5"), 200, `"warning":"` + expires + `"`},
		{"PUT", "vhost-defaults/%2F?dry_run=true", `{"value":{` + backOff + `5}}`, 200, `"warning":"` + expires + `"`},
		{"POST", "definitions-check/%2F", `{"vhost_defaults":[{"value":{` + backOff + `5}}]}`, 200, expires},

		// A conflict that exists is reported again only if jobs would expire at an earlier retry.
		{"POST", overridesPath, `{"value":{` + backOff + `5}}`, 204, ""},
		{"POST", dryRun, `{"value":{"concurrency":1}}`, 200, nothing},
		{"POST", dryRun, `{"value":{"delivery-limit":9}}`, 200, nothing},
		{"POST", dryRun, `{"value":{"message-ttl":100000}}`, 200, nothing},
		{"POST", dryRun, `{"value":{"message-ttl":30000}}`, 200, "before retry 2 of 5"},
	})
}

func TestBackOffIsComparedWithTheShorterLimit(t *testing.T) {
	for ttlMillis, want := range map[int64]string{
		-1: "SQS retention period is 1 minute.", 61_000: "SQS retention period is 1 minute.", 59_000: "TTL is 59 seconds.",
	} {
		c := queueChange{Backlog: fsm.Backlog{Queue: "q", RetentionMillis: 60_000}}
		c.next = arguments.Queue{MessageTTL: ttlMillis, DeliveryLimit: 1, DelayedRetry: arguments.RetryFailed, DelayedRetryMin: 120_000}
		want = "A job that fails in queue q will expire before it is retried, because the back-off starts at 2 minutes and the " + want
		if got := backOffWarning(&c); got != want {
			t.Errorf("with a TTL of %d ms, the warning is %q, want %q", ttlMillis, got, want)
		}
	}
}

func TestFirstExpiredRetry(t *testing.T) {
	for name, c := range map[string]struct {
		limit, minMillis, maxMillis int64
		multiplier                  uint8
		lifetimeMillis, want        int64
	}{
		"linear":                  {limit: 9, minMillis: 10, lifetimeMillis: 60, want: 3},
		"linear, just in time":    {limit: 3, minMillis: 10, lifetimeMillis: 61, want: unlimited},
		"exponential":             {limit: 9, minMillis: 10, multiplier: 3, lifetimeMillis: 131, want: 4},
		"capped":                  {limit: 9, minMillis: 10, maxMillis: 20, multiplier: 3, lifetimeMillis: 131, want: 8},
		"constant":                {limit: math.MaxInt64, minMillis: 1, multiplier: 1, lifetimeMillis: 1e11, want: 1e11},
		"no retries":              {limit: 0, minMillis: 10, lifetimeMillis: 5, want: unlimited},
		"endless retries":         {limit: -1, minMillis: 10, lifetimeMillis: 11, want: unlimited},
		"endless, but none works": {limit: -1, minMillis: 10, lifetimeMillis: 10, want: 1},
		"no delay":                {limit: 9, lifetimeMillis: 0, want: unlimited},
		"a TTL of 0":              {limit: 9, minMillis: 10, lifetimeMillis: 0, want: 1},
		"no TTL":                  {limit: math.MaxInt64, minMillis: 10, lifetimeMillis: unlimited, want: unlimited},
	} {
		a := arguments.Queue{
			DeliveryLimit: c.limit, DelayedRetry: arguments.RetryFailed, DelayedRetryMin: c.minMillis, DelayedRetryMax: c.maxMillis,
			RetryMultiplier: c.multiplier, RetryJitterPercent: 100,
		}
		if got := firstExpiredRetry(a, c.lifetimeMillis); got != c.want {
			t.Errorf("%s: firstExpiredRetry = %d, want %d", name, got, c.want)
		}
	}
}
