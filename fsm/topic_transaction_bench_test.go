package fsm

import (
	"fmt"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/transaction"
)

// These are the worst cases of longestEntries for Kafka's transactions.

// transactionalIDs creates the largest topic, and n IDs whose names are their numbers.
func (l *entryTimer) transactionalIDs(n int) {
	l.largestTopic()
	l.applyItems(command.AppendFeatureLevel(nil, feature.Level6))
	l.prepare(n, func(i int) command.Command { return initOf(fmt.Sprint(i)) })
}

func (l *entryTimer) initManyTransactions() {
	l.transactionalIDs(transaction.PerVHostMax)
	l.nowMillis += transaction.EvictMillis
	l.fill(func(i int) command.Command { return initOf(fmt.Sprint("new", i)) })
}

func (l *entryTimer) runLargestTransactions() {
	l.transactionalIDs(1)
	p := l.currentTransactor("0")
	join, stage, batches := p.joining(), p.staging(0, 0), appendOf()
	stage.Offsets = nil
	for i := range command.GroupOffsetsMax {
		topic, b := fmt.Sprint("t", i/PartitionsMax), p.batch(uint32(i%PartitionsMax))
		if b.Partition == 0 {
			l.driver.apply(topicCreation(topic, PartitionsMax))
		}
		b.Topic = topic
		name := command.GroupPartition{Topic: topic, Partition: b.Partition}
		join.Partitions, batches.Batches = append(join.Partitions, name), append(batches.Batches, b)
		stage.Offsets = append(stage.Offsets, command.GroupOffset{GroupPartition: name})
	}
	p.oldProtocol = true
	l.fill(func(i int) command.Command {
		for j := range batches.Batches {
			batches.Batches[j].Sequence = uint32(i / 4)
		}
		return []command.Command{join, stage, batches, p.ending(true)}[i%4]
	})
	if l.state.TransactionCounts().Commits == 0 {
		l.t.Fatal("no transaction has committed")
	}
}

// openManyTransactions opens the most transactions, with as many partitions as they can have.
func (l *entryTimer) openManyTransactions() {
	const partitionsEach = transaction.VHostMembersMax / transaction.PerVHostMax
	l.transactionalIDs(transaction.PerVHostMax)
	l.prepare(transaction.PerVHostMax, func(i int) command.Command {
		p, c := l.currentTransactor(fmt.Sprint(i)), appendOf()
		for j := range partitionsEach {
			c.Batches = append(c.Batches, p.batch(uint32((i+j)%PartitionsMax)))
		}
		return c
	})
}

func (l *entryTimer) abortManyTransactions() {
	l.openManyTransactions()
	l.fill(func(i int) command.Command {
		return &command.AbortTransaction{VHost: "/", TransactionalID: fmt.Sprint(i)}
	})
}

func (l *entryTimer) timeOutManyTransactions() {
	l.openManyTransactions()
	l.nowMillis += transactionTimeoutMillis
	l.tickAll()
	if got := l.state.TransactionCounts().Timeouts; got != transaction.PerVHostMax {
		l.t.Fatalf("%d transactions have timed out", got)
	}
}
