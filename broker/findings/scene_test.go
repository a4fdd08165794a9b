package findings

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/alone"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/testing/faketime"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// scene is a real node with a monitor and simulated clients.
type scene struct {
	testing.TB
	node    *broker.Node
	monitor *Monitor
	admin   *client
	ctx     context.Context
	actors  sync.WaitGroup
}

var guest = broker.Principal{VHost: "/", User: "guest"}

// inScene runs a test and the monitor under fake time.
func inScene(t *testing.T, f func(s *scene)) {
	faketime.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.actors.Go(func() { s.monitor.Run(s.ctx) })
		f(s)
		expectListedCodes(t, s.monitor.workList.Load().List)
	})
}

func newScene(t testing.TB) *scene {
	cfg := broker.Default()
	cfg.HashIterations, cfg.DiskFreeLowBytes = 1, 0
	n, err := alone.Start(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(n.Close)
	s := &scene{TB: t, node: n.Node, ctx: t.Context()}
	s.monitor = New(n.Node, func(map[string]string) error { return nil })
	t.Cleanup(s.actors.Wait)
	s.admin = s.connect()
	return s
}

// check reports an error, unless the test has ended.
func (s *scene) check(err error) {
	s.Helper()
	if err != nil && s.ctx.Err() == nil {
		s.Error(err)
	}
}

// pause reports whether the test is still running after the given time.
func (s *scene) pause(d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-s.ctx.Done():
		return false
	}
}

// repeat calls f at once and then at an interval, until the test ends.
func (s *scene) repeat(interval time.Duration, f func(i int)) {
	s.actors.Go(func() {
		f(0)
		for i := 1; s.pause(interval); i++ {
			f(i)
		}
	})
}

// delivery is a message that a client has received.
type delivery struct {
	tag  uint64
	body string
}

// client is an AMQP connection with one channel.
type client struct {
	*scene
	session    *broker.Session
	deliveries chan delivery
	epoch      atomic.Uint64 // of a named consumer of a stream
}

func (c *client) Effect(e *fsm.Effect) {
	switch {
	case e.Kind == fsm.Delivered:
		c.deliveries <- delivery{e.Tag, string(e.Body)}
	case e.Start.Epoch != 0:
		c.epoch.Store(e.Start.Epoch)
	case e.Command == command.KindLockVHost: // The test has asked for this end of the session.
	case e.Code != fsm.OK && e.Kind != fsm.Published:
		c.check(errors.New(e.Text))
	}
}

func (*client) Flush()               {}
func (*client) End(fsm.Code, string) {}
func (*client) Blocked(string)       {}

func (s *scene) connect() *client { return s.connectTo("/") }

func (s *scene) connectTo(vhost string) *client {
	c := &client{scene: s, deliveries: make(chan delivery, 1000)}
	var err error
	c.session, err = s.node.OpenSession(s.ctx, broker.SessionSpec{VHost: vhost, User: "guest", CancelNotify: true}, c)
	if err != nil {
		s.Fatal(err)
	}
	c.do(&command.OpenChannel{Ref: c.ref()})
	return c
}

func (c *client) ref() command.Ref {
	return command.Ref{Conn: c.session.Conn(), Channel: 1, Incarnation: 1}
}

// do applies commands.
func (c *client) do(commands ...command.Command) {
	var encoded []byte
	for _, one := range commands {
		encoded = one.Append(encoded)
	}
	c.check(c.session.Submit(c.ctx, encoded))
	c.check(c.session.AwaitApplied(c.ctx))
}

// table returns an encoded table with alternating names and values.
func table(pairs ...any) []byte { return fields(pairs...).Append(nil) }

func fields(pairs ...any) (t content.Table) {
	for pair := range slices.Chunk(pairs, 2) {
		value := pair[1]
		if n, isInt := value.(int); isInt {
			value = int64(n)
		}
		t = append(t, content.Field{Name: pair[0].(string), Value: value})
	}
	return t
}

func (s *scene) declare(queue string, arguments ...any) {
	s.admin.do(&command.DeclareQueue{Ref: s.admin.ref(), Name: queue, Durable: true, Arguments: table(arguments...)})
}

func (s *scene) operate(build func(ref command.Ref) command.Command) {
	s.Helper()
	_, err := s.node.Operate(s.ctx, build)
	s.check(err)
}

func (s *scene) setPolicy(queue string, definition ...any) {
	s.operate(func(ref command.Ref) command.Command {
		pattern := "^" + queue + "$"
		return &command.PutPolicy{Ref: ref, VHost: "/", Name: queue, Pattern: pattern, Definition: table(definition...)}
	})
}

