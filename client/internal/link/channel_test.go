package link

import (
	"bytes"
	"context"
	"errors"
	"reflect"
	"testing"

	"github.com/triagemq/triagemq/transport/wire"
)

// TestCallAbandoned checks that the reply to a canceled call is not passed to the next call.
func TestCallAbandoned(t *testing.T) {
	c := dial(t, serve(t, func(s *server) {
		s.handshake(defaultTune)
		ch := s.openChannel()
		s.expect(&wire.QueueDeclare{})
		s.expect(&wire.BasicAck{})
		s.expect(&wire.QueueDeclare{})
		s.send(ch, &wire.QueueDeclareOk{Queue: "abandoned"}, &wire.QueueDeclareOk{Queue: "b"})
		s.expectClose()
	}))
	ch, _ := openChannel(t, c)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := ch.Call(ctx, &wire.QueueDeclare{}, &wire.QueueDeclareOk{}); !errors.Is(err, context.Canceled) {
		t.Errorf("Call() with a canceled context = %v, want context.Canceled", err)
	}
	var reply wire.QueueDeclareOk
	before := func(dst []byte, channel uint16, _ uint32) []byte {
		return wire.AppendMethod(dst, channel, &wire.BasicAck{})
	}
	if err := ch.CallAfter(t.Context(), before, &wire.QueueDeclare{}, &reply); err != nil || reply.Queue != "b" {
		t.Errorf("CallAfter() = %+v, %v, want the reply for queue b", reply, err)
	}
}

func TestContent(t *testing.T) {
	body := bytes.Repeat([]byte("0123456789"), 1000)
	properties := []byte{0x80, 0, 4, 't', 'e', 'x', 't'}
	c := dial(t, serve(t, func(s *server) {
		s.handshake(wire.ConnectionTune{FrameMax: 4096})
		ch := s.openChannel()
		s.expect(&wire.BasicPublish{})
		s.next()
		for got := 0; got < len(body); {
			f := s.next()
			if len(f.Payload) > 4096-wire.FrameOverhead {
				s.fail("got a frame with a payload of %d bytes, which exceeds frame_max", len(f.Payload))
			}
			got += len(f.Payload)
		}
		out := wire.AppendMethod(nil, ch, &wire.BasicDeliver{ConsumerTag: "1", DeliveryTag: 7, Exchange: []byte("x"), RoutingKey: []byte("k")})
		out = wire.AppendContent(out, ch, 4096, properties, body)
		out = wire.AppendMethod(out, ch, &wire.BasicReturn{ReplyCode: 312, ReplyText: "NO_ROUTE"})
		out = wire.AppendContent(out, ch, 4096, nil, nil)
		for _, b := range out { // one byte at a time
			s.write([]byte{b})
		}
		s.send(ch, &wire.BasicAck{DeliveryTag: 3, Multiple: true}, &wire.BasicNack{DeliveryTag: 4}, &wire.BasicCancel{ConsumerTag: "1"})
		s.expectClose()
	}))
	ch, e := openChannel(t, c)
	if err := ch.Send(func(dst []byte, channel uint16, frameMax uint32) []byte {
		return wire.AppendContent(wire.AppendMethod(dst, channel, &wire.BasicPublish{}), channel, frameMax, nil, body)
	}); err != nil {
		t.Fatal(err)
	}
	d := receive(t, e.received).(Delivery)
	if d.Tag != 7 || d.Exchange != "x" || d.Key != "k" || !bytes.Equal(d.Properties, properties) || !bytes.Equal(d.Body, body) {
		t.Errorf("delivery = %+v, want tag 7, exchange x, key k and the content that was sent", d)
	}
	if r := receive(t, e.received).(Return); r.Code != 312 || len(r.Body) != 0 {
		t.Errorf("returned message = %+v, want code 312 and an empty body", r)
	}
	for _, want := range []any{confirm{3, true, true}, confirm{4, false, false}, "1"} {
		if got := receive(t, e.received); got != want {
			t.Errorf("got event %v, want %v", got, want)
		}
	}
}

