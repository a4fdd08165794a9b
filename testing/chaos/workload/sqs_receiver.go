package workload

import (
	"context"
	"math/rand/v2"
	"strconv"
	"sync"
	"time"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// sqsReceiver receives from one queue on one node, and uses the handles on the other nodes. Each
// response is handled in its own goroutine, so that a paused node does not stop the receives.
type sqsReceiver struct {
	*sqsWorkload
	node  int
	queue string
}

const (
	leaseSeconds    = 2
	extendedSeconds = 4
	// lateAfter is when a late worker deletes its message, which is during the next lease.
	lateAfter = 3 * time.Second
	// handlersMax limits the responses that one receiver handles at a time.
	handlersMax = 64
)

// heldMessage is a received message with the plan for it.
type heldMessage struct {
	value  history.Value
	handle string
	leasePlan
}

// leasePlan is what a worker does with a message. With the zero value, it abandons the message.
type leasePlan struct {
	extend        bool
	extendSeconds int64
	delete        bool
	deleteLate    bool
}

// plan chooses what happens to a message on its count-th receive. It depends on the ID and not on
// chance, so that even a short run has every case.
func (r *sqsReceiver) plan(id uint64, count int64) leasePlan {
	const cases = 41 // a prime, so that the cases are spread over all groups and batches
	switch which := id % cases; {
	case r.draining.Load():
	case count == 1 && which == 1:
		return leasePlan{}
	case count == 1 && which == 2:
		return leasePlan{extend: true, extendSeconds: extendedSeconds}
	case count == 1 && which == 3:
		return leasePlan{extend: true, extendSeconds: extendedSeconds, delete: true}
	case count == 1 && which == 4:
		return leasePlan{extend: true} // This returns the message at once.
	case count == 1 && which == 5:
		return leasePlan{deleteLate: true}
	case count == 2 && which == 5:
		return leasePlan{} // The late delete alone decides whether the message comes back.
	}
	return leasePlan{delete: true}
}

func (r *sqsReceiver) run(ctx context.Context) {
	var handlers sync.WaitGroup
	defer handlers.Wait()
	slots := make(chan struct{}, handlersMax)
	p := r.Recorder.Process(r.Name, r.Nodes[r.node].Name)
	for ctx.Err() == nil && !r.drained.Load() {
		slots <- struct{}{}
		held := r.receive(ctx, p)
		handlers.Go(func() {
			r.handle(ctx, held)
			<-slots
		})
		if len(held) < sqsBatchMax {
			rest(ctx, retryEvery)
		}
	}
}

// receive runs a short or a long poll and records its messages. If it fails, it may still have
// leased some, which come back later.
func (r *sqsReceiver) receive(ctx context.Context, p *history.Process) (held []heldMessage) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var result struct {
		Messages []struct {
			Body, ReceiptHandle string
			Attributes          struct {
				Count int64 `json:"ApproximateReceiveCount,string"`
			}
		}
	}
	p.Saw("consume", history.Value{Queue: r.queue})
	err := r.clients[r.node].Call(ctx, "ReceiveMessage", map[string]any{
		"QueueUrl": r.queue, "MaxNumberOfMessages": sqsBatchMax, "VisibilityTimeout": leaseSeconds, "WaitTimeSeconds": rand.IntN(2),
		"MessageSystemAttributeNames": []string{"ApproximateReceiveCount"},
	}, &result)
	if err != nil {
		rest(ctx, r.Nodes[r.node].extraPause)
		return nil
	}
	if r.drained.Load() {
		return nil
	}
	for _, m := range result.Messages {
		v := history.Value{ID: identifyText(m.Body), Queue: r.queue, Count: m.Attributes.Count}
		held = append(held, heldMessage{v, m.ReceiptHandle, r.plan(v.ID, v.Count)})
		v.Redelivered, v.LeaseMillis = v.Count > 1, leaseSeconds*1000
		p.Saw("deliver", v)
		r.undelivered.remove(v.ID)
	}
	return held
}

// handle carries out the plans for the messages of one response. It retries nothing, so a message
// whose delete fails comes back.
func (r *sqsReceiver) handle(ctx context.Context, held []heldMessage) {
	var extend, now, late []heldMessage
	for _, m := range held {
		if m.delete {
			now = append(now, m)
		}
		if m.deleteLate {
			late = append(late, m)
		}
		if m.extend {
			m.value.LeaseMillis = m.extendSeconds * 1000
			extend = append(extend, m)
		}
	}
	r.change(ctx, "extend", "ChangeMessageVisibilityBatch", extend)
	r.change(ctx, "delete", "DeleteMessageBatch", now)
	if len(late) > 0 && rest(ctx, lateAfter) {
		r.change(ctx, "delete", "DeleteMessageBatch", late)
	}
}

// change runs a batch action for some messages on another node, and records it as f.
func (r *sqsReceiver) change(ctx context.Context, f, action string, held []heldMessage) {
	if len(held) == 0 {
		return
	}
	values, entries := make([]history.Value, len(held)), make([]map[string]any, len(held))
	for i, m := range held {
		values[i], entries[i] = m.value, map[string]any{"Id": strconv.Itoa(i), "ReceiptHandle": m.handle}
		if f == "extend" {
			entries[i]["VisibilityTimeout"] = m.extendSeconds
		}
	}
	node := r.otherNode()
	r.recordBatch(ctx, node, f, values, func(ctx context.Context, result *batchResult) error {
		return r.clients[node].Call(ctx, action, map[string]any{"QueueUrl": r.queue, "Entries": entries}, result)
	})
}

// otherNode returns a random other node of the receiver's site, or its own node if there is none.
func (r *sqsReceiver) otherNode() int {
	var others []int
	for i, n := range r.Nodes {
		if i != r.node && n.Standby == r.Nodes[r.node].Standby {
			others = append(others, i)
		}
	}
	if len(others) == 0 {
		return r.node
	}
	return others[rand.IntN(len(others))]
}
