package findings

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/stream"
)

func TestStreamWithoutRetention(t *testing.T) {
	growing := []int64{0, 100, 200, 300}
	for _, c := range []struct {
		name  string
		set   func(s *fsm.StreamView)
		sizes []int64 // half a minute apart
		want  []string
	}{
		{"grows", func(*fsm.StreamView) {}, growing, []string{"stream_unbounded info", "set max-age"}},
		{"does not grow", func(*fsm.StreamView) {}, []int64{5, 5, 5, 5}, nil},
		{"no longer grows", func(*fsm.StreamView) {}, append(growing, 0), []string{"stream_unbounded info"}},
		{"has a size limit", func(s *fsm.StreamView) { s.Retention.Bytes = 1000 }, growing, nil},
		{"ignores retention", func(s *fsm.StreamView) { s.Topic.KeepsAll = true }, growing, []string{"cleanup.policy"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			q := &queueFacts{QueueDetail: &fsm.QueueDetail{}}
			q.Name, q.Stream = "s", &fsm.StreamView{}
			c.set(q.Stream)
			var memory streamMemory
			var list *List
			for i, size := range c.sizes {
				q.Stream.Bytes = size
				r := &round{now: testTime.Add(time.Duration(i) * 30 * time.Second), previous: list}
				examineStream(r, q, &memory, 1<<40)
				list = r.finish()
			}
			expectOne(t, list, c.want...)
		})
	}
}

func TestReaderThatHasMissedMessages(t *testing.T) {
	// position is a reader's place in a partition that has the offsets from 100 to next.
	type position struct{ offset, missed, next uint64 }
	lagging := position{150, 0, 200}
	for _, c := range []struct {
		name   string
		rounds [][]position // a minute apart, by partition
		codes  string
	}{
		{"is at the oldest message", [][]position{{{100, 7, 200}}}, "stream_missed"},
		{"has moved on long ago", [][]position{{{150, 7, 200}}}, ""},
		{"has just moved on", [][]position{{{120, 7, 200}}, {{150, 9, 200}}}, "stream_missed"},
		{"has just caught up", [][]position{{{120, 7, 200}}, {{200, 9, 200}}}, ""},
		{"has been created again", [][]position{{{120, 7, 200}}, {{150, 9, 200}}, {{190, 0, 200}}}, ""},
		{"missed them in a partition that is now empty", [][]position{{{100, 7, 100}, lagging}}, ""},
		{"missed them in another partition", [][]position{{{150, 7, 200}, {100, 0, 200}}}, ""},
	} {
		var memory streamMemory
		var list *List
		for i, positions := range c.rounds {
			r := &round{now: testTime.Add(time.Duration(i) * time.Minute), previous: list}
			q := &queueFacts{QueueDetail: &fsm.QueueDetail{}, readers: make([]broker.ConsumerName, 1)}
			q.Name, q.Stream = "s", &fsm.StreamView{}
			reader := &q.readers[0]
			for partition, p := range positions {
				tail := stream.Segment{SegmentID: stream.SegmentID{First: 100}, Next: p.next, Bytes: 1}
				q.partitions = append(q.partitions, stream.View{Next: p.next, Tail: tail})
				q.transactions = append(q.transactions, nil)
				view := fsm.StoredOffsetView{Offset: p.offset, Lag: p.next - p.offset, Missed: p.missed}
				view.MovedMillis = r.now.UnixMilli()
				if view.Lag == 0 {
					view.MovedMillis = millisAt(-time.Hour) // It has had nothing to read.
				}
				reader.Partitions = append(reader.Partitions, broker.PartitionOffset{StoredOffsetView: view, Partition: partition})
				reader.Lag += view.Lag
				reader.Missed += view.Missed
			}
			examineStream(r, q, &memory, 1<<40)
			list = r.finish()
		}
		if got := codesAbout(list, "s"); got != c.codes {
			t.Errorf("a reader that %s has the codes %q, want %q", c.name, got, c.codes)
		}
	}
}

func TestOvertakenReaderIsToldToRaiseAnExistingLimit(t *testing.T) {
	age, size := stream.Retention{AgeMillis: 1000}, stream.Retention{Bytes: 1000}
	for _, c := range []struct {
		retention     stream.Retention
		setting, want string
	}{
		{age, "segment.bytes", "queue set [s] [max-age AGE"},
		{size, "retention.ms", "queue set [s] [max-length-bytes SIZE"},
		{age, "retention.ms", "stream set [s] [config retention.ms=MILLISECONDS"},
		{size, "retention.bytes", "stream set [s] [config retention.bytes=BYTES"},
	} {
		q := &queueFacts{QueueDetail: &fsm.QueueDetail{}, readers: make([]broker.ConsumerName, 1)}
		config := content.Table{{Name: c.setting, Value: "1000"}}
		q.Name, q.Stream = "s", &fsm.StreamView{Retention: c.retention, Config: config.Append(nil)}
		tail := stream.Segment{SegmentID: stream.SegmentID{First: 100}, Next: 200, Bytes: 1}
		q.partitions = []stream.View{{Next: 200, Tail: tail}}
		q.transactions = make([]*openTransaction, 1)
		view := fsm.StoredOffsetView{Offset: 100, Lag: 100, Missed: 7}
		view.MovedMillis = testTime.UnixMilli()
		reader := &q.readers[0]
		reader.Partitions, reader.Lag, reader.Missed = []broker.PartitionOffset{{StoredOffsetView: view}}, 100, 7
		r := &round{now: testTime}
		examineStream(r, q, &streamMemory{}, 1<<40)
		list := r.finish()
		expectOne(t, list, "stream_missed")
		if got := fmt.Sprint(list.All()[0].Describe(true).Actions[0].Command); !strings.Contains(got, c.want) {
			t.Errorf("the command for %+v and %s is %s, want %q", c.retention, c.setting, got, c.want)
		}
	}
}

func TestStreamWithRoomForYearsHasNoForecast(t *testing.T) {
	for room, want := range map[int64]bool{1 << 20: true, 1 << 33: false} {
		q := &queueFacts{QueueDetail: &fsm.QueueDetail{}}
		q.Name, q.Stream = "s", &fsm.StreamView{}
		var memory streamMemory
		var list *List
		for i := range 4 {
			q.Stream.Bytes = int64(i) * 100
			r := &round{now: testTime.Add(time.Duration(i) * 30 * time.Second), previous: list}
			examineStream(r, q, &memory, room)
			list = r.finish()
		}
		expectOne(t, list, "stream_unbounded")
		if text := textAbout(list, "s", true); strings.Contains(text, "room for about") != want {
			t.Errorf("with room for %d bytes, the finding is: %s", room, text)
		}
	}
}
