package findings

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/triagemq/triagemq/broker/phrase"
	"github.com/triagemq/triagemq/fsm"
)

// This file has the finding about Kafka transactions that stay open. Readers of committed records
// stop at a partition's oldest open transaction, so the rules for them ask here whether that is why
// they do not advance.

// topicsNamedMax limits the topics that the finding names.
const topicsNamedMax = 5

// openTransaction is the oldest open transaction of a partition.
type openTransaction struct {
	fsm.TransactionView
	in fsm.TransactionPartitionView
}

// oldestTransaction returns nil if the partition with the serial has no open transaction.
func oldestTransaction(s *fsm.State, serial uint64) *openTransaction {
	view, in, isOpen := s.OldestTransaction(serial)
	if !isOpen {
		return nil
	}
	return &openTransaction{view, in}
}

func (t *openTransaction) object() Object { return Object{KindTransaction, t.VHost, t.Name} }

// holds reports whether t has kept a reader at an offset for some time. t may be nil. A young
// transaction explains nothing, because a busy partition nearly always has one.
func (r *round) holds(t *openTransaction, offset uint64, atLeast time.Duration) bool {
	return t != nil && int64(offset) >= t.in.FirstOffset && r.age(t.StartMillis) >= atLeast
}

// addWaiting adds a finding about a reader that a transaction holds. describe only begins the
// summary with the reader. The transactional ID is left to the cause, which not every user may see.
func (r *round) addWaiting(f *Finding, t *openTransaction, describe func(d *Description)) {
	age, topic := r.age(t.StartMillis), Object{KindStream, t.VHost, t.in.Topic}
	f.Severity, f.Label, f.waitsFor = Warning, "open transaction", t.Name
	r.add(f, func(d *Description) {
		describe(d)
		d.Summary += fmt.Sprintf(" is waiting for a Kafka transaction in partition %d, which has been open for %s",
			t.in.Partition, phrase.Duration(age))
		d.Impact = "it cannot read further in that partition until the transaction ends"
		const advice = "let the producer end its transaction, or abort it"
		if d.mayRead {
			d.suggest(advice+". To see the transaction, run", topic.command("stream show"))
		} else { // The command would name the topic.
			d.advise(advice)
		}
		d.fact("cause", "transaction")
		d.fact("partition", t.in.Partition)
	})
}

// lateTransactions collects the transactions that have held a partition for too long, so that each
// gets one finding however many topics it has.
type lateTransactions map[Object]*lateTransaction

type lateTransaction struct {
	fsm.TransactionView
	topics    []string
	hidden    uint64 // offsets in all partitions that it holds
	hasVacant bool   // some of those offsets may have no message
}

func (l lateTransactions) examine(r *round, q *queueFacts) {
	for i, t := range q.transactions {
		if t == nil || r.age(t.StartMillis) < 2*q.lateAfter() {
			continue
		}
		late := l[t.object()]
		if late == nil {
			late = &lateTransaction{TransactionView: t.TransactionView}
			l[t.object()] = late
		}
		late.hidden += t.in.HiddenOffsets
		late.hasVacant = late.hasVacant || q.partitions[i].Vacant > 0
		if len(late.topics) == 0 || late.topics[len(late.topics)-1] != q.Name {
			late.topics = append(late.topics, q.Name)
		}
	}
}

func (l lateTransactions) report(r *round) {
	for object, t := range l {
		t.report(r, object)
	}
}

func (t *lateTransaction) report(r *round, object Object) {
	slices.Sort(t.topics)
	started, age := time.UnixMilli(t.StartMillis), r.age(t.StartMillis)
	left := max(time.Duration(t.TimeoutMillis)*time.Millisecond-age, 0)
	startText := started.UTC().Format(time.RFC3339Nano)
	f := &Finding{Code: TransactionOpen, Severity: Warning, Object: object, Label: "holds up readers", Since: started}
	f.variant = startText // The ID's next transaction is another finding.
	r.add(f, func(d *Description) {
		d.summarize("%s of user %s has been open for %s, and hides %s in %s",
			object, t.User, phrase.Duration(age), offsets(t.hidden, t.hasVacant), topicsText(t.topics))
		d.Impact = "AMQP consumers, feeds and read_committed Kafka consumers get no later messages from its partitions " +
			"until it ends. It times out in " + phrase.Duration(left)
		d.suggest("check its producer. If the producer has stopped, restart it, or discard the transaction's records with",
			object.command("transaction abort").with("started-at", startText))
		d.suggest("if its transactions are meant to take this long, raise the late-after setting of its topics",
			Object{KindStream, t.VHost, t.topics[0]}.set("late-after", "DURATION"))
		d.fact("user", t.User)
		d.fact("hidden_offsets", t.hidden)
		d.fact("seconds_left", seconds(left))
	})
}

func topicsText(topics []string) string {
	switch {
	case len(topics) == 1:
		return "topic " + topics[0]
	case len(topics) > topicsNamedMax:
		return fmt.Sprintf("topics %s and %d more", strings.Join(topics[:topicsNamedMax], ", "), len(topics)-topicsNamedMax)
	}
	return "topics " + strings.Join(topics, ", ")
}
