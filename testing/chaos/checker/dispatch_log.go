package checker

import (
	"cmp"
	"slices"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// dispatchLog reconstructs the order in which a queue with keys dispatched its messages.
//
// Clients receive deliveries late and in any order, but fencing tokens give the true order. The log
// lacks the deliveries that were lost in transit, so a checker must not conclude anything from the
// absence of a delivery that no client settled.
type dispatchLog struct {
	messages     table[keyedMessage]
	byToken      map[int64]*dispatch
	consumedAt   map[int]int64 // time of the last "consume" event, by process
	withoutToken int
}

// keyedMessage describes the publish of a message.
type keyedMessage struct {
	key                string
	producer           int
	invoked, confirmed uint64 // event indexes; 0 if there is no such event
	invokedAt          int64
}

// dispatch is one delivery of a message.
type dispatch struct {
	delivery
	*keyedMessage

	// The broker dispatched the message after the time notBefore. It did so before the event
	// knownBy, which happened at the time notAfter.
	notBefore, notAfter int64
	knownBy             uint64

	settled uint64 // index of the event that invoked the ack or nack; 0 if there is none
	acked   bool   // the settlement was an ack
	// verified is set if the settlement took effect. The broker has then not taken the message
	// back, so the consumer held it from its dispatch until after the event settled.
	verified bool
}

func newDispatchLog() dispatchLog {
	return dispatchLog{byToken: map[int64]*dispatch{}, consumedAt: map[int]int64{}}
}

// observe processes an event of the workload.
func (l *dispatchLog) observe(e *history.Event) {
	v := &e.Value
	switch d := l.byToken[v.Token]; {
	case e.F == "publish" && e.Type == history.Invoke:
		*l.messages.at(v.ID) = keyedMessage{key: v.Key, producer: v.Producer, invoked: e.Index, invokedAt: e.Time}
	case e.F == "publish" && e.Type == history.OK:
		l.messages.at(v.ID).confirmed = e.Index
	case e.F == "consume":
		l.consumedAt[e.Process] = e.Time
	case e.F == "deliver":
		l.deliver(e)
	case d == nil || e.F != "ack" && e.F != "nack":
	case e.Type == history.Invoke:
		d.settled, d.acked = e.Index, e.F == "ack"
	case e.Type == history.OK:
		d.verified = true
	}
}

func (l *dispatchLog) deliver(e *history.Event) {
	switch m := l.messages.find(e.Value.ID); {
	case m == nil || m.invoked == 0: // totalChecker reports a message that was never published.
	case e.Value.Token == 0:
		l.withoutToken++
	default:
		l.byToken[e.Value.Token] = &dispatch{
			delivery: delivery{e.Value.Token, e.Value.ID, e.Index}, keyedMessage: m,
			notBefore: max(m.invokedAt, l.consumedAt[e.Process]), notAfter: e.Time, knownBy: e.Index,
		}
	}
}

// inOrder returns the deliveries in dispatch order, and tightens their bounds: each one was
// dispatched after all that precede it, and before all that follow it. If the order is not known,
// it returns nothing and marks the result as unknown.
func (l *dispatchLog) inOrder(f *findings) []*dispatch {
	if l.withoutToken > 0 {
		f.markUnknown("%d deliveries had no fencing token", l.withoutToken)
		return nil
	}
	all := make([]*dispatch, 0, len(l.byToken))
	for _, d := range l.byToken {
		all = append(all, d)
	}
	slices.SortFunc(all, func(a, b *dispatch) int { return cmp.Compare(a.token, b.token) })
	for i := 1; i < len(all); i++ {
		all[i].notBefore = max(all[i].notBefore, all[i-1].notBefore)
	}
	for i := len(all) - 2; i >= 0; i-- {
		all[i].notAfter, all[i].knownBy = min(all[i].notAfter, all[i+1].notAfter), min(all[i].knownBy, all[i+1].knownBy)
	}
	return all
}

// anomaly returns an anomaly of the given kind that this delivery reveals.
func (d *dispatch) anomaly(kind string) Anomaly { return Anomaly{Kind: kind, ID: d.id, Index: d.index} }

// limitsOf returns the limits of a workload, which may be none.
func limitsOf(w *history.Workload) *history.Limits { return cmp.Or(w.Limits, &history.Limits{}) }
