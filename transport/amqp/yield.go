package amqp

import (
	"cmp"
	"time"

	"github.com/triagemq/triagemq/fsm"
)

// A publisher that sends as soon as its window allows gets a turn with every round trip through the log, and so does a consumer, who has more to do in between: at full load
// the queue would grow for ever. So such a publisher yields: while quick consumers are behind (fsm.Lag), its confirms are written later, by half of the time that they
// need for what is waiting. That is a delay and no limit.
//
// A wide window has yieldConfirms under way. It yields for all that the queue has grown by, so that hundreds of them are held to the consumers' pace. A narrow one may be
// that of web requests, and yields little. A client with a rate of its own is told apart by going on meanwhile: beyond its narrow window, or tick after tick.
const (
	yieldConfirms = 64                     // to each delay
	yieldSpan     = 250 * time.Millisecond // in which they come
	yieldMax      = 2 * time.Second        // a confirm may wait for two delays, and clients for five seconds
	yieldSpared   = 2 * time.Second        // without a delay, for a client who went on
	yieldWindows  = 4                      // times a narrow window: more confirms behind a delay are of none
	yieldTold     = 250 * time.Millisecond // the first delay of a connection that is so long is logged
	yieldTick     = 80 * time.Millisecond
	yieldTicks    = 3 // in a row with further publishes: the rest of a window comes at once
)

// yield is guarded by connection.mu.
type yield struct {
	confirms int // in the output
	open     int // publishes behind the last of them

	// Since the last delay, within yieldSpan.
	since  time.Time
	weight int // confirms, those of large messages counted as several
	window int // the most that were under way
	lag    fsm.Lag

	narrowSparedEnd time.Time
	own             ownRate
}

// ownRate is what a client went on at during a delay. It is spared while it keeps to that: a flood that was only short of a processor is far quicker without a delay.
type ownRate struct {
	since    time.Time
	sent     int // within yieldTicks
	confirms int // since then
}

func (r *ownRate) keeps(now time.Time, confirms int) bool {
	r.confirms += confirms
	elapsed := now.Sub(r.since)
	if elapsed > yieldSpared || r.confirms > r.sent+r.sent*int(3*elapsed/yieldTick)/(2*yieldTicks) { // half as much again
		*r = ownRate{}
	}
	return r.sent > 0
}

// delay is for how long a write waits.
type delay struct {
	length    time.Duration
	behindMax int // confirms; more behind it end it. 0: none do
}

func (y *yield) note(published *fsm.Effect, open int) {
	y.confirms, y.open = y.confirms+1, open
	y.weight += max(1, min(published.BodyBytes/fsm.MessageWeightBytes, yieldConfirms/2))
	grown := cmp.Or(published.Lag.GrownMillis, y.lag.GrownMillis) // the latest, which a publish to a calm queue does not hide
	if published.Lag.Millis > y.lag.Millis {
		y.lag = published.Lag
	}
	y.lag.GrownMillis = grown
}

// underWay counts the publishes that the writer has not taken the confirms of.
func (y *yield) underWay() int { return y.confirms + y.open }

// take follows the output into the writer, who may wait for so long at most.
func (y *yield) take(now time.Time, longest time.Duration) (d delay) {
	spared := y.own.keeps(now, y.confirms)
	y.window, y.confirms, y.open = max(y.window, y.underWay()), 0, 0
	half := func(millis int32) time.Duration { return min(time.Duration(millis)*time.Millisecond/2, longest) }
	switch {
	case spared:
	case y.window >= yieldConfirms:
		d = delay{length: half(max(y.lag.Millis, y.lag.GrownMillis))}
	case now.Sub(y.since) > yieldSpan || y.lag.Backlog || now.Before(y.narrowSparedEnd):
	case y.weight >= yieldConfirms:
		d = delay{half(y.lag.Millis), yieldWindows * (y.window + 1)}
	default:
		return d
	}
	y.since, y.weight, y.window, y.lag = now.Add(d.length), 0, 0, fsm.Lag{}
	return d
}

// delayMax lets heartbeats, which wait behind a delay, come in time.
func (c *connection) delayMax() time.Duration {
	if c.heartbeat() > 0 {
		return min(yieldMax, c.heartbeat()/2)
	}
	return yieldMax
}

// await lets the writer wait for a delay to pass, while it is of use.
func (c *connection) await(d delay) {
	if d.length == 0 {
		return
	}
	if d.length >= yieldTold && !c.yieldTold {
		c.yieldTold = true
		c.log.Info("delaying confirms while consumers are behind", "name", c.client.name, "delay", d.length)
	}
	passed, ticks := time.NewTimer(d.length), time.NewTicker(yieldTick)
	defer passed.Stop()
	defer ticks.Stop()
	w := delayWatch{delay: d}
	for useless := false; !useless; {
		wentOn := w.beyondWindow
		select {
		case <-passed.C:
			return
		case <-ticks.C:
			wentOn = w.tickAfterTick
		case <-c.writerSignal:
		}
		c.mu.Lock()
		useless = c.finishing || wentOn(&c.yield, time.Now())
		c.mu.Unlock()
	}
}

// delayWatch finds out whether a client goes on during a delay, and spares it then.
type delayWatch struct {
	delay
	underWay int // at the last tick
	ticks    int // in a row, at which it was more
}

// beyondWindow spares only a narrow window: this may be a wide one that had just begun.
func (w *delayWatch) beyondWindow(y *yield, now time.Time) bool {
	if w.behindMax == 0 || y.confirms <= w.behindMax {
		return false
	}
	*y = yield{narrowSparedEnd: now.Add(yieldSpared)}
	return true
}

func (w *delayWatch) tickAfterTick(y *yield, now time.Time) bool {
	if w.ticks++; y.underWay() <= w.underWay {
		w.ticks = 0
	}
	if w.underWay = y.underWay(); w.ticks < yieldTicks {
		return false
	}
	*y = yield{own: ownRate{since: now, sent: w.underWay}}
	return true
}
