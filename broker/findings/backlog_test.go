package findings

import (
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
)

func TestBacklogStates(t *testing.T) {
	// stalledBehind makes two unacked messages stall a queue whose ready ones are all limited.
	stalledBehind := func(settings ...any) func(*fsm.QueueDetail) {
		return func(q *fsm.QueueDetail) {
			q.Consumers, q.Held, q.Limited = 1, 2, q.Ready
			q.StalledMillis = time.Now().Add(-time.Hour).UnixMilli()
			q.Scheduling.Settings = fields(settings...)
		}
	}
	retrying := func(n int, failure string) func(*fsm.QueueDetail) {
		return func(q *fsm.QueueDetail) { q.Ready, q.Jobs.Retrying, q.Failure = 0, n, failure }
	}
	for _, c := range []struct {
		name          string
		set           func(q *fsm.QueueDetail)
		state, suffix string
	}{
		{"no workers", func(*fsm.QueueDetail) {}, BacklogNoConsumer, ""},
		{"a polling worker has a job", func(q *fsm.QueueDetail) { q.Held = 1 }, BacklogStuck, ""},
		{"the broker's dead letters", func(q *fsm.QueueDetail) { q.Name, q.Jobs.Ready = fsm.DeadQueue, 5 }, BacklogKept, ""},
		{"a guessed delay queue", func(q *fsm.QueueDetail) { q.DelayQueue = true }, BacklogScheduled, "--delay-queue=false)"},
		{
			"a declared delay queue",
			func(q *fsm.QueueDetail) { q.DelayQueue, q.Policy.Definition = true, table("delay-queue", true) },
			BacklogScheduled, "move to another queue",
		},
		{"one retry", retrying(1, ""), BacklogRetrying, "1 message failed and is waiting to be retried"},
		{"retries with a stack trace", retrying(2, "Traceback (most recent call last):\n  in main\nboom"), BacklogRetrying, "; last error: boom"},
		{"retries with an error", retrying(2, "boom"), BacklogRetrying, "are waiting to be retried; last error: boom"},
		{"order", stalledBehind("key-ordered", true), BacklogStuck, ""},
		{"a concurrency that is reached", stalledBehind("concurrency", 2), BacklogStuck, ""},
		{"a key's concurrency that is reached", stalledBehind("key-concurrency", 2), BacklogStuck, ""},
		{"a rate beside a higher concurrency", stalledBehind("rate", "1/h", "concurrency", 3), BacklogLimited, ""},
	} {
		q := &fsm.QueueDetail{}
		q.Name, q.Ready = "q", 5
		c.set(q)
		state, text := Backlog(q, &broker.Rates{}, time.Now())
		if state != c.state {
			t.Errorf("%s: the state is %q, want %q", c.name, state, c.state)
		}
		if !strings.HasSuffix(text, c.suffix) {
			t.Errorf("%s: the text is %q, want it to end with %q", c.name, text, c.suffix)
		}
	}
}

func TestOnlyAQueueWithWorkersHasADrainTime(t *testing.T) {
	for consumers, want := range []float64{0, 5} {
		q := &fsm.QueueDetail{}
		q.Ready, q.Consumers = 10, consumers
		if got, _ := DrainSeconds(q, &broker.Rates{Ready: -2}, time.Now()); got != want {
			t.Errorf("with %d consumers, the estimate is %g seconds, want %g", consumers, got, want)
		}
	}
}

func TestBacklogBehindARateHasAnAgeAndADrainTime(t *testing.T) {
	inScene(t, func(s *scene) {
		s.declare("queue", "x-rate", "1/10s")
		s.declare("keys", "x-key-from", "header:key", "x-key-rate", "1/10s")
		for _, q := range []string{"queue", "keys"} {
			s.consume(q, 1, takes(0))
			s.publish(q, many(200, "a")...)
		}
		s.pause(65 * time.Second)
		for name, perJobSeconds := range map[string]float64{"queue": 10, "keys": 10} {
			q := &s.node.QueueDetails([]fsm.ObjectName{{VHost: "/", Name: name}})[0]
			age := time.Since(time.UnixMilli(q.OldestReadyMillis))
			if age < time.Minute || age > 70*time.Second {
				s.Errorf("%s: the oldest job is %v old, want 65 seconds", name, age)
			}
			want := float64(q.Ready) * perJobSeconds
			if got, _ := DrainSeconds(q, &broker.Rates{}, time.Now()); got != want {
				s.Errorf("%s drains in %g seconds, want %g", name, got, want)
			}
			var overloaded broker.Rates
			overloaded.Counts[fsm.PublishCount] = 1
			for _, overloaded.Ready = range []float64{0, -1} {
				if got, drains := DrainSeconds(q, &overloaded, time.Now()); drains {
					s.Errorf("%s drains in %g seconds, although jobs arrive faster than the limit", name, got)
				}
			}
		}
	})
}

