package checker

import (
	"fmt"
	"time"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// punctuality checks that delayed and expiring messages do not come late as a rule.
//
// A message is late if its delay and lateMax have passed on a calmClock between its confirm and its
// delivery. It is on time if less than that has passed in real time. Anything in between is excused
// by a fault or by load. A few late messages prove nothing either, because a node that has just
// been healed may still hold those that its consumer had prefetched.
type punctuality struct {
	calm     calmClock
	confirms table[confirmTime]

	onTime, late, excused int
	examples              []Anomaly // the first AnomaliesMax late messages
}

// confirmTime is when a publish was confirmed, on both clocks. It is zero until then.
type confirmTime struct{ real, calm time.Duration }

const (
	lateMax = time.Second

	// Late messages are an anomaly if there are at least lateCountMin, and if they are at least
	// one in lateOneIn of those that are not excused.
	lateCountMin = 20
	lateOneIn    = 3
)

func (p *punctuality) observe(e *history.Event) {
	p.calm.observe(e)
	if e.F == "publish" && e.Type == history.OK && e.Workload == p.calm.workload {
		*p.confirms.at(e.Value.ID) = confirmTime{time.Duration(e.Time), p.calm.elapsed}
	}
}

// deliver classifies the first delivery of a message that had to wait for the given time.
func (p *punctuality) deliver(e *history.Event, wait time.Duration) {
	confirmed := p.confirms.find(e.Value.ID)
	if confirmed == nil || confirmed.real == 0 {
		return // Without a confirm, it is unknown when the wait began.
	}
	allowed := wait + wait*earlyPerCent/100 + lateMax // The broker's clock may also run slow.
	switch took := time.Duration(e.Time) - confirmed.real; {
	case took <= allowed:
		p.onTime++
	case p.calm.elapsed-confirmed.calm <= allowed:
		p.excused++
	default:
		if p.late++; len(p.examples) < AnomaliesMax {
			text := fmt.Sprintf("was due %v after its confirm and came %v later than that, while the cluster was healthy and confirmed publishes promptly",
				wait, (took - wait).Round(time.Millisecond))
			p.examples = append(p.examples, Anomaly{ID: e.Value.ID, Index: e.Index, Text: text})
		}
	}
}

// report adds the late messages to o if there are too many.
func (p *punctuality) report(o *opinion) {
	if p.late < lateCountMin || p.late*lateOneIn < p.late+p.onTime {
		return
	}
	for i := range p.late {
		var a Anomaly
		if i < len(p.examples) {
			a = p.examples[i]
		}
		a.Kind = Late
		o.object(a, "%s", a.Text)
	}
}

func (p *punctuality) String() string {
	return fmt.Sprintf("%d were more than %v late on a calm cluster, and %d during faults or overload", p.late, lateMax, p.excused)
}
