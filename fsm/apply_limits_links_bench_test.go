package fsm

import (
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/batch"
	"github.com/triagemq/triagemq/fsm/internal/jobkey"
)

// This file has the cases of longestEntries for batches and debounced jobs.

const linkWaitMillis = 1000

// linkQueues declares q0 for members, q1 for completion jobs and q2 for debounced jobs.
func (l *entryTimer) linkQueues() {
	l.applyItems(command.AppendFeatureLevel(nil, feature.Level6))
	l.queues(3, nil)
	definition := table(arguments.PolicyDebounce, int32(linkWaitMillis)).Append(nil)
	l.driver.apply(&command.PutPolicy{VHost: "/", Name: "debounce", Pattern: "^q2$", Definition: definition})
}

func numberedMember(i int) command.Command {
	return publishWithHeaders("q0", table(content.HeaderBatch, fmt.Sprint("batch-", i)))
}

func numberedCompletionJob(i int) command.Command {
	return publishWithHeaders("q1", table(content.HeaderAfterBatch, fmt.Sprint("batch-", i), content.HeaderBatchTimeout, int32(linkWaitMillis)))
}

func numberedDebouncedJob(i int) command.Command {
	return publishWithHeaders("q2", table(content.HeaderDebounceID, int32(i)))
}

// sealedBatches creates n batches that wait for one member each.
func (l *entryTimer) sealedBatches(n int) {
	l.linkQueues()
	l.prepare(n, numberedMember)
	l.prepare(n, numberedCompletionJob)
}

// mostLinks creates as many batches and debounced jobs as a virtual host may have.
func (l *entryTimer) mostLinks() {
	l.sealedBatches(batch.PerVHostMax)
	l.prepare(jobkey.PerVHostMax, numberedDebouncedJob)
}

// requireReadyCount finishes the work that is due, and fails unless a queue then has n messages.
func (l *entryTimer) requireReadyCount(name string, n int) {
	l.tickAll()
	if ready := l.queue(name).Ready; ready != n {
		l.t.Fatalf("queue %s has %d ready messages, want %d", name, ready, n)
	}
}

func (l *entryTimer) completeManyBatches() {
	l.sealedBatches(10_000)
	l.consumers(1)
	l.apply(ackAll())
	l.requireReadyCount("q1", 10_000)
}

func (l *entryTimer) completeLargeJobs() {
	const jobs = 16
	body := make([]byte, 16<<20)
	l.linkQueues()
	l.prepare(jobs, numberedMember)
	for i := range jobs {
		job := numberedCompletionJob(i).(*command.Publish)
		job.Body = body
		l.driver.apply(job)
	}
	l.consumers(1)
	l.apply(ackAll())
	l.requireReadyCount("q1", jobs)
}

func (l *entryTimer) timeOutAndForgetBatches() {
	l.sealedBatches(batch.PerVHostMax)
	l.nowMillis += linkWaitMillis
	l.requireReadyCount("q1", batch.PerVHostMax)
	l.nowMillis += batch.KeepMillis
	l.tickAll()
}

func (l *entryTimer) endManyQuietPeriods() {
	l.linkQueues()
	l.prepare(jobkey.PerVHostMax, numberedDebouncedJob)
	l.nowMillis += linkWaitMillis
	l.requireReadyCount("q2", jobkey.PerVHostMax)
}

func (l *entryTimer) purgeManyMembers() {
	l.sealedBatches(10_000)
	l.prepare(990_000, func(i int) command.Command { return numberedMember(i % 10_000) })
	l.apply(&command.PurgeQueue{Ref: driverChannel, Name: "q0"})
	l.requireReadyCount("q1", 10_000)
}

func (l *entryTimer) publishCompleteBatches() {
	l.linkQueues()
	l.fill(numberedCompletionJob)
	l.requireReady("q1")
}

func (l *entryTimer) replaceManyJobs() {
	l.linkQueues()
	l.prepare(jobkey.PerVHostMax, numberedDebouncedJob)
	l.fill(func(i int) command.Command { return numberedDebouncedJob(i * 7919 % jobkey.PerVHostMax) })
}

func (l *entryTimer) deleteVHostWithLinks() {
	l.mostLinks()
	l.apply(&command.DeleteVHost{Name: "/"})
	l.tickAll()
}

// BenchmarkFreezeWithLinks reports the CPU time for which Freeze blocks Apply, as the minimum over
// several runs.
func BenchmarkFreezeWithLinks(b *testing.B) {
	for _, c := range []struct {
		name string
		job  func(i int) command.Command
	}{{"batches", numberedMember}, {"debounced jobs", numberedDebouncedJob}} {
		b.Run("100,000 "+c.name, func(b *testing.B) {
			runtime.LockOSThread() // threadTime measures one thread
			defer runtime.UnlockOSThread()
			l := &entryTimer{driver: newDriver(b)}
			l.linkQueues()
			l.prepare(100_000, c.job)
			shortest := time.Duration(never)
			for b.Loop() {
				start := threadTime()
				sn := l.state.Freeze()
				shortest = min(shortest, threadTime()-start)
				l.state.Thaw(sn)
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(float64(shortest.Microseconds())/1000, "ms-freeze")
		})
	}
}
