package kafka

import (
	"context"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestLaggingNodeCatchesUpBeforeItAnswers imitates a lagging node. What the client has learned from
// another node reaches this one only during the request's barrier.
func TestLaggingNodeCatchesUpBeforeItAnswers(t *testing.T) {
	entered, caughtUp := make(chan struct{}, 1), make(chan struct{}, 1)
	f := start(t, func(s *setup) {
		s.beforeBarrier = func(ctx context.Context) {
			entered <- struct{}{}
			select {
			case <-caughtUp:
			case <-ctx.Done():
			}
		}
	})
	consumer := f.dial()
	askWhileLagging := func(version int16, request kmsg.Request, catchUp func()) kmsg.Response {
		t.Helper()
		consumer.send(version, request)
		f.eventually("the request waits for a barrier", func() bool { return len(entered) == 1 })
		<-entered
		catchUp()
		caughtUp <- struct{}{}
		return consumer.receive(request)
	}
	var topic recordTopic
	appendTwo := func() { topic.produce(0, batchAt(1, 1), batchAt(1, 1)) }

	fetched := askWhileLagging(12, topic.fetchRequest(0), func() {
		topic = f.recordTopic(1)
		appendTwo()
	})
	wantBatches(t, fetched.(*kmsg.FetchResponse).Topics[0].Partitions[0], 0, 1)

	fetched = askWhileLagging(18, topic.fetchRequest(3), appendTwo)
	wantBatches(t, fetched.(*kmsg.FetchResponse).Topics[0].Partitions[0], 3)

	latest := &kmsg.ListOffsetsRequest{Topics: []kmsg.ListOffsetsRequestTopic{{
		Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: latestOffset}},
	}}}
	listed := askWhileLagging(10, latest, appendTwo).(*kmsg.ListOffsetsResponse)
	if got := listed.Topics[0].Partitions[0].Offset; got != 6 {
		t.Errorf("the partition ends at %d, want 6", got)
	}
}
