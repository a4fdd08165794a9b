package workload

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"sync"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/triagemq/triagemq/testing/chaos/history"
	"github.com/triagemq/triagemq/testing/harness"
)

const (
	kafkaPartitions = 4
	// kafkaTimeout is how long a client waits for a node before it looks for another.
	kafkaTimeout = time.Second
)

// kafkaWorkload produces records to a topic, which a consumer group and a feed read. The topic, the
// group and the feed have the workload's name. The embedded messageWorkload consumes the feed's
// jobs.
type kafkaWorkload struct {
	*messageWorkload

	mu        sync.Mutex             // guards groupNext
	groupNext [kafkaPartitions]int64 // the offset after the highest one that the group has read
}

func newKafka(env Env) Workload {
	jobs := env.Name + ".jobs"
	return &kafkaWorkload{messageWorkload: &messageWorkload{
		Env: env, kind: history.KindKafka, queues: []queue{{name: jobs}}, subscriptions: []subscription{{queue: jobs}},
		identifyRun: func(d *amqp.Delivery, v *history.Value) { v.ID = identifyRecord(d.Body) },
	}}
}

// recordValue returns the value of the record with an ID.
func recordValue(id uint64) []byte {
	return append(binary.BigEndian.AppendUint64(nil, id), body(id, 0)...)
}

// identifyRecord returns the ID of a record, or 0 if the value is not the one that was produced.
func identifyRecord(value []byte) uint64 {
	if len(value) < 8 {
		return 0
	}
	id := binary.BigEndian.Uint64(value)
	if !bytes.Equal(value, recordValue(id)) {
		return 0
	}
	return id
}

// partitionName returns the name of a partition in the history.
func (w *kafkaWorkload) partitionName(partition int32) string {
	return fmt.Sprint(w.Name, "-", partition)
}

// Describe implements Workload.
func (w *kafkaWorkload) Describe() history.Workload {
	d := w.messageWorkload.Describe()
	for partition := range int32(kafkaPartitions) {
		d.Streams = append(d.Streams, history.Stream{Name: w.partitionName(partition)})
	}
	return d
}

// Prepare implements Workload. It expects no topic or feed of an earlier run, because only the
// clusters that a run starts itself have known Kafka ports.
func (w *kafkaWorkload) Prepare(ctx context.Context) error {
	if err := w.messageWorkload.Prepare(ctx); err != nil {
		return err
	}
	api, err := newManagementClient(w.Nodes[0])
	if err != nil {
		return err
	}
	err = harness.Poll(ctx, func() error { return w.createTopic(ctx) })
	if err != nil {
		return fmt.Errorf("creating the topic: %w", err)
	}
	path := "feeds/" + api.vhost + "/" + url.PathEscape(w.Name)
	feed := fmt.Sprintf(`{"topic": %q, "queue": %q}`, w.Name, w.queues[0].name)
	return harness.Poll(ctx, func() error { return api.send(ctx, http.MethodPut, path, feed, nil) })
}

func (w *kafkaWorkload) createTopic(ctx context.Context) error {
	client, err := w.newClient()
	if err != nil {
		return err
	}
	defer client.Close()
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = []kmsg.CreateTopicsRequestTopic{
		{Topic: w.Name, NumPartitions: kafkaPartitions, ReplicationFactor: -1},
	}
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	err = kerr.ErrorForCode(response.Topics[0].ErrorCode)
	if errors.Is(err, kerr.TopicAlreadyExists) {
		return nil // An earlier attempt has succeeded.
	}
	return err
}

// newClient returns a client that knows all nodes, and that notices a failed one quickly.
func (w *kafkaWorkload) newClient(options ...kgo.Opt) (*kgo.Client, error) {
	uri, err := amqp.ParseURI(w.Nodes[0].URL)
	if err != nil {
		return nil, err
	}
	var seeds []string
	for _, n := range w.Nodes {
		seeds = append(seeds, n.Kafka)
	}
	return kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(seeds...), kgo.ClientID(w.Name), kgo.Dialer(dialKafka),
		kgo.SASL(plain.Auth{User: uri.Username, Pass: uri.Password}.AsMechanism()),
		kgo.RequestTimeoutOverhead(kafkaTimeout), kgo.ProduceRequestTimeout(kafkaTimeout),
		kgo.FetchMaxWait(kafkaTimeout / 4), kgo.MetadataMinAge(retryEvery), kgo.MetadataMaxAge(2 * kafkaTimeout),
		kgo.RetryBackoffFn(func(int) time.Duration { return retryEvery }),
	}, options...)...)
}

func dialKafka(_ context.Context, network, address string) (net.Conn, error) {
	return harness.Dial(network, address)
}

// Publish implements Workload.
func (w *kafkaWorkload) Publish(ctx context.Context) {
	var all sync.WaitGroup
	for i := range len(Active(w.Nodes)) + 1 {
		all.Go(func() { w.produce(ctx, i+1) })
	}
	all.Wait()
}

// Consume implements Workload.
func (w *kafkaWorkload) Consume(ctx context.Context) {
	var all sync.WaitGroup
	for range min(len(w.Nodes), kafkaPartitions) {
		all.Go(func() {
			for ctx.Err() == nil && w.runMember(ctx) == nil {
			}
		})
	}
	w.messageWorkload.Consume(ctx)
	all.Wait()
}

// Drain implements Workload. Once the feed's queue is empty, it reads the topic in full on every
// node, and waits for the group.
func (w *kafkaWorkload) Drain(ctx context.Context) error {
	if err := w.messageWorkload.Drain(ctx); err != nil {
		return err
	}
	var ends [kafkaPartitions]int64
	for _, n := range Active(w.Nodes) {
		err := harness.Poll(ctx, func() (err error) {
			ends, err = w.readAll(ctx, n)
			return err
		})
		if err != nil {
			return fmt.Errorf("reading the topic on %s: %w", n.Name, err)
		}
	}
	return w.awaitGroup(ctx, ends)
}
