package pipeline

import (
	"bytes"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/triagemq/triagemq/fsm/command"
)

func encodeAck(conn uint32, tag uint64) []byte {
	return (&command.Ack{Ref: command.Ref{Conn: conn, Channel: 1, Incarnation: 1}, Tag: tag}).Append(nil)
}

// sendAll sends every batch that the pipeline allows now, and returns their commands.
func sendAll(t testing.TB, p *Pipeline) (commands []byte) {
	for item, b, _ := p.nextItem(p.stream); item != nil; item, b, _ = p.nextItem(p.stream) {
		commands = append(commands, commandsOf(t, item)...)
		p.sendDone(b)
	}
	return commands
}

// saturated returns a pipeline whose window (the batches that are sent but not yet applied) is
// full, with many more publishes waiting.
func saturated(t *testing.T, bodyBytes int) *Pipeline {
	p := openPipeline(defaultConfig())
	p.attach(nopStream{})
	for conn := range uint32(4) {
		p.Push(&Lane{}, bytes.Repeat(encodePublish("", conn+1, bodyBytes), 1+(512<<10)/bodyBytes))
	}
	if sendAll(t, p); p.pendingBytes == 0 {
		t.Fatal("test setup: all publishes fit into the window, want some to remain pending")
	}
	return p
}

// TestAcksPassAFullWindow checks that acks overtake waiting publishes, but never a command of their
// own connection.
func TestAcksPassAFullWindow(t *testing.T) {
	ref := command.Ref{Conn: 9, Channel: 1, Incarnation: 1}
	acks, publish := bytes.Repeat(encodeAck(9, 1), 1000), encodePublish("", 9, 10)
	grant, nack, because := (&command.Grant{Ref: ref}).Append(nil), (&command.Nack{Ref: ref}).Append(nil), (&command.NackBecause{Ref: ref}).Append(nil)
	for name, c := range map[string]struct {
		offers [][]byte
		pass   int // how many of the offers are expected to be sent
	}{
		"acks":                  {[][]byte{acks}, 1},
		"every kind":            {[][]byte{acks, grant, nack, because}, 4},
		"a publish behind them": {[][]byte{acks, publish, grant}, 1},
		"a publish among them":  {[][]byte{slices.Concat(grant, publish)}, 0},
		"a publish before them": {[][]byte{publish, acks}, 0},
	} {
		for _, bodyBytes := range []int{100, 1 << 10, 64 << 10, 16 << 20} {
			p := saturated(t, bodyBytes)
			var consumer Lane
			for _, commands := range c.offers {
				offer(t, p, &consumer, commands)
			}
			if got, want := sendAll(t, p), slices.Concat(c.offers[:c.pass]...); !bytes.Equal(got, want) {
				t.Errorf("%s, with pending messages of %d bytes: %d bytes were sent, want %d", name, bodyBytes, len(got), len(want))
			}
		}
	}
}

// TestAcksAreBounded checks that back-pressure also reaches a client that keeps sending acks to a
// stalled log.
func TestAcksAreBounded(t *testing.T) {
	p, acks := saturated(t, 1<<10), bytes.Repeat(encodeAck(9, 1), 4000)
	var consumer Lane
	for sent, accepted := 0, true; accepted; {
		accepted, _, _ = p.offer(&consumer, acks)
		if sent += len(sendAll(t, p)); sent > ackLaneBytesMax {
			t.Fatalf("%d bytes of acks were sent despite a full window, want at most ackLaneBytesMax", sent)
		}
	}
}

// TestAcksDoNotStarveALargeCommand checks that a command that needs the window to itself is sent
// even though there is always one ack pending and another in the window.
func TestAcksDoNotStarveALargeCommand(t *testing.T) {
	p := openPipeline(defaultConfig())
	p.attach(nopStream{})
	var publisher, consumer Lane
	offer(t, p, &consumer, encodeAck(2, 1))
	sendAll(t, p)
	large := encodePublish("", 1, 4*command.BatchBytesTarget)
	offer(t, p, &publisher, large)
	for range 2 {
		offer(t, p, &consumer, encodeAck(2, 1))
		item, b, _ := p.nextItem(nopStream{})
		if bytes.Equal(commandsOf(t, item), large) {
			return
		}
		p.sendDone(b)
	}
	t.Error("the large command was not sent in a batch of its own")
}

