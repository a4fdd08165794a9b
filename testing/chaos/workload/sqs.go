package workload

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/triagemq/triagemq/testing/chaos/history"
	"github.com/triagemq/triagemq/testing/harness"
)

// sqsWorkload sends, receives and deletes messages through the SQS API. Each node has senders, and
// receivers for each queue. It uses messageWorkload only for its IDs and for the drain.
type sqsWorkload struct {
	*messageWorkload
	clients  []*harness.SQSClient // by node
	topicARN string               // set for history.KindSNS

	draining atomic.Bool // the senders have stopped
	drained  atomic.Bool
}

const (
	// sqsBatchMax is the most messages that one SQS request can hold.
	sqsBatchMax = 10
	// sqsClientRate is the number of messages per second for which a node needs one sender, and one
	// receiver for each queue.
	sqsClientRate = 50
)

// NeedsSQS reports whether a kind of workload needs Node.SQS.
func NeedsSQS(kind history.Kind) bool {
	return kind == history.KindSQS || kind == history.KindFIFO || kind == history.KindSNS
}

func newSQS(env Env) Workload  { return newSQSWorkload(env, history.KindSQS, "") }
func newFIFO(env Env) Workload { return newSQSWorkload(env, history.KindFIFO, ".fifo") }
func newSNS(env Env) Workload  { return newSQSWorkload(env, history.KindSNS, "-raw", "-json") }

func newSQSWorkload(env Env, kind history.Kind, suffixes ...string) *sqsWorkload {
	w := &sqsWorkload{messageWorkload: &messageWorkload{Env: env, kind: kind}}
	for _, suffix := range suffixes {
		w.queues = append(w.queues, queue{name: env.Name + suffix})
	}
	for _, n := range env.Nodes {
		w.clients = append(w.clients, harness.NewSQSClient(n.SQS))
	}
	return w
}

// Describe implements Workload.
func (w *sqsWorkload) Describe() history.Workload {
	description := w.messageWorkload.Describe()
	description.LateHandles = w.kind != history.KindFIFO && !w.LatestHandleOnly
	return description
}

// Prepare implements Workload. It deletes nothing, because only a cluster that the run has started
// has known SQS ports.
func (w *sqsWorkload) Prepare(ctx context.Context) error {
	defer w.closeIdle()
	if err := w.untilDone(ctx, w.createAccessKey); err != nil {
		return err
	}
	for _, q := range w.queues {
		request := map[string]any{"QueueName": q.name}
		if w.kind == history.KindFIFO {
			request["Attributes"] = map[string]string{"FifoQueue": "true"}
		}
		err := w.untilDone(ctx, func(ctx context.Context, node int) error {
			return w.clients[node].Call(ctx, "CreateQueue", request, nil)
		})
		if err != nil {
			return err
		}
	}
	if w.kind == history.KindSNS {
		return w.untilDone(ctx, w.createTopic)
	}
	return nil
}

// untilDone calls do for each node in turn, until it succeeds or ctx ends.
func (w *sqsWorkload) untilDone(ctx context.Context, do func(ctx context.Context, node int) error) error {
	node := -1
	return harness.Poll(ctx, func() error {
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		node = (node + 1) % len(w.Nodes)
		return do(ctx, node)
	})
}

func (w *sqsWorkload) createAccessKey(ctx context.Context, node int) error {
	api, err := newManagementClient(w.Nodes[node])
	if err != nil {
		return err
	}
	var key struct {
		ID     string `json:"access_key_id"`
		Secret string `json:"secret_access_key"`
	}
	if err := api.send(ctx, http.MethodPost, "access-keys/"+api.vhost+"/"+url.PathEscape(api.user), "", &key); err != nil {
		return err
	}
	for _, c := range w.clients {
		c.Signer.KeyID, c.Signer.Secret = key.ID, key.Secret
	}
	return nil
}

// createTopic creates the topic and subscribes the queues. The first gets raw messages and the
// second gets envelopes, so that one publish has to enqueue two different messages.
func (w *sqsWorkload) createTopic(ctx context.Context, node int) error {
	var created struct {
		ARN string `xml:"CreateTopicResult>TopicArn"`
	}
	c := w.clients[node]
	if err := c.CallSNS(ctx, "CreateTopic", url.Values{"Name": {w.Name}}, &created); err != nil {
		return err
	}
	w.topicARN = created.ARN
	for i, q := range w.queues {
		err := c.CallSNS(ctx, "Subscribe", url.Values{
			"TopicArn": {w.topicARN}, "Protocol": {"sqs"}, "Endpoint": {"arn:aws:sqs:" + c.Signer.Region + ":000000000000:" + q.name},
			"Attributes.entry.1.key": {"RawMessageDelivery"}, "Attributes.entry.1.value": {strconv.FormatBool(i == 0)},
		}, nil)
		if err != nil {
			return err
		}
	}
	return nil
}

