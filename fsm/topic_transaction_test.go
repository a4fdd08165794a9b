package fsm

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/group"
	"github.com/triagemq/triagemq/fsm/internal/kafkaproducer"
	"github.com/triagemq/triagemq/fsm/internal/transaction"
)

func TestKafkaTransactionEndsInAllPartitionsAtOnce(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, p *transactor) {
		p.expectBatch(batchOf(0, 1), 0, 0)
		p.write(0, 1)
		p.write(1, 0)
		p.write(0, 2)
		p.expectBatch(batchOf(0, 1), 0, 3)
		p.stage(0, 7)
		p.expectStable("1/4 0/1")
		p.expectFetched(0, -1)
		p.end(true)
		p.expectStable("5/5 2/2")
		p.expectFetched(0, 7)

		p.write(1, 2)
		p.stage(0, 9)
		p.end(false)
		p.expectStable("5/5 4/4[2]")
		p.expectFetched(0, 7)
		if got, want := p.state.TransactionCounts(), (TransactionCounts{Commits: 1, Aborts: 1}); got != want {
			t.Errorf("the counts are %+v, want %+v", got, want)
		}
	})
}

func TestFinalMarkerIsNeitherLagNorMissed(t *testing.T) {
	p := newTransactionDriver(t).newTransactor("id")
	p.write(0, 0)
	p.stage(0, 1)
	p.end(true)
	check := func(when string) {
		t.Helper()
		offsets := p.state.StoredOffsets(ObjectName{VHost: "/", Name: "t"})
		if len(offsets) != 1 || offsets[0].Lag != 0 || offsets[0].Missed != 0 {
			t.Errorf("%s, the stored offsets are %+v, want one without lag or missed messages", when, offsets)
		}
	}
	check("after the commit")
	p.write(0, 2)
	p.end(false)
	check("after an abort")
	p.expectTopic(&command.DeleteRecords{Ref: driverSession, Partitions: []command.RecordsBefore{{Topic: "t", Offset: command.EndOffset}}}, 0)
	check("after the deletion of the records")
}

func TestPartitionWithoutRecordsGetsNoMarker(t *testing.T) {
	p := newTransactionDriver(t).newOldTransactor("id")
	p.expectTopic(p.joining(0, 1, 1), 0)
	p.expectBatch(validated(p.batch(0)), 0, -1)
	p.expectStable("0/0 0/0")
	p.write(1, 0)
	p.end(false)
	p.expectStable("0/0 2/2[0]")
}

func TestLastStableOffsetFollowsTheOldestOpenTransaction(t *testing.T) {
	// Each order ends the transactions that began at the offsets 0, 1 and 2.
	for _, c := range []struct{ order, stable []int }{
		{[]int{0, 1, 2}, []int{1, 2, 6}}, {[]int{1, 0, 2}, []int{0, 2, 6}},
		{[]int{2, 1, 0}, []int{0, 0, 6}}, {[]int{1, 2, 0}, []int{0, 0, 6}}, {[]int{2, 0, 1}, []int{0, 1, 6}},
	} {
		d := newTransactionDriver(t)
		var producers []*transactor
		for i, id := range []string{"b", "c", "a"} { // A snapshot has them in another order.
			producers = append(producers, d.newTransactor(id))
			producers[i].write(0, int64(i))
		}
		for step, i := range c.order {
			producers[i].end(true)
			d.expectStable(fmt.Sprintf("%d/%d 0/0", c.stable[step], 4+step))
		}
	}
}

func TestRepeatedEndSucceedsOnlyWithTheSameOutcome(t *testing.T) {
	for _, commit := range []bool{true, false} {
		inBothProtocols(t, func(t *testing.T, p *transactor) {
			p.write(0, 0)
			retry := p.zombie()
			p.end(commit)
			want := TransactionFenced
			if p.oldProtocol {
				want = TransactionInvalidState
			}
			p.expectTopic(retry.ending(!commit), want)
			retry.end(commit)
			if retry.ProducerEpoch != p.ProducerEpoch || p.topicView().Partitions[0].Next != 2 {
				t.Errorf("the retry got %+v instead of %+v, or wrote a marker", retry.ProducerEpoch, p.ProducerEpoch)
			}
		})
	}
}

