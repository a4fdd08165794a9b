package amqp

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"reflect"
	"testing"

	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/testing/seeds"
	"github.com/triagemq/triagemq/transport/wire"
)

// walker generates random client input: methods of every kind on a few channels, valid and
// misplaced content, and corrupt frames.
type walker struct {
	random    *rand.Rand
	opened    [4]bool // channels that the walker assumes are open
	validOnly bool    // sends only well-formed client methods, so walks last longer
	// Set once a frame length may be wrong, so that the server may wait for more input.
	corrupted bool
	b         []byte
}

func (w *walker) pick(n int) int                 { return w.random.IntN(n) }
func (w *walker) oneOf(words ...string) string   { return words[w.pick(len(words))] }
func (w *walker) octets(words ...string) []byte  { return []byte(w.oneOf(words...)) }
func (w *walker) channel() uint16                { return uint16(1 + w.pick(3)) }
func (w *walker) method(m wire.Method, c uint16) { w.b = wire.AppendMethod(w.b, c, m) }

// step appends one random action to the input.
func (w *walker) step() {
	c := w.channel()
	kinds := 100
	if w.validOnly {
		kinds = 88
	}
	switch n := w.pick(kinds); {
	case !w.opened[c] && n < 90:
		w.method(&wire.ChannelOpen{}, c)
		w.opened[c] = true
	case n < 30:
		w.publish(c)
	case n < 40:
		w.method(&wire.BasicAck{DeliveryTag: uint64(w.pick(6)), Multiple: w.pick(2) == 0}, c)
	case n < 50:
		w.method(&wire.QueueDeclare{Queue: w.oneOf("q", "r", "", "amq.q"), Passive: w.pick(4) == 0, Durable: w.pick(8) == 0}, c)
	case n < 60:
		w.method(&wire.BasicConsume{Queue: w.oneOf("q", "r", ""), ConsumerTag: w.oneOf("", "", fmt.Sprint(len(w.b))), NoAck: w.pick(2) == 0, NoWait: w.pick(3) == 0}, c)
	case n < 66:
		w.method(&wire.BasicGet{Queue: w.oneOf("q", "r"), NoAck: w.pick(2) == 0}, c)
	case n < 72:
		w.method(&wire.BasicCancel{ConsumerTag: w.oneOf("c", "d", "e")}, c)
	case n < 78:
		w.method(&wire.ChannelClose{}, c)
		w.opened[c] = false
	case n < 82:
		w.method(&wire.ChannelCloseOk{}, c)
	case n < 84:
		w.method(&wire.ConfirmSelect{}, c)
	case n < 86:
		w.method([]wire.Method{&wire.TxSelect{}, &wire.TxCommit{}, &wire.TxCommit{}, &wire.TxRollback{}}[w.pick(4)], c)
	case n < 88:
		w.b = wire.AppendHeartbeat(w.b)
	case n < 98:
		w.randomMethod(c)
	default:
		w.corruptPublish(c)
	}
}

// publish appends a publish. Some are incomplete or declare a wrong size.
func (w *walker) publish(c uint16) {
	w.method(&wire.BasicPublish{Exchange: w.octets("", "", "", "amq.direct", "none"), RoutingKey: w.octets("q", "r", "nowhere"), Mandatory: w.pick(3) == 0}, c)
	properties := content.Properties{Has: content.HasPriority, Priority: uint8(w.pick(256))}
	if w.pick(20) == 0 {
		properties.Has |= content.HasExpiration
		properties.Expiration = w.oneOf("x", "-1", "1000")
	}
	body := make([]byte, w.pick(3)*w.pick(200))
	switch flaw := w.pick(20); {
	case flaw == 0 && !w.validOnly:
		w.b = wire.AppendContentHeader(w.b, c, properties.Append(nil), uint64(len(body))+1)
	case flaw == 1:
		w.b = wire.AppendContentHeader(w.b, c, properties.Append(nil), 17<<20)
	case flaw == 2 && !w.validOnly:
	default:
		w.b = wire.AppendContent(w.b, c, 131072, properties.Append(nil), body)
	}
}

// randomMethod appends an arbitrary method with random fields, sometimes on channel 0.
func (w *walker) randomMethod(c uint16) {
	for {
		m := wire.NewMethod(wire.MethodID(uint32(10+10*w.pick(9))<<16 | uint32(10+w.pick(12)*10+w.pick(2))))
		if m == nil {
			continue
		}
		v := reflect.ValueOf(m).Elem()
		for i := range v.NumField() {
			switch f := v.Field(i); f.Kind() {
			case reflect.Bool:
				f.SetBool(w.pick(2) == 0)
			case reflect.String:
				f.SetString(w.oneOf("", "q", "x", "amq.direct", "topic"))
			case reflect.Slice:
				f.SetBytes(content.Table{{Name: w.oneOf("x-max-priority", "x"), Value: int32(w.pick(300))}}.Append(nil))
			default:
				f.SetUint(uint64(w.pick(3)))
			}
		}
		if w.pick(10) == 0 {
			c = 0
		}
		w.method(m, c)
		return
	}
}

// corruptPublish appends a publish in which one random byte is changed.
func (w *walker) corruptPublish(c uint16) {
	start := len(w.b)
	w.corrupted = true
	w.publish(c)
	w.b[start+w.pick(len(w.b)-start)] ^= byte(1 + w.pick(255))
}

// allowedReplyCodes holds the codes that an exception may have.
var allowedReplyCodes = map[uint16]bool{403: true, 404: true, 405: true, 406: true, 501: true, 502: true, 503: true, 504: true, 505: true, 506: true, 530: true, 540: true}