// clientCount returns the number of senders, which is also the number of receivers of each queue.
func (w *sqsWorkload) clientCount() int {
	return len(w.Nodes) * (1 + (w.Rate-1)/(len(w.Nodes)*sqsClientRate))
}

// Publish implements Workload.
func (w *sqsWorkload) Publish(ctx context.Context) {
	var all sync.WaitGroup
	for i := range w.clientCount() {
		all.Go(func() { (&sqsSender{sqsWorkload: w, node: i % len(w.Nodes), number: i + 1}).run(ctx) })
	}
	all.Wait()
	w.draining.Store(true)
}

// Consume implements Workload.
func (w *sqsWorkload) Consume(ctx context.Context) {
	defer w.closeIdle()
	var all sync.WaitGroup
	for i := range w.clientCount() {
		for _, q := range w.queues {
			all.Go(func() { (&sqsReceiver{sqsWorkload: w, node: i % len(w.Nodes), queue: q.name}).run(ctx) })
		}
	}
	all.Wait()
}

// Drain implements Workload. The receivers stop with it. An indeterminate send may still arrive
// later, and would look lost or torn if the run ended while they were handling it.
func (w *sqsWorkload) Drain(ctx context.Context) error {
	defer w.drained.Store(true)
	return w.messageWorkload.Drain(ctx)
}

func (w *sqsWorkload) closeIdle() {
	for _, c := range w.clients {
		c.Close()
	}
}

// batchResult is the response to a batch of either service. The ID of an entry is its position.
type batchResult struct {
	Successful []batchEntry `xml:"PublishBatchResult>Successful>member"`
	Failed     []batchEntry `xml:"PublishBatchResult>Failed>member"`
}

type batchEntry struct {
	ID          string `json:"Id" xml:"Id"`
	Message     string
	SenderFault bool
}

// recordBatch runs a request for several messages on a node, and records one operation f for each.
// It returns their outcomes.
func (w *sqsWorkload) recordBatch(ctx context.Context, node int, f string, values []history.Value, call func(context.Context, *batchResult) error) []history.Type {
	processes := make([]*history.Process, len(values))
	for i, v := range values {
		processes[i] = w.Recorder.Process(w.Name, w.Nodes[node].Name)
		processes[i].Invoke(f, v)
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var result batchResult
	err := call(ctx, &result)
	outcomes := make([]history.Type, len(values))
	for i, p := range processes {
		cause := err
		if outcomes[i] = outcomeOfError(err); err == nil {
			outcomes[i], cause = result.outcome(strconv.Itoa(i))
		}
		p.End(outcomes[i], cause)
	}
	return outcomes
}

func (r *batchResult) outcome(id string) (history.Type, error) {
	for _, e := range r.Successful {
		if e.ID == id {
			return history.OK, nil
		}
	}
	for _, e := range r.Failed {
		if e.ID == id && e.SenderFault {
			return history.Fail, errors.New(e.Message)
		}
	}
	return history.Info, fmt.Errorf("the entry was neither accepted nor refused: %v", r.Failed)
}

// outcomeOfError classifies a failed request. It had no effect if the node refused it with a 4xx
// status or could not be reached. A 5xx status leaves the outcome open.
func outcomeOfError(err error) history.Type {
	var response *harness.SQSError
	var network *net.OpError
	if errors.As(err, &response) && response.Status < http.StatusInternalServerError || errors.As(err, &network) && network.Op == "dial" {
		return history.Fail
	}
	return history.Info
}

// textBody returns the body of a message as text, which SQS requires.
func textBody(id uint64) string {
	return fmt.Sprint(id, " ", base64.StdEncoding.EncodeToString(body(id, 0)))
}

// identifyText returns the message ID of a body or of an SNS envelope. If the body is not the one
// that was sent, it returns 0, which no message has.
func identifyText(text string) uint64 {
	var envelope struct{ Message string }
	if json.Unmarshal([]byte(text), &envelope) == nil {
		text = envelope.Message
	}
	digits, _, _ := strings.Cut(text, " ")
	id, err := strconv.ParseUint(digits, 10, 64)
	if err != nil || text != textBody(id) {
		return 0
	}
	return id
}

// rest waits for the given time. It returns false if ctx ends first.
func rest(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
