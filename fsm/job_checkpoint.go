package fsm

import (
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/attachment"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/store"
)

// A progress report can store a checkpoint, which every later delivery of its job carries. A worker
// relies on it, so a checkpoint is never cut or evicted. One that cannot be stored is refused. Only
// a report that names a current delivery gets here, so an attempt that has ended cannot overwrite
// the checkpoint of its successor.

// JobCheckpoint is the checkpoint of a job. Its Value is empty if the job has none.
type JobCheckpoint = attachment.Value

// checkpointLimit limits the estimated memory of checkpoints, with or without a quota.
func checkpointLimit() kernel.SharedLimit {
	return kernel.SharedLimit{Cluster: 64 << 20, VHost: 32 << 20}
}

// CheckCheckpoint returns the reason why a report cannot have a checkpoint of the given size at a
// feature level, or "" if it can. A front end must not submit such a report.
func CheckCheckpoint(level uint32, r *command.Reported, o command.ReportOptions, sizeBytes int) string {
	if refused := checkCheckpoint(level, r, o, sizeBytes); refused != nil {
		return refused.Text
	}
	return ""
}

func checkCheckpoint(level uint32, r *command.Reported, o command.ReportOptions, sizeBytes int) *refusal {
	const name = content.HeaderCheckpoint
	switch {
	case level < feature.Checkpoints:
		return refuse(NotYet, "%s", feature.NotYet(name, feature.Checkpoints, level))
	case !o.Running:
		return refuse(PreconditionFailed, "%s is allowed only in a progress report; set %s to true", name, command.HeaderJobRunning)
	case r.JobID != "":
		return refuse(PreconditionFailed, "a report with %s must name its job by the delivery tag or the receipt handle, "+
			"and not by an ID", name)
	case sizeBytes > command.CheckpointBytesMax:
		return refuse(PreconditionFailed, "%s has %d bytes, and the limit is %d", name, sizeBytes, command.CheckpointBytesMax)
	}
	return nil
}

// applyProgress applies a progress report about an unacked message. A report whose checkpoint does
// not fit still renews its job. A canceled job has no later attempt, so it needs no checkpoint.
func applyProgress(s *State, q *queue, e store.Entry, text string, x *command.ReportExtras) *refusal {
	r := renewJob(s, q, e, text)
	if r != nil || !x.HasCheckpoint {
		return r
	}
	return storeCheckpoint(s, q, e, JobCheckpoint{Value: x.Checkpoint, Binary: x.IsBinary})
}

// storeCheckpoint replaces the checkpoint of a message, or removes it if the value is empty.
func storeCheckpoint(s *State, q *queue, e store.Entry, value JobCheckpoint) *refusal {
	v, number := q.vhost, attachmentNumber(s, e, attachment.Checkpoint)
	table, growthBytes := &v.attachments[attachment.Checkpoint], value.MemoryBytes()
	if table.References(number) == 1 {
		growthBytes -= table.Get(number).MemoryBytes()
	}
	if r := checkCheckpointRoom(s, v, growthBytes); r != nil {
		return r
	}
	attach(s, s.generationOf(q, e), e, attachment.Checkpoint, value)
	return nil
}

func checkCheckpointRoom(s *State, v *vhost, growthBytes int) *refusal {
	if growthBytes <= 0 {
		return nil
	}
	limit := checkpointLimit()
	if growthBytes > attachmentRoom(s, v, attachment.Checkpoint, limit) {
		return refuse(ResourceError, "there is no room for the checkpoint; checkpoints may take %d MiB in a virtual host "+
			"and %d MiB in the cluster, including those of dead letters", limit.VHost>>20, limit.Cluster>>20)
	}
	return v.meter.Check(kernel.Checkpoints, growthBytes)
}

// checkpointOf returns the checkpoint of a message in a virtual host.
func checkpointOf(s *State, v *vhost, e store.Entry) JobCheckpoint {
	return v.attachments[attachment.Checkpoint].Get(attachmentNumber(s, e, attachment.Checkpoint))
}

// Checkpoint returns the checkpoint of the message's job.
func (m *MessageView) Checkpoint() JobCheckpoint { return checkpointOf(m.state, m.vhost, m.Entry) }

func (v *vhost) checkpointBytes() int { return v.attachments[attachment.Checkpoint].MemoryBytes() }

// meterCheckpoints updates the meter after the attachments of the virtual host have changed.
func (v *vhost) meterCheckpoints() { v.meter.Usage[kernel.Checkpoints] = int64(v.checkpointBytes()) }
