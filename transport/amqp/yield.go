package amqp

import (
	"time"

	"github.com/triagemq/triagemq/fsm"
)

// A publisher that sends as soon as its window allows gets a turn with every round trip through the log, and so does a consumer, who has more to do in between: at full load
// the queue would grow for ever. So such a publisher yields: while quick consumers are behind (fsm.Lag), its confirms are written later, by half of the time that they
// need for what is waiting. That is a delay and no limit.
//
// A wide window shows in one write with yieldConfirms. A narrow one takes several, and so does a client with a rate of its own, who is told apart by going on meanwhile.
const (
	yieldConfirms = 64                     // to each delay
	yieldSpan     = 250 * time.Millisecond // in which they come
	yieldSpared   = 2 * time.Second        // without a delay, for a client who went on
	yieldWrites   = 4                      // times its largest write: more confirms behind a delay are of no narrow window
)

// yield is guarded by connection.mu.
type yield struct {
	confirms int // in the output

	// Since the last delay, within yieldSpan.
	since   time.Time
	weight  int // confirms, those of large messages counted as several
	largest int // confirms of one write
	lag     fsm.Lag

	sparedEnd time.Time
}

// delay is for how long a write waits.
type delay struct {
	length    time.Duration
	behindMax int // confirms; more behind it end it. 0: none do
}

func (y *yield) note(published *fsm.Effect) {
	y.confirms++
	y.weight += max(1, min(published.BodyBytes/fsm.MessageWeightBytes, yieldConfirms/2))
	if published.Lag.Millis > y.lag.Millis {
		y.lag = published.Lag
	}
}

// take follows the output into the writer.
func (y *yield) take(now time.Time) (d delay) {
	y.largest, y.confirms = max(y.largest, y.confirms), 0
	length := time.Duration(y.lag.Millis) * time.Millisecond / 2
	switch {
	case y.largest >= yieldConfirms:
		d = delay{length: length}
	case now.Sub(y.since) > yieldSpan || y.lag.Backlog || now.Before(y.sparedEnd):
	case y.weight >= yieldConfirms:
		d = delay{length, yieldWrites * (y.largest + 1)}
	default:
		return d
	}
	*y = yield{since: now.Add(d.length), sparedEnd: y.sparedEnd}
	return d
}

// wentOn tells whether the client has published more during a delay than a narrow window allows.
func (y *yield) wentOn(d delay, now time.Time) bool {
	if d.behindMax == 0 || y.confirms <= d.behindMax {
		return false
	}
	*y = yield{sparedEnd: now.Add(yieldSpared)}
	return true
}

// await lets the writer wait for a delay to pass, while it is of use.
func (c *connection) await(d delay) {
	if d.length == 0 {
		return
	}
	passed := time.NewTimer(d.length)
	defer passed.Stop()
	for useless := false; !useless; {
		select {
		case <-passed.C:
			return
		case <-c.writerSignal:
		}
		c.mu.Lock()
		useless = c.finishing || c.yield.wentOn(d, time.Now())
		c.mu.Unlock()
	}
}
