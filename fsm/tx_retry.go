package fsm

import (
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/store"
)

// A transaction may acknowledge a job before it publishes the job's retry. The retry is recognized
// only while the job is running (see job_retry.go), so that ack or nack is executed last.

// retriedJobs holds back the settlements of the jobs of which a transaction publishes a copy.
type retriedJobs struct {
	tags    map[uint64]bool
	waiting []settleRequest
}

// findRetriedJobs returns the deliveries of a channel of which the commands publish a copy.
func findRetriedJobs(s *State, ch *channel, commands []byte) (retried retriedJobs) {
	vhost := ch.session.vhost.name
	if s.diverged || !s.running.HasWatched(vhost) {
		return retried
	}
	retried.tags = map[uint64]bool{}
	for rest := commands; len(rest) > 0; {
		kind, ref, payload, after, err := command.DecodeHead(rest)
		s.checkDecoded(err)
		rest = after
		if kind != command.KindPublish {
			continue
		}
		var c scannedPublish
		s.checkDecoded(c.Decode(ref, payload))
		s.env.Work += workRetry
		id, isTask, _ := copyIDOf(c.Properties)
		for _, e := range s.running.Watched(vhost, id) {
			info := s.store.Info(e)
			isCopy := isDeclaredRetry(s.env.Level, c.found.Headers) || !isTask && hasBody(s, &info, c.Body)
			if isCopy && info.Hold.Channel == ch.serial {
				retried.tags[info.Hold.Tag] = true
			}
		}
	}
	return retried
}

// settle executes an ack or a nack of the transaction, or holds it back.
func (r *retriedJobs) settle(s *State, ch *channel, req *settleRequest) {
	if req.multiple { // It would settle the waiting ones in its own way.
		r.flush(s, ch)
	} else if r.tags[req.tag] {
		r.waiting = append(r.waiting, *req)
		releaseUniqueKey(s, ch, req)
		return
	}
	s.settleTags(ch, req)
}

// releaseUniqueKey frees the key of a job that a waiting settlement will remove. The job's copy
// would otherwise be dropped as its duplicate.
func releaseUniqueKey(s *State, ch *channel, req *settleRequest) {
	e, stale, ok := ch.unacked.Get(req.tag)
	if !ok || stale {
		return
	}
	info := s.store.Info(e)
	gen, end := s.generations[info.Queue], req.settlement
	if gen.queue != nil {
		// A job that reported a snooze stays in its queue, even after its last attempt. The work of
		// finding the report is charged later, when the ack or nack is executed.
		report, _ := s.findReport(gen.queue, e, &info, nil)
		end = end.withReport(report)
	}
	next, _ := gen.dispositionOf(&info, &end, s.store.Note(e, store.Snoozes))
	if next == dispositionRemove || next == dispositionDeadLetter {
		s.unique.Forget(info.ID)
	}
}

func (r *retriedJobs) flush(s *State, ch *channel) {
	for i := range r.waiting {
		s.settleTags(ch, &r.waiting[i])
	}
	r.waiting = nil
}
