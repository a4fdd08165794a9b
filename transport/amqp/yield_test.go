package amqp

import (
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/testing/faketime"
)

// confirmLike has so many more published, and as many confirmed in one entry.
func confirmLike(ch *channel, count int, e fsm.Effect) {
	ch.conn.mu.Lock()
	ch.published.Add(uint64(count))
	for range count {
		e.Confirm = ch.run.last + 1
		ch.settled(&e)
	}
	ch.conn.mu.Unlock()
	ch.conn.Flush()
}

// TestWhoYields adds up the delays of 17 writes.
func TestWhoYields(t *testing.T) {
	const ms = time.Millisecond
	behind, backlog := fsm.Effect{Lag: fsm.Lag{Millis: 20}}, fsm.Effect{Lag: fsm.Lag{Millis: 20, Backlog: true}}
	grown := fsm.Effect{Lag: fsm.Lag{Millis: 20, GrownMillis: 1000, Backlog: true}}
	large := fsm.Effect{Lag: behind.Lag, BodyBytes: 1 << 20}
	for name, x := range map[string]struct {
		confirms int
		every    time.Duration
		like     fsm.Effect
		consumes bool
		open     uint64 // further publishes under way
		want     time.Duration
	}{
		"a flood beside consumers who keep up":   {256, 5 * ms, fsm.Effect{}, false, 0, 0},
		"… who are behind":                       {256, 5 * ms, behind, false, 0, 170 * ms},
		"… who have a backlog":                   {256, 5 * ms, backlog, false, 0, 170 * ms},
		"a connection that consumes too":         {256, 5 * ms, behind, true, 0, 0},
		"a narrow window":                        {16, 5 * ms, behind, false, 0, 40 * ms},
		"… beside a backlog":                     {16, 5 * ms, backlog, false, 0, 0},
		"a few publishes":                        {10, 100 * ms, behind, false, 0, 0},
		"a queue that has grown":                 {256, 5 * ms, grown, false, 0, 17 * 500 * ms},
		"… by very much":                         {256, 5 * ms, fsm.Effect{Lag: fsm.Lag{GrownMillis: 60_000}}, false, 0, 17 * yieldMax},
		"… and a narrow window":                  {16, 5 * ms, grown, false, 0, 0},
		"… and a wide one, confirmed bit by bit": {8, 5 * ms, grown, false, 200, 17 * 500 * ms},
		"large messages":                         {1, 20 * ms, large, false, 0, 80 * ms},
		"… now and then":                         {1, 200 * ms, large, false, 0, 0},
	} {
		ch, sum, now := &channel{conn: &connection{consumes: x.consumes}}, time.Duration(0), time.Now()
		ch.published.Store(x.open)
		for range 17 {
			confirmLike(ch, x.confirms, x.like)
			_, d, _ := ch.conn.takeOutput(new([]*consumer), now)
			sum, now = sum+d.length, now.Add(d.length+x.every)
		}
		if sum != x.want {
			t.Errorf("%s: %v, want %v", name, sum, x.want)
		}
	}
}

func TestADelayEndsWhereItIsOfNoUse(t *testing.T) {
	behind := fsm.Effect{Lag: fsm.Lag{Millis: 400}}
	const soon, whole = 10 * time.Millisecond, 200 * time.Millisecond
	for name, x := range map[string]struct {
		meanwhile  func(*channel)
		want, next time.Duration
	}{
		"the rest of a window": {func(ch *channel) { confirmLike(ch, 24, behind) }, whole, whole},
		"a rate of its own":    {func(ch *channel) { confirmLike(ch, 70, behind) }, soon, 0},
		"the connection's end": {func(ch *channel) { ch.conn.finishWriter(false) }, soon, whole},
	} {
		faketime.Test(t, func(t *testing.T) {
			ch := &channel{conn: &connection{log: hclog.NewNullLogger(), writerSignal: make(chan struct{}, 1)}}
			nextDelay := func() (d delay) {
				for i := 0; i < 20 && d.length == 0; i++ {
					confirmLike(ch, 8, behind)
					_, d, _ = ch.conn.takeOutput(new([]*consumer), time.Now())
				}
				return d
			}
			began := time.Now()
			time.AfterFunc(soon, func() { x.meanwhile(ch) })
			ch.conn.await(nextDelay())
			if got, next := time.Since(began), nextDelay().length; got != x.want || next != x.next {
				t.Errorf("%s: %v and then %v, want %v and %v", name, got, next, x.want, x.next)
			}
		})
	}
}