func TestOnlyAnAbortOfKIP890NeedsNoOpenTransaction(t *testing.T) {
	p := newTransactionDriver(t).newTransactor("id")
	retry := p.zombie()
	p.end(false)
	retry.end(false)
	if p.Epoch != 1 || retry.Epoch != 1 {
		t.Errorf("the epochs are %d and %d, want 1", p.Epoch, retry.Epoch)
	}
	p.write(0, 0)
	p.end(true)
	p.expectRefusal(p.ending(true), TransactionInvalidState, "no open transaction")
}

func TestEndWithoutAProducerIsNoRetry(t *testing.T) {
	p := newTransactionDriver(t).newOldTransactor("id")
	p.write(0, 0)
	p.end(false)
	p.ProducerEpoch = initOf("id").ProducerEpoch
	p.expectRefusal(p.ending(false), TransactionUnknownProducer, "does not have")
}

func TestTransactionRefusals(t *testing.T) {
	changed := func(p *transactor, change func(*transactor)) *transactor {
		other := p.zombie()
		change(other)
		return other
	}
	requests := func(p *transactor) []command.Command {
		return []command.Command{p.joining(0), p.joiningGroup("g"), p.staging(0, 1), p.ending(true), p.ending(false), p.appending(1)}
	}
	for name, c := range map[string]struct {
		change func(*transactor)
		want   TopicError
		text   string
	}{
		"unknown ID":     {func(p *transactor) { p.TransactionalID = "other" }, TransactionUnknownProducer, "never initialized"},
		"other producer": {func(p *transactor) { p.ProducerID++ }, TransactionUnknownProducer, "does not have"},
		"no producer":    {func(p *transactor) { p.ProducerEpoch = initOf("").ProducerEpoch }, TransactionUnknownProducer, "does not have"},
		"earlier epoch":  {func(p *transactor) { p.Epoch-- }, TransactionFenced, "newer epoch"},
		"later epoch":    {func(p *transactor) { p.Epoch++ }, TransactionFenced, "newer epoch"},
	} {
		t.Run(name, func(t *testing.T) {
			d := newTransactionDriver(t)
			d.newTransactor("id")
			p := d.newTransactor("id")
			p.write(0, 0)
			for _, request := range requests(changed(p, c.change)) {
				want := c.want
				if _, isBatch := request.(*command.AppendBatches); isBatch && want == TransactionFenced {
					want = TopicStaleProducerEpoch
				}
				if end, isEnd := request.(*command.EndTransaction); isEnd && end.Commit {
					want = TransactionFenced // The other error would imply that the commit has failed.
				}
				d.expectRefusal(request, want, c.text)
			}
			d.expectStable("0/1 0/0")
		})
	}
}

func TestOldProtocolNeedsAJoin(t *testing.T) {
	p := newTransactionDriver(t).newOldTransactor("id")
	p.expectRefusal(p.ending(true), TransactionInvalidState, "no open transaction")
	p.expectRefusal(p.ending(false), TransactionInvalidState, "no open transaction")
	p.write(0, 0)
	p.expectRefusal(p.appending(1), TransactionInvalidState, "partition 1 of topic 't' has not been added")
	p.expectRefusal(p.staging(0, 1), TransactionInvalidState, "group 'g' has not been added")
	duplicate := p.batch(0)
	duplicate.Sequence--
	p.end(true)
	// Such a late batch is what leaves a transaction hanging in older versions of Kafka.
	p.expectRefusal(p.appending(0), TransactionInvalidState, "has not been added")
	p.expectBatch(duplicate, 0, 0)
	p.expectStable("2/2 0/0")
}

func TestJoinAddsAllPartitionsOrNone(t *testing.T) {
	p := newTransactionDriver(t).newOldTransactor("id")
	join := p.joining(0, 2, 0)
	join.Partitions[2].Topic = "missing"
	var got []TopicError
	for _, result := range p.expectTopic(join, 0).Results {
		got = append(got, result.Error)
	}
	if want := []TopicError{TransactionNotAttempted, TopicUnknown, TopicUnknown}; !slices.Equal(got, want) {
		t.Errorf("the errors are %v, want %v", got, want)
	}
	p.expectTransactionState("id", TransactionEmpty)
}

