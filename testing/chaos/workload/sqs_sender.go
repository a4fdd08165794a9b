package workload

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// sqsSender sends one batch at a time through one node. In a FIFO queue it has its own groups.
type sqsSender struct {
	*sqsWorkload
	node   int
	number int // Value.Producer

	messages, batches int // sent so far
}

const (
	sendEvery = 100 * time.Millisecond
	// A FIFO sender ignores the response to one batch in ignoreEvery. Faults alone seldom lose the
	// response to a send that has taken effect, which is the case that needs deduplication.
	ignoreEvery = 10
)

var errResponseIgnored = errors.New("the client ignored the response on purpose")

func (s *sqsSender) run(ctx context.Context) {
	pacer := newPacer(s.Rate, s.clientCount())
	ticker := time.NewTicker(sendEvery)
	defer ticker.Stop()
	for ctx.Err() == nil {
		<-ticker.C
		if n := min(pacer.due(time.Now()), sqsBatchMax); n > 0 {
			s.send(context.WithoutCancel(ctx), s.nextBatch(n))
		}
	}
}

// nextBatch returns n new messages. Each group gets about two messages per second, in runs that one
// receive can take together.
func (s *sqsSender) nextBatch(n int) []history.Value {
	batch, groups := make([]history.Value, n), max(2, s.Rate/s.clientCount()/2)
	for i := range batch {
		batch[i] = history.Value{ID: s.ids.Add(1), Producer: s.number}
		if s.kind == history.KindFIFO {
			batch[i].Key = fmt.Sprintf("p%d-g%d", s.number, s.messages/keyRun%groups)
		}
		s.messages++
		s.undelivered.add(batch[i].ID)
	}
	return batch
}

// send sends a batch. In a FIFO queue, it repeats an indeterminate batch on the following nodes.
// retryTimeout is far below the five minutes for which the queue deduplicates.
func (s *sqsSender) send(ctx context.Context, batch []history.Value) {
	ctx, cancel := context.WithTimeout(ctx, retryTimeout)
	defer cancel()
	fifo := s.kind == history.KindFIFO
	outcomes := s.attempt(ctx, s.node, batch, fifo && s.batches%ignoreEvery == 0)
	s.batches++
	if fifo && !slices.Contains(outcomes, history.Fail) {
		// A refused retry says nothing about the first attempt, so only a success ends the retries.
		for i := 1; !slices.Contains(outcomes, history.OK) && (i == 1 || rest(ctx, retryEvery)); i++ {
			outcomes = s.attempt(ctx, (s.node+i)%len(s.Nodes), batch, false)
		}
	}
	for i, v := range batch {
		if outcomes[i] != history.OK {
			s.undelivered.remove(v.ID)
		}
	}
}

func (s *sqsSender) attempt(ctx context.Context, node int, batch []history.Value, ignoreResponse bool) []history.Type {
	return s.recordBatch(ctx, node, "publish", batch, func(ctx context.Context, result *batchResult) error {
		if s.kind == history.KindSNS {
			return s.clients[node].CallSNS(ctx, "PublishBatch", s.topicRequest(batch), result)
		}
		err := s.clients[node].Call(ctx, "SendMessageBatch", s.queueRequest(batch), result)
		if err == nil && ignoreResponse {
			return errResponseIgnored
		}
		return err
	})
}

func (s *sqsSender) queueRequest(batch []history.Value) map[string]any {
	entries := make([]map[string]string, len(batch))
	for i, v := range batch {
		entries[i] = map[string]string{"Id": strconv.Itoa(i), "MessageBody": textBody(v.ID)}
		if v.Key != "" {
			entries[i]["MessageGroupId"], entries[i]["MessageDeduplicationId"] = v.Key, strconv.FormatUint(v.ID, 10)
		}
	}
	return map[string]any{"QueueUrl": s.queues[0].name, "Entries": entries}
}

func (s *sqsSender) topicRequest(batch []history.Value) url.Values {
	parameters := url.Values{"TopicArn": {s.topicARN}}
	for i, v := range batch {
		entry := fmt.Sprint("PublishBatchRequestEntries.member.", i+1)
		parameters.Set(entry+".Id", strconv.Itoa(i))
		parameters.Set(entry+".Message", textBody(v.ID))
	}
	return parameters
}
