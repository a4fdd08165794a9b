package compaction

import (
	"encoding/binary"
	"testing"

	"github.com/triagemq/triagemq/broker/kafkabatch"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
)

// producer writes transactions to "t".
type producer struct {
	*leader
	request  command.TransactionRequest
	sequence uint32
	isOpen   bool
}

func (l *leader) newProducer(id string) *producer {
	init := &command.InitTransactions{Ref: session, TransactionalID: id, TimeoutMillis: 15 * 60_000}
	init.ProducerID = command.NoProducer
	l.mustApply(init)
	epoch := command.ProducerEpoch{ProducerID: l.reply.ProducerID, Epoch: l.reply.ProducerEpoch}
	return &producer{leader: l, request: command.TransactionRequest{Ref: session, TransactionalID: id, ProducerEpoch: epoch}}
}

func (p *producer) write(entries ...kafkabatch.Entry) {
	const attributesAt, transactionalBit, producerAt = 22, 1 << 4, 43
	b := topicBatch("t", encodeBatch(kafkabatch.Gzip, entries))
	b.Data[attributesAt] |= transactionalBit
	binary.BigEndian.PutUint64(b.Data[producerAt:], uint64(p.request.ProducerID))
	b.ProducerID, b.ProducerEpoch, b.Sequence = p.request.ProducerID, p.request.Epoch, p.sequence
	b.TransactionalID, b.JoinsTransaction = p.request.TransactionalID, true
	p.mustApply(&command.AppendBatches{Ref: session, Batches: []command.TopicBatch{b}})
	p.sequence, p.isOpen = p.sequence+b.Count, true
}

// end ends the open transaction, if there is one.
func (p *producer) end(commit bool) {
	if p.isOpen {
		p.request.ConnectedAt, p.isOpen = p.index, false
		p.mustApply(&command.EndTransaction{TransactionRequest: p.request, Commit: commit})
	}
}

func TestOnlyCommittedRecordsCount(t *testing.T) {
	onLeader(t, nil, func(t *testing.T, l *leader) {
		p := l.newProducer("p")
		l.produce(plain, put("a", "1"), put("b", "1"), put("c", "1"))
		l.compact()
		p.write(put("a", "aborted"), put("b", ""))
		l.compact()
		if v := l.view(); v.Hold != fsm.CompactionHeldByTransaction || v.Cleaned != 3 {
			t.Fatalf("got the hold %q, and the cleaned offset %d", v.Hold, v.Cleaned)
		}
		p.end(false)
		p.write(put("c", "2"))
		p.end(true)
		l.compact()
		l.want("0:a=1 1:b=1 6:c=2")
		_, batches := l.consume(0)
		log := l.view().Log
		if len(batches) != 1 || batches[0].Transactional() || log.Messages() != 3 || log.Sealed[0].AbortedCount > 0 {
			t.Errorf("%d batches remain in %+v", len(batches), log.Sealed)
		}
	})
}

// Each segment has something of one transaction, and nothing else to remove.
func TestTransactionsLeaveNoTrace(t *testing.T) {
	for _, commit := range []bool{false, true} {
		onLeader(t, []string{"segment.bytes", "4096"}, func(t *testing.T, l *leader) {
			p := l.newProducer("p")
			p.write(put("a", "1"))
			l.update(plain, 0, 100)
			p.end(commit)
			l.update(plain, 100, 200)
			l.compact()
			all, batches := l.consume(0)
			if log := l.view().Log; log.Messages() != uint64(len(all)) || (all[0].key == "a") != commit {
				t.Errorf("commit %t: %d messages are stored, and %d are read", commit, log.Messages(), len(all))
			}
			if batches[0].Transactional() {
				t.Error("a batch still belongs to its transaction")
			}
			for _, s := range l.view().Log.Sealed {
				if s.Vacant > 0 && s.Generation == 0 {
					t.Errorf("commit %t: the marker remains in %+v", commit, s)
				}
			}
		})
	}
}
