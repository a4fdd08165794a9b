package client

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/triagemq/triagemq/fsm/content"
)

// capabilityCheckpoints means that the broker stores or refuses the checkpoint of a progress
// report. Other brokers would ignore it.
const capabilityCheckpoints = "triagemq.checkpoints"

// CheckpointBytesMax is the size limit of a checkpoint.
const CheckpointBytesMax = 4096

var (
	// ErrCheckpointTooLarge means that a checkpoint exceeds [CheckpointBytesMax]. The job keeps its
	// previous checkpoint.
	ErrCheckpointTooLarge = fmt.Errorf("client: a checkpoint is limited to %d bytes", CheckpointBytesMax)

	// ErrShuttingDown means that the job's checkpoint is saved, and that its consumer is shutting
	// down. A handler that returns this error, or one that wraps it, snoozes the job. Another
	// worker then resumes the job at once, and no failure is counted.
	ErrShuttingDown error = &dispositionError{cause: errors.New("the worker is shutting down"), snooze: true}

	errHandlerReturned = errors.New("client: cannot save a checkpoint after the handler has returned")
	// Only the ack commits the messages, so an attempt that resumed would never publish them.
	errCheckpointAfterPublish = errors.New("client: cannot save a checkpoint after Delivery.Publish, whose messages " +
		"a resumed job would lose; call Publish after the last step")
)

// Checkpoint returns the job's latest checkpoint, from this attempt or an earlier one. It returns
// nil if there is none. Do not modify the result.
func (d *Delivery) Checkpoint() []byte { return d.checkpoint }

// SaveCheckpoint stores a value that every later attempt of the job receives. An empty value clears
// the checkpoint. Most jobs can use [Delivery.Step] instead, but a job cannot use both.
//
// SaveCheckpoint returns nil when a majority of the nodes have the value on disk. The handler
// should return any error from it:
//
//   - [ErrShuttingDown]: the value is saved, and another worker should continue.
//   - [ErrJobCanceled], or an error that matches [ErrTakenAway]: the attempt has ended.
//   - An error that wraps [ErrCheckpointTooLarge] or [ErrRefused]: the value was not saved.
//   - The cause of ctx: the value may have been saved.
//
// SaveCheckpoint is not safe for concurrent use. If a test has constructed the Delivery, it keeps
// the value in memory.
func (d *Delivery) SaveCheckpoint(ctx context.Context, value []byte) error {
	if d.steps != nil {
		return errors.New("client: a job that has steps cannot call SaveCheckpoint, because the steps use its checkpoint")
	}
	if err := d.storeCheckpoint(ctx, value); err != nil {
		return err
	}
	return d.checkShutdown()
}

// checkShutdown returns ErrShuttingDown if the delivery's consumer has begun to shut down.
func (d *Delivery) checkShutdown() error {
	if d.channel != nil && d.channel.pool.runCtx.Err() != nil {
		return ErrShuttingDown
	}
	return nil
}

// checkCheckpointSupport returns an error if the delivery cannot have a checkpoint.
func (d *Delivery) checkCheckpointSupport() error {
	switch {
	case len(d.txMessages) > 0:
		return errCheckpointAfterPublish
	case d.channel != nil && !d.channel.hasCheckpoints:
		const reason = "checkpoints need a job from a queue of TriageMQ 0.7.0 or newer, in a virtual host that has job headers"
		return &Refusal{Code: preconditionFailed, Reason: reason, kind: ErrRefused}
	}
	return nil
}

func (d *Delivery) storeCheckpoint(ctx context.Context, value []byte) error {
	if len(value) > CheckpointBytesMax {
		return fmt.Errorf("%w, but this one has %d", ErrCheckpointTooLarge, len(value))
	}
	if err := d.checkCheckpointSupport(); err != nil {
		return err
	}
	// The copy is nil if the value is empty.
	value = append([]byte(nil), value...)
	if d.channel != nil {
		if err := d.channel.sendCheckpoint(ctx, d.job, value); err != nil {
			return err
		}
	}
	d.checkpoint = value
	return nil
}

// takeCheckpoint moves the checkpoint out of the headers. If a handler forwarded the header, the
// new job would skip the steps that this one has done.
func (d *Delivery) takeCheckpoint() {
	switch value := d.Headers[content.HeaderCheckpoint].(type) {
	case string:
		d.checkpoint = []byte(value)
	case []byte:
		d.checkpoint = value
	}
	delete(d.Headers, content.HeaderCheckpoint)
}

// sendCheckpoint sends a progress report with a checkpoint, and waits until the broker has applied
// it. A consumer's channel has no confirms, so this ends with a report that names no delivery, as
// beginCheck does. The broker answers that one only after both are in the replicated log.
func (cc *consumeChannel) sendCheckpoint(ctx context.Context, j *job, value []byte) error {
	save, err := cc.jobs.beginSave(j, value, time.Now())
	if err != nil {
		return err
	}
	cc.sendReports(save.reports)
	select {
	case <-save.answered:
		return cc.jobs.endSave(j, save)
	case <-cc.ctx.Done():
		return context.Cause(cc.ctx)
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// checkpointHeader returns the header of a report. Other clients decode a string as UTF-8, so any
// other value is sent as a byte array.
func checkpointHeader(value []byte) content.Field {
	if utf8.Valid(value) {
		return content.Field{Name: content.HeaderCheckpoint, Value: string(value)}
	}
	return content.Field{Name: content.HeaderCheckpoint, Value: value}
}

// pendingSave is a checkpoint that the broker has not answered yet.
type pendingSave struct {
	reports  []progressReport
	answered <-chan struct{}
	refusals int // job.refusals when the save began
}

// beginSave returns the reports that save a checkpoint. The caller must send them.
func (r *runningJobs) beginSave(j *job, value []byte, now time.Time) (pendingSave, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.checkRunning(j); err != nil {
		return pendingSave{}, err
	}
	if j.restartTimeout != nil {
		j.restartTimeout()
	}
	reports := r.recordReports([]*job{j}, now)
	reports[0].hasCheckpoint, reports[0].checkpoint = true, value
	r.saves++
	last, answered := r.addCheck(fmt.Sprint("checkpoint-", r.saves))
	return pendingSave{reports: append(reports, last), answered: answered, refusals: j.refusals}, nil
}

// endSave returns the result of a save that the broker has answered. It cannot tell the refusal of
// the checkpoint from that of an earlier report on the job, whose reason would apply to both.
func (r *runningJobs) endSave(j *job, save pendingSave) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.checkRunning(j); err != nil {
		return err
	}
	switch {
	case j.refusals == save.refusals:
		return nil
	case strings.Contains(j.lastRefusal, textNoDelivery): // A drain does not revoke such a job.
		return errJobTakenBack
	}
	return fmt.Errorf("client: saving a checkpoint: %w", newRefusal(noRoute, j.lastRefusal))
}

// checkRunning returns an error if the job's attempt has ended. The caller must hold r.mu.
func (r *runningJobs) checkRunning(j *job) error {
	if _, running := r.jobs[j]; !running {
		return errHandlerReturned
	}
	return j.revoked
}
