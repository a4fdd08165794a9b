package fsm

import (
	"fmt"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
)

// BenchmarkLongestSchedulerEntry reports the CPU time of the slowest log entry for the work that
// keys and limits add, as the minimum over several runs.
//
//	go test ./fsm -run xxx -bench LongestSchedulerEntry -benchtime 2x
func BenchmarkLongestSchedulerEntry(b *testing.B) {
	policy := func(pairs ...any) command.Command {
		return &command.PutPolicy{VHost: "/", Name: "p", Definition: table(append(pairs, "key-from", "header:k")...).Append(nil)}
	}
	backlog := func(l *entryTimer, arguments content.Table, messages, keys int, more content.Table) {
		l.queues(1, arguments)
		l.prepare(messages, func(i int) command.Command {
			return publishWithHeaders("q0", append(more, table("k", int32(i%keys))...))
		})
	}
	lengthLimit := &command.PutPolicy{VHost: "/", Name: "p", Definition: table("max-length", int32(5)).Append(nil)}
	differentQueues := func(l *entryTimer, n int, arguments content.Table) {
		for i := range n {
			l.driver.apply(&command.DeclareQueue{Ref: driverChannel, Name: fmt.Sprint("q", i), Arguments: arguments.With(argMessageTTL, int32(1000+i)).Append(nil)})
		}
	}
	var rules, manyHeaders content.Table
	for i := range keyRulesMax {
		rules = append(rules, content.Field{Name: fmt.Sprint("tenant-", i), Value: table("weight", int32(2))})
	}
	for i := range 900 {
		manyHeaders = append(manyHeaders, content.Field{Name: fmt.Sprint(i), Value: true})
	}
	for _, c := range []struct {
		name string
		run  func(l *entryTimer)
	}{
		{"keys for 1,000,000 messages", func(l *entryTimer) {
			backlog(l, nil, 1_000_000, 100_000, nil)
			l.apply(policy())
		}},
		{"keys for messages with 900 headers", func(l *entryTimer) {
			backlog(l, nil, 5000, 5000, manyHeaders)
			l.apply(policy())
		}},
		{"keys for 50,000 queues", func(l *entryTimer) {
			l.queues(50_000, nil)
			l.apply(policy())
		}},
		{"1,000 rules for 50,000 queues", func(l *entryTimer) {
			l.queues(50_000, nil)
			l.apply(policy("key-rules", rules))
		}},
		{"a length limit for 50,000 queues, for comparison", func(l *entryTimer) {
			l.queues(50_000, nil)
			l.apply(lengthLimit)
		}},
		{"keys for 50,000 queues with different arguments", func(l *entryTimer) {
			differentQueues(l, 50_000, nil)
			l.apply(policy())
		}},
		{"a length limit for 50,000 queues with different arguments, for comparison", func(l *entryTimer) {
			differentQueues(l, 50_000, nil)
			l.apply(lengthLimit)
		}},
		{"a policy for 1,000 queues that were each declared with 1,000 rules", func(l *entryTimer) {
			differentQueues(l, 1000, byKey("x-key-rules", rules))
			l.apply(lengthLimit)
		}},
		{"new limits for 500,000 keys", func(l *entryTimer) {
			backlog(l, byKey(), 500_000, 500_000, nil)
			l.apply(policy("key-concurrency", int32(1)))
		}},
		{"100,000 keys wake at once", func(l *entryTimer) {
			backlog(l, byKey("x-key-rate", "1/s"), 200_000, 100_000, nil)
			l.driver.apply(consumeAll("q0"))
			l.nowMillis += 1000
		}},
		{"a purge of 500,000 keys", func(l *entryTimer) {
			backlog(l, byKey(), 500_000, 500_000, nil)
			l.apply(&command.PurgeQueue{Ref: driverChannel, Name: "q0"})
		}},
		{"a fanout that replaces messages in 1,000 queues", func(l *entryTimer) {
			l.queues(1000, byKey("x-key-max-length", int32(1)))
			l.fanout(1000)
			l.apply(slices.Repeat([]command.Command{toFanout(0)}, 200)...)
		}},
	} {
		b.Run(c.name, func(b *testing.B) {
			runtime.LockOSThread() // threadTime measures one thread
			defer runtime.UnlockOSThread()
			shortest := time.Duration(never)
			for b.Loop() {
				l := &entryTimer{driver: newDriver(b)}
				l.applyItems(command.AppendFeatureLevel(nil, feature.Level5))
				l.state.options.Sink = &workSink{t: b}
				c.run(l)
				l.tickAll()
				shortest = min(shortest, l.took)
				l.state.Discard()
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(float64(shortest.Microseconds())/1000, "ms-longest-entry")
		})
	}
}
