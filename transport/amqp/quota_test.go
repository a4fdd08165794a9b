package amqp

import (
	"bytes"
	"context"
	"strings"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/transport/wire"
)

// noRate is embedded by fake sessions whose virtual host has no publish rate.
type noRate struct{}

func (noRate) TakeToken() bool                  { return true }
func (noRate) BorrowToken()                     {}
func (noRate) AwaitToken(context.Context) error { return nil }

// tenant is a real node with the queue "q", and a channel of amqp091-go.
type tenant struct {
	*testing.T
	node    *broker.Node
	server  *Server
	channel *amqp091.Channel
	blocked chan amqp091.Blocking
}

func newTenant(t *testing.T) *tenant {
	v := &tenant{T: t, node: newNode(t)}
	v.server = serve(t, ForNode(v.node), testConfig())
	conn := connect(t, v.server)
	t.Cleanup(func() { v.setQuota(command.QuotaPublishRate, command.NoLimit) }) // or Close would wait
	v.channel, v.blocked = openChannel(t, conn), conn.NotifyBlocked(make(chan amqp091.Blocking, 100))
	_, err := v.channel.QueueDeclare("q", true, false, false, false, nil)
	v.check(err)
	return v
}

func (v *tenant) check(err error) {
	v.Helper()
	if err != nil {
		v.Fatal(err)
	}
}

func (v *tenant) setQuota(name string, value int64) {
	v.Helper()
	_, err := v.node.Operate(context.Background(), func(ref command.Ref) command.Command {
		return &command.PutQuota{Ref: ref, VHost: "/", Name: name, Value: value}
	})
	v.check(err)
}

func (v *tenant) publish() *amqp091.DeferredConfirmation {
	v.Helper()
	confirm, err := v.channel.PublishWithDeferredConfirm("", "q", false, false, amqp091.Publishing{Body: []byte("m")})
	v.check(err)
	return confirm
}

func (v *tenant) expectStored(want int) {
	v.Helper()
	if q, _ := v.node.Queue("/", "q"); q.Ready+q.Held != want {
		v.Errorf("the queue has %d messages, want %d", q.Ready+q.Held, want)
	}
}

// rawPeer returns a connection with the given capabilities whose channel 1 is open.
func (v *tenant) rawPeer(capabilities content.Table) *peer {
	p := &peer{t: v.T, conn: dial(v, v.server), in: wire.NewReader()}
	p.open(content.Table{{Name: "capabilities", Value: capabilities}})
	p.send((&wire.ChannelOpen{}).AppendFrame(nil, 1))
	p.await(wire.IDChannelOpenOk)
	return p
}

func TestPublishRateBlocksOnlyPublishes(t *testing.T) {
	v := newTenant(t)
	v.check(v.channel.Confirm(false))
	v.publish().Wait()
	v.setQuota(command.QuotaPublishRate, 0)
	held := v.publish()
	const reason = "quota exceeded: vhost '/' may not publish; max-publish-rate is 0"
	if got := receive(t, v.blocked, "connection.blocked"); !got.Active || got.Reason != reason {
		t.Errorf("the client was told %+v, want the reason %q", got, reason)
	}
	v.expectStored(1)

	consumer := openChannel(t, connect(t, v.server))
	deliveries, err := consumer.Consume("q", "", false, false, false, false, nil)
	v.check(err)
	v.check(receive(t, deliveries, "a delivery").Ack(false))
	v.check(consumer.Close())
	v.expectStored(0)

	v.setQuota(command.QuotaPublishRate, command.NoLimit)
	if got := receive(t, v.blocked, "connection.unblocked"); got.Active {
		t.Errorf("the client was told %+v, want connection.unblocked", got)
	}
	if !held.Wait() {
		t.Error("the publish that had waited was nacked")
	}
	v.expectStored(1)
}

