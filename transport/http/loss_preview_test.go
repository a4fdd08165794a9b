package http

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
)

func policyBody(pattern string, priority int, settings string) string {
	return fmt.Sprintf(`{"pattern":%q,"priority":%d,"definition":{%s}}`, pattern, priority, settings)
}

func TestDryRunOfAPolicyNamesTheLoss(t *testing.T) {
	s, _ := startNode(t)
	s.fillQueue(t, "q", "a", "b", "c")
	s.fillQueue(t, "r", "a", "b")
	const dryRun, nothing = "policies/%2F/p?dry_run=true", `"warning":""}`
	const dropsTwo = "This will drop 2 of the 3 ready messages of queue q."
	const missing = "The exchange x does not exist, so dead letters can be lost until it is declared."
	s.runSteps(t, []step{
		{"PUT", dryRun, policyBody("", 0, `"max-length":3`), 200, nothing},
		{"PUT", dryRun, policyBody("^other", 0, `"max-length":1`), 200, nothing},
		{"PUT", dryRun, policyBody("", 0, `"max-length":1,"overflow":"reject-publish"`), 200, nothing},
		{"PUT", dryRun, policyBody("", 0, `"max-length":1`), 200,
			`"warning":"` + dropsTwo + ` This will drop 1 of the 2 ready messages of queue r."`},
		{"PUT", "operator-policies/%2F/o?dry_run=true", policyBody("^q", 0, `"max-length":1`), 200, `"warning":"` + dropsTwo + `"`},
		{"PUT", dryRun, policyBody("^q", 0, `"max-length":1,"dead-letter-exchange":"amq.fanout"`), 200, "This will dead-letter 2 of"},
		{"PUT", dryRun, policyBody("^q", 0, `"max-length":1,"dead-letter-exchange":"x"`), 200, dropsTwo + " " + missing},
		{"PUT", dryRun, policyBody("", 0, `"dead-letter-exchange":"x"`), 200, `"warning":"` + missing + `"`},
		{"PUT", dryRun, policyBody("^q", 0, `"expires":60000`), 200, "it will be deleted with its 3 messages"},
		{"PUT", dryRun, policyBody("", 0, `"max-length":-1`), 400, "not a valid maximum length"},

		// A policy with a lower priority takes the place of one that is deleted or narrowed.
		{"PUT", "policies/%2F/p", policyBody("", 1, `"max-length":9,"dead-letter-exchange":"x"`), 201, ""},
		{"PUT", "policies/%2F/low?dry_run=true", policyBody("^q", 0, `"max-length":1`), 200, nothing},
		{"PUT", "policies/%2F/low", policyBody("^q", 0, `"max-length":1`), 201, ""},
		{"DELETE", dryRun, "", 200, dropsTwo},
		{"PUT", dryRun, policyBody("^r", 1, `"max-length":9,"dead-letter-exchange":"x"`), 200, `"warning":"` + dropsTwo + `"`},

		// An override wins over the policy.
		{"POST", overridesPath, `{"value":{"max-length":5}}`, 204, ""},
		{"DELETE", dryRun, "", 200, nothing},
		{"GET", "queues/%2F/q", "", 200, `"messages_ready":3`},
	})
}

func TestDryRunOfAPolicyNamesTheLongestQueues(t *testing.T) {
	s, _ := startNode(t)
	for i := range queuesWarnedMax + 2 {
		s.fillQueue(t, fmt.Sprint("q", i), slices.Repeat([]string{"m"}, i+1)...)
	}
	s.runSteps(t, []step{{"PUT", "policies/%2F/p?dry_run=true", policyBody("", 0, `"max-length":0`), 200,
		"ready messages of queue q2. Messages are also at risk in 2 other queues."}})
}

func TestDryRunOfAPolicyCoversStreams(t *testing.T) {
	s, _ := startNode(t)
	s.runSteps(t, append([]step{{"PUT", "queues/%2F/q", `{"durable":true,"arguments":{"x-queue-type":"stream"}}`, 201, ""}}, publishThree...))
	s.runSteps(t, []step{
		{"PUT", "policies/%2F/p?dry_run=true", policyBody("", 0, `"max-length-bytes":1`), 200, "remove the oldest messages of stream q"},
		{"PUT", "policies/%2F/p?dry_run=true", policyBody("", 0, `"max-length":1,"expires":1000`), 200, `"warning":""}`},
	})
}

