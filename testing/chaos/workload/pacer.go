package workload

import (
	"math/rand/v2"
	"time"
)

// pacer spreads publishes evenly over time, regardless of their outcomes (an open loop). A publish
// that is due while the publisher has its maximum of unconfirmed publishes is skipped.
type pacer struct {
	interval time.Duration // between two publishes
	last     time.Time     // when the last one was due
}

// newPacer returns the pacer for one of several publishers that share a rate per second.
//
// Each pacer starts at a random point of its interval. If all publishers kept in step at a low
// rate, one second could have three of their rounds and the next only two. The availability checker
// might then wait in vain for two seconds like the first.
func newPacer(rate, publishers int) pacer {
	interval := time.Second * time.Duration(publishers) / time.Duration(rate)
	return pacer{interval: interval, last: time.Now().Add(-rand.N(interval))}
}

// catchUpMax is the most time whose publishes are made up for. Otherwise, the publishers of a
// standby would multiply a low rate whenever their site becomes active.
const catchUpMax = 3 * time.Second

// due returns the number of publishes that have become due since the last call, or in the last
// catchUpMax if that is shorter.
func (p *pacer) due(now time.Time) int {
	n := now.Sub(p.last) / p.interval
	p.last = p.last.Add(n * p.interval)
	return int(min(n, catchUpMax/p.interval+1))
}

// tickInterval returns how often to call due. At a high rate, waking up for each publish would cost
// more than the publish itself.
func (p *pacer) tickInterval() time.Duration {
	return min(max(p.interval, 5*time.Millisecond), 100*time.Millisecond)
}