func TestInitRefusals(t *testing.T) {
	d := newTransactionDriver(t)
	d.expectRefusal(initOf(""), TransactionInvalidRequest, "must not be empty")
	c := initOf("id")
	for _, c.TimeoutMillis = range []int64{0, TransactionTimeoutMillisMax + 1} {
		d.expectRefusal(c, TransactionInvalidTimeout, "from 1 to 900000")
	}
	for _, c.TimeoutMillis = range []int64{1, TransactionTimeoutMillisMax} {
		d.expectTopic(c, 0)
	}
	newDriverAtLevel(t, feature.Level5).expectCode(c, NotYet, "transaction.init")
}

func TestNewProducerFencesTheOldOne(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, old *transactor) {
		old.write(0, 0)
		old.stage(0, 1)
		p := old.newTransactor("id")
		p.expectStable("2/2[0] 0/0")
		p.expectFetched(0, -1)
		p.expectRefusal(old.appending(0), TopicStaleProducerEpoch, "newer epoch")
		for _, c := range []command.Command{old.ending(true), old.ending(false), old.reinit()} {
			p.expectRefusal(c, TransactionFenced, "newer epoch")
		}
		p.write(0, 2)
	})
}

func TestRepeatedInitGetsTheSameEpoch(t *testing.T) {
	p := newTransactionDriver(t).newTransactor("id")
	p.write(0, 0)
	retry := p.reinit()
	p.adopt(p.expectTopic(retry, 0))
	p.expectStable("2/2[0] 0/0")
	if again := p.expectTopic(retry, 0); p.Epoch != 1 || again.ProducerEpoch != 1 {
		t.Fatalf("the epochs are %d and %d, want 1", p.Epoch, again.ProducerEpoch)
	}
	p.write(0, 2)
	p.expectRefusal(retry, TransactionFenced, "newer epoch")
	p.expectTransactionState("id", TransactionOpen)
}

func TestTransactionTimesOut(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, p *transactor) {
		p.write(0, 0)
		p.advance(transactionTimeoutMillis / 2)
		p.end(true)
		p.write(0, 2) // Its timeout starts now.
		p.advance(transactionTimeoutMillis - 1)
		p.write(0, 3)
		p.advance(1)
		p.expectStable("5/5[2] 0/0")
		p.expectRefusal(p.ending(true), TransactionFenced, "timeout")
		p.expectRefusal(p.appending(0), TopicStaleProducerEpoch, "timeout")
		if got, want := p.state.TransactionCounts(), (TransactionCounts{Commits: 1, Aborts: 1, Timeouts: 1}); got != want {
			t.Errorf("the counts are %+v, want %+v", got, want)
		}
		// The producer may go on, because nobody has replaced it.
		p.zombie().end(false)
		p.adopt(p.expectTopic(p.reinit(), 0))
		p.write(0, 5)
		p.end(true)
	})
}

func TestOverdueTransactionEndsBeforeItsDeadlineFires(t *testing.T) {
	p := newTransactionDriver(t).newTransactor("id")
	p.write(0, 0)
	p.nowMillis += transactionTimeoutMillis
	p.expectRefusal(p.ending(true), TransactionFenced, "timeout")
	p.expectStable("2/2[0] 0/0")
}

func TestManyTimeoutsTakeSeveralEntries(t *testing.T) {
	d := newLevel6Driver(t)
	d.expectTopic(topicCreation("t", 2), 0)
	for i := range 20 {
		d.newTransactor(fmt.Sprint(i)).write(0, int64(i))
	}
	d.state.limits.bulkBudget = 20
	d.nowMillis += transactionTimeoutMillis
	d.tick()
	if got := d.state.TransactionCounts().Timeouts; got != 5 {
		t.Errorf("one entry has aborted %d transactions, want 5", got)
	}
	d.tickAll()
	if log := d.topicView().Partitions[0]; log.ReadableEnd() != 40 {
		t.Errorf("the last stable offset is %d, want 40", log.ReadableEnd())
	}
}

func TestProducerOutlivesItsOpenTransaction(t *testing.T) {
	d := newLevel6Driver(t)
	d.expectTopic(topicCreation("t", 2), 0)
	d.state.limits.producers = 1
	c := initOf("id")
	c.TimeoutMillis = TransactionTimeoutMillisMax
	d.expectTopic(c, 0)
	p := d.currentTransactor("id")
	first := p.batch(0)
	p.write(0, 0)
	d.nowMillis += kafkaproducer.EvictMillis - 1
	d.expectBatch(sequenced(1, 0, 0, 1), 0, 0)
	d.expectBatch(first, 0, 0)
	d.nowMillis++
	d.expectBatch(sequenced(2, 0, 0, 1), 0, 1) // This evicts the transactional producer.
	d.expectBatch(first, TopicStaleProducerEpoch, -1)
	d.expectStable("2/2[0] 2/2")
}

