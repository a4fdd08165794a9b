package forkcopy

import (
	"testing"
	"time"

	"github.com/triagemq/triagemq/cmd/triagemq/internal/importer"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/stream"
)

func TestACopyKeepsItsRouteAndItsRemainingTimes(t *testing.T) {
	type route struct {
		exchange, expiration string
		delay, partition     any
		hurried              bool
	}
	queue := source{object: fsm.ObjectName{Name: "jobs"}}
	topic := source{object: queue.object, partitions: 3, partitionIndex: 2}
	delayed := source{object: fsm.ObjectName{Name: fsm.DelayedPrefix + "later"}}
	const waiting = "standby-copy.delayed.jobs"
	now := time.UnixMilli(1000)
	for _, c := range []struct {
		name string
		src  source
		m    message
		want route
	}{
		{"a ready message", queue, message{routingKey: "jobs"}, route{}},
		{"another routing key", queue, message{routingKey: "key"}, route{exchange: "standby-copy"}},
		{"a retry", queue, message{dueMillis: 1500}, route{exchange: waiting, delay: int64(500)}},
		{"a retry that is due", queue, message{routingKey: "jobs", dueMillis: 900}, route{}},
		{"an ordered key", queue, message{routingKey: "jobs", ordered: true}, route{}},
		{"a retry of an ordered key", queue, message{routingKey: "jobs", ordered: true, dueMillis: 1500}, route{hurried: true}},
		{"a TTL", queue, message{routingKey: "jobs", expiresMillis: 1700}, route{expiration: "700"}},
		{"a TTL that has ended", queue, message{routingKey: "jobs", expiresMillis: 900}, route{expiration: "0"}},
		{"a retry with a TTL", queue, message{dueMillis: 1500, expiresMillis: 1700},
			route{exchange: waiting, delay: int64(500), expiration: "200"}},
		{"a record of a partition", topic, message{routingKey: "jobs"}, route{partition: "jobs:2"}},
		{"a delayed message", delayed, message{dueMillis: 1500}, route{exchange: "later", delay: int64(500)}},
	} {
		p := (&copier{destination: new(importer.Destination)}).publicationOf(&c.src, &c.m, false, now)
		got := route{p.exchange, p.Expiration, p.Headers[headerDelay], p.Headers[stream.HeaderPartition], p.hurried}
		if got != c.want {
			t.Errorf("%s: the copy has %+v, want %+v", c.name, got, c.want)
		}
		if !p.Timestamp.IsZero() {
			t.Errorf("%s: the copy has gained the timestamp %v", c.name, p.Timestamp)
		}
	}
}

func TestADelayedCopyKeepsItsTimestampAndItsFurtherRoutingKeys(t *testing.T) {
	src := &source{object: fsm.ObjectName{Name: fsm.DelayedPrefix + "later"}}
	m := &message{properties: content.Properties{
		Has: content.HasTimestamp, Timestamp: 77, Headers: content.Table{{Name: "CC", Value: content.Array{"audit"}}},
	}}
	p := (&copier{destination: new(importer.Destination)}).publicationOf(src, m, false, time.UnixMilli(0))
	if p.Timestamp.Unix() != 77 {
		t.Errorf("the timestamp is %d, want 77", p.Timestamp.Unix())
	}
	if keys, _ := p.Headers["CC"].([]any); len(keys) != 1 || keys[0] != "audit" {
		t.Errorf("the header CC is %v, want [audit]", p.Headers["CC"])
	}
	if _, has := p.Headers["BCC"]; has {
		t.Error("the copy has gained the header BCC")
	}
}

func TestACopyWaitsInItsQueueOnlyIfTheOriginalStillDid(t *testing.T) {
	src := &source{object: fsm.ObjectName{Name: "jobs"}}
	for dueMillis, want := range map[int64]any{0: nil, 1500: int64(1500)} {
		m := message{routingKey: "jobs", ordered: true, dueMillis: dueMillis}
		m.properties.Headers = content.Table{{Name: content.HeaderRunAt, Value: int64(1500)}}
		p := (&copier{destination: new(importer.Destination)}).publicationOf(src, &m, false, time.UnixMilli(1000))
		if got := p.Headers[content.HeaderRunAt]; got != want || p.exchange != "" || p.hurried {
			t.Errorf("the copy of a message that is due at %d is %+v, want x-run-at %v and no exchange", dueMillis, p, want)
		}
	}
}

func TestACopyKeepsAPlainRunAtHeader(t *testing.T) {
	src := &source{object: fsm.ObjectName{Name: "jobs"}, plainHeaders: true}
	m := message{routingKey: "jobs", dueMillis: 1500}
	m.properties.Headers = content.Table{{Name: content.HeaderRunAt, Value: "noon"}}
	p := (&copier{destination: new(importer.Destination)}).publicationOf(src, &m, false, time.UnixMilli(1000))
	if got := p.Headers[content.HeaderRunAt]; got != "noon" {
		t.Errorf("x-run-at = %v, want the publisher's value", got)
	}
	if got := p.Headers[headerDelay]; got != int64(500) {
		t.Errorf("x-delay = %v, want 500", got)
	}
}