// TestConnectionsKeepTheirOrder mixes acks and publishes. It also checks that neither WhenApplied
// nor a barrier reports a command as applied too early.
func TestConnectionsKeepTheirOrder(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		p, stream := withShare(0)
		type waiter struct {
			done  <-chan struct{}
			bytes [3]int // bytes of each connection that must be applied by then
		}
		var (
			lanes              [3]Lane
			submitted, applied [3][]byte
			waiters            []waiter
			serial             uint64
		)
		apply := func(*rapid.T) {
			if sendAll(t, p); len(p.window) == 0 {
				return
			}
			for rest := commandsOf(t, p.window[0].item); len(rest) > 0; {
				_, ref, _, behind, err := command.DecodeHead(rest)
				must(t, err)
				applied[ref.Conn], rest = append(applied[ref.Conn], rest[:len(rest)-len(behind)]...), behind
			}
			p.BatchApplied(p.window[0].seq)
		}
		conns := rapid.Uint32Range(0, 2)
		submit := func(conn uint32, commands []byte) {
			if ok, _, _ := p.offer(&lanes[conn], commands); ok {
				submitted[conn] = append(submitted[conn], commands...)
			}
		}
		r.Repeat(map[string]func(*rapid.T){
			"ack": func(r *rapid.T) {
				conn := conns.Draw(r, "conn")
				serial++
				submit(conn, bytes.Repeat(encodeAck(conn, serial), rapid.SampledFrom([]int{1, 5000}).Draw(r, "count")))
			},
			"publish": func(r *rapid.T) {
				conn := conns.Draw(r, "conn")
				submit(conn, bytes.Repeat(encodePublish("", conn, 10), rapid.SampledFrom([]int{1, 200}).Draw(r, "count")))
			},
			"large": func(r *rapid.T) {
				conn := conns.Draw(r, "conn")
				submit(conn, encodePublish("", conn, rapid.SampledFrom([]int{50 << 10, 300 << 10}).Draw(r, "size")))
			},
			"share": func(r *rapid.T) { stream.share = rapid.SampledFrom([]int{0, 200 << 10, 1 << 30}).Draw(r, "share") },
			"send":  func(*rapid.T) { sendAll(t, p) },
			"apply": apply,
			"drained": func(r *rapid.T) {
				var w waiter
				conn := conns.Draw(r, "conn")
				w.done, _ = p.WhenApplied(&lanes[conn])
				w.bytes[conn] = len(submitted[conn])
				waiters = append(waiters, w)
			},
			"barrier": func(*rapid.T) {
				waiters = append(waiters, waiter{p.Barrier(), [3]int{len(submitted[0]), len(submitted[1]), len(submitted[2])}})
			},
			"": func(r *rapid.T) {
				for _, w := range waiters {
					for conn, want := range w.bytes {
						if isClosed(w.done) && len(applied[conn]) < want {
							r.Fatalf("a waiter was released with only %d of %d bytes of connection %d applied", len(applied[conn]), want, conn)
						}
					}
				}
			},
		})
		for tries := 0; !p.IsIdle(); tries++ {
			if apply(r); tries > 10_000 {
				r.Fatal("the pipeline is not idle after 10,000 batches were applied")
			}
		}
		if !slices.EqualFunc(applied[:], submitted[:], bytes.Equal) {
			r.Error("commands were lost or reordered")
		}
		if slices.ContainsFunc(waiters, func(w waiter) bool { return !isClosed(w.done) }) {
			r.Error("a waiter is still blocked although the pipeline is idle")
		}
		if p.windowBytes != 0 || p.ackBytes != 0 {
			r.Errorf("the empty window counts %d bytes and %d bytes of acks, want 0", p.windowBytes, p.ackBytes)
		}
		checkNoShareIsUsed(r, p)
	})
}
