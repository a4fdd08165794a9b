package pipeline

import (
	"runtime"
	"testing"
	"weak"
)

// The large command goes into a reused batch, which is then too large to be kept.
func TestALargeBatchIsFreedOnceApplied(t *testing.T) {
	p := openPipeline(defaultConfig())
	p.attach(nopStream{})
	var l Lane
	sendAndApply := func(bodyBytes int) weak.Pointer[byte] {
		offer(t, p, &l, encodePublish("", 1, bodyBytes))
		item, b, _ := p.nextItem(nopStream{})
		p.sendDone(b)
		p.BatchApplied(b.seq)
		return weak.Make(&item[0])
	}
	sendAndApply(10)
	large := sendAndApply(freeBatchBytesMax + 1)
	runtime.GC()
	if large.Value() != nil {
		t.Error("the pipeline still holds the memory of an applied large batch")
	}
	runtime.KeepAlive(p)
}