func TestFirstBatchOfATransactionalProducerStartsAtZero(t *testing.T) {
	d := newTransactionDriver(t)
	d.applyItems(command.AppendSeed(nil, command.Seed{16: 0x3f, 23: 9}))
	p := d.newTransactor("id")
	p.sequences[0] = 1
	d.expectBatch(p.batch(0), TopicOutOfOrderSequence, -1)
	d.expectTransactionState("id", TransactionEmpty)
}

func TestEpochsRunOut(t *testing.T) {
	d := newLevel6Driver(t)
	d.expectTopic(topicCreation("t", 2), 0)
	for range transaction.EpochMax {
		d.apply(initOf("id"))
	}
	p := d.newTransactor("id")
	if p.Epoch != 32766 {
		t.Fatalf("the epoch is %d, want 32766", p.Epoch)
	}
	p.write(0, 0)
	old := p.zombie()
	p.end(true)
	if p.Epoch != 0 || p.ProducerID == old.ProducerID {
		t.Fatalf("the producer %+v is followed by %+v", old.ProducerEpoch, p.ProducerEpoch)
	}
	restoreDriver(t, d)
	d.expectRefusal(old.appending(0), TopicStaleProducerEpoch, "newer epoch")
	old.end(true)
	if old.ProducerEpoch != p.ProducerEpoch {
		t.Errorf("the retry got %+v, want %+v", old.ProducerEpoch, p.ProducerEpoch)
	}
	p.write(0, 2)
}

func TestDelayedRequestsDoNotReachTheNextTransaction(t *testing.T) {
	p := newTransactionDriver(t).newOldTransactor("id")
	p.write(0, 0)
	p.stage(0, 1)
	stuck := p.zombie()
	// This connection never carries a request before the one that gets stuck.
	alsoStuck := p.zombie()
	alsoStuck.reconnect(2)
	p.reconnect(3)
	p.stage(0, 1)
	p.end(true)
	p.write(0, 2)
	p.stage(0, 2)
	for _, late := range []*transactor{stuck, alsoStuck} {
		for _, c := range []command.Command{late.ending(true), late.ending(false), late.joining(1), late.staging(0, 1)} {
			p.expectCode(c, Conflict, "may be outdated")
		}
	}
	p.expectStable("2/3 0/0")
	p.reconnect(4) // A client that was still alive comes back like this.
	p.end(true)
	p.expectFetched(0, 2)
	p.expectCode(stuck.joining(1), Conflict, "may be outdated")
	p.expectTransactionState("id", TransactionCommitted)
}

func TestDelayedInitDoesNotFenceItsOwnProducer(t *testing.T) {
	d := newTransactionDriver(t)
	stuck := initOf("id")
	stuck.ConnectedAt = d.index
	d.apply(&command.OpenSession{Ref: sessionRef(2), VHost: "/"})
	p := d.transactorOn(sessionRef(2), "id")
	p.write(0, 0)
	p.end(true)
	p.write(0, 2)
	d.expectCode(stuck, Conflict, "may be outdated")
	d.expectStable("2/3 0/0")
	stuck.ConnectedAt = d.index // A new instance gets through once it has reconnected.
	d.expectTopic(stuck, 0)
}

func TestAbandonedOffsetsDoNotReachTheNextTransaction(t *testing.T) {
	p := newTransactionDriver(t).newOldTransactor("id")
	offsets := p.zombie()
	offsets.reconnect(2)
	p.expectTopic(p.joiningGroup("g"), 0)
	p.expectGroup(offsets.staging(0, 1), group.OK)
	p.end(false)
	// Those offsets had arrived, so the abort has not cost the producer its connection.
	p.expectTopic(p.joiningGroup("g"), 0)
	p.expectGroup(offsets.staging(0, 1), group.OK)

	p.expectTopic(p.joiningGroup("g"), 0)
	stuck := offsets.staging(0, 2)
	p.end(false)
	p.expectTopic(p.joiningGroup("g"), 0)
	for i := range 7 {
		p.expectTopic(p.joiningGroup(fmt.Sprint(i)), 0)
	}
	p.expectCode(stuck, Conflict, "may be outdated")
	p.expectTopic(p.joiningGroup("ninth"), 0)
	p.expectCode(stuck, Conflict, "may be outdated")
	offsets.reconnect(3)
	p.expectGroup(offsets.staging(0, 1), group.OK)
}

