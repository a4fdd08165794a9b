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
	for name, c := range map[string]struct {
		exchange  string
		arguments []any
	}{
		"queue":    {"", []any{argDeduplication, true}},
		"window":   {"", []any{argDeduplication, true, argCacheTTL, int32(60_000)}},
		"exchange": {"unique", nil},
	} {
		for way, wrap := range ways {
			t.Run(name+", "+way, func(t *testing.T) {
				d := newNewestBatchDriver(t, c.arguments...)
				d.apply(deduplicatingExchange("unique"), &command.Bind{Ref: driverChannel, Source: "unique", Destination: "q"})
				submit := func(id string, headers ...any) {
					headers = append(headers, content.HeaderDeduplication, "same")
					d.apply(wrap(throughExchange(c.exchange, jobWithHeaders("q", id, headers...))))
				}
				submit("member", content.HeaderBatch, "inner")
				d.apply(batchMember("done", "first"))
				d.markCanceled("b")
				d.apply(batchMember("done", "inner end", content.HeaderAfterBatch, "inner"))

				submit("again")
				submit("duplicate")
				d.apply(getFrom("q")) // This removes the member, which must leave the ID to its new owner.
				submit("later duplicate")
				d.wantQueue("q", "again")
			})
		}
	}
}

func TestIDOfManyCanceledInnerBatches(t *testing.T) {
	for batches, want := range map[int]string{batchesPerIDMax: "again", batchesPerIDMax + 1: "again, again"} {
		d := newNewestBatchDriver(t, argDeduplication, true)
		d.apply(batchMember("done", "first"))
		d.markCanceled("b")
		for i := range batches {
			name := fmt.Sprint("inner ", i)
			member := jobWithHeaders("q", "member", content.HeaderBatch, name, content.HeaderDeduplication, "same")
			d.apply(member, batchMember("done", "inner end", content.HeaderAfterBatch, name))
		}
		again := jobWithHeaders("q", "again", content.HeaderDeduplication, "same")
		d.apply(again, again, getFrom("q"))
		d.wantQueue("q", want)
	}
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
