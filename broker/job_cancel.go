package broker

import (
	"context"
	"fmt"
	"time"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/job"
	"github.com/triagemq/triagemq/fsm/store"
)

// A command that names a job by one of its IDs starts with a search of this node's replica. The log
// gets only the places of the jobs that were found. docs/design/jobs.md has the reasons.

// CanceledJob is a job that CancelJobs has canceled.
type CanceledJob struct {
	Queue   string
	Place   store.ID
	Running bool // it stays until its delivery ends
}

// CanceledJobsMax limits Cancellation.Jobs.
const CanceledJobsMax = 100

// Cancellation is the result of CancelJobs.
type Cancellation struct {
	Count int
	Jobs  []CanceledJob // the first ones
}

// CancelJobs cancels the waiting and running jobs that have an ID. If queue is not empty, it
// cancels only those that are in that queue or are waiting to enter it. Once it has returned nil,
// none of the jobs is delivered again. It fails with the code NotFound if there is no such job.
//
// The search takes longer the more messages it has to pass. The errors are those of Request, but
// some jobs may have been canceled before any of them. Repeating the call does no harm.
func (n *Node) CancelJobs(ctx context.Context, who Principal, queue, id string) (Cancellation, error) {
	c := canceler{node: n, search: fsm.JobSearch{Who: who, Queue: queue, ID: id}, marked: map[store.ID]bool{}}
	err := n.prepareSearch(ctx, &c.search, "canceling a job")
	if err == nil {
		err = c.run(ctx)
	}
	switch {
	case err != nil:
	case c.search.Skipped != "" && c.Count > 0:
		err = &Refusal{Code: fsm.PreconditionFailed, Text: c.search.Skipped + "; the other jobs with its ID were canceled"}
	case c.search.Skipped != "":
		err = &Refusal{Code: fsm.PreconditionFailed, Text: c.search.Skipped}
	case c.Count == 0:
		err = &Refusal{Code: fsm.NotFound, Text: fmt.Sprintf("no job with the ID '%s' is waiting or running", c.search.ID)}
	}
	return c.Cancellation, err
}

// canceler is the state of one call of CancelJobs or CancelBatch.
type canceler struct {
	Cancellation
	node   *Node
	search fsm.JobSearch
	// marked has the running jobs that were canceled, because a search by ID may find them again.
	// It is nil for a batch, which can have a million of them.
	marked map[store.ID]bool
	missed bool // a job left its queue between the search and the command
	// awaited has the batches whose completion jobs were canceled.
	awaited []fsm.ObjectName
}

// searchesMax limits how often a cancellation follows jobs that have left their queues. Without it,
// a steady flow of jobs that share an ID would keep it running.
const searchesMax = 20

// run searches and cancels until no job has escaped between a search and its command.
func (c *canceler) run(ctx context.Context) error {
	for range searchesMax {
		c.missed = false
		for done := false; !done; {
			found, isLast, err := c.node.searchJobs(ctx, &c.search)
			if err == nil {
				err = c.cancelAll(ctx, found)
			}
			if err != nil {
				return err
			}
			done = isLast
		}
		if !c.missed {
			return nil
		}
		c.search.Continue()
	}
	return fmt.Errorf("%w: the jobs keep leaving their queues", ErrOutcomeUnknown)
}

// cancelAll submits one command for each run of jobs that have the same queue.
func (c *canceler) cancelAll(ctx context.Context, found []fsm.FoundJob) error {
	for len(found) > 0 {
		first, count := found[0], 1
		for count < len(found) && found[count].Queue == first.Queue && found[count].BoundFor == first.BoundFor {
			count++
		}
		reply, err := c.node.Request(ctx, c.search.Who, func(ref command.Ref, request uint64) command.Command {
			return &command.CancelJobs{FoundJobs: foundJobs(ref, request, found[:count]), BoundFor: first.BoundFor}
		})
		if err != nil {
			return err
		}
		for i, outcome := range reply.Body {
			c.record(found[i], command.CancelOutcome(outcome))
		}
		found = found[count:]
	}
	return nil
}