func TestAWideWindowIsSparedOnlyWithARateOfItsOwn(t *testing.T) {
	const ms, whole = time.Millisecond, 1500 * time.Millisecond
	grown := fsm.Effect{Lag: fsm.Lag{GrownMillis: 3000}}
	for name, x := range map[string]struct {
		publishes  []time.Duration // fifty at each of these moments
		want, next time.Duration
	}{
		"the rest of a window": {[]time.Duration{ms, 2 * ms, 3 * ms, 4 * ms, 5 * ms, 6 * ms}, whole, whole},
		"… that comes late":    {[]time.Duration{ms, 100 * ms, 300 * ms, 700 * ms}, whole, whole},
		"a rate of its own":    {[]time.Duration{50 * ms, 100 * ms, 150 * ms, 200 * ms}, yieldTicks * yieldTick, 0},
	} {
		faketime.Test(t, func(t *testing.T) {
			ch := &channel{conn: &connection{log: hclog.NewNullLogger(), writerSignal: make(chan struct{}, 1)}}
			nextDelay := func() delay {
				confirmLike(ch, 64, grown)
				_, d, _ := ch.conn.takeOutput(new([]*consumer), time.Now())
				return d
			}
			began := time.Now()
			for _, at := range x.publishes {
				time.AfterFunc(at, func() { confirmLike(ch, 50, grown) })
			}
			ch.conn.await(nextDelay())
			if got, next := time.Since(began), nextDelay().length; got != x.want || next != x.next {
				t.Errorf("%s: %v and then %v, want %v and %v", name, got, next, x.want, x.next)
			}
		})
	}
}

func TestADelayLetsHeartbeatsComeInTime(t *testing.T) {
	ch := &channel{conn: &connection{}}
	ch.conn.tuned.Heartbeat = 1
	confirmLike(ch, 256, fsm.Effect{Lag: fsm.Lag{GrownMillis: 60_000}})
	if _, d, _ := ch.conn.takeOutput(new([]*consumer), time.Now()); d.length != 500*time.Millisecond {
		t.Errorf("%v, with a heartbeat each second", d.length)
	}
}

func TestWhoIsSparedHasToKeepItsRate(t *testing.T) {
	for confirms, want := range map[int]time.Duration{10: yieldSpared, 14: yieldSpared, 100: 30 * time.Millisecond} {
		began := time.Now()
		r, spared := ownRate{since: began, sent: 240}, time.Duration(0) // a thousand a second
		for spared < time.Minute && r.keeps(began.Add(spared+10*time.Millisecond), confirms) {
			spared += 10 * time.Millisecond
		}
		if spared > want || spared < want-10*time.Millisecond {
			t.Errorf("%d confirms in each 10 ms: spared for %v, want %v", confirms, spared, want)
		}
	}
}

func TestAFloodThatWasSparedYieldsAgain(t *testing.T) {
	now, grown := time.Now(), fsm.Effect{Lag: fsm.Lag{GrownMillis: 1000}}
	ch := &channel{conn: &connection{yield: yield{own: ownRate{since: now, sent: 240}}}}
	for i, want := range []time.Duration{0, 500 * time.Millisecond} {
		confirmLike(ch, 200, grown)
		if _, d, _ := ch.conn.takeOutput(new([]*consumer), now); d.length != want {
			t.Errorf("write %d: %v, want %v", i, d.length, want)
		}
	}
}

func TestACalmQueueHidesNoGrowth(t *testing.T) {
	ch := &channel{conn: &connection{}}
	confirmLike(ch, 100, fsm.Effect{Lag: fsm.Lag{GrownMillis: 3000}})
	confirmLike(ch, 100, fsm.Effect{Lag: fsm.Lag{GrownMillis: 1000}})
	confirmLike(ch, 1, fsm.Effect{Lag: fsm.Lag{Millis: 1}})
	if _, d, _ := ch.conn.takeOutput(new([]*consumer), time.Now()); d.length != 500*time.Millisecond {
		t.Errorf("%v, want half of the latest growth", d.length)
	}
}

func TestALongDelayIsLoggedOnce(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		var log strings.Builder
		c := &connection{log: hclog.New(&hclog.LoggerOptions{Output: &log})}
		for _, length := range []time.Duration{yieldTold - 1, time.Second, yieldMax} {
			c.await(delay{length: length})
		}
		if got := log.String(); strings.Count(got, "delaying confirms") != 1 || !strings.Contains(got, "delay=1s") {
			t.Errorf("the log has %q", got)
		}
	})
}
