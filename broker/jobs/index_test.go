package jobs

import (
	"context"
	"errors"
	"flag"
	"math"
	"runtime"
	"testing"
	"time"

	"github.com/triagemq/triagemq/fsm/command"
)

func (r *replica) wantEveryNthJob(first, next, step int) {
	r.t.Helper()
	for i := first; i < next; i += step {
		wantJobs(r.t, r.find(jobID(i)), "q succeeded 1")
	}
	wantJobs(r.t, r.find(jobID(next-1)), "q succeeded 1")
}

func TestIndexSavesReads(t *testing.T) {
	const blocks, searches = 20, 50
	r := newReplica(t)
	for i := range blocks {
		r.runMany(i*blockEventsMin, (i+1)*blockEventsMin)
		r.updateIndex(t.Context())
	}
	r.reads = 0
	for i := range searches {
		wantJobs(t, r.find(jobID(-i-1)))
	}
	if expected := blocks * searches / 100; r.reads > 5*expected {
		t.Errorf("searches for absent IDs read %d blocks, want about %d", r.reads, expected)
	}
	r.wantEveryNthJob(0, blocks*blockEventsMin, 97)
}

func TestSearchReadsWhatTheIndexLacks(t *testing.T) {
	const jobs = 3*blockEventsMax + 10
	r := newReplica(t)
	r.runMany(0, jobs)
	r.wantEveryNthJob(0, jobs, blockEventsMax-1)
	r.index.bytesMax = 15_000 // one block
	r.updateIndex(t.Context())
	if size := r.IndexBytes(); size == 0 || size > r.index.bytesMax {
		t.Errorf("the index has %d bytes, want some, up to %d", size, r.index.bytesMax)
	}
	r.wantEveryNthJob(0, jobs, blockEventsMax/2)
}

func TestIndexFollowsTheRetention(t *testing.T) {
	const jobs = 30_000
	r := newReplica(t)
	r.apply(&command.KeepJobs{VHost: "/", JobKeeping: command.JobKeeping{ForMillis: dayMillis, Bytes: 1 << 20}})
	for first := 0; first < jobs; first += 3000 {
		r.runMany(first, first+3000)
		r.updateIndex(t.Context())
	}
	kept := int(r.state.JobStreams()[0].Messages())
	if size := r.IndexBytes(); size > 4*kept {
		t.Errorf("the index has %d bytes for %d events", size, kept)
	}
	r.wantEveryNthJob(jobs-kept, jobs, 1000)
	oldest := r.find(jobID(0))
	wantJobs(t, oldest)
	wantGaps(t, oldest, GapShortened)
	series := r.state.JobRecordSeries("/")
	for _, id := range []RecordID{{}, {series, 0}, {series, jobs}, {series, math.MaxUint64}} {
		if end, _, err := r.Message(t.Context(), asAdmin, id); !errors.Is(err, ErrNoRecord) {
			t.Errorf("Message(%v) = the job %q, %v; want ErrNoRecord", id, end.MessageID, err)
		}
	}

	r.apply(&command.ForgetJobs{VHost: "/"})
	r.updateIndex(t.Context())
	if size := r.IndexBytes(); size != 0 {
		t.Errorf("the index of deleted records has %d bytes", size)
	}
}

func TestInterruptedIndexingHidesNoPurge(t *testing.T) {
	r := newReplica(t)
	r.each(publishID("tried"), get, retry("SMTP down", 0), purge)
	r.runMany(0, blockEventsMin)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	r.updateIndex(ctx)
	wantJobs(t, r.find("tried"), "q purged 1 SMTP down")
}

var benchmarkJobs = flag.Int("jobs", 1_000_000, "the number of finished jobs in BenchmarkFind")

// BenchmarkFind searches the records of many jobs, and reports the cost of their index.
func BenchmarkFind(b *testing.B) {
	r := newReplica(b)
	r.runMany(0, *benchmarkJobs)
	heapBytes := func() float64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.GC() // This also empties the pools of buffers.
		runtime.ReadMemStats(&stats)
		return float64(stats.HeapAlloc)
	}
	before, began := heapBytes(), time.Now()
	r.updateIndex(b.Context())
	indexing, indexBytes := time.Since(began), heapBytes()-before
	for i := 0; b.Loop(); i += 7919 {
		wantJobs(b, r.find(jobID(i%*benchmarkJobs)), "q succeeded 1")
	}
	b.ReportMetric(indexing.Seconds(), "s-to-index")
	b.ReportMetric(indexBytes/1e6, "MB-of-index")
	b.ReportMetric(float64(r.state.JobStreams()[0].Bytes)/float64(*benchmarkJobs), "B/record")
}
