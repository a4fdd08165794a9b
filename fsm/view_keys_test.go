package fsm

import (
	"fmt"
	"slices"
	"strconv"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/store"
)

var keyedQueue = ObjectName{VHost: "/", Name: "q"}

// newKeyViewDriver returns a driver with the queue "q", which takes its keys from the header "k"
// and has one message for each letter of keys. The messages arrive a minute apart.
func newKeyViewDriver(t *testing.T, arguments, keys string) *jobsDriver {
	d := newJobsDriver(t)
	d.declare("q", parseSettings("x-key-from=header:k,"+arguments))
	for _, key := range keys {
		d.nowMillis += 60_000
		d.apply(publishWithHeaders("q", table("k", string(key))))
	}
	return d
}

func TestLimitedMessagesAndTheirReasons(t *testing.T) {
	for _, c := range []struct {
		arguments string
		gets      int
		limited   int
		oldest    int64 // position of the oldest message that is not limited, or 0
		a, b      KeyWait
	}{
		{"", 1, 0, 2, WaitsForWorker, WaitsForWorker},
		{"x-key-ordered=true", 0, 3, 1, WaitsForWorker, WaitsForWorker},
		{"x-key-ordered=true", 1, 3, 4, WaitsForOrder, WaitsForWorker},
		{"x-key-concurrency=1", 2, 3, 0, WaitsForKeyConcurrency, WaitsForKeyConcurrency},
		{"x-key-rate=1/1h", 1, 3, 4, WaitsForKeyRate, WaitsForWorker},
		{"x-key-rules={a={concurrency=0}}", 0, 3, 4, WaitsForKeyResume, WaitsForWorker},
		{"x-key-rules={a={concurrency=0}}", 2, 3, 0, WaitsForKeyResume, WaitsForNothing},
		{"x-concurrency=2", 1, 3, 2, WaitsForWorker, WaitsForWorker},
		{"x-concurrency=1", 1, 4, 0, WaitsForQueueConcurrency, WaitsForQueueConcurrency},
		{"x-rate=1/1h", 1, 4, 0, WaitsForQueueRate, WaitsForQueueRate},
	} {
		d := newKeyViewDriver(t, c.arguments, "aaabb")
		for range c.gets {
			d.apply(&command.Get{Ref: driverChannel, Queue: "q"})
		}
		q := d.detail("q")
		a, _ := d.state.Key(keyedQueue, store.KeyOf([]byte("a")))
		b, _ := d.state.Key(keyedQueue, store.KeyOf([]byte("b")))
		oldest := max(q.OldestMillis-(d.nowMillis-5*60_000), 0) / 60_000
		if q.Limited != c.limited || oldest != c.oldest || a.WaitingFor != c.a || b.WaitingFor != c.b || q.Keys.Count != 2 {
			t.Errorf("%+v: got %d limited, oldest %d, reasons %q and %q, and %d keys", c, q.Limited, oldest, a.WaitingFor, b.WaitingFor, q.Keys.Count)
		}
		if waitsForRate := c.a == WaitsForKeyRate || c.a == WaitsForQueueRate; waitsForRate != (a.NextDeliveryMillis > d.nowMillis+oneHourMillis/2) {
			t.Errorf("%+v: the next delivery is at %d, and it is now %d", c, a.NextDeliveryMillis, d.nowMillis)
		}
		if table, _ := d.countJobs(); table.VHosts["/"].Limited != c.limited {
			t.Errorf("%+v: the census counts %+v", c, table.VHosts["/"])
		}
	}
}

func TestPurgeIsNotALimit(t *testing.T) {
	d := newKeyViewDriver(t, "x-key-ordered=true", "aaaaaaaa")
	d.state.limits.bulkBudget = 1
	d.apply(&command.PurgeQueue{Ref: driverChannel, Name: "q"}, keyedPublish("q", "b1"), keyedPublish("q", "b2"), keyedPublish("q", "b3"))
	if got := d.detail("q").Limited; got != 0 {
		t.Errorf("%d messages are limited during the purge, want 0", got)
	}
}

