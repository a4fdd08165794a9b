package checker

import (
	"fmt"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// twins has for each anomaly a history that shows it, and its nearest twin that does not.
var twins = []struct {
	checker, kind, workload string
	about                   string
	text                    string
}{
	{"total", Lost, "queue a", "never delivered", `
		publish 1
		+deliver 1 a
		+ack 1 a
		publish 2
		deliver 2 a
		ack 2 a`},
	{"total", Lost, "queue a", "delivered to somebody who died with it, and never again", `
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
	{"total", Lost, "dead a b", "an acknowledgement that may have taken effect is not that of the dead letter", `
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
	{"total", Lost, "queue a", "of unknown outcome, but it was there", `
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
	{"total", Aborted, "once a", "refused at last, but the first attempt may have put it there", `
		+publish 1 info
		publish 1 fail
		deliver 1 a
		ack 1 a
		publish 2
		deliver 2 a
		ack 2 a`},
	{"total", Resurrected, "queue a", "handed to somebody who asked after it was acknowledged", `
		publish 1
		deliver 1 a
		+2: consume a
		ack 1 a
		-2: consume a
		2: deliver 1 a again`},
	{"total", Resurrected, "queue a", "handed out after a message that was published when it was gone", `
		publish 1
		deliver 1 a
		ack 1 a
		+2: deliver 1 a again
		publish 2
		2: deliver 2 a
		2: ack 2 a
		-2: deliver 1 a again`},
	{"total", Resurrected, "dead a b", "handed out after it was rejected", `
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
	{"total", Duplicate, "queue a", "the first is seen after the second, which a broker may do: a paused node hands it over late", `
		publish 1
		2: deliver 1 a again
		2: ack 1 a
		deliver 1 a
		-deliver 1 a`},
	{"total", Torn, "queue a b", "in one queue of two, and nobody knows more", `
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

	{"order", Reordered, "queue a", "the same consumer gets the second first", `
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
	{"order", Reordered, "queue a", "of another producer there is no order", `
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
	{"order", Reordered, "queue a", "nobody said whose they are", `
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

	{"priority", Overtaken, "queue a", "both wait, and the lower one comes first", `
		+publish 2 priority=0
		publish 1 priority=5
		-publish 2 priority=0
		deliver 2 a
		deliver 1 a
		ack 1 a
		ack 2 a`},
	{"priority", Overtaken, "queue a", "one that returns may come late", `
		publish 1 priority=5
		publish 2 priority=0
		deliver 2 a
		-deliver 1 a
		+deliver 1 a again
		ack 1 a
		ack 2 a`},
	{"priority", Overtaken, "queue a", "to two consumers they may come in any order", `
		publish 1 priority=5
		publish 2 priority=0
		+2: deliver 2 a
		-1: deliver 2 a
		1: deliver 1 a
		ack 1 a
		ack 2 a`},
	{"priority", Overtaken, "queue a", "somebody who asked when both waited", `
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
	{"dead", Neither, "dead a b", "of unknown outcome, but it was there", `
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
	{"dead", Misreasoned, "dead a b", "nobody rejected it", `
		publish 1
		deliver 1 a
		-nack 1 a
		+reject 1 a
		deliver 1 b reason=rejected
		ack 1 b`},
	{"dead", Misreasoned, "dead a b", "nobody handed it back", `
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

	{"delay", Early, "delay a", "earlier than the broker's clock can be wrong", `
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
	{"once", Lost, "once a", "a repetition was confirmed, and the first had not come", `
		publish 1 info
		publish 1
		+deliver 1 a
		+ack 1 a
		publish 2
		deliver 2 a
		ack 2 a`},

	{"move", Lost, "move a b", "nobody knows whether it was published, but it was moved", `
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

	{"exclusion", Beside, "single a", "served while another one is, though it hears of it later", `
		publish 1
		2: deliver 1 a token=1
		-2: deliver 1 a again token=5
		+2: deliver 1 a again token=2
		3: deliver 1 a again token=3
		ack 1 a`},
	{"exclusion", Beside, "single a", "beside the one before the last", `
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
	{"exclusion", Unfenced, "single a", "a token that goes back", `
		publish 1
		2: deliver 1 a token=1
		3: deliver 1 a again token=5
		-3: deliver 1 a again token=4
		+3: deliver 1 a again token=6
		ack 1 a`},
	{"topology", Nonlinear, "topology", "gone, and nobody removed it", `
		create x
		+2: remove x info
		look x`},
	{"topology", Nonlinear, "topology", "there before anybody created it", `
		-look x there
		create x
		+look x there`},
	{"topology", Nonlinear, "topology", "an answer from before, while the removal goes on or not", `
		create x
		2: remove x invoke/-
		+look x there
		2: remove x -/ok
		-look x there
		look x`},
	{"topology", Nonlinear, "topology", "what failed has no effect, what is not known has one, at any time, once", `
		create x
		-2: remove x fail
		+2: remove x info
		look x there
		look x
		create x
		look x there`},
	{"topology", Nonlinear, "topology", "one removal of unknown outcome removes once", `
		create x
		2: remove x info
		look x
		create x
		-look x
		+look x there`},
	{"topology", Nonlinear, "topology", "one creation of unknown outcome creates once", `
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
	{"memory", Swollen, "queue a", "more than it may", `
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

// TestTwins looks at both histories of each pair.
func TestTwins(t *testing.T) {
	for _, twin := range twins {
		t.Run(twin.checker+"/"+twin.kind+"/"+twin.about, func(t *testing.T) {
			bad := story(t, twin.workload, twin.text, '-')
			bad.header.MemoryBytesMax = 1 << 20
			if r := bad.judge()[twin.checker]; r.Verdict != Invalid || !strings.Contains(r.Summary, twin.kind) {
				t.Errorf("the bad one is %s: %s\n%v", r.Verdict, r.Summary, bad)
			}
			good := story(t, twin.workload, twin.text, '+')
			good.header.MemoryBytesMax = 1 << 20
			results := good.judge()
			if r := results[twin.checker]; r.Verdict != Valid {
				t.Errorf("the good one is %s: %s", r.Verdict, r.Summary)
			}
			for _, r := range results {
				for _, a := range r.Anomalies {
					t.Errorf("the good one: %s: %s: message %d %s\n%v", r.Checker, a.Kind, a.ID, a.Text, good)
				}
			}
		})
	}
}

// TestKindsHaveTwins keeps the table whole.
func TestKindsHaveTwins(t *testing.T) {
	for _, kind := range []string{Lost, Phantom, Aborted, Resurrected, Duplicate, Torn, Reordered, Overtaken, Both, Neither, Misreasoned, Early, Nonlinear, Diverged, Hang, Swollen} {
		found := false
		for _, twin := range twins {
			found = found || twin.kind == kind
		}
		if !found {
			t.Error("no history shows", kind)
		}
	}
}

// TestCrashedDrain is about a blind spot of one of Jepsen's checkers: where the drain breaks off, nobody knows what is left, and messages that were not seen are neither lost nor well.
func TestCrashedDrain(t *testing.T) {
	for _, kind := range []string{"queue a", "dead a b", "delay a", "expire a b", "once a", "move a b"} {
		s := story(t, kind, `
			publish 1
			publish 2
			deliver 2 a
			ack 2 a
			phase left`, 0) // the word keeps story from adding the event
		r := s.judge()
		if total := r["total"]; total.Verdict != Unknown || !strings.Contains(total.Summary, "drain") {
			t.Errorf("%s: %s: %s", kind, total.Verdict, total.Summary)
		}
		if health := r["health"]; health.Verdict != Unknown || !strings.Contains(health.Summary, "the drain of work broke off") {
			t.Errorf("%s: %s: %s", kind, health.Verdict, health.Summary)
		}
	}
}

// TestLeft has a drain that says what it left: that may be what is missing, but no more than that.
func TestLeft(t *testing.T) {
	for left, want := range map[int]struct {
		verdict Verdict
		found   int
	}{0: {Invalid, 2}, 1: {Invalid, 1}, 2: {Unknown, 0}, 3: {Unknown, 0}} {
		r := story(t, "queue a", fmt.Sprintf(`
			publish 1
			publish 2
			publish 3
			deliver 3 a
			ack 3 a
			left a count=%d`, left), 0).judge()["total"]
		if r.Verdict != want.verdict || r.Found != want.found {
			t.Errorf("%d left: %s, %d found: %s", left, r.Verdict, r.Found, r.Summary)
		}
	}
}

// TestLeftElsewhere has a dead letter that was delivered. It may be left among the dead letters, and nowhere else.
func TestLeftElsewhere(t *testing.T) {
	for left, want := range map[string]Verdict{"left a count=0\nleft b count=1": Unknown, "left a count=1\nleft b count=0": Invalid} {
		r := story(t, "dead a b", "publish 1\ndeliver 1 a\nreject 1 a\ndeliver 1 b reason=rejected\n"+left, 0).judge()["total"]
		if r.Verdict != want {
			t.Errorf("%q: %s: %s", left, r.Verdict, r.Summary)
		}
	}
}

// TestLostFromSeveralQueues counts messages, not copies.
func TestLostFromSeveralQueues(t *testing.T) {
	r := story(t, "queue a b c", "publish 1\npublish 2\ndeliver 2 a\nack 2 a", 0).judge()["total"]
	if r.Found != 3 || !strings.HasPrefix(r.Summary, "2 lost; 1 torn; ") { // the second is in one queue alone
		t.Errorf("%d found: %s", r.Found, r.Summary)
	}
	if got, want := r.Anomalies[0].Text, "was confirmed, and is gone from a, b, c: nobody acknowledged it there"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

// TestNoneLost has the figure that most people look for first, and only where it is known.
func TestNoneLost(t *testing.T) {
	for text, want := range map[string]string{
		"publish 1\ndeliver 1 a\nack 1 a":                              "0 lost; 1 published, ",
		"publish 1\ndeliver 1 a\nack 1 a\nleft a count=1":              "1 published, ",
		"publish 1\ndeliver 1 a\nack 1 a\n2: deliver 1 a again":        "0 lost; 1 published, 1 confirmed, 0 refused; 2 deliveries, 1 of them marked as redelivered; 1 came after ",
		"publish 1\ndeliver 1 a\n2: deliver 1 a again\n2: ack 1 a":     "0 lost; 1 published, 1 confirmed, 0 refused; 2 deliveries, 1 of them marked as redelivered",
		"publish 1\npublish 2 fail\ndeliver 2 a\ndeliver 1 a\nack 1 a": "1 aborted; 0 lost; 2 published, ",
	} {
		if r := story(t, "queue a", text, 0).judge()["total"]; !strings.HasPrefix(r.Summary, want) {
			t.Errorf("%q: %s", text, r.Summary)
		}
	}
}

// TestTornOrLeft has a message in one queue, and perhaps still in the other.
func TestTornOrLeft(t *testing.T) {
	r := story(t, "queue a b", "publish 1 info\ndeliver 1 a\nack 1 a\nleft a count=0\nleft b count=1", 0).judge()["total"]
	if r.Verdict != Unknown {
		t.Errorf("%s: %s", r.Verdict, r.Summary)
	}
}

// TestAbortedOnce has a refused message come again and again.
func TestAbortedOnce(t *testing.T) {
	r := story(t, "queue a", "publish 1 fail\ndeliver 1 a\ndeliver 1 a again\ndeliver 1 a again", 0).judge()["total"]
	if r.Found != 1 {
		t.Errorf("%d found: %s", r.Found, r.Summary)
	}
}

// TestDigestsOfOneNode compares nothing.
func TestDigestsOfOneNode(t *testing.T) {
	r := story(t, "queue a", "digest n1 count=7 hash=x\ndigest n1 count=7 hash=x\ndigest n2 count=8 hash=x", 0).judge()["digests"]
	if r.Verdict != Unknown {
		t.Errorf("%s: %s", r.Verdict, r.Summary)
	}
}

// TestAnomaliesMax keeps a broken broker from filling the report.
func TestAnomaliesMax(t *testing.T) {
	var text strings.Builder
	for id := range 100 {
		fmt.Fprintf(&text, "publish %d\n", id+1)
	}
	r := story(t, "queue a", text.String(), 0).judge()["total"]
	if len(r.Anomalies) != AnomaliesMax || r.Found != 100 || r.Anomalies[19].ID != 20 || !strings.HasPrefix(r.Summary, "100 lost; ") {
		t.Errorf("%d described, %d found: %s", len(r.Anomalies), r.Found, r.Summary)
	}
}

// TestKindsHaveCheckers has each workload judged by total, or by topology, and by its own.
func TestKindsHaveCheckers(t *testing.T) {
	for kind, want := range map[history.Kind]string{
		history.KindQueue: "total order priority", history.KindDead: "total dead", history.KindDelay: "total delay", history.KindExpire: "total expire",
		history.KindOnce: "total once", history.KindMove: "total move", history.KindSingle: "total order exclusion", history.KindTopology: "topology",
		history.KindTriage: "triage",
	} {
		var names []string
		for _, c := range For(&history.Header{Workloads: []history.Workload{{Name: "w", Kind: kind, Queues: []string{"a", "b"}}}}) {
			if r := c.Finish(); r.Workload == "w" {
				names = append(names, r.Checker)
			}
		}
		if got := strings.Join(names, " "); got != want {
			t.Errorf("%s has %q, not %q", kind, got, want)
		}
	}
}
