package amqp

import (
	"context"
	"sync/atomic"
	"testing"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
)

// slowPublishes wraps a real node. It pauses a connection between reading a publish and submitting
// it, until another connection has started a command that should wait for that publish.
type slowPublishes struct {
	Broker
	read, resume chan struct{}
	armed        atomic.Bool
}

// slowSession is a session of slowPublishes.
type slowSession struct {
	Session
	node *slowPublishes
}

func (b *slowPublishes) OpenSession(ctx context.Context, spec broker.SessionSpec, h broker.Handler) (Session, error) {
	s, err := b.Broker.OpenSession(ctx, spec, h)
	return &slowSession{s, b}, err
}

func (s *slowSession) Submit(ctx context.Context, commands []byte) error {
	if command.KindOf(commands) != command.KindPublish {
		if s.node.armed.Swap(false) { // this command did not wait, so it goes first
			defer func() { s.node.resume <- struct{}{} }()
		}
	} else {
		s.node.armed.Store(true)
		s.node.read <- struct{}{}
		<-s.node.resume
	}
	return s.Session.Submit(ctx, commands)
}

func (s *slowSession) Probe(ctx context.Context, encoded []byte) (fsm.Effect, bool, error) {
	s.node.release()
	return s.Session.Probe(ctx, encoded)
}

func (s *slowSession) AwaitEarlier(ctx context.Context) {
	s.node.release()
	s.Session.AwaitEarlier(ctx)
}

// release resumes the paused publish, if there is one.
func (b *slowPublishes) release() {
	if b.armed.Swap(false) {
		b.resume <- struct{}{}
	}
}

func TestCommandsSeePublishesOfOtherConnections(t *testing.T) {
	b := &slowPublishes{Broker: ForNode(newNode(t)), read: make(chan struct{}, 1), resume: make(chan struct{}, 1)}
	s := serve(t, b, testConfig())
	publisher, other := openChannel(t, connect(t, s)), connect(t, s)
	for queue, sees := range map[string]func(ch *amqp091.Channel, queue string) bool{
		"get": func(ch *amqp091.Channel, queue string) bool {
			_, found, _ := ch.Get(queue, true)
			return found
		},
		"passive": func(ch *amqp091.Channel, queue string) bool {
			q, _ := ch.QueueDeclarePassive(queue, true, false, false, false, nil)
			return q.Messages == 1
		},
		"purge": func(ch *amqp091.Channel, queue string) bool {
			purged, _ := ch.QueuePurge(queue, false)
			return purged == 1
		},
		"delete if empty": func(ch *amqp091.Channel, queue string) bool {
			_, err := ch.QueueDelete(queue, false, true, false)
			return err != nil
		},
	} {
		ch := openChannel(t, other)
		if _, err := ch.QueueDeclare(queue, true, false, false, false, nil); err != nil {
			t.Fatal(err)
		}
		if err := publisher.PublishWithContext(t.Context(), "", queue, false, false, amqp091.Publishing{}); err != nil {
			t.Fatal(err)
		}
		receive(t, b.read, "the publish")
		if !sees(ch, queue) {
			t.Errorf("%s overtook a publish that the node had read", queue)
		}
	}
}

// noOrdering is embedded by fake sessions that have no other connections to wait for.
type noOrdering struct{}

func (noOrdering) AwaitEarlier(context.Context)      {}
func (noOrdering) BeginInput()                       {}
func (noOrdering) EndInput()                         {}
func (noOrdering) CountStreamReads(uint64, int, int) {}
