package fsm

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/group"
)

const transactionTimeoutMillis = 60_000

// newTransactionDriver returns a replicated driver with the topic "t", which has two partitions.
func newTransactionDriver(t *testing.T) *driver {
	d := newReplicatedDriver(t, feature.Level6)
	d.expectTopic(topicCreation("t", 2), 0)
	return d
}

// transactor is a transactional Kafka producer. Copying it makes a zombie.
type transactor struct {
	*driver
	command.TransactionRequest
	oldProtocol bool
	sequences   [PartitionsMax]uint32
}

// initOf returns the request of a producer that has just started, and so has a new connection.
func initOf(id string) *command.InitTransactions {
	return &command.InitTransactions{
		Ref: driverSession, TransactionalID: id, ConnectedAt: math.MaxUint64, TimeoutMillis: transactionTimeoutMillis,
		ProducerEpoch: command.ProducerEpoch{ProducerID: command.NoProducer},
	}
}

// newTransactor returns a producer that has just initialized an ID, and follows KIP-890.
func (d *driver) newTransactor(id string) *transactor {
	d.t.Helper()
	return d.transactorOn(driverSession, id)
}

func (d *driver) transactorOn(session command.Ref, id string) *transactor {
	d.t.Helper()
	p := &transactor{driver: d, TransactionRequest: command.TransactionRequest{Ref: session, TransactionalID: id}}
	c := initOf(id)
	c.Ref = session
	p.adopt(d.expectTopic(c, 0))
	return p
}

func (d *driver) newOldTransactor(id string) *transactor {
	d.t.Helper()
	p := d.newTransactor(id)
	p.oldProtocol = true
	return p
}

// currentTransactor returns the producer that has an ID now.
func (d *driver) currentTransactor(id string) *transactor {
	view, _ := d.state.Transaction("/", id)
	request := command.TransactionRequest{Ref: driverSession, TransactionalID: id, ProducerEpoch: view.ProducerEpoch}
	return &transactor{driver: d, TransactionRequest: request}
}

func (p *transactor) adopt(reply *TopicReply) {
	next := command.ProducerEpoch{ProducerID: reply.ProducerID, Epoch: reply.ProducerEpoch}
	if next != p.ProducerEpoch {
		p.ProducerEpoch, p.sequences = next, [PartitionsMax]uint32{}
	}
}

func (p *transactor) zombie() *transactor { return new(*p) }

// reconnect moves the producer to a new connection.
func (p *transactor) reconnect(conn uint32) {
	p.Ref, p.ConnectedAt = sessionRef(conn), p.index
	p.apply(&command.OpenSession{Ref: p.Ref, VHost: "/"})
}

// reinit returns the request with which a running producer asks for a new epoch.
func (p *transactor) reinit() *command.InitTransactions {
	c := initOf(p.TransactionalID)
	c.Ref, c.ProducerEpoch = p.Ref, p.ProducerEpoch
	return c
}

func (p *transactor) joining(partitions ...uint32) *command.JoinTransaction {
	c := &command.JoinTransaction{TransactionRequest: p.TransactionRequest}
	for _, number := range partitions {
		c.Partitions = append(c.Partitions, command.GroupPartition{Topic: "t", Partition: number})
	}
	return c
}

func (p *transactor) joiningGroup(name string) *command.JoinTransaction {
	return &command.JoinTransaction{TransactionRequest: p.TransactionRequest, Group: name}
}

// batch returns the producer's next batch for a partition of "t". It has one record.
func (p *transactor) batch(partition uint32) command.TopicBatch {
	b := sequenced(p.ProducerID, p.Epoch, p.sequences[partition], 1)
	b.Partition, b.TransactionalID, b.JoinsTransaction = partition, p.TransactionalID, !p.oldProtocol
	const attributesAt, transactionalBit = 22, 1 << 4
	b.Data[attributesAt] |= transactionalBit
	return b
}

func (p *transactor) appending(partition uint32) *command.AppendBatches {
	return &command.AppendBatches{Ref: p.Ref, Batches: []command.TopicBatch{p.batch(partition)}}
}

// staging returns a request for an offset of the group "g" on a partition of "t".
func (p *transactor) staging(partition uint32, offset int64) *command.StageOffsets {
	return &command.StageOffsets{
		TransactionRequest: p.TransactionRequest, Joins: !p.oldProtocol, Group: "g", Generation: -1,
		Offsets: groupCommitOf(partition, offset).Offsets,
	}
}

func (p *transactor) ending(commit bool) *command.EndTransaction {
	return &command.EndTransaction{TransactionRequest: p.TransactionRequest, Commit: commit, RaisesEpoch: !p.oldProtocol}
}

// write adds a record to the transaction, and checks its offset.
func (p *transactor) write(partition uint32, wantOffset int64) {
	p.t.Helper()
	if p.oldProtocol {
		p.expectTopic(p.joining(partition), 0)
	}
	if got := p.expectTopic(p.appending(partition), 0).Results[0]; got.BaseOffset != wantOffset {
		p.t.Fatalf("the batch has the result %+v, want the offset %d", got, wantOffset)
	}
	p.sequences[partition]++
}

func (p *transactor) stage(partition uint32, offset int64) {
	p.t.Helper()
	if p.oldProtocol {
		p.expectTopic(p.joiningGroup("g"), 0)
	}
	p.expectGroup(p.staging(partition, offset), group.OK)
}

func (p *transactor) end(commit bool) {
	p.t.Helper()
	p.adopt(p.expectTopic(p.ending(commit), 0))
}

// expectRefusal checks the Kafka error and the text of a request, or else of its first batch.
func (d *driver) expectRefusal(c command.Command, want TopicError, text string) {
	d.t.Helper()
	d.apply(c)
	e := d.effects[slices.IndexFunc(d.effects, func(e Effect) bool { return e.Kind == Replied })]
	if e.Topic != nil && len(e.Topic.Results) > 0 {
		e.TopicError, e.Text = e.Topic.Results[0].Error, e.Topic.Results[0].Text
	}
	if e.TopicError != want || !strings.Contains(e.Text, text) {
		d.t.Fatalf("%T has the Kafka error %d (%s), want %d (%s)", c, e.TopicError, e.Text, want, text)
	}
}

// expectStable checks each partition of "t". It describes one as its last stable offset, its end,
// and the first offsets of its aborted ranges, such as "2/4[0]".
func (d *driver) expectStable(want string) {
	d.t.Helper()
	var got []string
	for _, p := range d.state.vhosts["/"].topic("t").partitions {
		log := p.log.View()
		var aborted []uint64
		for _, a := range log.Aborted {
			aborted = append(aborted, a.First)
		}
		got = append(got, strings.TrimSuffix(fmt.Sprintf("%d/%d%v", log.ReadableEnd(), log.Next, aborted), "[]"))
	}
	if strings.Join(got, " ") != want {
		d.t.Fatalf("the partitions are %q, want %q", got, want)
	}
}

func (d *driver) expectTransactionState(id string, want TransactionState) {
	d.t.Helper()
	if got, ok := d.state.Transaction("/", id); !ok || got.State != want {
		d.t.Fatalf("transactional ID %s exists: %v, and is %v; want it %v", id, ok, got.State, want)
	}
}

// inBothProtocols runs a test with a producer of the old protocol, and with one of KIP-890.
func inBothProtocols(t *testing.T, test func(t *testing.T, p *transactor)) {
	t.Run("old", func(t *testing.T) { test(t, newTransactionDriver(t).newOldTransactor("id")) })
	t.Run("KIP-890", func(t *testing.T) { test(t, newTransactionDriver(t).newTransactor("id")) })
}
