package fsm

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
)

const (
	scenarioTimeoutMillis    = 60_000 // the consumer timeout, if a queue has a short one
	scenarioDelayQueueMillis = 40_000
)

// scenarioQueue is a queue that workers consume from. Zero turns a setting off.
type scenarioQueue struct {
	name string

	// These settings never change.
	deduplicates, isOrdered, hasTimeout bool
	cacheMillis, expiresMillis          int64
	deadLetters                         string // the queue that gets them

	// An operator can change these.
	ttlMillis, retentionMillis, backOffMillis, debounceMillis int64
	lengthMax, deliveryLimit                                  int64
	rejectsPublish, readsETA                                  bool
}

func (q *scenarioQueue) delayQueue() string { return q.name + ".retry" }

// setUp declares the topic exchange "jobs", the delayed exchange "later", and the queues.
func (s *scenario) setUp() {
	s.mustSend(
		&command.DeclareExchange{Ref: driverChannel, Name: "jobs", Type: "topic", Durable: true},
		&command.DeclareExchange{Ref: driverChannel, Name: "dlx", Type: "fanout", Durable: true},
		&command.DeclareExchange{
			Ref: driverChannel, Name: "later", Type: DelayedExchangeType, Durable: true,
			Arguments: table(argDelayedType, "direct").Append(nil),
		})
	s.declare("work_error", nil)
	s.declare("dead", nil)
	// A policy for ".*" gives the dead-letter queue itself a dead-letter exchange.
	s.declare("dead.ttl", table("x-message-ttl", int64(14*24*3_600_000), "x-dead-letter-exchange", "dlx"))
	s.mustSend(&command.Bind{Ref: driverChannel, Source: "dlx", Destination: "dead.ttl"})

	for _, name := range []string{"work", "other"} {
		q := &scenarioQueue{name: name, deduplicates: s.oneIn(3), hasTimeout: s.oneIn(3)}
		q.isOrdered = name == "work" && s.oneIn(5) // An ordered queue refuses completion jobs.
		q.cacheMillis = drawRarely[int64](s, 2, 120_000)
		q.expiresMillis = drawRarely[int64](s, 8, 150_000)
		q.deadLetters = drawOne(s, "", "dead", "dead.ttl", q.delayQueue())
		s.queues = append(s.queues, q)
		s.declare(q.delayQueue(), deadLettersTo(name, "x-message-ttl", int64(scenarioDelayQueueMillis)))
		s.declareWorkQueue(q)
		s.changeSettings(q)
	}
	for i := range 3 {
		s.batches = append(s.batches, &scenarioBatch{name: fmt.Sprint("batch", i+1)})
	}
}

func (s *scenario) declareWorkQueue(q *scenarioQueue) {
	arguments := withoutZeros("x-message-deduplication", q.deduplicates, "x-expires", q.expiresMillis)
	if q.deduplicates {
		arguments = append(arguments, withoutZeros("x-cache-ttl", q.cacheMillis)...)
	}
	if q.isOrdered {
		arguments = append(arguments, table("x-key-from", "header:customer", "x-key-ordered", true)...)
	}
	if q.hasTimeout {
		arguments = append(arguments, table("x-consumer-timeout", int64(scenarioTimeoutMillis))...)
	}
	if q.deadLetters == "dead.ttl" {
		arguments = append(arguments, table("x-dead-letter-exchange", "dlx")...)
	} else if q.deadLetters != "" {
		arguments = append(arguments, deadLettersTo(q.deadLetters)...)
	}
	s.note("declare %s:%s", q.name, describeFields(arguments))
	s.declare(q.name, arguments)
	s.mustSend(
		&command.Bind{Ref: driverChannel, Source: "jobs", Destination: q.name, Key: q.name},
		&command.Bind{Ref: driverChannel, Source: "later", Destination: q.name, Key: q.name})
}

// redeclareExpired declares the queues that x-expires has deleted, as an application would.
func (s *scenario) redeclareExpired() {
	for _, q := range s.queues {
		if !s.exists(q) {
			q.retentionMillis = 0
			s.declareWorkQueue(q)
		}
	}
}

func (s *scenario) exists(q *scenarioQueue) bool {
	_, ok := s.state.Queue("/", q.name)
	return ok
}

func (s *scenario) changeSettings(q *scenarioQueue) {
	q.ttlMillis = drawRarely[int64](s, 3, 50_000, 200_000)
	q.retentionMillis = drawRarely[int64](s, 5, 60_000, 200_000)
	q.backOffMillis = drawRarely[int64](s, 2, 5000, 80_000)
	q.debounceMillis = drawRarely[int64](s, 2, 20_000, 70_000)
	q.lengthMax = drawRarely[int64](s, 5, 1, 3)
	q.deliveryLimit = drawRarely[int64](s, 2, 1, 2)
	q.rejectsPublish = s.oneIn(3) && q.lengthMax != 0
	q.readsETA = s.oneIn(2)

	policy := withoutZeros("message-ttl", q.ttlMillis, "debounce", q.debounceMillis,
		"max-length", q.lengthMax, "delivery-limit", q.deliveryLimit)
	if q.backOffMillis != 0 {
		policy = append(policy, table("delayed-retry-type", "failed", "delayed-retry-min", q.backOffMillis)...)
	}
	if q.rejectsPublish {
		policy = append(policy, table("overflow", "reject-publish")...)
	}
	if q.readsETA {
		policy = append(policy, table("due-from", "header:eta")...)
	}
	var retention any
	if q.retentionMillis != 0 {
		retention = strconv.FormatInt(q.retentionMillis/1000, 10)
	}
	attributes := table(AttributeRetention, retention)
	s.note("set %s:%s%s", q.name, describeFields(policy), describeFields(attributes))
	policy = append(policy, table("late-after", int64(3_600_000))...) // A policy cannot be empty.
	s.mustSend(
		&command.PutPolicy{VHost: "/", Name: q.name, Pattern: "^" + q.name + "$", Definition: policy.Append(nil)},
		&command.SetAttributes{Ref: driverSession, Name: q.name, Attributes: attributes.Append(nil)})
}

// withoutZeros is like table, but leaves out the values 0, false and "".
func withoutZeros(pairs ...any) (t content.Table) {
	for _, f := range table(pairs...) {
		if f.Value != int64(0) && f.Value != false && f.Value != "" {
			t = append(t, f)
		}
	}
	return t
}

func describeFields(t content.Table) string {
	var text strings.Builder
	for _, f := range t {
		switch f.Value.(type) {
		case string, int64, bool:
			fmt.Fprintf(&text, " %s=%v", f.Name, f.Value)
		}
	}
	return text.String()
}
