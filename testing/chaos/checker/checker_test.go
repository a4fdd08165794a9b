package checker

import (
	"fmt"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

type historyPair struct{ checker, kind, workload, about, text string }

// historyPairs holds, for each anomaly, a script for a history that has it and for an almost
// identical history that does not. See script for the syntax.
//
// The columns are the checker that must find the anomaly, the kind of anomaly, the workload (its
// kind, followed by its queues), a description and the script.
var historyPairs = []historyPair{
	{"total", Lost, "queue a", "never delivered", `
		publish 1
		+deliver 1 a
		+ack 1 a
		publish 2
		deliver 2 a
		ack 2 a`},
	{"total", Lost, "queue a", "delivered to a consumer that died, and never redelivered", `
		publish 1
		deliver 1 a
		+deliver 1 a again
		+ack 1 a info`},
	{"total", Lost, "queue a b", "gone from one queue", `
		publish 1
		deliver 1 a
		ack 1 a
		deliver 1 b
		+ack 1 b`},
	{"total", Lost, "dead a b", "rejected, and not among the dead letters", `
		publish 1
		deliver 1 a
		reject 1 a
		+deliver 1 b reason=rejected
		+ack 1 b`},
	{"total", Lost, "move a b", "acknowledged by a transaction that did not publish", `
		publish 1
		deliver 1 a
		move 1 a
		+deliver 1 b
		+ack 1 b`},
	{"total", Lost, "dead a b", "a dead letter that was delivered once, and vanished", `
		publish 1
		deliver 1 a
		reject 1 a
		deliver 1 b reason=rejected
		+deliver 1 b reason=rejected again
		+ack 1 b`},
	{"total", Lost, "dead a b", "an indeterminate ack in the source queue does not settle the dead letter", `
		publish 1
		deliver 1 a
		ack 1 a info
		deliver 1 a again
		reject 1 a
		deliver 1 b reason=rejected
		+ack 1 b info`},
	{"total", Lost, "expire a b", "expired, delivered once, and vanished", `
		publish 1 expiry=100
		wait 100ms
		deliver 1 b reason=expired
		+ack 1 b`},
	{"total", Lost, "move a b", "moved, delivered once, and vanished", `
		publish 1
		deliver 1 a
		move 1 a
		deliver 1 b
		+ack 1 b`},
	{"total", Lost, "queue a", "indeterminate publish that was delivered", `
		publish 1 info
		deliver 1 a
		+ack 1 a
		publish 2
		deliver 2 a
		ack 2 a`},
	{"total", Phantom, "queue a", "never published", `
		publish 1
		deliver 1 a
		ack 1 a
		+publish 2
		deliver 2 a
		ack 2 a`},
	{"total", Aborted, "queue a", "delivered after it was refused", `
		-publish 1 fail
		+publish 1 info
		deliver 1 a
		ack 1 a
		publish 2
		deliver 2 a
		ack 2 a`},
	{"total", Aborted, "queue a", "delivered before it was refused", `
		2: publish 1 invoke/-
		deliver 1 a
		-2: publish 1 -/fail
		+2: publish 1 -/info
		ack 1 a
		publish 2
		deliver 2 a
		ack 2 a`},
	{"total", Aborted, "once a", "the retry was refused, but the first attempt may have succeeded", `
		+publish 1 info
		publish 1 fail
		deliver 1 a
		ack 1 a
		publish 2
		deliver 2 a
		ack 2 a`},
	{"total", Resurrected, "queue a", "delivered to a consumer that started after the ack", `
		publish 1
		deliver 1 a
		+2: consume a
		ack 1 a
		-2: consume a
		2: deliver 1 a again`},
	{"total", Resurrected, "queue a", "delivered after a message that was published after the ack", `
		publish 1
		deliver 1 a
		ack 1 a
		+2: deliver 1 a again
		publish 2
		2: deliver 2 a
		2: ack 2 a
		-2: deliver 1 a again`},
	{"total", Resurrected, "dead a b", "delivered after it was rejected", `
		publish 1
		deliver 1 a
		reject 1 a
		deliver 1 b reason=rejected
		ack 1 b
		-consume a
		deliver 1 a again`},
	{"total", Duplicate, "queue a", "enqueued twice", `
		publish 1
		deliver 1 a
		ack 1 a
		-2: deliver 1 a
		+2: deliver 1 a again`},
	{"total", Duplicate, "queue a", "a paused node may send the first delivery after the redelivery", `
		publish 1
		2: deliver 1 a again
		2: ack 1 a
		deliver 1 a
		-deliver 1 a`},
	{"total", Torn, "queue a b", "indeterminate publish that reached one of two queues", `
		publish 1 info
		deliver 1 a
		ack 1 a
		+deliver 1 b
		+ack 1 b
		publish 2
		deliver 2 a
		deliver 2 b
		ack 2 a
		ack 2 b`},

	{"order", Reordered, "queue a", "one consumer receives the second message first", `
		publish 1
		publish 2
		-deliver 2 a
		deliver 1 a
		+deliver 2 a
		ack 1 a
		ack 2 a`},
	{"order", Reordered, "queue a", "confirmed late, but earlier than the next was published", `
		2: publish 1 invoke/-
		3: publish 2 invoke/-
		deliver 2 a
		-deliver 1 a
		+deliver 1 a again
		2: publish 1 -/ok
		3: publish 2 -/ok
		publish 3
		deliver 3 a
		ack 1 a
		ack 2 a
		ack 3 a`},
	{"order", Reordered, "queue a", "the first took effect over a connection that had ended", `
		-publish 1
		+publish 1 info
		publish 2
		deliver 2 a
		deliver 1 a
		ack 1 a
		ack 2 a`},
	{"order", Reordered, "queue a", "different producers are not ordered", `
		publish 1
		-publish 2
		+publish 2 producer=2
		deliver 2 a
		deliver 1 a
		ack 1 a
		ack 2 a
		publish 3
		deliver 3 a
		ack 3 a`},
	{"order", Reordered, "queue a", "messages without a producer are not ordered", `
		-publish 1
		+publish 1 producer=0
		-publish 2
		+publish 2 producer=0
		deliver 2 a
		deliver 1 a
		ack 1 a
		ack 2 a
		publish 3
		deliver 3 a
		ack 3 a
		publish 4
		deliver 4 a
		ack 4 a`},

	{"priority", Overtaken, "queue a", "both are ready, and the lower priority comes first", `
		+publish 2 priority=0
		publish 1 priority=5
		-publish 2 priority=0
		deliver 2 a
		deliver 1 a
		ack 1 a
		ack 2 a`},
	{"priority", Overtaken, "queue a", "a redelivery may come late", `
		publish 1 priority=5
		publish 2 priority=0
		deliver 2 a
		-deliver 1 a
		+deliver 1 a again
		ack 1 a
		ack 2 a`},
	{"priority", Overtaken, "queue a", "two consumers may receive them in any order", `
		publish 1 priority=5
		publish 2 priority=0
		+2: deliver 2 a
		-1: deliver 2 a
		1: deliver 1 a
		ack 1 a
		ack 2 a`},
	{"priority", Overtaken, "queue a", "the consumer started when both were ready", `
		2: publish 2 priority=0 invoke/-
		publish 1 priority=5
		-consume a
		deliver 2 a
		2: publish 2 -/ok
		deliver 1 a
		ack 1 a
		ack 2 a`},

	{"dead", Both, "dead a b", "acknowledged, and a dead letter", `
		publish 1
		deliver 1 a
		reject 1 a info
		deliver 1 a again
		-ack 1 a
		+ack 1 a info
		deliver 1 b reason=rejected
		ack 1 b`},
	{"dead", Neither, "dead a b", "indeterminate publish that was delivered", `
		publish 1 info
		deliver 1 a
		reject 1 a
		+deliver 1 b reason=rejected
		+ack 1 b
		publish 2
		deliver 2 a
		ack 2 a`},
	{"dead", Neither, "dead a b", "an acknowledgement got lost, and the rejection after it did not", `
		publish 1
		deliver 1 a
		ack 1 a info
		deliver 1 a again
		reject 1 a
		+deliver 1 b reason=rejected
		+ack 1 b`},
	{"dead", Misreasoned, "dead a b", "never rejected", `
		publish 1
		deliver 1 a
		-nack 1 a
		+reject 1 a
		deliver 1 b reason=rejected
		ack 1 b`},
	{"dead", Misreasoned, "dead a b", "never requeued", `
		publish 1
		deliver 1 a
		+nack 1 a
		deliver 1 b reason=delivery_limit
		ack 1 b`},
	{"dead", Misreasoned, "dead a b", "it had no expiry", `
		-publish 1
		+publish 1 expiry=100
		wait 100ms
		deliver 1 b reason=expired
		ack 1 b`},
	{"dead", Misreasoned, "dead a b", "no reason at all", `
		publish 1
		-deliver 1 b
		+deliver 1 b reason=maxlen
		ack 1 b`},
	{"dead", Early, "dead a b", "before its expiry", `
		publish 1 expiry=1000
		-wait 970ms
		+wait 985ms
		deliver 1 b reason=expired
		ack 1 b`},

	{"delay", Early, "delay a", "earlier than clock error allows", `
		publish 1 delay=10000
		-wait 9.88s
		+wait 9.89s
		deliver 1 a
		ack 1 a`},
	{"expire", Early, "expire a b", "before its expiry", `
		publish 1 expiry=100
		-wait 80ms
		+wait 90ms
		deliver 1 b reason=expired
		ack 1 b`},
	{"expire", Misreasoned, "expire a b", "for another reason", `
		publish 1 expiry=100
		wait 100ms
		-deliver 1 b reason=maxlen
		+deliver 1 b reason=expired
		ack 1 b`},

	{"once", Duplicate, "once a", "repeated, and enqueued again", `
		publish 1 info
		publish 1
		deliver 1 a
		ack 1 a
		-deliver 1 a
		+deliver 1 a again`},
	{"once", Duplicate, "once a", "the second copy's first delivery was lost on its way, but both were acknowledged", `
		publish 1 info
		publish 1
		deliver 1 a
		-ack 1 a
		+ack 1 a info
		deliver 1 a again
		ack 1 a`},
	{"once", Lost, "once a", "the retry was confirmed, but nothing was enqueued", `
		publish 1 info
		publish 1
		+deliver 1 a
		+ack 1 a
		publish 2
		deliver 2 a
		ack 2 a`},

	{"move", Lost, "move a b", "indeterminate publish that was moved", `
		publish 1 info
		deliver 1 a
		move 1 a
		+deliver 1 b
		+ack 1 b
		publish 2
		move 2 a
		deliver 2 b
		ack 2 b`},
	{"move", Duplicate, "move a b", "moved by two transactions", `
		publish 1
		deliver 1 a
		-move 1 a
		+move 1 a info
		deliver 1 a again
		move 1 a
		deliver 1 b
		ack 1 b`},
	{"move", Duplicate, "move a b", "published by a transaction that did not acknowledge", `
		publish 1
		deliver 1 a
		move 1 a info
		deliver 1 b
		deliver 1 a again
		move 1 a info
		-deliver 1 b
		+deliver 1 b again
		ack 1 b`},
	{"move", Aborted, "move a b", "published by a transaction that had failed", `
		publish 1
		deliver 1 a
		-move 1 a fail
		+move 1 a info
		deliver 1 b
		ack 1 b`},

	{"exclusion", Beside, "single a", "tokens of two consumers overlap", `
		publish 1
		2: deliver 1 a token=1
		-2: deliver 1 a again token=5
		+2: deliver 1 a again token=2
		3: deliver 1 a again token=3
		ack 1 a`},
	{"exclusion", Beside, "single a", "overlaps the consumer before the previous one", `
		publish 1
		2: deliver 1 a token=1
		-2: deliver 1 a again token=9
		+2: deliver 1 a again token=2
		3: deliver 1 a again token=3
		4: deliver 1 a again token=8
		ack 1 a`},
	{"exclusion", Beside, "single a", "the same consumer may be active again, on a new channel", `
		publish 1
		2: deliver 1 a token=1
		3: deliver 1 a again token=2
		+2: consume a
		2: deliver 1 a again token=3
		ack 1 a`},
	{"exclusion", Unfenced, "single a", "a token decreases", `
		publish 1
		2: deliver 1 a token=1
		3: deliver 1 a again token=5
		-3: deliver 1 a again token=4
		+3: deliver 1 a again token=6
		ack 1 a`},
	{"topology", Nonlinear, "topology", "missing without a remove", `
		create x
		+2: remove x info
		look x`},
	{"topology", Nonlinear, "topology", "present before the create", `
		-look x there
		create x
		+look x there`},
	{"topology", Nonlinear, "topology", "a stale lookup after the remove has completed", `
		create x
		2: remove x invoke/-
		+look x there
		2: remove x -/ok
		-look x there
		look x`},
	{"topology", Nonlinear, "topology", "a failed remove has no effect, but an indeterminate one may", `
		create x
		-2: remove x fail
		+2: remove x info
		look x there
		look x
		create x
		look x there`},
	{"topology", Nonlinear, "topology", "an indeterminate remove takes effect at most once", `
		create x
		2: remove x info
		look x
		create x
		-look x
		+look x there`},
	{"topology", Nonlinear, "topology", "an indeterminate create takes effect at most once", `
		2: create x info
		look x there
		remove x
		-look x there
		+look x`},

	{"digests", Diverged, "queue a", "the same index, another state", `
		digest n1 count=7 hash=x
		digest n2 count=7 hash=x
		-digest n3 count=7 hash=y
		+digest n3 count=8 hash=y`},
	{"memory", Swollen, "queue a", "above the maximum", `
		-memory n1 count=2000000
		+memory n1 count=1000000`},
	{"memory", Killed, "queue a", "killed by the kernel", `
		memory n1 count=1000000
		-oom n1`},
	{"availability", Hang, "queue a", "open for more than a minute", `
		publish 1 invoke/-
		-wait 61s
		+wait 59s
		publish 1 -/ok
		deliver 1 a
		ack 1 a`},
	{"availability", Hang, "queue a", "open until the end", `
		publish 1 invoke/-
		deliver 1 a
		-wait 61s
		+wait 59s
		2: ack 1 a`},
}

// TestHistoryPairs checks that the bad history of each pair is invalid and the good history is
// valid.
func TestHistoryPairs(t *testing.T) {
	for _, pair := range allHistoryPairs() {
		t.Run(pair.checker+"/"+pair.kind+"/"+pair.about, func(t *testing.T) {
			bad := parseScript(t, pair.workload, pair.text, '-')
			bad.header.MemoryBytesMax = 1 << 20
			if r := bad.check()[pair.checker]; r.Verdict != Invalid || !strings.Contains(r.Summary, pair.kind) {
				t.Errorf("verdict of the bad history = %s (%s), want invalid with %q in the summary; history:\n%v", r.Verdict, r.Summary, pair.kind, bad)
			}
			good := parseScript(t, pair.workload, pair.text, '+')
			good.header.MemoryBytesMax = 1 << 20
			results := good.check()
			if r := results[pair.checker]; r.Verdict != Valid {
				t.Errorf("verdict of the good history = %s (%s), want valid", r.Verdict, r.Summary)
			}
			for _, r := range results {
				for _, a := range r.Anomalies {
					t.Errorf("checker %s reported an anomaly in the good history: %s: message %d %s\n%v", r.Checker, a.Kind, a.ID, a.Text, good)
				}
			}
		})
	}
}

// TestAnomalyKindsHavePairs checks that historyPairs covers the listed kinds of anomalies.
func TestAnomalyKindsHavePairs(t *testing.T) {
	for _, kind := range []string{Lost, Phantom, Aborted, Resurrected, Duplicate, Torn, Reordered, Overtaken, Both, Neither, Misreasoned, Early, Nonlinear, Diverged, Hang, Swollen, Overlapped, Overlimit, Overrate, Stuck, Skipped, Miscounted, Exposed, Forked, Gap, Stale, Oversized, Uncanceled, DeadLettered, Renewed, Regressed, Misreported} {
		found := false
		for _, pair := range allHistoryPairs() {
			found = found || pair.kind == kind
		}
		if !found {
			t.Error("historyPairs has no case for the anomaly", kind)
		}
	}
}

// TestCrashedDrain checks that the verdict is unknown if the drain does not finish, because an
// undelivered message is then neither known to be lost nor known to be safe. One of Jepsen's
// checkers misses this case.
func TestCrashedDrain(t *testing.T) {
	for _, kind := range []string{"queue a", "dead a b", "delay a", "expire a b", "once a", "move a b"} {
		// The word "left" stops parseScript from adding the "left" events.
		s := parseScript(t, kind, `
			publish 1
			publish 2
			deliver 2 a
			ack 2 a
			phase left`, 0)
		r := s.check()
		if total := r["total"]; total.Verdict != Unknown || !strings.Contains(total.Summary, "drain") {
			t.Errorf("%s: total = %s (%s), want unknown with the drain in the summary", kind, total.Verdict, total.Summary)
		}
		if health := r["health"]; health.Verdict != Unknown || !strings.Contains(health.Summary, "the drain of work did not finish") {
			t.Errorf("%s: health = %s (%s), want unknown because the drain of work did not finish", kind, health.Verdict, health.Summary)
		}
	}
}

// TestRemainingMessages checks that each message that remains after the drain explains at most one
// missing message. Two messages are missing, and the table maps the number of remaining messages to
// the expected result.
func TestRemainingMessages(t *testing.T) {
	for left, want := range map[int]struct {
		verdict Verdict
		found   int
	}{0: {Invalid, 2}, 1: {Invalid, 1}, 2: {Unknown, 0}, 3: {Unknown, 0}} {
		r := parseScript(t, "queue a", fmt.Sprintf(`
			publish 1
			publish 2
			publish 3
			deliver 3 a
			ack 3 a
			left a count=%d`, left), 0).check()["total"]
		if r.Verdict != want.verdict || r.Found != want.found {
			t.Errorf("with %d messages remaining: total = %s with %d anomalies (%s), want %s with %d", left, r.Verdict, r.Found, r.Summary, want.verdict, want.found)
		}
	}
}

// TestRemainingInOtherQueue checks that a delivered dead letter can remain only in the dead-letter
// queue.
func TestRemainingInOtherQueue(t *testing.T) {
	for left, want := range map[string]Verdict{"left a count=0\nleft b count=1": Unknown, "left a count=1\nleft b count=0": Invalid} {
		r := parseScript(t, "dead a b", "publish 1\ndeliver 1 a\nreject 1 a\ndeliver 1 b reason=rejected\n"+left, 0).check()["total"]
		if r.Verdict != want {
			t.Errorf("script ending in %q: total = %s (%s), want %s", left, r.Verdict, r.Summary, want)
		}
	}
}

// TestLostFromSeveralQueues checks that losses are counted per message, not per copy.
func TestLostFromSeveralQueues(t *testing.T) {
	r := parseScript(t, "queue a b c", "publish 1\npublish 2\ndeliver 2 a\nack 2 a", 0).check()["total"]
	// Message 2 reached only one queue.
	if r.Found != 3 || !strings.HasPrefix(r.Summary, "2 lost; 1 torn; ") {
		t.Errorf("total found %d anomalies (%s), want 3: 2 lost and 1 torn", r.Found, r.Summary)
	}
	if got, want := r.Anomalies[0].Text, "was confirmed but is missing from a, b, c: it was never acknowledged there"; got != want {
		t.Errorf("text of the first anomaly = %q, want %q", got, want)
	}
}

// TestNoneLost checks that the summary says "0 lost" only if that is certain.
func TestNoneLost(t *testing.T) {
	for text, want := range map[string]string{
		"publish 1\ndeliver 1 a\nack 1 a":                              "0 lost; 1 published, ",
		"publish 1\ndeliver 1 a\nack 1 a\nleft a count=1":              "1 published, ",
		"publish 1\ndeliver 1 a\nack 1 a\n2: deliver 1 a again":        "0 lost; 1 published, 1 confirmed, 0 refused; 2 deliveries, 1 of them marked as redelivered; 1 arrived after ",
		"publish 1\ndeliver 1 a\n2: deliver 1 a again\n2: ack 1 a":     "0 lost; 1 published, 1 confirmed, 0 refused; 2 deliveries, 1 of them marked as redelivered",
		"publish 1\npublish 2 fail\ndeliver 2 a\ndeliver 1 a\nack 1 a": "1 aborted; 0 lost; 2 published, ",
	} {
		if r := parseScript(t, "queue a", text, 0).check()["total"]; !strings.HasPrefix(r.Summary, want) {
			t.Errorf("script %q: summary = %q, want prefix %q", text, r.Summary, want)
		}
	}
}

// TestTornOrRemaining checks that a message is not reported as torn (present in only some of its
// queues) if it may still be in the other queue.
func TestTornOrRemaining(t *testing.T) {
	r := parseScript(t, "queue a b", "publish 1 info\ndeliver 1 a\nack 1 a\nleft a count=0\nleft b count=1", 0).check()["total"]
	if r.Verdict != Unknown {
		t.Errorf("total = %s (%s), want unknown", r.Verdict, r.Summary)
	}
}

// TestAbortedOnce checks that a refused message is reported once, however often it is delivered.
func TestAbortedOnce(t *testing.T) {
	r := parseScript(t, "queue a", "publish 1 fail\ndeliver 1 a\ndeliver 1 a again\ndeliver 1 a again", 0).check()["total"]
	if r.Found != 1 {
		t.Errorf("total found %d anomalies (%s), want 1", r.Found, r.Summary)
	}
}

// TestDigestsOfOneNode checks that the result is unknown if no two nodes can be compared.
func TestDigestsOfOneNode(t *testing.T) {
	r := parseScript(t, "queue a", "digest n1 count=7 hash=x\ndigest n1 count=7 hash=x\ndigest n2 count=8 hash=x", 0).check()["digests"]
	if r.Verdict != Unknown {
		t.Errorf("digests = %s (%s), want unknown", r.Verdict, r.Summary)
	}
}

// TestAnomaliesMax checks that a broken broker cannot fill the report with anomalies.
func TestAnomaliesMax(t *testing.T) {
	var text strings.Builder
	for id := range 100 {
		fmt.Fprintf(&text, "publish %d\n", id+1)
	}
	r := parseScript(t, "queue a", text.String(), 0).check()["total"]
	if len(r.Anomalies) != AnomaliesMax || r.Found != 100 || r.Anomalies[19].ID != 20 || !strings.HasPrefix(r.Summary, "100 lost; ") {
		t.Errorf("total listed %d of %d anomalies (%s), want the first %d of 100", len(r.Anomalies), r.Found, r.Summary, AnomaliesMax)
	}
}

// TestKindsHaveCheckers checks which checkers run for each kind of workload.
func TestKindsHaveCheckers(t *testing.T) {
	for kind, want := range map[history.Kind]string{
		history.KindQueue: "total order priority", history.KindDead: "total dead", history.KindDelay: "total delay", history.KindExpire: "total expire",
		history.KindOnce: "total once", history.KindMove: "total move", history.KindSingle: "total order exclusion", history.KindTopology: "topology",
		history.KindTriage: "triage", history.KindOrderedTriage: "triage backlog-order",
	} {
		var names []string
		for _, c := range For(&history.Header{Workloads: []history.Workload{{Name: "w", Kind: kind, Queues: []string{"a", "b"}}}}) {
			if r := c.Finish(); r.Workload == "w" {
				names = append(names, r.Checker)
			}
		}
		if got := strings.Join(names, " "); got != want {
			t.Errorf("checkers for kind %s = %q, want %q", kind, got, want)
		}
	}
}
