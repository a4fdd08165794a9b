package compaction

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker/kafkabatch"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/stream"
)

// runFor runs the runner's own loop.
func (l *leader) runFor(d time.Duration) {
	ctx, cancel := context.WithTimeout(l.t.Context(), d)
	defer cancel()
	l.runner.Run(ctx)
}

func TestRunnerWaitsForAFeedAndForMemory(t *testing.T) {
	onLeader(t, nil, func(t *testing.T, l *leader) {
		feed := command.FeedDefinition{Topic: "t", Exchange: "amq.fanout", SkipUnroutable: true}
		l.mustApply(&command.PutFeed{VHost: "/", Name: "f", Actor: "root", Owner: "root", Pause: true, FeedDefinition: feed})
		l.produce(plain, put("a", "1"), put("a", "2"))
		l.runFor(time.Minute)
		if v := l.view(); v.Hold != fsm.CompactionHeldByFeed || len(l.proposed) != 1 {
			t.Fatalf("got the hold %q after %d commands, want only a seal", v.Hold, len(l.proposed))
		}
		l.mustApply(&command.ChangeFeed{VHost: "/", Name: "f", Actor: "root", Action: command.FeedDelete})
		l.isMemoryShort = true
		l.runFor(time.Minute)
		l.want("0:a=1 1:a=2")
		l.isMemoryShort = false
		l.runFor(2 * scanInterval)
		l.want("1:a=2")
	})
}

func TestCanceledPassDoesNotFollowRetention(t *testing.T) {
	onLeader(t, []string{"cleanup.policy", "compact,delete"}, func(t *testing.T, l *leader) {
		p, _ := stagePassWith(l, func(*pass, *output, *message) error { return nil })
		l.mustApply(
			&command.DeleteRecords{Ref: session, Partitions: []command.RecordsBefore{{Topic: "t", Offset: 1}}},
			&command.ConfigureTopic{Ref: session, Name: "t", Config: configOf("segment.ms", "5")},
		)
		if p.followRetention() {
			t.Error("the leader continues a pass that has been canceled")
		}
	})
}

func TestDeletedRecordsLeaveALargeBatch(t *testing.T) {
	onLeader(t, []string{"cleanup.policy", "compact,delete"}, func(t *testing.T, l *leader) {
		l.produce(kafkabatch.Gzip, put("a", "1"), put("b", strings.Repeat("v", mergedBytesMax)))
		l.produce(plain, put("c", "1"), put("c", "2"))
		l.mustApply(&command.DeleteRecords{Ref: session, Partitions: []command.RecordsBefore{{Topic: "t", Offset: 1}}})
		l.compact()
		if v := l.view(); v.Failure != "" || v.Log.Sealed[0].Messages() != 2 {
			t.Errorf("%d messages are stored: %+v", v.Log.Sealed[0].Messages(), v.Compaction)
		}
	})
}

func TestCleanSegmentIsNotJoinedToItsNeighbor(t *testing.T) {
	onLeader(t, []string{"segment.bytes", "16000"}, func(t *testing.T, l *leader) {
		l.update(plain, 0, 50)
		l.compact()
		l.produce(plain, put("a", "1"), put("a", "2"))
		l.compact()
		if sealed := l.view().Log.Sealed; len(sealed) != 2 || sealed[0].Generation != 0 || sealed[1].Generation == 0 {
			t.Errorf("the segments are %+v", sealed)
		}
	})
}

func TestStagedBatchMustBeWhereReadersLook(t *testing.T) {
	const attributesAt, transactionalBit = 22, 1 << 4
	for name, change := range map[string]func(m *message){
		"nothing":             nil,
		"in a transaction":    func(m *message) { m.stored.Body[attributesAt] |= transactionalBit },
		"another base offset": func(m *message) { m.stored.Body[0]++ },
		"beyond its record":   func(m *message) { m.offset++ },
	} {
		m := &message{stored: &stream.Record{Count: 1}}
		m.stored.Body = encodeBatch(plain, []kafkabatch.Entry{put("a", "1")})
		if change != nil {
			change(m)
		}
		if err := checkPlace(m); errors.Is(err, errMismatch) != (change != nil) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
