package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/triagemq/triagemq/testing/bench"
	"github.com/triagemq/triagemq/testing/harness"
)

// jobs measures what job types, records, searches and batches cost. Every message has a message ID
// and, unless a part says otherwise, a type. Each part starts its own clusters.
func jobs(ctx context.Context, o options) error {
	parts := map[string]func(context.Context, options) error{
		"throughput": recordsThroughput, "backlog": searchBacklog, "finished": searchFinished,
		"members": membersThroughput, "types": typesThroughput,
	}
	names := strings.Split(o.parts, ",")
	if slices.ContainsFunc(names, func(name string) bool { return parts[name] == nil }) {
		return fmt.Errorf("--parts %q: want throughput, backlog, finished, members or types, separated by commas",
			o.parts)
	}
	if o.consumers < 1 {
		return fmt.Errorf("--consumers %d: the jobs workload needs a consumer", o.consumers)
	}
	for _, name := range names {
		o.jobIDs = new(bench.JobIDs)
		err := parts[name](ctx, o)
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// searchBacklog measures how searches by ID through a backlog affect the confirm latency of another
// queue. Both queues keep records.
func searchBacklog(ctx context.Context, o options) error {
	return withCluster(ctx, o, func(ctx context.Context, c *harness.Cluster, o options) error {
		err := keepJobs(ctx, c.Nodes[0], true)
		if err != nil {
			return err
		}
		last := bench.JobID(uint64(o.messages))
		return measureSearches(ctx, c, o, func(ctx context.Context, n *harness.Node) error {
			found, err := findJob(ctx, n, last)
			if err != nil {
				return err
			}
			return found.check(1)
		})
	})
}

// keepJobs turns the records of the default virtual host on or off. Their size has no practical
// limit. It retries, because a new cluster refuses until it has raised its feature level.
func keepJobs(ctx context.Context, n *harness.Node, on bool) error {
	var keep time.Duration
	if on {
		keep = 7 * 24 * time.Hour
	}
	settings := map[string]int64{"keep_millis": keep.Milliseconds(), "max_bytes": 1 << 40}
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	return harness.Poll(ctx, func() error { return n.Send(ctx, http.MethodPut, "/api/job-records/%2F", settings) })
}

// jobRecords describes the records of the default virtual host.
type jobRecords struct{ Bytes, Events, Skipped int64 }

// readJobRecords fails if the broker has skipped events, which would make any figure too good.
func readJobRecords(ctx context.Context, n *harness.Node) (records jobRecords, err error) {
	err = downloadJSON(ctx, n, "/api/job-records/%2F", &records)
	if err == nil && records.Skipped > 0 {
		err = fmt.Errorf("the broker has skipped %d job events; --dir needs more free space", records.Skipped)
	}
	return records, err
}

// jobSearch is the result of a search by ID.
type jobSearch struct {
	id   string
	took time.Duration

	Jobs []struct{}
	Gaps []struct{ Text string }
}

func findJob(ctx context.Context, n *harness.Node, id string) (jobSearch, error) {
	s, began := jobSearch{id: id}, time.Now()
	err := downloadJSON(ctx, n, "/api/jobs/%2F?id="+id, &s)
	s.took = time.Since(began)
	return s, err
}

// check returns an error unless the search has covered everything and found want jobs.
func (s *jobSearch) check(want int) error {
	if len(s.Gaps) > 0 {
		return fmt.Errorf("the search for %s was incomplete after %v: %s", s.id, s.took, s.Gaps[0].Text)
	}
	if len(s.Jobs) != want {
		return fmt.Errorf("the search for %s found %d jobs, want %d", s.id, len(s.Jobs), want)
	}
	return nil
}

func downloadJSON(ctx context.Context, n *harness.Node, path string, answer any) error {
	var body bytes.Buffer
	err := download(ctx, n, path, &body)
	if err != nil {
		return err
	}
	err = json.Unmarshal(body.Bytes(), answer)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}