func (s *scene) setOperatorPolicy(queue string, definition ...any) {
	s.operate(func(ref command.Ref) command.Command {
		return &command.PutPolicy{
			Ref: ref, VHost: "/", Name: queue, Operator: true, Pattern: "^" + queue + "$", Definition: table(definition...),
		}
	})
}

// publish publishes a message for each key. The key is both the body and the header "key".
func (s *scene) publish(queue string, keys ...string) {
	var commands []command.Command
	for _, key := range keys {
		p := content.Properties{Has: content.HasHeaders, Headers: fields("key", key)}
		commands = append(commands, &command.Publish{
			Ref: s.admin.ref(), RoutingKey: []byte(queue), Properties: p.Append(nil), Body: []byte(key),
		})
	}
	s.admin.do(commands...)
}

func many(n int, key string) []string { return slices.Repeat([]string{key}, n) }

// feed publishes to each key once per interval.
func (s *scene) feed(queue string, interval time.Duration, keys ...string) {
	s.repeat(interval, func(int) { s.publish(queue, keys...) })
}

// consume starts a consumer whose tag is "worker". It handles one delivery at a time.
func (s *scene) consume(queue string, prefetch uint16, handle func(c *client, d delivery)) *client {
	return s.consumeIn("/", queue, prefetch, handle)
}

func (s *scene) consumeIn(vhost, queue string, prefetch uint16, handle func(c *client, d delivery)) *client {
	c := s.connectTo(vhost)
	c.do(
		&command.SetQos{Ref: c.ref(), Count: prefetch},
		&command.Consume{Ref: c.ref(), Queue: queue, Tag: "worker", GrantMessages: 1 << 20, GrantBytes: 1 << 30},
	)
	s.actors.Go(func() {
		for {
			select {
			case d := <-c.deliveries:
				handle(c, d)
			case <-s.ctx.Done():
				return
			}
		}
	})
	return c
}

func (c *client) ack(d delivery) { c.do(&command.Ack{Ref: c.ref(), Tag: d.tag}) }

func (c *client) fail(d delivery, requeue bool) {
	c.do(&command.NackBecause{Ref: c.ref(), Tag: d.tag, Requeue: requeue, Reason: "smtp down"})
}

// takes returns a handler whose jobs succeed after the given time.
func takes(d time.Duration) func(*client, delivery) {
	return func(c *client, job delivery) {
		c.pause(d)
		c.ack(job)
	}
}

func hangs(*client, delivery) {}

// receive starts an SQS worker, which deletes the messages for which handle returns true.
func (s *scene) receive(queue string, visibility time.Duration, handle func(body string) bool) {
	spec := broker.ReceiveSpec{Queue: queue, Messages: 1, VisibilityMillis: uint32(visibility.Milliseconds())}
	s.repeat(500*time.Millisecond, func(int) {
		received, err := s.node.Receive(s.ctx, guest, spec)
		s.check(err)
		defer received.Close()
		for _, m := range received.Messages {
			if !handle(string(m.Body)) {
				continue
			}
			_, err := s.node.Request(s.ctx, guest, func(ref command.Ref, request uint64) command.Command {
				return &command.Settle{Ref: ref, Request: request, Queue: queue, Handles: []command.Handle{m.Lease.Handle}}
			})
			s.check(err)
		}
	})
}

// moveReader stores the offset of the consumer name "reader".
func (s *scene) moveReader(stream string, offset int) {
	ref := s.admin.ref()
	s.admin.do(&command.ResetOffset{Ref: ref, Queue: stream, Name: "reader", Offset: uint64(offset), Create: true})
}

// codesAbout returns the sorted codes of the findings about the objects with a name. A note has a
// question mark.
func codesAbout(list *List, name string) string {
	var codes []string
	for _, f := range list.All() {
		if f.Name != name {
			continue
		}
		code := string(f.Code)
		if f.Severity == Info {
			code += "?"
		}
		codes = append(codes, code)
	}
	slices.Sort(codes)
	return strings.Join(codes, " ")
}

// textAbout returns all texts of the findings about the objects with a name.
func textAbout(list *List, name string, mayRead bool) (text string) {
	for _, f := range list.All() {
		if f.Name != name {
			continue
		}
		d := f.Describe(mayRead)
		text += fmt.Sprintln(d.Summary, d.Impact, d.Evidence)
		for _, a := range d.Actions {
			text += fmt.Sprintln(a.Text, a.Command)
		}
	}
	return text
}
