package pipeline

import (
	"bytes"
	"context"
	"fmt"
	"testing"
	"testing/synctest"

	"go.uber.org/goleak"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/testing/faketime"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// encodePublish encodes a publish whose body has bodyBytes and starts with name.
func encodePublish(name string, conn uint32, bodyBytes int) []byte {
	body := make([]byte, bodyBytes)
	copy(body, name)
	p := command.Publish{Ref: command.Ref{Conn: conn, Channel: 1, Incarnation: 1}, RoutingKey: []byte("q"), Properties: []byte{0, 0}, Body: body}
	return p.Append(nil)
}

// defaultConfig has the limits of a node's default configuration.
func defaultConfig() Config {
	return Config{WindowBytes: 4 << 20, LaneBytes: 1 << 20, PendingBytes: 256 << 20, UptimeMillis: func() int64 { return 0 }}
}

// openPipeline returns a Pipeline that is ready to send batches, as if the leader had registered
// its node as a source of commands.
func openPipeline(cfg Config) *Pipeline {
	p := New(cfg)
	p.BeginBoot(command.Origin{Node: "n", Boot: 1})
	p.OriginOpened()
	return p
}

// nopStream is a stream to the leader that discards everything and never closes. Its share
// is larger than any window.
type nopStream struct{}

func (nopStream) Send([]byte) error     { return nil }
func (nopStream) Done() <-chan struct{} { return nil }
func (nopStream) Share() int            { return 1 << 30 }
func (nopStream) Close()                {}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// offer adds commands to the lane l, one connection's queue, and fails the test if they do not fit.
func offer(t testing.TB, p *Pipeline, l *Lane, commands []byte) {
	t.Helper()
	if ok, _, err := p.offer(l, commands); !ok || err != nil {
		t.Fatalf("offer() = %v, %v; want true, nil", ok, err)
	}
}

// TestEagerBatches checks that beyond eagerBatches, a batch is sent only when it is full or an
// earlier one has been applied.
func TestEagerBatches(t *testing.T) {
	p := openPipeline(defaultConfig())
	p.attach(nopStream{})
	var l Lane
	isSent := func(bodyBytes int) bool {
		offer(t, p, &l, encodePublish("", 1, bodyBytes))
		_, b, _ := p.nextItem(nopStream{})
		p.sendDone(b)
		return b != nil
	}
	for i := range eagerBatches {
		if !isSent(10) {
			t.Fatalf("eager batch %d was not sent", i)
		}
	}
	if isSent(10) {
		t.Error("a small batch was sent beyond eagerBatches")
	}
	if p.BatchApplied(1); !isSent(10) {
		t.Error("no batch was sent after the first was applied")
	}
	if !isSent(fullBatchBytes) {
		t.Error("a full batch was not sent")
	}
}

// TestFairByBytes checks that two competing connections each get half of the bytes, whatever the
// sizes of their messages.
func TestFairByBytes(t *testing.T) {
	for _, sizes := range [][2]int{{100, 100}, {100, 60 << 10}, {300 << 10, 1000}, {20 << 10, 7}} {
		t.Run(fmt.Sprint(sizes), func(t *testing.T) {
			p := openPipeline(defaultConfig())
			p.attach(nopStream{})
			var lanes [2]Lane
			var sent [2]int
			refill := func(i int) {
				one := encodePublish("", uint32(i+1), sizes[i])
				for lanes[i].pendingBytes()+len(one) < 700<<10 {
					offer(t, p, &lanes[i], one)
				}
			}
			for range 200 {
				refill(0)
				refill(1)
				before := [2]int{lanes[0].pendingBytes(), lanes[1].pendingBytes()}
				_, b, _ := p.nextItem(nopStream{})
				if b == nil {
					t.Fatal("nextItem() returned no batch although commands are pending")
				}
				sent[0] += before[0] - lanes[0].pendingBytes()
				sent[1] += before[1] - lanes[1].pendingBytes()
				p.sendDone(b)
				p.BatchApplied(b.seq)
			}
			if r := float64(sent[0]) / float64(sent[1]); r < 0.9 || r > 1.1 {
				t.Errorf("bytes sent per connection = %v, want them within a tenth of each other", sent)
			}
		})
	}
}

// TestBusyConnectionKeepsItsShare checks that a connection is not charged for what it sent while no
// other connection had anything to send.
func TestBusyConnectionKeepsItsShare(t *testing.T) {
	p := openPipeline(defaultConfig())
	p.attach(nopStream{})
	sendBatch := func() {
		_, b, _ := p.nextItem(nopStream{})
		p.sendDone(b)
		p.BatchApplied(b.seq)
	}
	backlog := bytes.Repeat(encodePublish("", 1, 10<<10), 400)
	var first, second Lane
	p.Push(&first, backlog)
	for first.pendingBytes() > len(backlog)/2 {
		sendBatch()
	}
	p.Push(&second, backlog)
	before := first.pendingBytes()
	for range 4 {
		sendBatch()
	}
	sentFirst, sentSecond := before-first.pendingBytes(), len(backlog)-second.pendingBytes()
	if sentFirst < sentSecond*3/4 {
		t.Errorf("the first connection sent %d bytes and the second %d, want about the same", sentFirst, sentSecond)
	}
}

// TestSmallAmongLarge checks that a connection with one small command does not wait for busy
// connections to drain.
func TestSmallAmongLarge(t *testing.T) {
	p := openPipeline(defaultConfig())
	p.attach(nopStream{})
	large := make([]Lane, 10)
	for i := range large {
		for range 60 {
			offer(t, p, &large[i], encodePublish("", uint32(i+1), 10<<10))
		}
	}
	var small Lane
	offer(t, p, &small, encodePublish("small", 99, 10))
	p.nextItem(nopStream{})
	if small.pendingBytes() > 0 {
		t.Error("the small command is not in the first batch")
	}
	for i := range large {
		if large[i].lastSeq == 0 {
			t.Errorf("connection %d is not in the first batch", i)
		}
	}
}

// A command that is too large to share the window waits for the window to drain. If it earned turns
// while no other connection was sending, it would then hold up all the others.
func TestWaitingLargeCommandDoesNotHoldUpALaterSmallOne(t *testing.T) {
	p := openPipeline(defaultConfig())
	p.attach(nopStream{})
	p.windowLimit = p.windowBytesMax
	isSent := func(conn uint32, bodyBytes int) bool {
		var l Lane
		offer(t, p, &l, encodePublish("", conn, bodyBytes))
		if _, b, _ := p.nextItem(nopStream{}); b != nil {
			p.sendDone(b)
		}
		return l.pendingBytes() == 0
	}
	if !isSent(1, 10) {
		t.Fatal("the first command was not sent")
	}
	if isSent(2, command.BatchBytesTarget) {
		t.Fatal("the large command shares the window")
	}
	if !isSent(3, 10) {
		t.Error("the small command waits for the large one")
	}
}

// TestBatchBounds checks that a batch of several commands stays within 256 KiB, that a larger
// command gets its own batch, that the window stays within its limit, and that order is kept.
func TestBatchBounds(t *testing.T) {
	cfg := defaultConfig()
	p := openPipeline(cfg)
	p.attach(nopStream{})
	var l Lane
	var want, got []byte
	for k := range 60 {
		size := []int{10, 3000, 100 << 10, 300 << 10, 5 << 20}[k%5]
		c := encodePublish(fmt.Sprint("m", k), 1, size)
		for {
			ok, _, err := p.offer(&l, c)
			must(t, err)
			if ok {
				break
			}
			drainOne(t, p, &got)
		}
		want = append(want, c...)
	}
	for p.pendingBytes > 0 || len(p.window) > 0 {
		drainOne(t, p, &got)
	}
	if !bytes.Equal(got, want) {
		t.Error("the batches do not contain the submitted commands in their original order")
	}
	if p.pendingBytes != 0 || p.windowBytes != 0 || p.ring.front != nil || len(p.busy) != 0 {
		t.Errorf("after draining, %d bytes are pending, %d bytes are in the window and %d lanes are active; want all 0", p.pendingBytes, p.windowBytes, len(p.busy))
	}
}

// drainOne sends every batch that the pipeline allows, checks the limits and applies the oldest
// batch.
func drainOne(t *testing.T, p *Pipeline, got *[]byte) {
	for {
		item, b, _ := p.nextItem(nopStream{})
		if item == nil {
			break
		}
		p.sendDone(b)
		commands := commandsOf(t, item)
		_, rest, _ := command.Next(commands)
		if len(commands) > command.BatchBytesTarget && len(rest) > 0 {
			t.Errorf("a batch with several commands has %d bytes, want at most BatchBytesTarget", len(commands))
		}
		*got = append(*got, commands...)
	}
	if len(p.window) == 0 {
		t.Fatal("the pipeline is stuck: it has nothing to send and the window is empty")
	}
	if len(p.window) > 1 && p.windowBytes > p.windowBytesMax+command.BatchBytesTarget/2 {
		t.Errorf("the window has %d bytes in %d batches, which exceeds its limit", p.windowBytes, len(p.window))
	}
	p.BatchApplied(p.window[0].seq)
}

// commandsOf returns the commands of an encoded batch, without the header.
func commandsOf(t testing.TB, item []byte) []byte {
	o, seq, ok := command.BatchOrigin(item)
	if !ok {
		t.Fatal("the item is not a batch")
	}
	return item[len(command.AppendBatch(nil, o, seq)):]
}

// TestGapResendsOnce checks that a gap in the batch numbers causes a resend from the missing batch,
// but only once for each stream and batch number.
func TestGapResendsOnce(t *testing.T) {
	p := openPipeline(defaultConfig())
	p.attach(nopStream{})
	var l Lane
	next := func() uint64 {
		_, b, _ := p.nextItem(nopStream{})
		if b == nil {
			return 0
		}
		p.sendDone(b)
		return b.seq
	}
	for want := uint64(1); want <= 2; want++ {
		offer(t, p, &l, encodePublish("m", 1, 10))
		if got := next(); got != want {
			t.Fatalf("sent batch %d, want %d", got, want)
		}
	}
	p.BatchGap(1)
	p.BatchGap(1)
	if a, b, c := next(), next(), next(); a != 1 || b != 2 || c != 0 {
		t.Fatalf("sent batches %d, %d, %d after the gap, want 1, 2, 0 (none)", a, b, c)
	}
	p.BatchGap(1)
	if a := next(); a != 0 {
		t.Fatalf("resent batch %d for a gap that was already handled on this stream, want no resend", a)
	}
	p.attach(nopStream{})
	if a, b, c := next(), next(), next(); a != 1 || b != 2 || c != 0 {
		t.Fatalf("sent batches %d, %d, %d on a new stream, want 1, 2, 0 (none)", a, b, c)
	}
}

// TestBackPressure checks that Submit blocks at the lane's limit while the log is stalled, and
// continues when batches are applied again.
func TestBackPressure(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		p := openPipeline(defaultConfig())
		p.attach(nopStream{})
		var l Lane
		one := encodePublish("m", 1, 10<<10)
		submitted, done := 0, make(chan error, 1)
		go func() {
			for range 2000 {
				if err := p.Submit(context.Background(), &l, one, nil); err != nil {
					done <- err
					return
				}
				submitted++
			}
			done <- nil
		}()
		synctest.Wait()
		if waiting := l.pendingBytes(); waiting > 1<<20 || submitted*len(one) != waiting {
			t.Fatalf("%d bytes are pending while the log is stalled, want all submitted bytes and at most 1 MiB", waiting)
		}
		for finished := false; !finished; {
			var got []byte
			drainOne(t, p, &got)
			synctest.Wait()
			select {
			case err := <-done:
				must(t, err)
				finished = true
			default:
			}
		}
	})
}

