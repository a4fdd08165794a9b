package kafka

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// laggingNode makes each read barrier wait until the test has let the node catch up.
type laggingNode struct{ entered, caughtUp chan struct{} }

func newLaggingNode() laggingNode { return laggingNode{make(chan struct{}, 1), make(chan struct{}, 1)} }

func (l laggingNode) configure(s *setup) {
	s.beforeBarrier = func(ctx context.Context) {
		l.entered <- struct{}{}
		select {
		case <-l.caughtUp:
		case <-ctx.Done():
		}
	}
}

// ask sends a request, calls catchUp during the request's barrier, and returns the response.
func (l laggingNode) ask(c *rawClient, version int16, request kmsg.Request, catchUp func()) kmsg.Response {
	c.t.Helper()
	c.send(version, request)
	c.eventually("the request waits for a barrier", func() bool { return len(l.entered) == 1 })
	<-l.entered
	catchUp()
	l.caughtUp <- struct{}{}
	return c.receive(request)
}

// TestLaggingNodeCatchesUpBeforeItAnswers imitates a lagging node. What the client has learned from
// another node reaches this one only during the request's barrier.
func TestLaggingNodeCatchesUpBeforeItAnswers(t *testing.T) {
	lagging := newLaggingNode()
	f := start(t, lagging.configure)
	consumer := f.dial()
	var topic recordTopic
	appendTwo := func() { topic.produce(0, batchAt(1, 1), batchAt(1, 1)) }

	fetched := lagging.ask(consumer, 12, topic.fetchRequest(0), func() {
		topic = f.recordTopic(1)
		appendTwo()
	})
	wantBatches(t, fetched.(*kmsg.FetchResponse).Topics[0].Partitions[0], 0, 1)

	fetched = lagging.ask(consumer, 18, topic.fetchRequest(3), appendTwo)
	wantBatches(t, fetched.(*kmsg.FetchResponse).Topics[0].Partitions[0], 3)

	latest := &kmsg.ListOffsetsRequest{Topics: []kmsg.ListOffsetsRequestTopic{{
		Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: latestOffset}},
	}}}
	listed := lagging.ask(consumer, 10, latest, appendTwo).(*kmsg.ListOffsetsResponse)
	if got := listed.Topics[0].Partitions[0].Offset; got != 6 {
		t.Errorf("the partition ends at %d, want 6", got)
	}
}

func TestRequestWaitsOnlyForOneBarrier(t *testing.T) {
	var barriers atomic.Int32
	f := start(t, func(s *setup) { s.beforeBarrier = func(context.Context) { barriers.Add(1) } })
	topic := f.recordTopic(1)
	topic.produce(0, batchAt(1, 1))
	topic.fetch(topic.fetchRequest(0))
	if got := barriers.Load(); got != 0 {
		t.Errorf("requests for an existing partition waited for %d barriers, want none", got)
	}
	topic.fetch(topic.fetchRequest(0, 0, 0))
	if got := barriers.Load(); got != 1 {
		t.Errorf("a request for two missing partitions waited for %d barriers, want 1", got)
	}
}