func (c *canceler) record(found fsm.FoundJob, outcome command.CancelOutcome) {
	place := store.ID{Index: found.Place.Index, Ordinal: found.Place.Ordinal}
	switch {
	case c.marked[place]:
		return
	case outcome == command.CancelMissed:
		c.missed = true
		return
	case outcome == command.CancelMarked && c.marked != nil:
		c.marked[place] = true
	}
	c.Count++
	if found.Awaits.Serial != 0 {
		c.awaited = append(c.awaited, found.Awaits)
	}
	if len(c.Jobs) < CanceledJobsMax {
		c.Jobs = append(c.Jobs, CanceledJob{Queue: found.Queue, Place: place, Running: outcome == command.CancelMarked})
	}
}

// ReportProgress renews the running job of a queue that has an ID, and stores its progress. It
// fails with the code Conflict if the job has been canceled, and with NotFound if it is not
// running. Its other errors are those of Request.
func (n *Node) ReportProgress(ctx context.Context, who Principal, queue, id, progress string) error {
	if queue == "" {
		return &Refusal{Code: fsm.PreconditionFailed, Text: "a progress report with a job ID must name the job's queue"}
	}
	search := fsm.JobSearch{Who: who, Queue: queue, ID: id, OnlyRunning: true}
	err := n.prepareSearch(ctx, &search, "a progress report")
	var found []fsm.FoundJob
	for done := false; err == nil && !done && len(found) < command.PlacesMax; {
		var more []fsm.FoundJob
		more, done, err = n.searchJobs(ctx, &search)
		found = append(found, more...)
	}
	if err != nil {
		return err
	}
	_, err = n.Request(ctx, who, func(ref command.Ref, request uint64) command.Command {
		c := &command.RenewJobs{FoundJobs: foundJobs(ref, request, found[:min(len(found), command.PlacesMax)]), Progress: progress}
		c.Queue = search.Queue // The state machine also refuses a report that has found no job.
		return c
	})
	return err
}

// prepareSearch checks a search, and waits until this node has every job that a client has seen.
func (n *Node) prepareSearch(ctx context.Context, search *fsm.JobSearch, action string) error {
	if needed, level := command.KindCancelJobs.Level(), n.FeatureLevel(); level < needed {
		return &Refusal{Code: fsm.NotYet, Text: feature.NotYet(action, needed, level)}
	}
	if search.ID == "" {
		return &Refusal{Code: fsm.PreconditionFailed, Text: "the ID of the job is missing"}
	}
	search.ID = string(job.CutName([]byte(search.ID)))
	return n.ReadBarrier(ctx)
}

// searchJobs takes one step of a search. It takes turns with the other walks.
func (n *Node) searchJobs(ctx context.Context, search *fsm.JobSearch) (found []fsm.FoundJob, done bool, err error) {
	select {
	case <-ctx.Done():
		return nil, false, ctx.Err()
	case n.walker.slot <- struct{}{}:
	}
	defer func() { <-n.walker.slot }()
	var refusal Refusal
	for step := 0; step < walkChunksPerSlice && !done && len(found) == 0; step++ {
		n.replica.view(func(s *fsm.State) { found, done, refusal.Code, refusal.Text = s.SearchJobs(search) })
	}
	if refusal.Code != fsm.OK {
		return nil, true, &refusal
	}
	if !done {
		time.Sleep(walkPause)
	}
	return found, done, nil
}

func foundJobs(ref command.Ref, request uint64, found []fsm.FoundJob) command.FoundJobs {
	c := command.FoundJobs{Ref: ref, Request: request}
	for _, one := range found {
		c.Queue, c.Places = one.Queue, command.AppendPlace(c.Places, one.Place)
	}
	return c
}
