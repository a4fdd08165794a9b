package fsm

import (
	"math"
	"slices"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
)

// scenarioWorker runs one job at a time. If its queue has a short timeout, it reports progress, and
// abandons a job whose report is refused.
type scenarioWorker struct {
	ref     command.Ref
	queue   *scenarioQueue
	unacked []Effect // The first is running, and the others are prefetched.
}

func (s *scenario) startWorker(q *scenarioQueue, prefetch uint16) {
	s.note("a worker consumes from %s with a prefetch limit of %d", q.name, prefetch)
	w := &scenarioWorker{ref: s.connect(), queue: q}
	s.workers = append(s.workers, w)
	c := &command.Consume{Ref: w.ref, Queue: q.name, Tag: "c", GrantMessages: math.MaxUint32, GrantBytes: math.MaxUint32}
	if !q.hasTimeout {
		c.Arguments = table("x-consumer-timeout", int64(longWaitMillis)).Append(nil)
	}
	s.mustSend(&command.SetQos{Ref: w.ref, Count: prefetch}, c)
	s.observe()
}

func (s *scenario) busyWorkers() []*scenarioWorker {
	return slices.DeleteFunc(slices.Clone(s.workers), func(w *scenarioWorker) bool { return len(w.unacked) == 0 })
}

func (s *scenario) reportProgress() {
	for _, w := range s.workers {
		s.continues(w)
	}
}

// continues reports the progress of the running job, and returns whether the worker has one.
func (s *scenario) continues(w *scenarioWorker) bool {
	for w.queue.hasTimeout && len(w.unacked) > 0 && s.broken == "" {
		report := command.Report{Ref: w.ref, Mandatory: true, Confirm: 1, Tag: w.unacked[0].Tag}
		if s.send(&command.ExtendedReport{Report: report, ReportOptions: command.ReportOptions{Running: true}}) {
			break
		}
		s.note("a progress report about %s is refused, so the worker abandons it", s.running(w))
		s.settle(w, &command.Nack{Ref: w.ref, Tag: report.Tag, Requeue: true})
	}
	return len(w.unacked) > 0
}

func (s *scenario) running(w *scenarioWorker) *scenarioMessage {
	return s.labeled(w.unacked[0].Properties)
}

// settle sends the commands that end the running job.
func (s *scenario) settle(w *scenarioWorker, commands ...command.Command) {
	w.unacked = w.unacked[1:]
	s.send(commands...)
	s.observe()
}

// finishJob ends a running job in a random way.
func (s *scenario) finishJob() {
	w := drawOne(s, s.busyWorkers()...)
	if w == nil || !s.continues(w) {
		return
	}
	m, tag := s.running(w), w.unacked[0].Tag
	switch s.random.IntN(14) {
	case 0, 1:
		s.fail(w)
	case 2:
		s.note("the worker rejects %s", m)
		m.giveUp()
		s.settle(w, &command.Nack{Ref: w.ref, Tag: tag})
	case 3:
		options := command.ReportOptions{Snoozed: true, HasRetryAfter: true, RetryAfterMillis: s.drawWaitMillis()}
		s.note("the worker snoozes %s for %d s", m, options.RetryAfterMillis/1000)
		m.dueMillis = s.nowMillis + options.RetryAfterMillis
		s.settle(w, &command.ExtendedReport{Report: command.Report{Ref: w.ref, Tag: tag}, ReportOptions: options},
			&command.Nack{Ref: w.ref, Tag: tag, Requeue: true})
	case 4:
		s.crash(w)
	case 5, 6, 7:
		s.retryWithCopy(w)
	case 8:
		s.moveToErrorQueue(w)
	case 9:
		s.note("%s publishes a follow-up job", m)
		s.publishJob(w.ref, m.job.batch)
		s.observe()
		s.succeed(w)
	default:
		s.succeed(w)
	}
}

func (s *scenario) succeed(w *scenarioWorker) {
	if !s.continues(w) {
		return
	}
	m := s.running(w)
	s.note("the worker does the work of %s, and acks it", m)
	m.job.isDone, m.isExpected = true, false
	s.settle(w, &command.Ack{Ref: w.ref, Tag: w.unacked[0].Tag})
}

func (s *scenario) fail(w *scenarioWorker) {
	m := s.running(w)
	s.note("%s fails, and the worker requeues it", m)
	m.failures++
	m.dueMillis = s.nowMillis + w.queue.backOffMillis
	s.settle(w, &command.Nack{Ref: w.ref, Tag: w.unacked[0].Tag, Requeue: true})
}

// crash counts a failure for every job of the worker, because nobody can know which one was the
// cause.
func (s *scenario) crash(w *scenarioWorker) {
	s.note("the worker that runs %s crashes", s.running(w))
	for _, e := range w.unacked {
		s.labeled(e.Properties).failures++
	}
	w.unacked = nil
	s.disconnect(w.ref)
}

// copyOfRunning returns the properties with which a framework publishes the running job again.
func (s *scenario) copyOfRunning(w *scenarioWorker, moreRetries int64) (p content.Properties, hasHeaders bool) {
	m := s.running(w)
	p, _ = content.DecodeProperties(w.unacked[0].Properties)
	retries := integerField(p.Headers, "retries") + moreRetries
	if s.oneIn(2) {
		return m.job.identity(retries), false
	}
	if m.job.isCelery {
		p.Headers = p.Headers.Without("eta").With("retries", retries)
	}
	return p, true
}

// retryWithCopy publishes a copy of the running job, and then acks or rejects the original.
func (s *scenario) retryWithCopy(w *scenarioWorker) {
	m, delivery := s.running(w), w.unacked[0]
	s.note("%s fails, and its framework retries it", m)
	retry := s.newMessage(m.job, w.queue)
	retry.isRetry = true
	p, hasHeaders := s.copyOfRunning(w, 1)
	if hasHeaders {
		retry.debounceID = textField(p.Headers, content.HeaderDebounceID)
		retry.deduplicationID = textField(p.Headers, content.HeaderDeduplication)
	}
	way := drawOne(s, "", content.HeaderRunIn, "delayed exchange", "delay queue")
	if m.job.isCelery {
		way = drawOne(s, "", "eta", "eta", "delay queue")
	}
	if !s.publish(w.ref, retry, p, delivery.Body, way) {
		s.fail(w)
		return
	}
	s.observe()
	m.isExpected = false
	if s.oneIn(4) {
		s.note("the worker rejects the original")
		s.settle(w, &command.Nack{Ref: w.ref, Tag: delivery.Tag})
	} else {
		s.note("the worker acks the original")
		s.settle(w, &command.Ack{Ref: w.ref, Tag: delivery.Tag})
	}
}

// moveToErrorQueue gives up as MassTransit and Spring do.
func (s *scenario) moveToErrorQueue(w *scenarioWorker) {
	m, delivery := s.running(w), w.unacked[0]
	p, _ := s.copyOfRunning(w, 0)
	s.note("the worker copies %s to work_error, and acks it:%s", m, describeFields(p.Headers))
	m.giveUp()
	failed := s.newMessage(m.job, w.queue)
	s.settle(w, &command.Publish{Ref: w.ref, RoutingKey: []byte("work_error"), Properties: failed.label(p), Body: delivery.Body},
		&command.Ack{Ref: w.ref, Tag: delivery.Tag})
}
