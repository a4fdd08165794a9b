package broker

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/testing/faketime"
)

// TestPace: where entries take long, less is under way; where they do not, as much as the window may have.
func TestPace(t *testing.T) { faketime.Test(t, testPace) }

func testPace(t *testing.T) {
	p := openPipeline(Default())
	p.attach(deadStream{})
	var l lane
	small := (&command.Ack{Ref: command.Ref{Conn: 1, Channel: 1, Incarnation: 1}}).Append(nil)
	p.push(&l, bytes.Repeat(small, 32<<20/len(small)))
	var queued time.Duration // at the leader
	// apply has what is under way applied, as one entry that takes so long for each KiB.
	apply := func(perKiB time.Duration) (sizeBytes int) {
		for item, b, _ := p.take(deadStream{}); item != nil; item, b, _ = p.take(deadStream{}) {
			p.sent(b)
		}
		sizeBytes = p.windowBytes
		<-time.After(queued)
		p.batchApplied(p.next - 1)
		p.entryApplied(sizeBytes, perKiB*time.Duration(sizeBytes)/1024)
		return sizeBytes
	}
	const slack = 1 << 10 // heads of batches
	if got := apply(time.Microsecond); got > paceFirst+slack {
		t.Errorf("%d bytes are under way at first", got)
	}
	for range 4 {
		apply(time.Microsecond)
	}
	if got := apply(time.Microsecond); got < Default().WindowBytes-2*command.BatchBytesTarget {
		t.Errorf("%d bytes are under way where they take no time", got)
	}
	queued = 2 * paceTarget
	apply(time.Microsecond)
	apply(time.Microsecond)
	if got := apply(time.Microsecond); got > paceQueued+slack || got < paceQueued/2 {
		t.Errorf("%d bytes are under way that wait at the leader", got)
	}
	queued = 0
	apply(time.Microsecond)
	if got := apply(time.Microsecond); got <= paceQueued+slack {
		t.Errorf("%d bytes are under way when nothing waits there any more", got)
	}
	apply(time.Millisecond)
	if got := apply(time.Millisecond); got > 25<<10+slack {
		t.Errorf("%d bytes are under way that take 1 ms for each KiB", got)
	}
	p.entryApplied(100, time.Minute) // of others
	if got := apply(time.Second); got < 20<<10 {
		t.Errorf("%d bytes are under way because others' take long", got)
	}
	if got := apply(time.Second); got > paceMin+slack || got < paceMin/2 {
		t.Errorf("%d bytes are under way at the slowest pace", got)
	}
}

// TestBatchBegun: a batch that an entry applied in part is sent again, alone until it is applied; then come those behind it. The pace follows what the entry did of it.
func TestBatchBegun(t *testing.T) {
	p := openPipeline(Default())
	p.pace = Default().WindowBytes
	p.attach(deadStream{})
	var l lane
	p.push(&l, bytes.Repeat(publishOf("", 1, 1000), 1000))
	sent := func() (numbers []uint64) {
		for item, b, _ := p.take(deadStream{}); item != nil; item, b, _ = p.take(deadStream{}) {
			numbers = append(numbers, b.seq)
			p.sent(b)
		}
		return numbers
	}
	if got := fmt.Sprint(sent()); got != "[1 2 3 4]" {
		t.Fatalf("at first %s are sent", got)
	}
	for range 3 {
		p.batchBegun(1, 10_000)
		p.gap(1) // for each one behind it that the log has
		p.entryApplied(256<<10, 30*time.Millisecond)
		if got := fmt.Sprint(sent()); got != "[1]" {
			t.Fatalf("%s are sent when batch 1 is applied in part", got)
		}
	}
	if p.pace != 10_000 {
		t.Errorf("the pace is %d bytes", p.pace)
	}
	p.batchApplied(1)
	if got := fmt.Sprint(sent()); got != "[2 3 4]" {
		t.Errorf("%s are sent behind batch 1", got)
	}
}