func TestDelayedEndOfKIP890DoesNotEndTheNextTransaction(t *testing.T) {
	p := newTransactionDriver(t).newTransactor("id")
	p.write(0, 0)
	stuck := p.zombie()
	p.end(true)
	p.write(0, 2)
	p.expectRefusal(stuck.ending(true), TransactionFenced, "newer epoch")
	p.expectStable("2/3 0/0")
}

func TestProducerMayUseAConnectionForEachCoordinator(t *testing.T) {
	p := newTransactionDriver(t).newOldTransactor("id")
	forG, forH := p.zombie(), p.zombie()
	forG.reconnect(2)
	forH.reconnect(3)
	for range 2 {
		p.expectTopic(p.joiningGroup("g"), 0)
		p.expectTopic(p.joiningGroup("h"), 0)
		p.expectGroup(forG.staging(0, 1), group.OK)
		other := forH.staging(0, 1)
		other.Group = "h"
		p.expectGroup(other, group.OK)
		p.end(true)
	}
	// A new epoch fences the old requests, so any connection will do.
	next := p.transactorOn(forG.Ref, "id")
	next.expectTopic(next.joining(0), 0)
}

func TestPlainBatchCannotUseATransactionalProducerID(t *testing.T) {
	p := newTransactionDriver(t).newTransactor("id")
	p.write(1, 0)
	for _, id := range []int64{p.ProducerID, p.ProducerID + 1, transactionalProducerMin} {
		p.expectRefusal(appendOf(sequenced(id, 0, 0, 1)), TransactionInvalidState, "is transactional, but its batch is not")
	}
	p.expectBatch(sequenced(transactionalProducerMin-1, 0, 0, 1), 0, 1)
	newKafkaDriver(t, 2).expectBatch(sequenced(transactionalProducerMin, 0, 0, 1), 0, 0)
}

func TestOperatorAbortsATransaction(t *testing.T) {
	p := newTransactionDriver(t).newTransactor("id")
	abort := command.AbortTransaction{VHost: "/", TransactionalID: "id"}
	p.expectCode(&abort, PreconditionFailed, "no open transaction")
	p.expectCode(&command.AbortTransaction{VHost: "missing"}, NotFound, "vhost 'missing' not found")
	p.expectCode(&command.AbortTransaction{VHost: "/", TransactionalID: "other"}, NotFound, "no transactional ID 'other'")
	p.write(0, 0)
	abort.StartMillis = p.nowMillis - 1
	p.expectCode(&abort, PreconditionFailed, "already ended")
	abort.StartMillis++
	p.expectCode(&abort, OK, "")
	p.expectCode(&abort, PreconditionFailed, "already ended")
	p.expectStable("2/2[0] 0/0")
	p.expectRefusal(p.ending(true), TransactionFenced, "by an operator")

	p.end(false)
	p.write(0, 2)
	forget := &command.AbortTransaction{VHost: "/", TransactionalID: "id", Forget: true}
	p.expectCode(forget, OK, "")
	p.expectStable("4/4[0 2] 0/0")
	p.expectRefusal(p.ending(true), TransactionFenced, "never initialized")
	p.newTransactor("id")
	p.expectCode(forget, OK, "")
}

func TestTransactionTimesOutDuringALock(t *testing.T) {
	p := newTransactionDriver(t).newTransactor("id")
	p.write(0, 0)
	p.lock()
	p.advance(transactionTimeoutMillis)
	p.expectStable("2/2[0] 0/0")
	p.advance(2 * transaction.ExpiryMillis)
	p.unlock()
	p.advance(transaction.ExpiryMillis - 1)
	p.expectTransactionState("id", TransactionAborted)
	p.advance(1)
	if p.state.HasTransactionalID("/", "id") {
		t.Error("the ID has not expired")
	}
	// A producer that has been idle for so long starts again with a new producer ID.
	retry := p.reinit()
	if got := p.expectTopic(retry, 0).ProducerID; got == p.ProducerID || got != p.expectTopic(retry, 0).ProducerID {
		t.Errorf("the producer %d got the ID %d, or its retry got another", p.ProducerID, got)
	}
}

