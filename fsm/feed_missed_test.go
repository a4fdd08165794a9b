package fsm

import (
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
)

var rootSession = command.Ref{Conn: rootChannel.Conn}

func (d feedDriver) growTo(partitions uint32) {
	d.expectTopic(&command.AddPartitions{Ref: rootSession, Name: "t", Total: partitions}, 0)
}

func (d feedDriver) produce(partition, records uint32) {
	batches := []command.TopicBatch{batchOf(partition, records)}
	d.expectTopic(&command.AppendBatches{Ref: rootSession, Batches: batches}, 0)
}

func (d feedDriver) deleteRecords(before int64) {
	partitions := []command.RecordsBefore{{Topic: "t", Offset: before}}
	d.expectTopic(&command.DeleteRecords{Ref: rootSession, Partitions: partitions}, 0)
}

func (d feedDriver) deleteTopic(name string) {
	d.expectTopic(&command.DeleteTopic{Ref: rootSession, Name: name}, 0)
}

func (d feedDriver) expectMissed(want uint64) {
	d.t.Helper()
	if got := d.feed().Missed; got != want {
		d.t.Errorf("missed = %d, want %d", got, want)
	}
}

func TestFeedCountsTheUnreadRecordsOfADeletedTopic(t *testing.T) {
	d := newFeedDriverAt(t, feature.Level6, "x-max-length", int32(1))
	d.expect(annsFeed(), OK)
	d.expectStop(1, FeedQueueFull)
	d.growTo(2)
	d.produce(1, 5)
	d.deleteRecords(2)
	d.expectMissed(1)

	d.declareStream("other")
	d.deleteTopic("other")
	d.expectMissed(1)

	d.deleteTopic("t")
	d.expectMissed(2 + 5)

	// The feed makes no step in this topic, which has fewer partitions.
	d.declareStream("t")
	d.produce(0, 4)
	d.apply(&command.DeleteQueue{Ref: rootChannel, Name: "t"})
	d.expectMissed(2 + 5 + 4)
}

func TestDeletedTopicIsNotCountedBelowLevel6(t *testing.T) {
	d := newFeedDriver(t)
	d.expect(annsFeed(), OK)
	d.deleteTopic("t")
	d.expectMissed(0)
}

// The topic has three records at 0 s, two at 10 s, and four at 20 s, just after the feed is added.
func TestFeedThatStartsAtATimeCountsRemovedRecords(t *testing.T) {
	removals := map[string]func(d feedDriver){
		"deleted records": func(d feedDriver) { d.deleteRecords(command.EndOffset) },
		"deleted topic":   func(d feedDriver) { d.deleteTopic("t") },
		"deleted records and a step": func(d feedDriver) {
			d.deleteRecords(command.EndOffset)
			d.expect(d.step(), OK)
		},
	}
	for name, c := range map[string]struct {
		level        uint32
		startSeconds int64
		want         uint64
	}{
		"before all records":  {feature.Level6, -5, 9},
		"between two records": {feature.Level6, 5, 9}, // Only the file has the exact offset.
		"after all records":   {feature.Level6, 15, 4},
		"in the future":       {feature.Level6, 25, 0},
		"below level 6":       {feature.Level5, 15, 0},
	} {
		for removal, remove := range removals {
			t.Run(name+"/"+removal, func(t *testing.T) {
				d := newFeedDriverAt(t, c.level)
				startMillis := d.nowMillis + 1000*c.startSeconds
				d.advance(10_000)
				d.produce(0, 2)
				d.advance(10_000)
				d.expect(annsFeed(func(c *command.PutFeed) { c.FromMillis = startMillis }), OK)
				d.produce(0, 4)
				remove(d)
				d.expectMissed(c.want)
			})
		}
	}
}

func TestRecordsBeforeTheStartOfAFeedAreNotMissed(t *testing.T) {
	d := newFeedDriverAt(t, feature.Level6)
	startMillis := d.nowMillis + 5000
	d.advance(10_000)
	d.produce(0, 1)
	d.expect(annsFeed(func(c *command.PutFeed) { c.FromMillis = startMillis }), OK)
	step := d.step()
	step.Jobs = step.Jobs[3:]
	d.expect(step, OK)
	d.expectJobs("3")
	d.expectMissed(0)
}

// The topic has three records, and the first has been deleted.
func TestFeedMissesNoVacantOffset(t *testing.T) {
	for _, c := range []struct {
		level  uint32
		cause  uint8
		code   Code
		missed uint64
	}{
		{feature.Level6, 0, OK, 3},
		{feature.Level6, command.FeedVacant, OK, 1},
		{feature.Level5, command.FeedVacant, PreconditionFailed, 1},
	} {
		d := newFeedDriverAt(t, c.level)
		d.expect(annsFeed(), OK)
		d.deleteRecords(1)
		step := d.step()
		step.Jobs, step.To, step.Cause = nil, 3, c.cause
		d.expect(step, c.code)
		d.expectMissed(c.missed)
		if hold := d.feed().Hold; hold.Cause != FeedRunning {
			t.Errorf("%+v: the feed has the hold %+v", c, hold)
		}
	}
}
