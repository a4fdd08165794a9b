package amqp

import "time"

// A publisher that sends as soon as its window allows gets a turn with every round trip through the log, and so does a consumer, who has more to do in between: at full load
// the queue would grow for ever. So such a publisher yields: while quick consumers are behind (fsm.Effect.Lag), its confirms are written later. That is a delay and no limit.
// Who publishes at a rate of his own goes on at it, and who has few publishes under way is not delayed at all.
const (
	yieldConfirmsMin = 64                   // in one write
	yieldStep        = 4 * time.Millisecond // for each time that what consumers hold is waiting
	yieldMax         = 250 * time.Millisecond
)

// yield is what the confirms in the output say.
type yield struct {
	confirms int
	lag      int
}

func (y *yield) note(lag int) { y.confirms, y.lag = y.confirms+1, max(y.lag, lag) }

// delay is for how long the output waits.
func (y yield) delay() time.Duration {
	if y.confirms < yieldConfirmsMin {
		return 0
	}
	return min(time.Duration(y.lag)*yieldStep, yieldMax)
}
