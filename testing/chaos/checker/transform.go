package checker

import (
	"slices"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// transformChecker checks a consume-transform-produce application. In addition to the checks of
// topicLog, exactly one committed transaction must have transformed each input. That holds only if
// a transaction's offsets take effect together with its records.
type transformChecker struct {
	topicLog
	inputs table[transformInput]
	// inputEnds holds the input partitions. The value is set if the group has committed their end.
	inputEnds map[string]bool
}

type transformInput struct {
	publishState
	transaction uint64 // the committed one that has transformed it; 0 if none
}

func newTransformChecker(w *history.Workload, nodes []string) *transformChecker {
	return &transformChecker{topicLog: newTopicLog("transform", w, nodes), inputEnds: map[string]bool{}}
}

// Observe implements Checker.
func (c *transformChecker) Observe(e *history.Event) {
	c.topicLog.Observe(e)
	switch v := &e.Value; {
	case e.Workload != c.workload:
	case e.F == "publish":
		c.inputs.at(v.ID).observe(e)
		c.inputEnds[v.Queue] = false
	case e.F == "lag" && v.Consumer == history.LagOfGroup:
		c.inputEnds[v.Queue] = v.Count == 0
	}
}

// Finish implements Checker.
func (c *transformChecker) Finish() Result {
	transactions := c.checkTransactions()
	c.checkGaps()
	c.checkJobs()
	transformed := c.checkDuplicates()
	if c.checkFinalScans() {
		c.checkAtomicity("in the topic", func(r *loggedRecord) bool { return r.read })
		c.checkLostInputs()
	}
	return c.result("%d inputs transformed; %s", transformed, transactions)
}

// checkGaps checks that no reader has left out a record that another one has read.
func (c *transformChecker) checkGaps() {
	offsets := map[*loggedPartition][]uint64{} // of the records that were read
	for _, p := range c.partitions {
		for offset, id := range p.sequence.all() {
			if c.records.at(*id).read {
				offsets[p] = append(offsets[p], offset)
			}
		}
	}
	for _, s := range c.scans {
		passed, _ := slices.BinarySearch(offsets[s.partition], s.next)
		if s.reads < passed {
			c.addAnomaly(Anomaly{Kind: Gap, Index: s.endedAt}, "a reader on %s left out %d records before offset %d of %s",
				s.node, passed-s.reads, s.next, s.partition.name)
		}
	}
}

// checkDuplicates finds the transaction of each input, and returns the number of inputs with one.
func (c *transformChecker) checkDuplicates() (transformed int) {
	for id, r := range c.records.all() {
		if r.transaction == 0 || !c.isCommitted(r) {
			continue
		}
		switch input := c.inputs.at(r.source); {
		case input.invoked == 0:
			c.addAnomaly(Anomaly{Kind: Phantom, ID: id}, "was written for an input that was never produced")
		case input.transaction == 0:
			input.transaction = r.transaction
			transformed++
		case input.transaction != r.transaction:
			c.addAnomaly(Anomaly{Kind: Duplicate, ID: r.source, Index: uint64(r.seenAt)},
				"was transformed by the transactions of messages %d and %d, which both committed", input.transaction, r.transaction)
		}
	}
	return transformed
}

func (c *transformChecker) checkLostInputs() {
	for _, isAtEnd := range c.inputEnds {
		if !isAtEnd {
			c.markUnknown("the group did not reach the end of the input")
			return
		}
	}
	for id, input := range c.inputs.all() {
		if input.outcome&confirmed != 0 && input.transaction == 0 {
			c.addAnomaly(Anomaly{Kind: Lost, ID: id}, "was acknowledged, but the group passed it without a committed transaction")
		}
	}
}
