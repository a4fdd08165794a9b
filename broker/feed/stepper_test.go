package feed

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker/segment"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
)

func TestInvalidRecordHoldsOnlyItsPartitionUntilItIsSkipped(t *testing.T) {
	onLeader(t, nil, func(t *testing.T, l *leader) {
		for _, key := range []string{"before", strings.Repeat("k", 256), "after"} {
			l.produce(0, key, 1)
		}
		l.addFeed("f")
		l.run()
		if f := l.expect("f", 1, fsm.FeedInvalid); !strings.Contains(f.Hold.Reason, "key is too long") {
			t.Errorf("the reason is %q, want one that names the key", f.Hold.Reason)
		}
		if reads, steps := l.busyMinute(); reads+steps > 0 {
			t.Errorf("the held feed has made %d reads and %d steps, want none", reads, steps)
		}
		l.produce(1, "other", 1)
		l.expect("f", 2, fsm.FeedInvalid)
		l.apply(&command.ChangeFeed{VHost: "/", Name: "f", Actor: "root", Action: command.FeedSkip, Offset: 1})
		l.expect("f", 3, fsm.FeedRunning)
	})
}

func TestFailedReadIsReportedAndRetried(t *testing.T) {
	for name, c := range map[string]struct {
		err           error
		atOnce, later fsm.FeedCause
	}{
		"a corrupt file":          {segment.ErrDamaged, fsm.FeedUnreadable, fsm.FeedUnreadable},
		"a read that is too slow": {context.DeadlineExceeded, fsm.FeedRunning, fsm.FeedMemory},
		"a topic that is deleted": {segment.ErrGone, fsm.FeedRunning, fsm.FeedRunning},
	} {
		t.Run(name, func(t *testing.T) {
			onLeader(t, nil, func(t *testing.T, l *leader) {
				l.produce(0, "k", 1)
				l.addFeed("f")
				l.readErr = c.err
				l.run()
				l.expect("f", 0, c.atOnce)
				if reads, steps := l.busyMinute(); reads > 20 || steps > 1 {
					t.Errorf("the feed has made %d reads and %d steps in a minute, want only a few", reads, steps)
				}
				l.expect("f", 0, c.later)
				l.change(func() { l.readErr = nil })
				time.Sleep(backoffMax)
				l.expect("f", 1, fsm.FeedRunning)
			})
		})
	}
}

func TestFullQueueHoldsTheFeedAtItsNextRecord(t *testing.T) {
	oneJob := content.Table{{Name: "x-max-length", Value: int64(1)}, {Name: "x-overflow", Value: "reject-publish"}}
	onLeader(t, oneJob, func(t *testing.T, l *leader) {
		for range 3 {
			l.produce(0, "k", 1)
		}
		l.addFeed("f")
		l.run()
		l.expect("f", 1, fsm.FeedQueueFull)

		l.apply(&command.DeleteRecords{
			Ref: command.Ref{Conn: channel.Conn}, Partitions: []command.RecordsBefore{{Topic: "t", Offset: 2}},
		})
		time.Sleep(recheckDelay + holdDelay)
		if got := l.expect("f", 1, fsm.FeedQueueFull).Partitions[0].Stored.Offset; got != 2 {
			t.Errorf("the feed is at offset %d, want 2, because the record before it has been deleted", got)
		}
		if reads, steps := l.busyMinute(); reads+steps > 0 {
			t.Errorf("the held feed has made %d reads and %d steps, want none", reads, steps)
		}
		l.apply(&command.PurgeQueue{Ref: channel, Name: "q"})
		l.expect("f", 2, fsm.FeedRunning)
	})
}

func TestThrottledFeedReadsNothing(t *testing.T) {
	onLeader(t, nil, func(t *testing.T, l *leader) {
		l.produce(0, "k", 1)
		l.addFeed("f")
		l.tokens = 0
		l.run()
		if reads, steps := l.busyMinute(); reads+steps > 0 {
			t.Errorf("the feed has made %d reads and %d steps, want none", reads, steps)
		}
		l.grant(1)
		l.expect("f", 1, fsm.FeedRunning)
	})
}

func TestAddedPartitionsDoNotReorderJobs(t *testing.T) {
	onLeader(t, nil, func(t *testing.T, l *leader) {
		l.produce(1, "a", 1)
		l.apply(&command.AddPartitions{Ref: command.Ref{Conn: channel.Conn}, Name: "t", Total: 3})
		l.produce(0, "b", 1)
		l.apply(&command.AddPartitions{Ref: command.Ref{Conn: channel.Conn}, Name: "t", Total: 4})
		l.produce(3, "c", 1)
		l.apply(&command.AddPartitions{Ref: command.Ref{Conn: channel.Conn}, Name: "t", Total: 5})
		l.produce(1, "d", 1)
		l.addFeed("f")
		l.run()
		l.expect("f", 4, fsm.FeedRunning)
		var keys string
		l.View(func(s *fsm.State) {
			s.WalkMessages(fsm.ObjectName{VHost: "/", Name: "q"}, fsm.MessagePosition{}, 100, func(m *fsm.MessageView) bool {
				keys += string(m.RoutingKey)
				return true
			})
		})
		if keys != "abcd" {
			t.Errorf("the jobs have the keys %q, want abcd", keys)
		}
	})
}

func TestFeedThatStartsLaterIsHeldAtItsFirstRecord(t *testing.T) {
	onLeader(t, nil, func(t *testing.T, l *leader) {
		l.apply(&command.Unbind{Ref: channel, Source: "amq.fanout", Destination: "q"})
		d := command.FeedDefinition{Topic: "t", Exchange: "amq.fanout", FromMillis: time.Now().UnixMilli() + 1000}
		l.apply(&command.PutFeed{VHost: "/", Name: "f", Actor: "root", Owner: "root", FeedDefinition: d})
		l.produce(0, "early", 1)
		l.produce(1, "early", 1)
		time.Sleep(time.Second)
		l.produce(0, "k", 1)
		l.run()
		f := l.expect("f", 0, fsm.FeedUnroutable)
		if f.Lag != 1 || f.Missed != 0 {
			t.Errorf("the feed has a lag of %d and has missed %d records, want 1 and 0", f.Lag, f.Missed)
		}
	})
}
