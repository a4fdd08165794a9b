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
	"strconv"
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
	// tombstoneHeader holds the ID of a record that has no value.
	tombstoneHeader = "tombstone"
)

// NeedsKafka reports whether a kind of workload needs Node.Kafka.
func NeedsKafka(kind history.Kind) bool {
	return kind == history.KindKafka || kind == history.KindTransform || kind == history.KindTable
}

// topicWorkload is the part that the Kafka workloads share: a topic and a feed, which both have the
// workload's name. The embedded messageWorkload consumes the feed's jobs.
type topicWorkload struct {
	*messageWorkload
	settings map[string]string // of the topic
}

func newTopicWorkload(env Env, kind history.Kind) *topicWorkload {
	jobs := env.Name + ".jobs"
	return &topicWorkload{messageWorkload: &messageWorkload{
		Env: env, kind: kind, queues: []queue{{name: jobs}}, subscriptions: []subscription{{queue: jobs}},
		identifyRun: identifyJob,
	}}
}

// newRecord returns the record for v.ID, v.Key and v.Tombstone, and sets v.Queue.
func newRecord(v *history.Value, topic string, partition int32) *kgo.Record {
	v.Queue = topicPartition(topic, partition)
	r := &kgo.Record{Topic: topic, Partition: partition}
	if v.Key != "" {
		r.Key = []byte(v.Key)
	}
	if v.Tombstone {
		r.Headers = []kgo.RecordHeader{{Key: tombstoneHeader, Value: fmt.Append(nil, v.ID)}}
	} else {
		r.Value = recordValue(v.ID)
	}
	return r
}

// describeRecord is the reverse of newRecord. It also sets the offset.
func describeRecord(r *kgo.Record) history.Value {
	v := history.Value{
		ID: identifyRecord(r.Value), Queue: topicPartition(r.Topic, r.Partition), Offset: uint64(r.Offset),
		Key: string(r.Key), Tombstone: r.Value == nil,
	}
	if v.Tombstone && len(r.Headers) == 1 {
		v.ID, _ = strconv.ParseUint(string(r.Headers[0].Value), 10, 64) // No record has the ID 0.
	}
	return v
}

// identifyJob sets v.ID to the ID of the record from which a feed made a job.
func identifyJob(d *amqp.Delivery, v *history.Value) {
	v.ID = identifyRecord(d.Body)
	if id, isTombstone := d.Headers[tombstoneHeader]; isTombstone {
		v.ID, _ = strconv.ParseUint(fmt.Sprintf("%s", id), 10, 64) // No record has the ID 0.
	}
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

// topicPartition returns the name of a partition in the history.
func topicPartition(topic string, partition int32) string { return fmt.Sprint(topic, "-", partition) }

// partitionName is topicPartition for the workload's own topic.
func (w *topicWorkload) partitionName(partition int32) string {
	return topicPartition(w.Name, partition)
}

// Describe implements Workload.
func (w *topicWorkload) Describe() history.Workload {
	d := w.messageWorkload.Describe()
	for partition := range int32(kafkaPartitions) {
		d.Streams = append(d.Streams, history.Stream{Name: w.partitionName(partition)})
	}
	return d
}

// Prepare implements Workload. It expects no topic or feed of an earlier run, because only the
// clusters that a run starts itself have known Kafka ports.
func (w *topicWorkload) Prepare(ctx context.Context) error {
	if err := w.messageWorkload.Prepare(ctx); err != nil {
		return err
	}
	api, err := newManagementClient(w.Nodes[0])
	if err != nil {
		return err
	}
	err = harness.Poll(ctx, func() error { return w.createTopic(ctx, w.Name) })
	if err != nil {
		return fmt.Errorf("creating the topic: %w", err)
	}
	feed := fmt.Sprintf(`{"topic": %q, "queue": %q}`, w.Name, w.queues[0].name)
	return harness.Poll(ctx, func() error { return api.send(ctx, http.MethodPut, w.feedPath(api), feed, nil) })
}

func (w *topicWorkload) feedPath(api managementClient) string {
	return "feeds/" + api.vhost + "/" + url.PathEscape(w.Name)
}

func (w *topicWorkload) createTopic(ctx context.Context, name string) error {
	client, err := w.newClient()
	if err != nil {
		return err
	}
	defer client.Close()
	topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: kafkaPartitions, ReplicationFactor: -1}
	for setting, value := range w.settings {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: setting, Value: &value})
	}
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = append(request.Topics, topic)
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

// newClient returns a client with clientOptions.
func (w *topicWorkload) newClient(options ...kgo.Opt) (*kgo.Client, error) {
	options, err := w.clientOptions(options...)
	if err != nil {
		return nil, err
	}
	return kgo.NewClient(options...)
}

// clientOptions returns the options of a client that knows all nodes, and that notices a failed one
// quickly. The given options override them.
func (w *topicWorkload) clientOptions(options ...kgo.Opt) ([]kgo.Opt, error) {
	uri, err := amqp.ParseURI(w.Nodes[0].URL)
	if err != nil {
		return nil, err
	}
	var seeds []string
	for _, n := range w.Nodes {
		seeds = append(seeds, n.Kafka)
	}
	return append([]kgo.Opt{
		kgo.SeedBrokers(seeds...), kgo.ClientID(w.Name), kgo.Dialer(dialKafka),
		kgo.SASL(plain.Auth{User: uri.Username, Pass: uri.Password}.AsMechanism()),
		kgo.RequestTimeoutOverhead(kafkaTimeout), kgo.ProduceRequestTimeout(kafkaTimeout),
		kgo.FetchMaxWait(kafkaTimeout / 4), kgo.MetadataMinAge(retryEvery), kgo.MetadataMaxAge(2 * kafkaTimeout),
		kgo.RetryBackoffFn(func(int) time.Duration { return retryEvery }),
	}, options...), nil
}

func dialKafka(_ context.Context, network, address string) (net.Conn, error) {
	return harness.Dial(network, address)
}

// onlyNode makes a client connect to one node, whichever one the metadata names. Any node serves
// any request.
func onlyNode(n Node) kgo.Opt {
	return kgo.Dialer(func(ctx context.Context, network, _ string) (net.Conn, error) {
		return dialKafka(ctx, network, n.Kafka)
	})
}