// BenchmarkPipeline measures the path of a 1 KiB command from Submit until its batch is applied.
func BenchmarkPipeline(b *testing.B) {
	p := openPipeline(defaultConfig())
	p.attach(nopStream{})
	var l Lane
	one := encodePublish("m", 1, 1024)
	const perRead = 60
	read := bytes.Repeat(one, perRead)
	ctx := context.Background()
	b.SetBytes(int64(len(one)))
	b.ReportAllocs()
	for range (b.N + perRead - 1) / perRead {
		if err := p.Submit(ctx, &l, read, nil); err != nil {
			b.Fatal(err)
		}
		for {
			item, batch, _ := p.nextItem(nopStream{})
			if item == nil {
				break
			}
			p.sendDone(batch)
			p.BatchApplied(batch.seq)
		}
	}
}

// TestLargeCommandsWaitForSpace checks that large commands from many connections stay within the
// total limit, and that all of them get through.
func TestLargeCommandsWaitForSpace(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		cfg := defaultConfig()
		cfg.PendingBytes = 1 << 20
		p := openPipeline(cfg)
		p.attach(nopStream{})
		one := encodePublish("m", 1, 900<<10)
		done := make(chan error, 20)
		for range 20 {
			var l Lane
			go func() { done <- p.Submit(context.Background(), &l, one, nil) }()
		}
		for through := 0; through < 20; {
			synctest.Wait()
			if p.pendingBytes > cfg.PendingBytes {
				t.Fatalf("%d bytes are pending, want at most %d", p.pendingBytes, cfg.PendingBytes)
			}
			var got []byte
			drainOne(t, p, &got)
			synctest.Wait()
			for len(done) > 0 {
				must(t, <-done)
				through++
			}
		}
		if len(p.spaceWaiters) > 0 {
			t.Errorf("%d lanes are still waiting for space", len(p.spaceWaiters))
		}
	})
}
