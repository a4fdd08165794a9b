package checker

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// addSettings gives the workload of a script the limits that schedulingPairs assumes, and the
// schedules that its text mentions.
func addSettings(w *history.Workload, text string) {
	switch w.Kind {
	case history.KindSQS:
		w.LateHandles = w.Queues[0] == "late"
	case history.KindConcurrency:
		w.Limits = &history.Limits{Queue: history.Limit{Concurrency: 3}, Key: history.Limit{Concurrency: 1}, Rules: map[string]history.Limit{"wide": {Concurrency: 2}}}
	case history.KindRate:
		w.Limits = &history.Limits{Queue: history.Limit{PerSecond: 2, Burst: 3}, Key: history.Limit{PerSecond: 1, Burst: 1}, Rules: map[string]history.Limit{"wide": {PerSecond: 1, Burst: 2}}}
	case history.KindSchedule:
		w.PeriodsMillis = map[string]int64{"s": 1000}
		if strings.Contains(text, "key=t") {
			w.PeriodsMillis["t"] = 1000
		}
	}
}

// schedulingPairs is like historyPairs, for keys, limits and schedules. Many of the good histories
// look wrong to a client, and would cause a false alarm in a naive checker.
var schedulingPairs = []historyPair{
	{"key-order", Reordered, "ordered a", "one publisher, and priorities do not count", `
		publish 1 key=x invoke/-
		2: publish 2 key=x priority=9
		publish 1 key=x -/ok
		+deliver 1 a token=1
		+ack 1 a token=1
		deliver 2 a token=2
		ack 2 a token=2
		-deliver 1 a token=3
		-ack 1 a token=3`},
	{"key-order", Reordered, "ordered a", "two publishers are ordered only by a confirm", `
		-publish 1 key=x
		+publish 1 key=x invoke/-
		2: publish 2 key=x producer=2
		+publish 1 key=x -/ok
		deliver 2 a token=1
		ack 2 a token=1
		deliver 1 a token=2
		ack 1 a token=2`},
	{"key-order", Reordered, "ordered a", "an indeterminate publish may arrive late", `
		-publish 1 key=x
		+publish 1 key=x info
		publish 2 key=x
		deliver 2 a token=1
		ack 2 a token=1
		deliver 1 a token=2
		ack 1 a token=2`},
	{"key-order", Reordered, "ordered a", "a lost ack, or a delivery that a paused node sent late", `
		publish 1 key=x info
		publish 2 key=x
		2: deliver 1 a token=2 again
		2: ack 1 a token=2 info
		2: deliver 2 a token=3
		2: ack 2 a token=3
		-3: deliver 1 a token=4 again
		+3: deliver 1 a token=1`},
	{"key-order", Overlapped, "ordered a", "the next message comes before the ack", `
		publish 1 key=x
		publish 2 key=x
		deliver 1 a token=1
		+ack 1 a token=1 info
		2: deliver 2 a token=2
		-ack 1 a token=1 info
		2: ack 2 a token=2`},
	{"key-order", Overlapped, "ordered a", "only another key may pass a message that waits for a retry", `
		publish 1 key=x
		-publish 2 key=x
		+publish 2 key=y
		publish 3 key=x
		deliver 1 a token=1
		nack 1 a token=1
		deliver 2 a token=2
		ack 2 a token=2
		deliver 1 a token=3 again
		ack 1 a token=3
		deliver 3 a token=4
		ack 3 a token=4`},
	{"concurrency", Overlimit, "concurrency a", "a rule replaces the limit of its key", `
		-publish 1 key=x
		-publish 2 key=x
		+publish 1 key=wide
		+publish 2 key=wide
		deliver 1 a token=1
		2: deliver 2 a token=2
		ack 1 a token=1
		2: ack 2 a token=2`},
	{"concurrency", Overlimit, "concurrency a", "the broker may have taken back a message whose ack is indeterminate", `
		publish 1 key=x
		publish 2 key=x
		deliver 1 a token=1
		2: deliver 2 a token=2
		2: ack 2 a token=2
		-ack 1 a token=1
		+ack 1 a token=1 info
		+2: deliver 1 a token=3 again
		+2: ack 1 a token=3`},
	{"concurrency", Overlimit, "concurrency a", "a slot may be free as soon as the settlement is sent", `
		publish 1 key=x
		publish 2 key=x
		deliver 1 a token=1
		+ack 1 a token=1 invoke/-
		2: deliver 2 a token=2
		-ack 1 a token=1 invoke/-
		ack 1 a token=1 -/ok
		2: ack 2 a token=2`},
	{"concurrency", Overlimit, "concurrency a", "a later token proves that a delivery in transit was dispatched", `
		publish 1 key=x
		publish 2 key=x
		publish 3 key=y
		deliver 1 a token=1
		-3: deliver 3 a token=4
		+3: deliver 3 a token=2
		ack 1 a token=1
		2: deliver 2 a token=3
		2: ack 2 a token=3
		3: ack 3 a info`},
	{"concurrency", Overlimit, "concurrency a", "the limit of the queue", `
		publish 1 key=w
		publish 2 key=x
		publish 3 key=y
		publish 4 key=z
		deliver 1 a token=1
		deliver 2 a token=2
		deliver 3 a token=3
		+ack 1 a token=1
		deliver 4 a token=4
		-ack 1 a token=1
		ack 2 a token=2
		ack 3 a token=3
		ack 4 a token=4`},
	{"rate", Overrate, "rate a", "a redelivery counts, with an allowance of 50 ms and 1% of clock error", `
		publish 1 key=x
		deliver 1 a token=1
		nack 1 a token=1
		-wait 920ms
		+wait 930ms
		deliver 1 a token=2 again
		ack 1 a token=2`},
	{"rate", Overrate, "rate a", "deliveries may arrive together after a pause, but not after a new consume", `
		publish 1 key=x
		publish 2 key=x
		+consume a
		wait 5s
		-consume a
		deliver 1 a token=1
		deliver 2 a token=2
		ack 1 a token=1
		ack 2 a token=2`},
	{"rate", Overrate, "rate a", "an earlier token proves that a backlog was dispatched recently", `
		publish 1 key=x
		publish 2 key=x
		wait 5s
		publish 3 key=y
		-2: deliver 3 a token=1
		+2: deliver 3 a token=4
		deliver 1 a token=2
		deliver 2 a token=3
		ack 1 a info
		ack 2 a info
		ack 3 a info`},
	{"rate", Overrate, "rate a", "an idle key saves up only its burst", `
		wait 1m
		publish 1 key=wide
		publish 2 key=wide
		publish 3 key=wide
		deliver 1 a token=1
		deliver 2 a token=2
		+wait 1s
		deliver 3 a token=3
		ack 1 a info
		ack 2 a info
		ack 3 a info`},
	{"rate", Overrate, "rate a", "the limit of the queue", `
		publish 1 key=w
		publish 2 key=x
		publish 3 key=y
		publish 4 key=z
		deliver 1 a token=1
		deliver 2 a token=2
		deliver 3 a token=3
		+wait 500ms
		deliver 4 a token=4
		ack 1 a info
		ack 2 a info
		ack 3 a info
		ack 4 a info`},
	{"progress", Stuck, "ordered a", "a key does not open again", `
		publish 1 key=x
		phase drain
		wait 2m
		+deliver 1 a token=1
		+ack 1 a token=1
		-left a count=1
		+left a count=0`},
	{"progress", Stuck, "rate a", "a message whose ack was lost is not delivered again", `
		publish 1 key=x
		deliver 1 a token=1
		ack 1 a token=1 info
		phase drain
		wait 2m
		-left a count=1
		+left a count=0`},
	{"schedule", Duplicate, "schedule a", "two first deliveries of one run", `
		deliver 1 a key=s due=1000
		ack 1 a info
		-deliver 1 a key=s due=1000
		+deliver 1 a key=s due=1000 again
		ack 1 a
		schedule key=s runs=1 last=1000 at=1001 paused`},
	{"schedule", Duplicate, "schedule a", "two acks of one run", `
		deliver 1 a key=s due=1000 again
		-ack 1 a
		+ack 1 a info
		deliver 1 a key=s due=1000 again
		ack 1 a
		schedule key=s runs=1 last=1000 at=1001 paused`},
	{"schedule", Miscounted, "schedule a", "a run was counted but never arrived", `
		deliver 1 a key=s due=1000
		+deliver 2 a key=s due=2000
		schedule key=s runs=2 last=2000 at=2001 paused
		2: schedule key=s runs=1 last=1000 at=1001`},
	{"schedule", Miscounted, "schedule a", "a paused schedule ran", `
		deliver 1 a key=s due=1000
		schedule key=s runs=1 last=1000 at=1001 paused
		-deliver 2 a key=s due=2000`},
	{"schedule", Miscounted, "schedule a", "a gap was not counted, and the first run replaced another", `
		deliver 1 a key=s due=1000
		schedule key=s runs=1 missed=1 last=1000 at=1001
		deliver 2 a key=s due=4000
		-schedule key=s runs=2 missed=2 last=4000 at=4001 paused
		+schedule key=s runs=2 missed=3 last=4000 at=4001 paused`},
	{"schedule", Skipped, "schedule a", "a gap while another schedule kept running", `
		deliver 1 a key=s due=1000
		deliver 2 a key=t due=2000
		deliver 3 a key=t due=3000
		-deliver 4 a key=t due=4000
		+deliver 4 a key=t due=5000
		deliver 5 a key=s due=5000
		schedule key=s runs=2 missed=3 last=5000 at=5001 paused
		-schedule key=t runs=3 last=4000 at=4001 paused
		+schedule key=t runs=3 missed=1 last=5000 at=5001 paused`},
	{"schedule", Early, "schedule a", "a run before its due time", `
		deliver 1 a key=s due=1000
		-schedule key=s runs=1 last=1000 at=999 paused
		+schedule key=s runs=1 last=1000 at=1000 paused`},
	{"schedule", Phantom, "schedule a", "a run between two due times", `
		deliver 1 a key=s due=1000
		-deliver 2 a key=s due=1500
		+deliver 2 a key=s due=2000
		schedule key=s runs=2 last=2000 at=2001 paused`},
	{"schedule", Stuck, "schedule a", "no run after the faults", `
		deliver 1 a key=s due=1000
		schedule key=s runs=1 last=1000 at=1001
		+wait 2m
		phase drain
		-wait 2m
		schedule key=s runs=1 last=1000 at=1001
		schedule key=s runs=1 last=1000 at=1001 paused`},
}