func TestDeletingRecordsOrATopicDoesNotWaitForTransactions(t *testing.T) {
	p := newTransactionDriver(t).newTransactor("id")
	p.expectTopic(topicCreation("u", 1), 0)
	other := p.batch(0)
	other.Topic = "u"
	p.expectBatch(other, 0, 0)
	p.write(1, 0)
	p.write(1, 1)
	p.stage(1, 1)
	staged := p.staging(0, 1)
	staged.Offsets[0].Topic = "u"
	p.expectGroup(staged, group.OK)
	p.apply(&command.DeleteRecords{Ref: driverSession, Partitions: []command.RecordsBefore{{Topic: "t", Partition: 1, Offset: 1}}})
	p.expectStable("0/0 1/2")
	p.expectTopic(&command.DeleteTopic{Ref: driverSession, Name: "t"}, 0)
	p.expectTopic(topicCreation("t", 2), 0)
	if got, _ := p.state.Transaction("/", "id"); got.PartitionCount != 1 || got.OffsetCount != 1 {
		t.Errorf("the transaction is %+v, want only the partition and the offset of u", got)
	}
	p.end(true)
	p.expectStable("0/0 0/0")
	p.expectFetched(1, -1)
}

func TestDeletingAVHostEndsItsTransactions(t *testing.T) {
	p := newTransactionDriver(t).newTransactor("id")
	p.write(0, 0)
	p.stage(0, 1)
	p.wantReply(&command.DeleteVHost{Name: "/"}, OK)
	if got := slices.Collect(p.state.Transactions("")); got != nil {
		t.Errorf("the IDs %+v are left", got)
	}
}

// refoundWithSession refounds the state, and opens the driver's session in the new cluster.
func (d *driver) refoundWithSession() {
	d.index++
	d.state.Refound(d.index)
	d.seq = 0
	d.applyItems(command.AppendOriginOpen(nil, driverOrigin))
	d.apply(&command.OpenSession{Ref: driverSession, VHost: "/"})
}

func TestRefoundAbortsTransactionsAndRetiresProducers(t *testing.T) {
	d := newLevel6Driver(t)
	d.expectTopic(topicCreation("t", 2), 0)
	p := d.newTransactor("id")
	p.write(0, 0)
	p.stage(0, 1)
	d.refoundWithSession()
	restoreDriver(t, d)
	d.expectStable("2/2[0] 0/0")
	d.expectFetched(0, -1)
	// The old cluster may have committed that transaction, and the producer may be in another one.
	d.expectRefusal(p.ending(true), TransactionFenced, "does not have")
	p.Epoch += 5
	d.expectRefusal(p.appending(0), TransactionUnknownProducer, "does not have")
	retired := p.ProducerID
	p.adopt(d.expectTopic(p.reinit(), 0))
	if p.ProducerID == retired {
		t.Errorf("the producer ID %d is used again", retired)
	}
	p.write(0, 2)
}

func TestRecoveryKeepsTheTransactionsThatTheClusterCommitted(t *testing.T) {
	d := newLevel6Driver(t)
	d.expectTopic(topicCreation("t", 2), 0)
	d.state.Diverge()
	p := d.newTransactor("id")
	p.ProducerID += 10 // The cluster had made ten deliveries, which the recovery does not repeat.
	p.write(0, 0)
	other := p.zombie()
	other.ProducerID++
	d.expectRefusal(other.ending(false), TransactionUnknownProducer, "does not have")
	fenced := p.zombie()
	p.end(true)
	d.expectRefusal(fenced.appending(0), TopicStaleProducerEpoch, "newer epoch")
	d.expectStable("2/2 0/0")
}

