package findings

import (
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
)

const waitText = "is waiting for a Kafka transaction in partition 0"

// In these incidents, the transactional ID has the name of its topic.
var transactionIncidents = []incident{
	{name: "short-transactions", set: func(s *scene, name string) {
		s.addTopic(name)
		p := s.transactor(name)
		s.repeat(20*time.Second, func(i int) {
			if i > 0 {
				p.commit()
			}
			p.write(name, 0)
		})
	}},
	{name: "long-on-purpose", set: func(s *scene, name string) {
		s.addTopic(name)
		s.setPolicy(name, "late-after", 600_000)
		s.transactor(name).write(name, 0)
	}},
	{
		name: "forgotten", codes: "transaction_open",
		text: []string{"of user guest", "hides 3 messages in topics also-forgotten, forgotten", "transaction abort", "started-at"},
		set: func(s *scene, name string) {
			s.addTopic(name)
			s.addTopic("also-" + name)
			p := s.transactor(name)
			p.write(name, 0)
			p.write(name, 2)
			p.write("also-"+name, 1)
		},
	},
	{
		name: "waiting-group", codes: "stream_stalled transaction_open", text: []string{waitText}, secret: "billing",
		set: func(s *scene, name string) {
			s.addTopic(name)
			s.commit(name, 0)
			s.transactor(name).write(name, 0)
		},
	},
	{
		name: "waiting-reader", codes: "stream_stalled transaction_open", text: []string{"consumer name reader", waitText},
		set: func(s *scene, name string) {
			s.addTopic(name)
			s.moveReader(name, 0)
			s.transactor(name).write(name, 0)
		},
	},
	{
		name: "stalled-before-it", codes: "stream_stalled transaction_open", text: []string{"stalled at offset 0", "(2 messages behind)"},
		set: func(s *scene, name string) {
			s.addTopic(name)
			s.commit(name, 0)
			(&groupMember{scene: s}).write(name, 0, 1)
			s.transactor(name).write(name, 0)
		},
	},
	{
		name: "behind-markers", codes: "stream_stalled transaction_open", text: []string{"(5 offsets behind)", "hides 1 offset "},
		set: func(s *scene, name string) {
			s.addTopic(name)
			s.commit(name, 0)
			p := s.transactor(name)
			for range 2 {
				p.write(name, 0)
				p.commit()
			}
			p.write(name, 0)
		},
	},
	{
		name: "waiting-feed", codes: "feed_behind transaction_open", text: []string{"feed waiting-feed " + waitText},
		set: func(s *scene, name string) {
			s.addFeed(name, "1h")
			s.transactor(name).write(name+".topic", 0)
		},
	},
}

// transactor is a transactional producer that follows KIP-890.
type transactor struct {
	*scene
	id        string
	producer  command.ProducerEpoch
	sequences map[command.GroupPartition]uint32
}

func (s *scene) transactor(id string) *transactor {
	p := &transactor{scene: s, id: id}
	p.changeEpoch(func(ref command.Ref, request uint64) command.Command {
		return &command.InitTransactions{
			Ref: ref, Request: request, TransactionalID: id, TimeoutMillis: fsm.TransactionTimeoutMillisMax,
			ProducerEpoch: command.ProducerEpoch{ProducerID: command.NoProducer},
		}
	})
	return p
}

func (p *transactor) changeEpoch(build func(ref command.Ref, request uint64) command.Command) {
	reply, err := p.node.Request(p.ctx, guest, build)
	p.check(err)
	if reply.Topic != nil {
		p.producer = command.ProducerEpoch{ProducerID: reply.Topic.ProducerID, Epoch: reply.Topic.ProducerEpoch}
	}
	p.sequences = map[command.GroupPartition]uint32{}
}

func (p *transactor) write(topic string, partition uint32) {
	key := command.GroupPartition{Topic: topic, Partition: partition}
	b := command.TopicBatch{
		Topic: topic, Partition: partition, Count: 1, Data: make([]byte, 100), TransactionalID: p.id, JoinsTransaction: true,
		ProducerID: p.producer.ProducerID, ProducerEpoch: p.producer.Epoch, Sequence: p.sequences[key],
	}
	p.sequences[key]++
	_, err := p.node.Request(p.ctx, guest, func(ref command.Ref, request uint64) command.Command {
		return &command.AppendBatches{Ref: ref, Request: request, Batches: []command.TopicBatch{b}}
	})
	p.check(err)
}

func (p *transactor) commit() {
	p.changeEpoch(func(ref command.Ref, request uint64) command.Command {
		r := command.TransactionRequest{Ref: ref, Request: request, TransactionalID: p.id, ProducerEpoch: p.producer}
		return &command.EndTransaction{TransactionRequest: r, Commit: true, RaisesEpoch: true}
	})
}

// expectCause checks that the finding with a code has the open transaction "t" as its cause.
func (s *scene) expectCause(code Code) {
	s.Helper()
	for _, f := range s.monitor.Work().All() {
		if f.Code == code && f.Cause != nil && f.Cause.Object == (Object{KindTransaction, "/", "t"}) {
			return
		}
	}
	s.Errorf("no finding %s has the transaction as its cause", code)
}

func TestOpenTransactionIsTheCauseUntilItEnds(t *testing.T) {
	inScene(t, func(s *scene) {
		s.addTopic("orders")
		s.addTopic("audit")
		s.moveReader("orders", 0)
		c := &groupMember{scene: s, member: command.GroupMember{MemberID: "m"}}
		c.start()
		p := s.transactor("t")
		p.write("orders", 0)
		s.expectAfter(20*time.Second, "t", "")
		c.expect(time.Minute, "group_uncommitted", waitText, "stream show")
		s.expectCause(GroupUncommitted)
		s.expectCause(StreamStalled)
		if text := textAbout(s.monitor.Work(), "billing", false); strings.Contains(text, "orders") {
			s.Errorf("the short description names the topic:\n%s", text)
		}
		p.commit()
		s.expectAfter(2*workInterval, "t", "")
		s.expectAfter(0, "orders", "")
		c.expect(0, "group_uncommitted?")
		c.expect(time.Minute, "group_uncommitted", "has committed no offset")
		s.expectAfter(0, "orders", "stream_stalled")
	})
}

func TestGroupThatReadsUncommittedRecordsDoesNotWait(t *testing.T) {
	inScene(t, func(s *scene) {
		s.addTopic("orders")
		p := s.transactor("t")
		p.write("orders", 0)
		p.write("orders", 0)
		(&groupMember{scene: s, generation: -1}).commit(0, 1)
		s.expectAfter(time.Minute, "orders", "stream_stalled")
		if text := textAbout(s.monitor.Work(), "orders", true); !strings.Contains(text, "stalled at offset 1") {
			s.Errorf("the finding does not blame the group:\n%s", text)
		}
	})
}

func TestYoungTransactionDoesNotExcuseAStalledReader(t *testing.T) {
	r := &round{now: time.Now()}
	young := &openTransaction{TransactionView: fsm.TransactionView{StartMillis: r.now.UnixMilli()}}
	if r.holds(young, 0, time.Second) {
		t.Error("a transaction that has just begun explains a stall")
	}
}

func TestTopicsText(t *testing.T) {
	for topics, want := range map[string]string{
		"a": "topic a", "a b c d e": "topics a, b, c, d, e", "a b c d e f g": "topics a, b, c, d, e and 2 more",
	} {
		if got := topicsText(strings.Fields(topics)); got != want {
			t.Errorf("the text for %s is %q, want %q", topics, got, want)
		}
	}
}
