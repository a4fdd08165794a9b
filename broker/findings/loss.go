package findings

import (
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/triagemq/triagemq/broker/loss"
	"github.com/triagemq/triagemq/broker/phrase"
	"github.com/triagemq/triagemq/fsm"
)

// This file has what the findings refusing and unroutable have in common. Each of them describes
// one series of package loss, and ends with it.

// namesPerObject is about the number of names whose comparison costs as much as examining a queue.
const namesPerObject = 50

// comparedNamesMax is the number of names in a virtual host above which none is suggested. They are
// copied under the replica's lock.
const comparedNamesMax = 5000

// lossCheck is a series of losses at one moment. It is immutable once its finding has been added.
type lossCheck struct {
	loss.Series
	now time.Time

	isFull bool // the queue that has refused is still at its length limit

	// These fields are about mainName.
	existsNow bool
	nearest   string
}

// examineLosses reports the series that have not ended, and that no finding about a quota counts.
func examineLosses(w *workRound) {
	for _, s := range w.losses {
		w.summary.objects++
		if w.countedByQuota[s.Subject] {
			continue
		}
		c := &lossCheck{Series: s, now: w.now}
		c.readFullness(w.node)
		f := c.finding()
		if !c.hasObject(w.node, f.Object) {
			continue
		}
		w.summary.objects += c.findNearest(w.node) / namesPerObject
		w.add(f, f.describe)
	}
}

// OfLoss returns the finding for a series, even if that has ended. The search for jobs uses it.
// Unlike other findings, it reads the node when it is described, and belongs to one goroutine.
func OfLoss(node Node, s loss.Series) *Finding {
	c := &lossCheck{Series: s, now: node.ClusterTime()}
	f := c.finding()
	describe := f.describe
	f.describe = func(d *Description) {
		if d.mayRead { // Other users may not see the name.
			c.findNearest(node)
		}
		describe(d)
	}
	return f
}

func (c *lossCheck) finding() *Finding {
	f := c.unroutable()
	if f == nil {
		f = c.refusing()
	}
	f.Since, f.magnitude = time.UnixMilli(c.FirstMillis), len(strconv.FormatInt(c.Messages, 10))
	switch {
	case f.Kind == KindQueue || f.Kind == KindStream:
		f.ReadQueue = f.Name
	case c.Exchange != "":
		f.ReadRoute = Route{c.Exchange, c.RoutingKey}
	default:
		f.ReadQueue = c.RoutingKey
	}
	switch {
	case !c.hasCommonest():
	case c.Cause == fsm.LossNoExchange:
		f.ReadAlso = Route{c.Commonest.Name, c.RoutingKey}
	default:
		f.ReadAlso = Route{RoutingKey: c.Commonest.Name}
	}
	return f
}

// hasCommonest reports whether several names were missing, and one of them repeatedly.
func (c *lossCheck) hasCommonest() bool { return c.HasOthers && c.Commonest.Messages > 1 }

// mainName returns the missing name that the finding is mostly about.
func (c *lossCheck) mainName() string {
	if c.hasCommonest() {
		return c.Commonest.Name
	}
	last, _ := c.MissingName()
	return last
}

// objectOf returns the target of the series. That is its virtual host if it counts many targets.
func (c *lossCheck) objectOf(kind Kind) (object Object, part string) {
	if c.Target == "" {
		return vhostObject(c.VHost), string(c.Cause)
	}
	return Object{kind, c.VHost, c.Target}, ""
}

// hasObject reports whether the object of the finding has not been deleted.
func (c *lossCheck) hasObject(node Node, o Object) (exists bool) {
	node.View(func(s *fsm.State) {
		switch o.Kind {
		case KindExchange:
			_, exists = s.Exchange(o.VHost, o.Name)
		case KindQueue, KindStream:
			exists = s.QueueSerial(o.VHost, o.Name) != 0
		default:
			exists = true
		}
	})
	return exists
}

// findNearest looks for the name that the publisher has meant, and returns how many it compared.
func (c *lossCheck) findNearest(node Node) (compared int) {
	missing := c.mainName()
	var known []string
	switch c.Cause {
	case fsm.LossNoExchange:
		node.View(func(s *fsm.State) {
			_, c.existsNow = s.Exchange(c.VHost, missing)
			known = s.ExchangeNamesUpTo(c.VHost, comparedNamesMax)
		})
	case fsm.LossNoQueue, fsm.LossNoTopic:
		node.View(func(s *fsm.State) {
			c.existsNow = s.QueueSerial(c.VHost, missing) != 0
			known = s.QueueNamesUpTo(c.VHost, comparedNamesMax)
		})
	}
	if !c.existsNow {
		c.nearest = phrase.Nearest(missing, known)
	}
	return len(known)
}

// countText returns a text such as "179 messages (42%)".
func (c *lossCheck) countText() string {
	text := messages(int(c.Messages))
	if share, known := c.Share(); known {
		text += fmt.Sprintf(" (%s of the publishes)", percent(share))
	}
	return text
}

func percent(share float64) string {
	switch {
	case share < 0.01:
		return "under 1%"
	case share > 0.99 && share < 1:
		return "over 99%"
	}
	return fmt.Sprintf("%.0f%%", share*100)
}

// timeText says when the losses happened.
func (c *lossCheck) timeText() string {
	age := func(millis int64) string { return phrase.Duration(max(c.now.Sub(time.UnixMilli(millis)), 0)) }
	first, last := age(c.FirstMillis), age(c.LastMillis)
	if first == last {
		return last + " ago"
	}
	return fmt.Sprintf("in the last %s, most recently %s ago", first, last)
}

// addRoutingKey appends the routing key to the summary, for a user who may see it.
func (c *lossCheck) addRoutingKey(d *Description) {
	if d.mayRead && c.RoutingKey != "" {
		d.Summary += "; last routing key: " + shorten(c.RoutingKey, nameRunesMax)
	}
}

func (c *lossCheck) addEvidence(d *Description) {
	d.fact("messages", c.Messages)
	if share, known := c.Share(); known {
		d.fact("share", math.Round(share*1000)/1000)
	}
	d.fact("last_at", time.UnixMilli(c.LastMillis).UTC().Format(time.RFC3339))
	d.fact("reason", string(c.Cause))
	d.privateFact("exchange", c.Exchange)
	d.privateFact("routing_key", c.RoutingKey)
	if c.hasCommonest() {
		d.privateFact("commonest", c.Commonest.Name)
		d.privateFact("commonest_messages", c.Commonest.Messages)
	}
	if c.nearest != "" {
		d.privateFact("nearest", c.nearest)
	}
}