func TestTransactionViews(t *testing.T) {
	d := newTransactionDriver(t)
	idle, p := d.newTransactor("a"), d.newOldTransactor("b")
	initMillis := d.nowMillis
	d.nowMillis += 5
	d.expectBatch(batchOf(1, 2), 0, 0)
	d.expectTopic(p.joining(0), 0)
	p.write(1, 2)
	d.expectBatch(batchOf(1, 3), 0, 3)
	p.stage(1, 7)
	views := []TransactionView{
		{VHost: "/", Name: "a", ProducerEpoch: idle.ProducerEpoch, TimeoutMillis: transactionTimeoutMillis, EndMillis: initMillis},
		{
			VHost: "/", Name: "b", ProducerEpoch: p.ProducerEpoch, State: TransactionOpen, TimeoutMillis: transactionTimeoutMillis,
			StartMillis: d.nowMillis, PartitionCount: 2, OffsetCount: 1,
		},
	}
	for vhost, want := range map[string][]TransactionView{"": views, "/": views, "other": nil} {
		if got := slices.Collect(d.state.Transactions(vhost)); !slices.Equal(got, want) {
			t.Errorf("the IDs of %q are %+v, want %+v", vhost, got, want)
		}
	}
	for range d.state.Transactions("/") {
		break // The iterator must stop.
	}
	want := TransactionDetail{
		IDView: views[1], Groups: []string{"g"},
		Partitions: []TransactionPartitionView{
			{GroupPartition: command.GroupPartition{Topic: "t"}, FirstOffset: -1},
			{GroupPartition: command.GroupPartition{Topic: "t", Partition: 1}, FirstOffset: 2, HiddenOffsets: 4},
		},
		Offsets: []TransactionOffsetView{{Group: "g", GroupOffset: groupCommitOf(1, 7).Offsets[0]}},
	}
	if got, _ := d.state.Transaction("/", "b"); !reflect.DeepEqual(got, want) {
		t.Errorf("the detail is %+v, want %+v", got, want)
	}
	partitions := d.topicView().Partitions
	if id, in, _ := d.state.OldestTransaction(partitions[1].Serial); id != views[1] || in != want.Partitions[1] {
		t.Errorf("the oldest transaction is %+v in %+v", id, in)
	}
	if _, _, ok := d.state.OldestTransaction(partitions[0].Serial); ok {
		t.Error("a transaction without records holds up a partition")
	}
	if _, ok := d.state.Transaction("/", "missing"); ok {
		t.Error("an unknown ID exists")
	}
}

func TestPartitionProducers(t *testing.T) {
	d := newLevel6Driver(t)
	d.expectTopic(topicCreation("t", 2), 0)
	d.expectBatch(sequenced(1, 3, 0, 5), 0, 0)
	p := d.newTransactor("id")
	p.write(1, 5)
	expect := func(want ...PartitionProducerView) {
		t.Helper()
		if got, _ := d.state.PartitionProducers(Principal{VHost: "/"}, "t", 1); !slices.Equal(got, want) {
			t.Errorf("the producers are %+v, want %+v", got, want)
		}
	}
	open := PartitionProducerView{ID: p.ProducerID, LastMillis: d.nowMillis, OpenFrom: 5}
	expect(PartitionProducerView{ID: 1, Epoch: 3, LastSequence: 4, LastMillis: d.nowMillis, OpenFrom: -1}, open)
	for id := range int64(partitionProducersMax - 1) {
		d.apply(appendOf(sequenced(2+id, 0, 0, 1)))
	}
	expect(open)
}

// transactionSnapshot returns the objects of a snapshot with two open transactions, and the record
// of one of them.
func transactionSnapshot(t testing.TB) (objects, idRecord []byte) {
	d := newDriver(t)
	d.applyItems(command.AppendFeatureLevel(nil, feature.Level6))
	d.expectTopic(topicCreation("t", 2), 0)
	d.newTransactor("a").write(0, 0)
	p := d.newOldTransactor("b")
	p.write(0, 1)
	p.write(1, 0)
	p.stage(0, 1)
	p.stage(1, 1)
	p.expectTopic(p.joiningGroup("h"), 0)
	objects, err := readObjects(bytes.NewReader(snapshotBytes(t, d.state)))
	if err != nil {
		t.Fatal(err)
	}
	return objects, d.state.transactions.Objects()[1].Encode(nil)
}

func TestDamagedTransactionIsRefusedOrConsistent(t *testing.T) {
	intact, idRecord := transactionSnapshot(t)
	start := bytes.Index(intact, idRecord)
	for i := start; i < start+len(idRecord); i++ {
		for _, value := range []byte{0, 1, 2, intact[i] - 1, intact[i] + 1} {
			damaged := New(Options{}).Freeze()
			damaged.objects = slices.Clone(intact)
			damaged.objects[i] = value
			s, err := Restore(Options{}, bytes.NewReader(writeSnapshot(t, damaged)))
			if err == nil {
				err = s.Check()
			} else if value != intact[i] {
				continue
			}
			if err != nil {
				t.Errorf("with %d at byte %d of the record: %v", value, i-start, err)
			}
		}
	}
}