func TestReindexingIsNotALimit(t *testing.T) {
	d := newReindexingDriver(t)
	if q, _ := d.state.QueueDetail(keyedQueue); q.Limited != 0 {
		t.Errorf("%d messages are limited, want 0", q.Limited)
	}
	if blockers := d.state.Work(keyedQueue).Blockers; len(blockers) > 0 {
		t.Errorf("the blockers are %+v, want none", blockers)
	}
}

func TestKeyWaitsForARetryBehindManyUnackedJobs(t *testing.T) {
	const jobs = 1100 // more than the view examines
	d := newKeyViewDriver(t, "", "")
	d.applyItems(command.AppendFeatureLevel(nil, feature.Level5))
	d.apply(slices.Repeat([]command.Command{keyedPublish("q", "a"), getFrom("q")}, jobs)...)
	d.apply(&command.NackBecause{Ref: driverChannel, Tag: jobs, Requeue: true, PauseMillis: 1000})
	if key, _ := d.state.Key(keyedQueue, store.KeyOf([]byte("a"))); key.WaitingFor != WaitsForRetry {
		t.Errorf("the key waits for %q, want %q", key.WaitingFor, WaitsForRetry)
	}
}

// Autoscalers and alerts read the age, so it must return without any consumer or other activity.
func TestLimitedQueueWithoutWorkersHasAnAge(t *testing.T) {
	for _, arguments := range []string{"x-rate=1/1h", "x-key-rate=1/1h"} {
		d := newKeyViewDriver(t, arguments, "aaa")
		d.apply(&command.Get{Ref: driverChannel, Queue: "q", NoAck: true})
		due, ok := d.state.NextDeadline()
		if q := d.detail("q"); !ok || q.OldestMillis != 0 {
			t.Fatalf("%s: the oldest message is from %d and a deadline is set: %t", arguments, q.OldestMillis, ok)
		}
		d.nowMillis = due
		d.tick()
		if q := d.detail("q"); q.OldestMillis == 0 || q.Limited != 1 {
			t.Errorf("%s: the oldest message is from %d and %d are limited, want an age and 1", arguments, q.OldestMillis, q.Limited)
		}
	}
}

func TestKeyCensus(t *testing.T) {
	d := newKeyViewDriver(t, "", "cccbb")
	d.apply(&command.Get{Ref: driverChannel, Queue: "q"}, &command.Get{Ref: driverChannel, Queue: "q"}, &command.Get{Ref: driverChannel, Queue: "q"})
	var publishes []command.Command
	for i := range 2 * keyCensusStep {
		publishes = append(publishes, publishWithHeaders("q", table("k", strconv.Itoa(i))))
	}
	for _, key := range []any{int32(7), int32(7), "7", "4000", "4000"} {
		publishes = append(publishes, publishWithHeaders("q", table("k", key)))
	}
	d.apply(publishes...)
	for byUnacked, want := range map[bool][]string{false: {"7:4:0", "4000:3:0", "c:1:2"}, true: {"c:1:2", "b:1:1", "7:4:0"}} {
		census, steps := KeyCensus{Queue: keyedQueue, ByUnacked: byUnacked, Limit: 3}, 1
		for !d.state.CountKeys(&census) {
			steps++
		}
		var got []string
		for _, id := range census.Busiest() {
			key, _ := d.state.Key(keyedQueue, id)
			got = append(got, fmt.Sprintf("%s:%d:%d", key.Text, key.Ready, key.Unacked))
		}
		if !slices.Equal(got, want) || steps != 3 {
			t.Errorf("census by unacked=%t found %v in %d steps, want %v in 3", byUnacked, got, steps, want)
		}
	}
	census := KeyCensus{Queue: keyedQueue, Limit: 3}
	d.state.CountKeys(&census)
	d.apply(&command.DeleteQueue{Ref: driverChannel, Name: "q"})
	if !d.state.CountKeys(&census) || len(census.Busiest()) > 0 {
		t.Error("the census of a deleted queue must end without keys")
	}
}