// TestSchedulingInconclusive checks that missing evidence is neither a pass nor an anomaly.
func TestSchedulingInconclusive(t *testing.T) {
	for _, c := range []struct{ checker, workload, about, text string }{
		{"key-order", "ordered a", "a delivery without a token", "publish 1 key=x\npublish 2 key=x\ndeliver 1 a token=1\ndeliver 1 a again\nack 1 a\ndeliver 2 a token=3"},
		{"concurrency", "concurrency a", "no verified settlement", "publish 1 key=x\ndeliver 1 a token=1\nack 1 a token=1 info"},
		{"progress", "ordered a", "a slow drain", "publish 1 key=x\npublish 2 key=x\nphase drain\nwait 2m\ndeliver 1 a token=1\nleft a count=2"},
		{"progress", "ordered a", "a cluster that did not recover", "publish 1 key=x\nphase drain -/fail\nwait 2m\nleft a count=1"},
		{"schedule", "schedule a", "no final status", "deliver 1 a key=s due=1000\nschedule key=s runs=2 last=2000 at=2001"},
		{"schedule", "schedule a", "a run is still in the queue", "deliver 1 a key=s due=1000\nschedule key=s runs=2 last=2000 at=2001 paused\nleft a count=1"},
	} {
		if r := parseScript(t, c.workload, c.text, 0).check()[c.checker]; r.Verdict != Unknown {
			t.Errorf("%s with %s: verdict = %s (%s), want unknown", c.checker, c.about, r.Verdict, r.Summary)
		}
	}
}

func allHistoryPairs() []historyPair {
	return slices.Concat(historyPairs, schedulingPairs, sqsPairs, streamPairs, cancelPairs, checkpointPairs, batchPairs)
}

func TestScheduleAgainstTrueTime(t *testing.T) {
	const text = `
		+deliver 1 a key=s due=1000
		-deliver 1 a key=s due=3600000`
	for variant, wantEarly := range map[byte]bool{'+': false, '-': true} {
		s := parseScript(t, "schedule a", text, variant)
		s.header.Began = time.UnixMilli(0)
		isEarly := slices.ContainsFunc(s.check()["schedule"].Anomalies, func(a Anomaly) bool { return a.Kind == Early })
		if isEarly != wantEarly {
			t.Errorf("variant %c: a run is early = %v, want %v", variant, isEarly, wantEarly)
		}
	}
}