// TestRandomMethodOrders checks that the server answers any sequence of frames or closes with a
// proper exception, and keeps running.
func TestRandomMethodOrders(t *testing.T) {
	walks := uint64(300)
	if testing.Short() {
		walks = 30
	}
	s := serve(t, ForNode(newNode(t)), testConfig())
	for seed := range seeds.Range(t, walks) {
		walk(t, s, seed)
	}
	waitFor(t, "all connections to close", func() bool { return len(s.liveConnections()) == 0 })
	connect(t, s)
}

// walk runs one walk of 60 steps that is determined by seed.
func walk(t *testing.T, s *Server, seed uint64) {
	t.Helper()
	w := &walker{random: rand.New(rand.NewPCG(seed, 0)), validOnly: seed%2 == 1}
	if err := w.walk(t, s, 60); err != nil {
		t.Fatalf("seed %d: %v", seed, err)
	}
}

// FuzzMethodOrders runs a walk against a real node, with the fuzz input choosing the steps.
func FuzzMethodOrders(f *testing.F) {
	f.Add([]byte("\x00\x10\x80\xf0\x40\x20"))
	f.Add([]byte("open, declare, publish, consume, acknowledge, close and open again"))
	f.Add([]byte("\xff\xfe\xfd\xfc\x01\x02\x03\x04\x81\x82\x83\x84\x41\x42\x43\x44"))
	s := serve(f, ForNode(newNode(f)), testConfig())
	f.Fuzz(func(t *testing.T, program []byte) {
		source := &programSource{rest: program[:min(len(program), 400)]}
		w := &walker{random: rand.New(source), validOnly: len(program)%2 == 1}
		if err := w.walk(t, s, len(source.rest)/4); err != nil {
			t.Fatal(err)
		}
		p := &peer{t: t, conn: dial(t, s), in: wire.NewReader()}
		defer p.conn.Close()
		p.open(nil) // checks that the node is alive, and cleans up for the next walk
		p.send((&wire.ChannelOpen{}).AppendFrame(nil, 1))
		for _, queue := range []string{"q", "r"} {
			p.send((&wire.QueueDelete{Queue: queue}).AppendFrame(nil, 1))
			p.await(wire.IDQueueDeleteOk)
		}
	})
}

// programSource is a rand.Source that returns the bytes of the fuzz input. After the input ends it
// cycles through all byte values, because some steps draw until they get a usable value.
type programSource struct {
	rest   []byte
	filler byte
}

func (s *programSource) Uint64() uint64 {
	const middle = 1 << 55 // keeps rand from rejecting the value and drawing again
	if len(s.rest) == 0 {
		s.filler += 37
		return uint64(s.filler)<<56 | middle
	}
	octet := s.rest[0]
	s.rest = s.rest[1:]
	return uint64(octet)<<56 | middle
}

// walk sends random steps followed by connection.close, and checks all output.
func (w *walker) walk(t *testing.T, s *Server, steps int) error {
	p := &peer{t: t, conn: dial(t, s), in: wire.NewReader()}
	defer p.conn.Close()
	p.open(nil)
	for range steps {
		w.step()
	}
	// The server may close the connection before it gets this far.
	w.b = (&wire.ConnectionClose{ReplyCode: 200}).AppendFrame(w.b, 0)
	sent := make(chan struct{})
	go func() {
		defer close(sent)
		_, _ = p.conn.Write(w.b)
		_ = p.conn.(*net.TCPConn).CloseWrite()
	}()
	err := p.checkOutput()
	p.conn.Close()
	<-sent
	if w.corrupted && errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// checkOutput validates the server's frames until the connection closes.
func (p *peer) checkOutput() error {
	m := frameChecker{}
	for {
		f, err := p.next()
		if err != nil {
			return fmt.Errorf("the connection ended without a close method: %w", err)
		}
		if over, err := m.check(f); over || err != nil {
			return err
		}
	}
}

// frameChecker validates the server's frames. It maps each channel number to whether the server has
// reported that channel as open.
type frameChecker map[uint16]bool

// check validates the next frame. over is true if it is the connection's final frame.
func (opened frameChecker) check(f wire.Frame) (over bool, err error) {
	if f.Type != wire.FrameMethod {
		if f.Channel != 0 && !opened[f.Channel] {
			return false, fmt.Errorf("content on channel %d, which is closed", f.Channel)
		}
		return false, nil
	}
	id, arguments, err := wire.SplitMethod(f.Payload)
	if err != nil {
		return false, err
	}
	switch id {
	case wire.IDConnectionCloseOk:
		return true, nil
	case wire.IDConnectionClose:
		if code := binary.BigEndian.Uint16(arguments); !allowedReplyCodes[code] {
			return false, fmt.Errorf("connection.close has the unexpected code %d: %q", code, arguments)
		}
		return true, nil
	case wire.IDChannelClose:
		if code := binary.BigEndian.Uint16(arguments); !allowedReplyCodes[code] || !opened[f.Channel] {
			return false, fmt.Errorf("unexpected channel.close with code %d on channel %d: %q", code, f.Channel, arguments)
		}
		opened[f.Channel] = false
	case wire.IDChannelOpenOk:
		opened[f.Channel] = true
	case wire.IDChannelCloseOk:
		opened[f.Channel] = false
	default:
		if f.Channel != 0 && !opened[f.Channel] {
			return false, fmt.Errorf("%v on channel %d, which is closed", id, f.Channel)
		}
	}
	return false, nil
}
