package fsm

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
)

// drawBatch returns a batch that has not been sealed, or nil.
func (s *scenario) drawBatch() *scenarioBatch {
	b := drawOne(s, s.batches[0], s.batches[0], s.batches[1], s.batches[1], s.batches[2], nil)
	if b == nil || b.completion != nil {
		return nil
	}
	return b
}

func (s *scenario) drawWaitMillis() int64 { return drawOne[int64](s, 15_000, 90_000, 300_000) }

// newJob returns the first message of a job, with the properties that identify the job.
func (s *scenario) newJob(q *scenarioQueue, b *scenarioBatch) (*scenarioMessage, content.Properties) {
	j := &scenarioJob{id: fmt.Sprint("job", len(s.jobs)+1), batch: b, isCelery: s.oneIn(2)}
	s.jobs = append(s.jobs, j)
	p := j.identity(0)
	if b != nil {
		p.Headers = p.Headers.With(content.HeaderBatch, b.name)
	}
	return s.newMessage(j, q), p
}

func (s *scenario) newMessage(j *scenarioJob, q *scenarioQueue) *scenarioMessage {
	m := &scenarioMessage{job: j, number: len(s.published), queue: q, firstQueue: q, limitMillis: never}
	m.publishedMillis, m.arrivalMillis = s.nowMillis, s.nowMillis
	m.makeDue(s.nowMillis)
	s.published = append(s.published, m)
	return m
}

// identity returns the properties that the job's framework gives it.
func (j *scenarioJob) identity(retries int64) content.Properties {
	if j.isCelery {
		headers := table("task", "render", "id", j.id, "retries", retries)
		return content.Properties{Has: content.HasHeaders | content.HasCorrelationID, CorrelationID: j.id, Headers: headers}
	}
	return content.Properties{Has: content.HasHeaders | content.HasMessageID, MessageID: j.id}
}

// publishJob publishes a new job with random headers. b may be nil.
func (s *scenario) publishJob(ref command.Ref, b *scenarioBatch) {
	m, p := s.newJob(drawOne(s, s.queues[0], s.queues[0], s.queues[1]), b)
	m.debounceID = drawRarely(s, 3, "draft")
	m.deduplicationID = drawRarely(s, 3, "unique1", "unique2")
	p.Headers = append(p.Headers, withoutZeros(content.HeaderDebounceID, m.debounceID,
		content.HeaderDeduplication, m.deduplicationID, "customer", drawRarely(s, 2, "ann"))...)
	if s.oneIn(10) {
		p.Has |= content.HasExpiration
		p.Expiration = "120000"
	}
	ways := []string{content.HeaderRunIn, content.HeaderRunAt, "eta", "SQS", "delayed exchange"}
	s.publish(ref, m, p, []byte(m.job.id), drawRarely(s, 2, ways...))
}

// seal publishes the completion job of a batch, which may be a member of an earlier batch.
func (s *scenario) seal(b *scenarioBatch) {
	if b == nil || b.completion != nil {
		return
	}
	outer := drawRarely(s, 2, s.batches[:slices.Index(s.batches, b)]...)
	if outer != nil && outer.completion != nil {
		outer = nil
	}
	m, p := s.newJob(s.queues[1], outer)
	m.awaited = b
	p.Headers = p.Headers.With(content.HeaderAfterBatch, b.name)
	if s.publish(driverChannel, m, p, []byte(m.job.id), drawRarely(s, 5, content.HeaderRunIn)) {
		b.completion = m.job
	}
	s.observe()
}

// publish publishes a message that waits in the given way, if any. It reports whether the broker
// has confirmed the message.
func (s *scenario) publish(ref command.Ref, m *scenarioMessage, p content.Properties, body []byte, way string) bool {
	waitMillis := s.drawWaitMillis()
	dueMillis := s.nowMillis + waitMillis
	exchange, key := drawOne(s, "", "jobs"), m.queue.name
	if way == "delayed exchange" && m.queue.expiresMillis != 0 {
		way = "" // As in RabbitMQ, a message that has not been routed yet keeps no queue alive.
	}
	switch way {
	case "":
		dueMillis = s.nowMillis
	case content.HeaderRunIn:
		p.Headers = p.Headers.With(way, waitMillis)
	case content.HeaderRunAt:
		p.Headers = p.Headers.With(way, dueMillis)
	case "eta":
		p.Headers = p.Headers.With(way, time.UnixMilli(dueMillis).UTC().Format(time.RFC3339Nano))
		if !m.queue.readsETA {
			dueMillis = s.nowMillis
		}
	case "SQS":
		exchange = ""
	case "delayed exchange":
		p.Headers = p.Headers.With(headerDelay, waitMillis)
		exchange, m.arrivalMillis = "later", dueMillis
		m.usesDelayedExchange, m.firstQueue = true, nil
	case "delay queue":
		waitMillis, dueMillis = scenarioDelayQueueMillis, s.nowMillis+scenarioDelayQueueMillis
		exchange, key, m.arrivalMillis = "", m.queue.delayQueue(), dueMillis
		m.usesDelayQueue, m.firstQueue = true, nil
	}
	if m.debounceID != "" && !m.isRetry && m.arrivalMillis == s.nowMillis {
		dueMillis = max(dueMillis, s.nowMillis+m.queue.debounceMillis)
	}
	m.makeDue(dueMillis)
	if p.Expiration != "" {
		millis, _ := strconv.ParseInt(p.Expiration, 10, 64)
		m.expiresMillis = s.nowMillis + millis
	}
	fields := slices.Concat(p.Headers, withoutZeros("expiration", p.Expiration))
	s.note("publish %s to %s/%s:%s", m, exchange, key, describeFields(fields))
	if way != "" {
		s.note("  it asks for a wait of %d s (%s)", waitMillis/1000, way)
	}

	var c command.Command = &command.Publish{
		Ref: ref, Exchange: []byte(exchange), RoutingKey: []byte(key), Confirm: 1, Properties: m.label(p), Body: body,
	}
	if way == "SQS" {
		entry := command.SendEntry{DelayMillis: waitMillis, Copies: []command.SendCopy{{Properties: m.label(p), Body: body}}}
		c = &command.Send{Ref: driverSession, Name: key, Entries: []command.SendEntry{entry}}
	}
	if !s.send(c) {
		s.note("  the broker refuses it")
		return false
	}
	m.isConfirmed, m.isExpected = true, true
	if b := m.job.batch; b != nil && b.outcome == BatchNotEnded && !m.isRetry {
		b.members = append(b.members, m.job)
	}
	return true
}

// label encodes properties with the number of the message in app_id, which the broker ignores.
func (m *scenarioMessage) label(p content.Properties) []byte {
	p.Has |= content.HasAppID | content.HasHeaders
	p.AppID = strconv.Itoa(m.number)
	return p.Append(nil)
}

// labeled returns the message that has these properties.
func (s *scenario) labeled(properties []byte) *scenarioMessage {
	p, _ := content.DecodeProperties(properties)
	number, err := strconv.Atoi(p.AppID)
	if err != nil {
		s.t.Fatalf("seed %d: nobody has published a message with the properties %+v", s.seed, p)
	}
	return s.published[number]
}
