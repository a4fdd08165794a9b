package feed

import (
	"context"
	"errors"
	"time"

	"github.com/triagemq/triagemq/broker/cursor"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/stream"
)

const (
	// readTimeout limits the wait for memory or for a repair, during which no other feed of the
	// virtual host runs.
	readTimeout = 2 * time.Second
	// aheadSteps is how many steps' worth of jobs one read builds from a Kafka batch. Building
	// ahead saves work, because each read must decompress the whole batch.
	aheadSteps = 32
	// jobOverheadBytes stands for the memory and the work that even an empty job takes.
	jobOverheadBytes = 256
)

// read builds the jobs for the next records, and sets readTo. If it can neither build a job nor
// skip a record, it sets c.invalid or returns an error.
func (c *stepper) read(ctx context.Context, u *turn, wanted size) error {
	p, t := &c.partition, u.tenant
	c.readTo, c.isVacant = p.Offset, false
	from := p.Stored
	from.Offset = p.Offset
	reader := cursor.At(t.node.ReadStream, p.Stream, from, cursor.Options{})
	defer reader.Release()
	reader.StopAt(p.Limit)
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()

	ahead := size{min(aheadSteps*wanted.jobs, roundJobsMax), min(roundBytesMax, (t.keptBytesMax-t.jobBytes)/2)}
	var built size
	hasLoss := false
	for built.isBelow(wanted) || reader.ExpandedBytes() > 0 && built.isBelow(ahead) {
		before := reader.ExpandedBytes()
		e, err := reader.Next(ctx)
		if err != nil {
			u.readBytes = turnReadBytesMax // End the turn, because the read may have been slow.
		}
		if e == nil {
			return err
		}
		// A turn that is over its limit still uses the batch that is open.
		openedBytes := reader.ExpandedBytes() - before
		isLast := (openedBytes > 0 || e.Gap == cursor.Aborted) && u.readBytes >= turnReadBytesMax
		u.readBytes += openedBytes
		switch {
		case e.Gap.IsLoss() && c.isVacant, e.Gap.IsVacant() && hasLoss:
			return nil // A step has one reason for all its offsets without a job.
		case e.Gap != cursor.NoGap:
			hasLoss, c.isVacant = hasLoss || e.Gap.IsLoss(), c.isVacant || e.Gap.IsVacant()
			u.readBytes += len(e.Body) + jobOverheadBytes
		case !c.addJob(&e.Record):
			return nil
		default:
			sizeBytes := jobBytes(&c.jobs[len(c.jobs)-1])
			built = size{built.jobs + 1, built.bytes + sizeBytes}
			u.readBytes += sizeBytes + jobOverheadBytes
		}
		c.readTo = e.End
		if isLast {
			break
		}
	}
	return nil
}

// addJob builds the job for a record, and reports whether the record can become one.
func (c *stepper) addJob(record *stream.Record) bool {
	job, err := makeJob(&c.feed.view, &c.partition, record, &c.feed.tenant.loops, c.feed.plainHeaders)
	if err != nil {
		if record.Offset == c.partition.Stored.Offset {
			c.invalid = holdFor(err)
		}
		return false
	}
	c.jobs = append(c.jobs, job)
	return true
}

func (s size) isBelow(limit size) bool { return s.jobs < limit.jobs && s.bytes < limit.bytes }

// holdFor returns the hold for an error of makeJob.
func holdFor(err error) fsm.FeedHold {
	if errors.Is(err, errReturned) {
		return fsm.FeedHold{Cause: fsm.FeedLoop, Reason: fsm.FeedReasonReturned}
	}
	return fsm.FeedHold{Cause: fsm.FeedInvalid, Reason: err.Error()}
}

func jobBytes(job *command.FeedJob) int { return len(job.Properties) + len(job.Body) }

func bytesOf(jobs []command.FeedJob) (total int) {
	for i := range jobs {
		total += jobBytes(&jobs[i])
	}
	return total
}
