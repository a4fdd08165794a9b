package http

import (
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/findings"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/content"
)

func TestBacklog(t *testing.T) {
	type counts = [fsm.CounterCount]float64
	queue := func(ready, unacked, consumers int, takes bool) fsm.QueueDetail {
		return fsm.QueueDetail{QueueView: fsm.QueueView{Ready: ready, Held: unacked, Consumers: consumers}, Takes: takes}
	}
	for name, c := range map[string]struct {
		queue fsm.QueueDetail
		rates broker.Rates
		// drain is the expected time until the queue is empty, in seconds, or nil if it is not
		// draining.
		drain any
		// why is the expected diagnosis.
		why string
	}{
		"an empty queue":                {queue(0, 5, 0, false), broker.Rates{}, 0.0, findings.BacklogNone},
		"jobs waiting for a retry":      {fsm.QueueDetail{QueueView: fsm.QueueView{Delayed: 37, Held: 1, Consumers: 1}, Jobs: fsm.JobCounts{Retrying: 37}}, broker.Rates{}, 0.0, findings.BacklogRetrying},
		"dead letters":                  {fsm.QueueDetail{QueueView: fsm.QueueView{Name: fsm.DeadQueue, Ready: 7}}, broker.Rates{}, nil, findings.BacklogKept},
		"no consumer":                   {queue(7, 0, 0, false), broker.Rates{Ready: 1}, nil, findings.BacklogNoConsumer},
		"consumers that hang":           {queue(7, 10, 1, false), broker.Rates{}, nil, findings.BacklogStuck},
		"jobs that fail":                {queue(7, 1, 1, false), broker.Rates{Counts: counts{fsm.DeliverCount: 10, fsm.RedeliverCount: 9}}, nil, findings.BacklogFailing},
		"slow consumers":                {queue(100, 1, 1, false), broker.Rates{Ready: 2, Counts: counts{fsm.DeliverCount: 3, fsm.AckCount: 3, fsm.PublishCount: 5}}, nil, findings.BacklogSlow},
		"consumers that catch up":       {queue(100, 1, 1, false), broker.Rates{Ready: -3, Counts: counts{fsm.DeliverCount: 3, fsm.AckCount: 3}}, 34.0, findings.BacklogCatchingUp},
		"an imminent delivery":          {queue(1, 0, 1, true), broker.Rates{}, nil, findings.BacklogNone},
		"a consumer that has just left": {queue(4, 0, 0, false), broker.Rates{Ready: -2, Counts: counts{fsm.AckCount: 2}}, nil, findings.BacklogNoConsumer},
	} {
		if drain, why := backlogFields(&c.queue, &c.rates, time.Now())[0].value, backlogFields(&c.queue, &c.rates, time.Now())[1].value; drain != c.drain || why != c.why {
			t.Errorf("%s: drain time = %v and diagnosis = %q, want %v and %q", name, drain, why, c.drain, c.why)
		}
	}
	rejecting := queue(100, 1, 1, false)
	if _, text := findings.Backlog(&rejecting, &broker.Rates{Ready: -3, Counts: counts{fsm.PublishCount: 20, fsm.DeliverCount: 23, fsm.AckCount: 19}}, time.Now()); text != "consumers are catching up: 20.0/s in, 23.0/s out" {
		t.Errorf("findings.Backlog() = %q, want consumers catching up at 20.0/s in and 23.0/s out", text)
	}
	failing := queue(0, 0, 1, true)
	failing.Jobs.Retrying, failing.Failure = 2, "no route to host"
	if _, text := findings.Backlog(&failing, &broker.Rates{}, time.Now()); text != "2 messages failed and are waiting to be retried; last error: no route to host" {
		t.Errorf("findings.Backlog() = %q, want 2 messages waiting for a retry, with the last error", text)
	}
}