// TestTransactionWaitsOnlyAtItsStart checks that a transaction is accepted whatever its size, and
// that the next one waits without holding memory.
func TestTransactionWaitsOnlyAtItsStart(t *testing.T) {
	v := newTenant(t)
	v.setQuota(command.QuotaPublishRate, 1)
	v.check(v.channel.Tx())
	for range 1000 {
		v.publish()
	}
	v.check(v.channel.TxCommit())
	v.expectStored(1000)
	v.publish()
	waitFor(t, "the next transaction to wait", func() bool { return v.node.OwnDetails().PublishesThrottled == 1 })
	if held := v.server.txBytes.Load(); held != 0 {
		t.Errorf("the waiting transaction holds %d bytes, want 0", held)
	}
}

func TestThrottledConnectionHoldsNoBodyBudget(t *testing.T) {
	v := newTenant(t)
	expectReserved := func(want int) {
		t.Helper()
		waitFor(t, "the expected reservation", func() bool {
			v.server.bodyBudget.mu.Lock()
			defer v.server.bodyBudget.mu.Unlock()
			return v.server.bodyBudget.used == want
		})
	}
	p, half := v.rawPeer(nil), bytes.Repeat([]byte("x"), 100<<10)
	p.send((&wire.ChannelOpen{}).AppendFrame(nil, 2))
	p.send(beginLargePublish(1, half))
	expectReserved(200 << 10)
	v.setQuota(command.QuotaPublishRate, 0)
	p.send(beginLargePublish(2, nil))
	expectReserved(0)
	v.setQuota(command.QuotaPublishRate, command.NoLimit)
	expectReserved(400 << 10)
	p.send(bodyFrames(1, half))
	p.send(bodyFrames(2, append(half, half...)))
	expectReserved(0)
}

func TestDirectRepliesIgnoreThePublishRate(t *testing.T) {
	v := newTenant(t)
	v.setQuota(command.QuotaPublishRate, 0)
	v.check(v.channel.Confirm(false))
	confirms := v.channel.NotifyPublish(make(chan amqp091.Confirmation, 1))
	v.check(v.channel.Publish("", replyPrefix+"gone", false, false, amqp091.Publishing{}))
	receive(t, confirms, "the confirm of the reply")
}

func TestStorageQuotaClosesTheChannel(t *testing.T) {
	for name, publish := range map[string]func(v *tenant){
		"without confirms": func(v *tenant) { v.publish() },
		"transaction": func(v *tenant) {
			v.check(v.channel.Tx())
			v.publish()
			_ = v.channel.TxCommit() // it returns the exception that is checked below
		},
	} {
		t.Run(name, func(t *testing.T) {
			v := newTenant(t)
			v.setQuota(command.QuotaBytes, 0)
			closed := v.channel.NotifyClose(make(chan *amqp091.Error, 1))
			publish(v)
			got := receive(t, closed, "the channel exception")
			if got.Code != amqp091.PreconditionFailed {
				t.Errorf("the reply code is %d, want 406", got.Code)
			}
			if !strings.HasPrefix(got.Reason, "PRECONDITION_FAILED - quota exceeded: ") {
				t.Errorf("the reason is %q, want the quota", got.Reason)
			}
			v.expectStored(0)
		})
	}
}

func TestStorageQuotaNacks(t *testing.T) {
	v := newTenant(t)
	v.setQuota(command.QuotaMessages, 1)
	v.check(v.channel.Confirm(false))
	if !v.publish().Wait() {
		t.Fatal("the message within the quota was nacked")
	}
	if v.publish().Wait() {
		t.Fatal("the message above the quota was confirmed")
	}

	p := v.rawPeer(content.Table{{Name: "triagemq.nack_reason", Value: true}})
	p.send((&wire.ConfirmSelect{}).AppendFrame(nil, 1))
	p.send(wire.AppendContent((&wire.BasicPublish{RoutingKey: []byte("q")}).AppendFrame(nil, 1), 1, 131072, nil, nil))
	if got := p.frames(wire.IDBasicNack); !strings.Contains(got, `"RESOURCE_ERROR - quota exceeded: vhost '/'`) {
		t.Errorf("a client that asks for reasons received\n%s\nwant a basic.return with the quota", got)
	}

	_, _, err := v.channel.Get("q", true)
	v.check(err)
	if !v.publish().Wait() {
		t.Error("a message was nacked after the queue had been drained")
	}
}