func TestBacklogBehindOneOfSeveralKeysHasNoDrainTime(t *testing.T) {
	inScene(t, func(s *scene) {
		s.declare("uneven", "x-key-from", "header:key", "x-key-rate", "1/10s")
		s.declare("paused", "x-key-from", "header:key", "x-rate", "1/10s", "x-key-rules", fields("a", fields("concurrency", 0)))
		s.declare("weighted", "x-key-from", "header:key", "x-rate", "1/10s", "x-key-rules", fields("a", fields("weight", 2)))
		for name, want := range map[string]bool{"uneven": false, "paused": false, "weighted": true} {
			s.consume(name, 1, takes(0))
			s.publish(name, append(many(100, "a"), many(5, "b")...)...)
			s.pause(time.Second)
			q := &s.node.QueueDetails([]fsm.ObjectName{{VHost: "/", Name: name}})[0]
			for _, rates := range []*broker.Rates{{}, {Ready: -0.2}} {
				if got, drains := DrainSeconds(q, rates, time.Now()); drains != want {
					s.Errorf("%s: the estimate is %g seconds, want one: %v", name, got, want)
				}
			}
		}
	})
}

func TestNoDrainTimeAtALimitUnlessOnlyARateHoldsJobsBack(t *testing.T) {
	inScene(t, func(s *scene) {
		s.declare("rate", "x-rate", "1/10s")
		s.consume("rate", 1, takes(0))
		s.publish("rate", many(20, "a")...)
		s.pause(time.Second)
		limited := s.node.QueueDetails([]fsm.ObjectName{{VHost: "/", Name: "rate"}})[0]
		if _, drains := drainSecondsAtLimit(&limited, &broker.Rates{}); !drains {
			s.Errorf("a backlog behind a rate has no drain time")
		}

		partly := limited
		partly.Limited = partly.Ready - 1
		if seconds, drains := drainSecondsAtLimit(&partly, &broker.Rates{}); drains {
			s.Errorf("a backlog that also waits for workers drains in %g seconds", seconds)
		}
		var balanced broker.Rates
		balanced.Counts[fsm.PublishCount] = allowedPerSecond(&limited)
		if seconds, drains := drainSecondsAtLimit(&limited, &balanced); drains {
			s.Errorf("a backlog that is refilled at its rate drains in %g seconds", seconds)
		}
		var withoutRate fsm.QueueDetail
		withoutRate.Ready, withoutRate.Limited = 20, 20
		if seconds, drains := drainSecondsAtLimit(&withoutRate, &broker.Rates{}); drains {
			s.Errorf("a limited backlog without a rate drains in %g seconds", seconds)
		}
	})
}

func TestEmptiedQueueIsNotRefusing(t *testing.T) {
	now := time.Now()
	q := &fsm.QueueDetail{RefusedMillis: now.UnixMilli()}
	for ready, want := range []bool{false, true} {
		q.Ready = ready
		if got := isRefusing(q, now); got != want {
			t.Errorf("with %d ready jobs, isRefusing is %v", ready, got)
		}
	}
}

func TestOnlyAProblemOfAQueueExplainsItsBacklog(t *testing.T) {
	f := Finding{Code: NoConsumer, Severity: Warning, Object: Object{Kind: KindQueue}}
	if !f.explainsBacklog() {
		t.Error("a missing consumer is no cause")
	}
	note, stream := f, f
	note.Severity, stream.Kind = Info, KindStream
	if note.explainsBacklog() {
		t.Error("a note is a cause")
	}
	if stream.explainsBacklog() {
		t.Error("a finding about a stream is a cause")
	}
}