// TestBacklogOfIncidents checks the diagnosis of common incidents and of their healthy lookalikes,
// and which list filters find the queue.
func TestBacklogOfIncidents(t *testing.T) {
	type (
		counts = [fsm.CounterCount]float64
		view   = fsm.QueueView
		detail = fsm.QueueDetail
	)
	hourAgo, inAnHour := time.Now().Add(-time.Hour).UnixMilli(), time.Now().Add(time.Hour).UnixMilli()
	justNow := inAnHour // an age is never negative, so this stays 0 however slowly the test runs
	setting := func(name string, value any) fsm.SchedulingView {
		return fsm.SchedulingView{Settings: content.Table{{Name: name, Value: value}}}
	}
	for name, c := range map[string]struct {
		queue         detail
		rates         broker.Rates
		want          string
		late, failing bool
	}{
		"a long job whose worker renews it": {
			queue: detail{QueueView: view{Held: 1, Consumers: 1}, StalledMillis: hourAgo, RenewingUntilMillis: inAnHour},
			want:  findings.BacklogNone,
		},
		"jobs that wait behind a renewed one": {
			queue: detail{QueueView: view{Ready: 3, Held: 1, Consumers: 1}, StalledMillis: hourAgo, RenewingUntilMillis: inAnHour},
			want:  findings.BacklogNone,
		},
		"a rate that holds back a growing backlog": {
			queue: detail{QueueView: view{Ready: 9, Consumers: 1}, Limited: 9, Takes: true},
			rates: broker.Rates{Ready: 5, Counts: counts{fsm.PublishCount: 6, fsm.DeliverCount: 1, fsm.AckCount: 1}},
			want:  findings.BacklogLimited,
		},
		"a job that keeps its only consumer and its key busy": {
			queue: detail{QueueView: view{Ready: 9, Held: 1, Consumers: 1}, Limited: 9},
			want:  findings.BacklogLimited,
		},
		"a consumer that hangs and so blocks an ordered key": {
			queue: detail{QueueView: view{Ready: 9, Held: 1, Consumers: 2}, Limited: 9, Takes: true, StalledMillis: hourAgo, Scheduling: setting("key-ordered", true)},
			want:  findings.BacklogStuck, late: true,
		},
		"a consumer that hangs and so uses up a concurrency limit": {
			queue: detail{QueueView: view{Ready: 9, Held: 2, Consumers: 2}, Limited: 9, StalledMillis: hourAgo, Scheduling: setting("concurrency", int64(2))},
			want:  findings.BacklogStuck, late: true,
		},
		"a long job while a rate holds back the others": {
			queue: detail{QueueView: view{Ready: 9, Held: 1, Consumers: 2}, Limited: 9, StalledMillis: hourAgo, Scheduling: setting("rate", "1/1d")},
			want:  findings.BacklogLimited,
		},
		"a long job below the concurrency limit while the others are limited": {
			queue: detail{QueueView: view{Ready: 9, Held: 1, Consumers: 2}, Limited: 9, StalledMillis: hourAgo, Scheduling: setting("key-concurrency", int64(2))},
			want:  findings.BacklogLimited,
		},
		"a limited queue without consumers": {
			queue: detail{QueueView: view{Ready: 9, OldestMillis: hourAgo}, Limited: 8},
			want:  findings.BacklogNoConsumer, late: true,
		},
		"a delay queue": {
			queue: detail{QueueView: view{Ready: 9, OldestMillis: hourAgo}, DelayQueue: true, NextExpiryMillis: inAnHour},
			want:  findings.BacklogScheduled,
		},
		"an overdue delay queue": {
			queue: detail{QueueView: view{Ready: 9}, DelayQueue: true, NextExpiryMillis: hourAgo},
			want:  findings.BacklogScheduled, late: true,
		},
		"only scheduled jobs": {
			queue: detail{Jobs: fsm.JobCounts{Scheduled: 9}},
		},
		"a user's dead-letter queue": {
			queue: detail{QueueView: view{Ready: 9}, DeadStored: 8, Jobs: fsm.JobCounts{Ready: 1}},
			want:  findings.BacklogKept,
		},
		"a work queue with one dead letter": {
			queue: detail{QueueView: view{Ready: 9}, DeadStored: 1, Jobs: fsm.JobCounts{Ready: 8}},
			want:  findings.BacklogNoConsumer,
		},
		"a worker that holds everything": {
			queue: detail{QueueView: view{Held: 9, Consumers: 1}, Takes: true, StalledMillis: hourAgo},
			want:  findings.BacklogStuck, late: true,
		},
		"a worker that is busy": {
			queue: detail{QueueView: view{Held: 9, Consumers: 1}, Takes: true, StalledMillis: justNow},
		},
		"a burst that the rates do not show yet": {
			queue: detail{QueueView: view{Ready: 9, Held: 1, Consumers: 1}, StalledMillis: justNow},
		},
		"a requeue loop": {
			queue: detail{QueueView: view{Held: 1, Consumers: 1}, Takes: true, StalledMillis: justNow},
			rates: broker.Rates{Counts: counts{fsm.DeliverCount: 900, fsm.FailCount: 900}},
			want:  findings.BacklogFailing, failing: true,
		},
		"first attempts that fail": {
			queue: detail{QueueView: view{Ready: 9, Held: 1, Consumers: 1}, Jobs: fsm.JobCounts{Retrying: 5}},
			rates: broker.Rates{Ready: -1, Counts: counts{fsm.DeliverCount: 1, fsm.FailCount: 1}},
			want:  findings.BacklogFailing, failing: true,
		},
		"a few retries behind a backlog": {
			queue: detail{QueueView: view{Ready: 9, Held: 1, Consumers: 1}, Jobs: fsm.JobCounts{Retrying: 1}},
			rates: broker.Rates{Ready: 1, Counts: counts{fsm.DeliverCount: 9, fsm.AckCount: 8, fsm.FailCount: 1}},
			want:  findings.BacklogSlow, failing: true,
		},
		"retries that succeed": {
			queue: detail{QueueView: view{Ready: 9, Held: 1, Consumers: 1}},
			rates: broker.Rates{Ready: -9, Counts: counts{fsm.DeliverCount: 9, fsm.RedeliverCount: 9, fsm.AckCount: 9}},
			want:  findings.BacklogCatchingUp,
		},
		"a worker that polls": {
			queue: detail{QueueView: view{Ready: 9}},
			rates: broker.Rates{Ready: -2, Counts: counts{fsm.GetCount: 2, fsm.AckCount: 2}},
			want:  findings.BacklogCatchingUp,
		},
		"an operator who looks at a message": {
			queue: detail{QueueView: view{Ready: 9}},
			rates: broker.Rates{Counts: counts{fsm.GetCount: 1, fsm.FailCount: 1}},
			want:  findings.BacklogNoConsumer,
		},
	} {
		c.queue.Failure = "smtp down"
		state, text := findings.Backlog(&c.queue, &c.rates, time.Now())
		late := (&queueFilter{lateSeconds: 5}).matches(&c.queue, &c.rates, time.Now())
		failing := (&queueFilter{failing: true}).matches(&c.queue, &c.rates, time.Now())
		if state != c.want || late != c.late || failing != c.failing || strings.Contains(text, "smtp down") != c.failing {
			t.Errorf("%s: backlog = %q (%s), late = %t, failing = %t; want %q, %t, %t", name, state, text, late, failing, c.want, c.late, c.failing)
		}
	}
}
