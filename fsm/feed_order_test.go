package fsm

import (
	"slices"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
)

// stepTo applies a step with the jobs for the records of a partition that precede an offset.
func (d feedDriver) stepTo(partition int, to uint64, want Code) {
	d.t.Helper()
	f := d.feed()
	step := emptyStep(&f, partition)
	for step.To = f.Partitions[partition].Offset; step.To < to; step.To++ {
		step.Jobs = append(step.Jobs, command.FeedJob{Offset: step.To, RoutingKey: []byte("q"), Properties: []byte{0, 0}})
	}
	d.expect(step, want)
}

// expectLimits checks how far the feed may go in each partition, and that it cannot go further.
func (d feedDriver) expectLimits(want ...uint64) {
	d.t.Helper()
	var got []uint64
	for i, p := range d.feed().Partitions {
		got = append(got, p.Limit)
		d.stepTo(i, p.Limit+1, PreconditionFailed)
	}
	if !slices.Equal(got, want) {
		d.t.Fatalf("limits = %v, want %v", got, want)
	}
}

func TestFeedFinishesTheRecordsFromBeforeEachGrowth(t *testing.T) {
	for name, feedIsOlder := range map[string]bool{"existing feed": true, "later feed": false} {
		t.Run(name, func(t *testing.T) {
			d := newFeedDriverAt(t, feature.Level6)
			if feedIsOlder {
				d.expect(annsFeed(), OK)
			}
			d.growTo(2)
			d.produce(0, 1)
			d.produce(1, 2)
			d.growTo(4)
			for partition := range uint32(4) {
				d.produce(partition, 1)
			}
			d.expect(annsFeed(), OK)

			d.expectLimits(3, 0, 0, 0)
			d.stepTo(0, 3, OK)
			d.expectLimits(4, 2, 0, 0)
			d.stepTo(0, 4, OK)
			d.expectLimits(4, 2, 0, 0) // A key may have moved from partition 1 to partition 0.
			d.stepTo(1, 2, OK)
			d.expectLimits(5, 3, 1, 1)
		})
	}
}

func TestPartitionShowsThatItWaitsForEarlierRecords(t *testing.T) {
	d := newFeedDriverAt(t, feature.Level6)
	d.expect(annsFeed(), OK)
	d.growTo(3)
	d.produce(1, 1)
	f := d.feed()
	var got []string
	for _, p := range f.Partitions {
		got = append(got, p.Hold.Cause.String())
	}
	if want := []string{"none", "earlier_records", "none"}; !slices.Equal(got, want) {
		t.Errorf("causes = %v, want %v", got, want)
	}
	if f.State() != FeedStateRunning {
		t.Errorf("the feed is %s, want it to be running", f.State())
	}
}

func TestFeedDoesNotWaitForRecordsThatItWillNotRead(t *testing.T) {
	for name, prepare := range map[string]func(d feedDriver){
		"removed": func(d feedDriver) {
			d.expect(annsFeed(), OK)
			d.deleteRecords(3)
		},
		"before its start": func(d feedDriver) {
			d.expect(annsFeed(func(c *command.PutFeed) { c.FromMillis = command.FeedFromNext }), OK)
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := newFeedDriverAt(t, feature.Level6)
			d.growTo(2)
			prepare(d)
			d.produce(1, 1)
			d.expectLimits(3, 1)
		})
	}
}

func TestWaitingPartitionPassesRemovedRecords(t *testing.T) {
	d := newFeedDriverAt(t, feature.Level6)
	d.expect(annsFeed(), OK)
	d.growTo(2)
	d.stepTo(0, 3, OK)
	d.produce(1, 1)
	d.growTo(3)
	d.produce(0, 2)
	d.deleteRecords(4)
	d.expectLimits(4, 1, 0)
	d.stepTo(0, 4, OK)
	d.expectMissed(1)
}

func TestSnapshotWithImpossibleEndsOfPartitionsIsRefused(t *testing.T) {
	for name, c := range map[string]struct {
		partition int
		ends      []uint64
	}{
		"too many":           {1, []uint64{3, 0}},
		"beyond the end":     {1, []uint64{4}},
		"in the first place": {0, []uint64{3}},
	} {
		t.Run(name, func(t *testing.T) {
			d := newFeedDriverAt(t, feature.Level6)
			d.growTo(2)
			d.state.vhosts["/"].topic("t").partition(c.partition).olderEnds = c.ends
			d.expectInvalidReference()
		})
	}
}
