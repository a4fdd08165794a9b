package workload

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"net/http"
	"strconv"
	"sync"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// searchesPerNode is the number of jobs that are searched for on each node.
const searchesPerNode = 20

// Drain implements Workload. Once the queue is empty, it reads all events on every node, and
// searches for a sample of the jobs.
func (w *recordsWorkload) Drain(ctx context.Context) error {
	err := w.messageWorkload.Drain(ctx)
	if err != nil {
		return err
	}
	errs := make([]error, len(w.Nodes))
	var all sync.WaitGroup
	for i, n := range Active(w.Nodes) {
		x := &recordExport{recordsWorkload: w, observer: w.Recorder.Process(w.Name, n.Name), next: w.start}
		x.sample = w.drawSample(w.random(-1 - i))
		all.Go(func() {
			errs[i] = w.retryOn(ctx, []Node{n}, func(c *operatorConn) error { return x.run(ctx, c) })
		})
	}
	all.Wait()
	return errors.Join(errs...)
}

// drawSample returns random IDs of jobs, and one that no job has.
func (w *recordsWorkload) drawSample(r *rand.Rand) []uint64 {
	unused := w.ids.Load() + 1
	sample := []uint64{unused}
	for len(sample) < searchesPerNode {
		sample = append(sample, 1+r.Uint64N(unused))
	}
	return sample
}

// recordExport copies the records of one node to the history. After an error, it continues where it
// has stopped.
type recordExport struct {
	*recordsWorkload
	observer *history.Process
	next     recordID
	sample   []uint64 // the IDs that are still to be searched for
}

func (x *recordExport) run(ctx context.Context, c *operatorConn) error {
	var skipped int64
	err := c.linearizable(func() (err error) {
		err = x.awaitNoJobs(ctx, c)
		if err != nil {
			return err
		}
		err = x.copyEvents(ctx, c)
		if err != nil {
			return err
		}
		skipped, err = c.skippedJobEvents(ctx)
		return err
	})
	for err == nil && len(x.sample) > 0 {
		err = x.searchNext(ctx, c)
	}
	if err == nil {
		x.observer.Saw("exported", history.Value{Offset: x.next.offset, Count: skipped - x.skippedBefore})
	}
	return err
}

// awaitNoJobs waits until the node lists no message in the queue. Unlike the counts over AMQP, the
// list includes the jobs that wait for a retry.
func (x *recordExport) awaitNoJobs(ctx context.Context, c *operatorConn) error {
	return poll(ctx, func() (bool, error) {
		var page struct{ Messages []struct{} }
		err := c.callWithTimeout(ctx, http.MethodGet, c.messagesPath(x.Name)+"?limit=1", "", &page)
		return len(page.Messages) == 0, err
	})
}

func (x *recordExport) copyEvents(ctx context.Context, c *operatorConn) error {
	for more := true; more; {
		page, err := c.jobEvents(ctx, x.next)
		if err != nil {
			return err
		}
		for _, text := range page.Events {
			err = errors.Join(err, x.copyEvent(text))
		}
		if err != nil {
			return err
		}
		x.next, more = page.Next, page.More
	}
	return nil
}

// copyEvent records an event if it belongs to the workload's queue. The checksum covers the fields
// that the history leaves out, such as the time and the worker.
func (x *recordExport) copyEvent(text json.RawMessage) error {
	var e struct {
		history.JobEvent
		Record    recordID
		Queue     string
		MessageID string `json:"message_id"`
	}
	err := json.Unmarshal(text, &e)
	if err != nil || e.Queue != x.Name {
		return err
	}
	id, _ := strconv.ParseUint(e.MessageID, 10, 64) // No job has the ID 0.
	checksum := fmt.Sprintf("%08x", crc32.ChecksumIEEE(text))
	x.observer.Saw("record", history.Value{ID: id, Offset: e.Record.offset, JobEvent: &e.JobEvent, Checksum: checksum})
	return nil
}

// searchNext searches for the first job of the sample. It ignores the jobs of other workloads and
// of earlier runs that have the same ID.
func (x *recordExport) searchNext(ctx context.Context, c *operatorConn) error {
	v := history.Value{ID: x.sample[0], Search: &history.Search{}}
	var result searchResult
	err := c.linearizable(func() error {
		return c.callWithTimeout(ctx, http.MethodGet, fmt.Sprintf("jobs/%s?id=%d", c.vhost, v.ID), "", &result)
	})
	if err != nil {
		return err
	}
	for _, gap := range result.Gaps {
		if gap.Code == "records_unfinished" || gap.Code == "damaged" {
			return fmt.Errorf("the search for job %d on %s is incomplete: %s", v.ID, c.node, gap.Text)
		}
	}
	for _, j := range result.Jobs {
		isEarlier := j.Record.isBefore(x.start) || j.State == "purged"
		if j.Queue == x.Name && !isEarlier {
			v.Search.Jobs = append(v.Search.Jobs, j.found())
		}
	}
	x.observer.Saw("search", v)
	x.sample = x.sample[1:]
	return nil
}