func TestDryRunsWarnOfABackOffThatOutlastsTheTTL(t *testing.T) {
	s, _ := startNode(t)
	defaults := func(delays string) string { return `{"value":{"delayed-retry-type":"failed",` + delays + `}}` }
	const dryRun, nothing = "vhost-defaults/%2F?dry_run=true", `"warning":""}`
	const expires = "A job that fails in queue q will expire before it is retried, because the back-off starts at 1 minute and the TTL is "
	s.runSteps(t, []step{
		{"PUT", "queues/%2F/q", `{"arguments":{"x-message-ttl":60000}}`, 201, ""},
		{"PUT", "queues/%2F/no-ttl", `{}`, 201, ""},
		{"PUT", dryRun, defaults(`"delayed-retry-min":59999`), 200, nothing},
		{"PUT", dryRun, defaults(`"delayed-retry-min":60000`), 200, `"warning":"` + expires + `1 minute."`},
		{"PUT", dryRun, `{"value":{"delayed-retry-min":60000}}`, 400, "has no effect without"},
		{"GET", "vhost-defaults/%2F", "", 200, `"value":{}`},
		{"POST", overridesPath + "?dry_run=true", `{"value":{"delayed-retry-min":60000,"delayed-retry-max":1000}}`, 200, nothing},
		{"POST", overridesPath + "?dry_run=true", `{"value":{"delayed-retry-min":60000,"delayed-retry-type":"disabled"}}`, 200, nothing},
		{"POST", "definitions-check/%2F", `{"vhost_defaults":[` + defaults(`"delayed-retry-min":60000`) + `]}`, 200, expires},

		{"PUT", "vhost-defaults/%2F", defaults(`"delayed-retry-min":60000`), 204, ""},
		{"PUT", dryRun, defaults(`"delayed-retry-min":90000`), 200, nothing}, // It is no worse than before.
		{"DELETE", dryRun, "", 200, nothing},
		{"GET", "vhost-defaults/%2F", "", 200, `"delayed-retry-min":60000`},
		{"PUT", "policies/%2F/p?dry_run=true", policyBody("^no-ttl", 0, `"message-ttl":1000`), 200, "the TTL is 1 second."},
	})
}

func TestImportWarnsOfWhatItsPoliciesDrop(t *testing.T) {
	s, _ := startNode(t)
	s.fillQueue(t, "q", "a", "b", "c")
	const warning = `"warnings":["settings in vhost '/': This will drop 2 of the 3 ready messages of queue q."]`
	s.runSteps(t, []step{
		{"POST", "definitions-check/%2F", policyFile(`p q 0 "max-length":3`), 200, `"warnings":[],"risks_loss":false`},
		{"POST", "definitions-check/%2F", policyFile(`p q 0 "max-length":1`), 200, warning + `,"risks_loss":true`},
		{"POST", "definitions-check/%2F", policyFile(`op q 0 "max-length":1`), 200, warning},
		{"POST", "definitions-check/%2F", policyFile(`p q 0 "max-length":1`, `exempt q 1 "max-length":3`), 200, `"warnings":[]`},
		{"POST", "definitions/%2F?report=true", policyFile(`p q 0 "max-length":1`), 200, warning},
		{"GET", "queues/%2F/q", "", 200, `"messages_ready":1`},
	})
}

func TestDryRunsWarnOfLaterLosses(t *testing.T) {
	s, _ := startNode(t)
	const dryRun, nothing = overridesPath + "?dry_run=true", `"warning":""`
	scheduled := step{"POST", "exchanges/%2F/amq.default/publish", publishBody("q", `{"headers":{"x-run-in":3600000}}`, "m", "string"), 200, ""}
	s.runSteps(t, []step{
		{"PUT", "queues/%2F/q", "{}", 201, ""},
		{"POST", overridesPath, `{"value":{"message-ttl":7200000,"dead-letter-exchange":"amq.fanout"}}`, 204, ""},
		{"POST", dryRun, `{"value":{"dead-letter-exchange":null}}`, 200, nothing},
		scheduled, scheduled,
		{"POST", dryRun, `{"value":{"dead-letter-exchange":null}}`, 200, "so its 2 messages will be dropped on expiry."},
		{"POST", dryRun, `{"value":{"max-length":2}}`, 200, nothing},
		{"POST", dryRun, `{"value":{"max-length":1,"overflow":"reject-publish"}}`, 200, nothing},
		{"POST", dryRun, `{"value":{"max-length":1}}`, 200, "Queue q has 2 messages waiting for a due time or a retry."},

		// A risk that exists already is not reported again.
		{"POST", overridesPath, `{"value":{"max-length":1}}`, 204, ""},
		{"POST", dryRun, `{"value":{"concurrency":1}}`, 200, nothing},
		{"POST", overridesPath, `{"value":{"message-ttl":null}}`, 204, ""},
		{"POST", dryRun, `{"value":{"dead-letter-exchange":null}}`, 200, nothing},
	})
}

func TestImportDoesNotLogALossAsASkippedEntry(t *testing.T) {
	s, _ := startNode(t)
	var log strings.Builder
	s.log = hclog.New(&hclog.LoggerOptions{Output: &log, Level: hclog.Warn})
	s.fillQueue(t, "q", "a", "b")
	s.runSteps(t, []step{{"POST", "definitions/%2F?report=true", policyFile(`p q 0 "max-length":1`), 200, "This will drop 1"}})
	if got := log.String(); !strings.Contains(got, "This will drop 1") || strings.Contains(got, "not imported") {
		t.Errorf("the log is %q, want the loss without a claim that something was skipped", got)
	}
}
