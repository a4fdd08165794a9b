package fsm

import (
	"fmt"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
)

func TestMemberOfACanceledInnerBatchDropsNoOtherJob(t *testing.T) {
	ways := map[string]func(*command.Publish) command.Command{
		"publish":     func(p *command.Publish) command.Command { return p },
		"transaction": func(p *command.Publish) command.Command { return committing(p) },
	}
	for name, c := range dedupPlaces() {
		for way, wrap := range ways {
			t.Run(name+", "+way, func(t *testing.T) {
				d := c.newDriver(t)
				submit := func(id string, headers ...any) {
					headers = append(headers, content.HeaderDeduplication, "same")
					d.apply(wrap(throughExchange(c.exchange, jobWithHeaders("q", id, headers...))))
				}
				submit("member", content.HeaderBatch, "inner")
				d.cancelOuterBatch()
				d.apply(innerSeal("inner"))

				submit("again")
				submit("duplicate")
				d.apply(getFrom("q")) // This removes the member, which must leave the ID to its new owner.
				submit("later duplicate")
				d.wantQueue("q", "again")
			})
		}
	}
}

func jobWithSameID(id string, headers ...any) *command.Publish {
	return jobWithHeaders("q", id, append(headers, content.HeaderDeduplication, "same")...)
}

// innerSeal returns the completion job that makes a batch an inner batch of "b".
func innerSeal(name string) *command.Publish {
	return batchMember("done", "inner end", content.HeaderAfterBatch, name)
}

func (d *batchDriver) cancelOuterBatch() {
	d.apply(batchMember("done", "first"))
	d.markCanceled("b")
}

func TestIDOfManyCanceledInnerBatches(t *testing.T) {
	for _, batches := range []int{batchesPerIDMax, batchesPerIDMax + 1} {
		d := newNewestBatchDriver(t, argDeduplication, true)
		d.addCanceledInnerBatches(batches)
		d.apply(jobWithSameID("again"), jobWithSameID("duplicate"), getFrom("q"))
		d.wantQueue("q", "again")
	}
}

func TestCostOfAnIDOfManyCanceledInnerBatches(t *testing.T) {
	d := newKeysDriver(t, argDeduplication, true)
	d.addCanceledInnerBatches(batchesPerIDMax + 1)
	d.apply(jobWithSameID("again"))
	d.wantOriginals(1, batchesPerIDMax)
}

// addCanceledInnerBatches adds n batches, each of which has one member with the ID "same".
func (d *batchDriver) addCanceledInnerBatches(n int) {
	d.cancelOuterBatch()
	for i := range n {
		name := fmt.Sprint("inner ", i)
		d.apply(jobWithSameID("member", content.HeaderBatch, name), innerSeal(name))
	}
}

func TestIDOfManyBatchesThatAreNotCanceled(t *testing.T) {
	const batches = batchesPerIDMax + 1
	d := newKeysDriver(t, argDeduplication, true)
	for i := range batches { // A retry bypasses deduplication.
		d.apply(celeryTask("t", 1, content.HeaderBatch, fmt.Sprint(i), content.HeaderDeduplication, "same"))
	}
	d.wantOriginals(batches, 0)
	d.cancelOuterBatch()
	d.apply(innerSeal("0"), jobWithSameID("duplicate"))
	d.requireCounts("q", batches, 0)
}

// wantOriginals checks the result and the cost of countOriginals for the ID "same".
func (d *batchDriver) wantOriginals(want, wantWork int) {
	d.t.Helper()
	s := d.state
	s.env.Work = 0
	got := s.vhosts["/"].queues["q"].countOriginals(s, hashID([]byte("same")))
	if got != want || s.env.Work != wantWork {
		d.t.Errorf("counted %d originals in %d steps, want %d in %d", got, s.env.Work, want, wantWork)
	}
}

func TestIDThatATransactionFreesLetsNoJobIntoAFullQueue(t *testing.T) {
	for name, c := range dedupPlaces() {
		t.Run(name, func(t *testing.T) {
			d := c.newDriver(t, "x-max-length-bytes", int32(20), "x-overflow", "reject-publish")
			job := func(id string, headers ...any) *command.Publish {
				return throughExchange(c.exchange, jobWithSameID(id, headers...))
			}
			large := job("a body of more than twenty bytes")
			d.cancelOuterBatch()
			d.expectCode(trying(job("dropped", content.HeaderBatch, "b"), large), PreconditionFailed, "is full")
			d.apply(job("member", content.HeaderBatch, "inner"))
			d.expectCode(trying(large), OK, "")
			d.expectCode(trying(innerSeal("inner"), large), PreconditionFailed, "is full")
			d.expectCode(trying(innerSeal("inner"), job("again"), job("twin")), OK, "")
			d.apply(getFrom("q"))
			d.wantQueue("q", "again")
		})
	}
}

func TestIDOfADroppedCopyLetsNoJobIntoAFullQueue(t *testing.T) {
	d := newNewestBatchDriver(t, argDeduplication, true, "x-max-length-bytes", int32(20), "x-overflow", "reject-publish")
	worker := driverChannel
	worker.Channel++
	d.apply(&command.OpenChannel{Ref: worker}, batchMember("q", "a"), &command.Get{Ref: worker, Queue: "q"})
	d.markCanceled("b")
	d.expectCode(trying(jobWithSameID("a"), jobWithSameID("a body of more than twenty bytes")), PreconditionFailed, "is full")
}

func TestAckOfACanceledMemberLeavesTheIDToItsNewOwner(t *testing.T) {
	d := newNewestBatchDriver(t, argDeduplication, true, "x-max-length", int32(1), "x-overflow", "reject-publish")
	d.cancelOuterBatch()
	d.apply(jobWithSameID("member", content.HeaderBatch, "inner"), getFrom("q"), innerSeal("inner"), jobWithSameID("again"))
	d.expectCode(trying(ackAll(), jobWithSameID("duplicate")), OK, "")
	d.wantQueue("q", "again")
}

func TestFinishedMemberKeepsItsIDIfASearchCancelsItsBatch(t *testing.T) {
	d := newNewestBatchDriver(t, argDeduplication, true, argCacheTTL, int32(60_000))
	d.apply(jobWithHeaders("q", "1", content.HeaderBatch, "inner", content.HeaderDeduplication, "same"), innerMember("2"))
	d.work("q")
	d.apply(batchMember("done", "inner end", content.HeaderAfterBatch, "inner"))
	d.markCanceled("b")
	d.wantCancellation(cancellationOf(d.findJob("done", "inner end")), cancelRemoved)
	d.apply(jobWithHeaders("q", "duplicate", content.HeaderDeduplication, "same"))
	d.wantQueue("q", "2")
}