func TestChannelRefused(t *testing.T) {
	c := dial(t, serve(t, func(s *server) {
		s.handshake(defaultTune)
		ch := s.openChannel()
		s.expect(&wire.QueueDeclare{})
		s.send(ch, &wire.ChannelClose{ReplyCode: 406, ReplyText: "inequivalent", ClassID: 50, MethodID: 10})
		s.expect(&wire.ChannelCloseOk{})
		s.openChannel()
		s.expectClose()
	}))
	ch, e := openChannel(t, c)
	var x *Error
	if err := ch.Call(t.Context(), &wire.QueueDeclare{}, &wire.QueueDeclareOk{}); !errors.As(err, &x) || x.Code != 406 || x.Connection {
		t.Errorf("Call() = %v, want a channel error with code 406", err)
	}
	if err := receive(t, e.ended); !errors.As(err, &x) {
		t.Errorf("channel ended with %v, want an *Error", err)
	}
	if err := ch.Send(nil); !errors.As(err, &x) {
		t.Errorf("Send() on a closed channel = %v, want an *Error", err)
	}
	openChannel(t, c)
}

// TestClosesCross closes a channel from both sides at once. Some brokers then answer the client's
// close and some do not. The channel number, which is the only one here, must be reusable either
// way.
func TestClosesCross(t *testing.T) {
	for name, answers := range map[string]bool{"answered": true, "not answered": false} {
		t.Run(name, func(t *testing.T) {
			c := dial(t, serve(t, func(s *server) {
				s.handshake(wire.ConnectionTune{ChannelMax: 1})
				ch := s.openChannel()
				s.expect(&wire.ChannelClose{})
				s.send(ch, &wire.ChannelClose{ReplyCode: 404, ReplyText: "gone"})
				s.expect(&wire.ChannelCloseOk{})
				s.expect(&wire.ChannelOpen{})
				if answers {
					s.send(ch, &wire.ChannelCloseOk{})
				}
				s.send(ch, &wire.ChannelOpenOk{})
				s.expectClose()
			}))
			ch, e := openChannel(t, c)
			_ = ch.Close(t.Context()) // the channel is closed whether or not this fails
			receive(t, e.ended)
			openChannel(t, c)
		})
	}
}

func TestChannelNumbers(t *testing.T) {
	c := dial(t, serve(t, func(s *server) {
		s.handshake(wire.ConnectionTune{ChannelMax: 2})
		s.openChannel()
		for range 5 {
			ch := s.openChannel()
			s.expect(&wire.ChannelClose{})
			s.send(ch, &wire.ChannelCloseOk{})
		}
		s.openChannel()
		s.expectClose()
	}))
	openChannel(t, c)
	for range 5 {
		ch, e := openChannel(t, c)
		if err := ch.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := receive(t, e.ended); !errors.Is(err, ErrClosed) {
			t.Errorf("channel ended with %v, want ErrClosed", err)
		}
	}
	openChannel(t, c)
	if _, err := c.Open(t.Context(), newEvents()); !errors.Is(err, errNoChannel) {
		t.Errorf("Open() of a third channel with channel_max 2 = %v, want errNoChannel", err)
	}
}

// TestDeliveriesShareNothing checks that the state which a channel reuses for each message does not
// leak from one delivery into another.
func TestDeliveriesShareNothing(t *testing.T) {
	want := []Delivery{
		{Tag: 1, Redelivered: true, Content: Content{Exchange: "x", Key: "a", Properties: []byte{0x80, 0, 1, 'a'}, Body: []byte("one")}},
		{Tag: 2, Content: Content{Exchange: "x", Key: "b", Properties: []byte{0x80, 0, 1, 'b'}, Body: []byte("two")}},
		{Tag: 3, Content: Content{Key: "b", Properties: []byte{0, 0}, Body: []byte{}}},
	}
	c := dial(t, serve(t, func(s *server) {
		s.handshake(defaultTune)
		ch := s.openChannel()
		for _, d := range want {
			s.write(wire.AppendContent(wire.AppendMethod(nil, ch, &wire.BasicReturn{}), ch, 4096, nil, nil))
			m := &wire.BasicDeliver{DeliveryTag: d.Tag, Redelivered: d.Redelivered, Exchange: []byte(d.Exchange), RoutingKey: []byte(d.Key)}
			s.write(wire.AppendContent(wire.AppendMethod(nil, ch, m), ch, 4096, d.Properties, d.Body))
		}
		s.expectClose()
	}))
	_, e := openChannel(t, c)
	var got []Delivery
	for range want {
		_ = receive(t, e.received).(Return)
		got = append(got, receive(t, e.received).(Delivery))
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("deliveries = %+v, want %+v", got, want)
	}
}
