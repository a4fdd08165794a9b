package http

import (
	"context"
	"fmt"
	"sync"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm/command"
)

// A command.Send takes up to 100 jobs for one queue, so an array can need several. The jobs of one
// queue are sent in order, and different queues at the same time. The completion job of a batch is
// sent in a later round than its members, and only if all of them were stored. Otherwise, it would
// report the end of a batch whose refused members the client has yet to repeat.

const (
	// sendBytesMax is the size from which a Send takes no further jobs.
	sendBytesMax = 4 << 20
	// concurrentSendsMax limits the queues to which one request sends at the same time.
	concurrentSendsMax = 32
)

// planRounds divides the jobs into rounds, each of which begins when the previous one has ended.
func (e *enqueueRequest) planRounds(jobs []newJob) (rounds [][]*newJob, err error) {
	completionRound := map[string]int{} // by batch: the round after that of its last member
	sealed := map[string]bool{}
	for i := range jobs {
		j := &jobs[i]
		if sealed[j.batch] {
			reason := fmt.Sprintf("a member of batch '%s' must come before the batch's completion job", j.batch)
			return nil, e.atJob(i, badRequest(reason))
		}
		round := completionRound[j.afterBatch]
		if j.afterBatch != "" {
			sealed[j.afterBatch] = true
		}
		if j.batch != "" {
			completionRound[j.batch] = max(completionRound[j.batch], round+1)
		}
		if round == len(rounds) {
			rounds = append(rounds, nil)
		}
		rounds[round] = append(rounds[round], j)
	}
	return rounds, nil
}

// send sets the outcome of every job. If it returns an error, it has sent nothing.
func (h *enqueueHandlers) send(ctx context.Context, who broker.Principal, jobs []newJob, rounds [][]*newJob) error {
	refund, err := h.broker.AdmitSends(who.VHost, len(jobs))
	if err != nil {
		return err
	}
	incomplete := map[string]bool{} // the batches that may lack a member
	for _, round := range rounds {
		byQueue := map[string][]*newJob{}
		for _, j := range round {
			if incomplete[j.afterBatch] {
				j.outcome = skipped(fmt.Sprintf("a member of batch '%s' was not stored", j.afterBatch))
				continue
			}
			byQueue[j.queue] = append(byQueue[j.queue], j)
		}
		h.sendToQueues(ctx, who, byQueue)
		for _, j := range round {
			if j.batch != "" && j.outcome.err != nil {
				incomplete[j.batch] = true
			}
		}
	}
	unsent := 0
	for i := range jobs {
		if !jobs[i].outcome.wasSent {
			unsent++
		}
	}
	if unsent > 0 {
		refund(unsent)
	}
	return nil
}

func (h *enqueueHandlers) sendToQueues(ctx context.Context, who broker.Principal, byQueue map[string][]*newJob) {
	if len(byQueue) == 1 { // The usual request needs no goroutine.
		for _, jobs := range byQueue {
			h.sendToQueue(ctx, who, jobs)
		}
		return
	}
	var senders sync.WaitGroup
	slots := make(chan struct{}, concurrentSendsMax)
	for _, jobs := range byQueue {
		slots <- struct{}{}
		senders.Go(func() {
			h.sendToQueue(ctx, who, jobs)
			<-slots
		})
	}
	senders.Wait()
}

// sendToQueue sends jobs that have the same queue. It stops when a whole Send fails. In an ordered
// queue, it also stops after a refused job, which the later ones must not overtake.
func (h *enqueueHandlers) sendToQueue(ctx context.Context, who broker.Principal, jobs []*newJob) {
	for mayContinue := true; mayContinue && len(jobs) > 0; {
		c := firstSend(jobs)
		sent := jobs[:len(c.Entries)]
		jobs = jobs[len(sent):]
		reply, err := broker.Reply{}, ctx.Err()
		if err == nil {
			reply, err = h.broker.SendAdmitted(ctx, who, c)
		}
		for i, j := range sent {
			if err != nil {
				j.outcome = failedSend(err)
			} else {
				j.outcome = j.outcomeOf(&reply.Items[i])
			}
			if err != nil || j.isOrdered && j.outcome.err != nil {
				mayContinue = false
			}
		}
	}
	for _, j := range jobs {
		j.outcome = skipped(fmt.Sprintf("an earlier job for queue '%s' failed", j.queue))
	}
}

// firstSend returns the command for as many jobs as fit into one.
func firstSend(jobs []*newJob) *command.Send {
	c, sizeBytes := &command.Send{Name: jobs[0].queue}, 0
	for _, j := range jobs[:min(len(jobs), command.SendEntriesMax)] {
		sizeBytes += len(j.entry.Copies[0].Properties) + len(j.args)
		if (sizeBytes > sendBytesMax || j.isSentAlone) && len(c.Entries) > 0 {
			break
		}
		c.Entries = append(c.Entries, j.entry)
	}
	return c
}
