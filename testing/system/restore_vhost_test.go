package system

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/triagemq/triagemq/testing/harness"
)

// Each tenant of TestRestoreOneVHost has its name in all its names, bodies and headers.
const (
	movingTenant  = "mover"
	stayingTenant = "zqxstayer"

	// The jobs of both tenants together are enough for a snapshot to use data files.
	tenantJobs, tenantJobBytes = 100, 48 << 10
	tenantPartitions           = 3
)

// TestRestoreOneVHost moves one of two tenants to a new cluster. No file there may contain anything
// of the other tenant, and the one that has moved must find all its messages.
func TestRestoreOneVHost(t *testing.T) {
	t.Parallel()
	old := harness.StartConfig(t, harness.Config{Nodes: 1, SQS: true, Kafka: true}).Nodes[0]
	moving, staying := addTenant(t, old, movingTenant), addTenant(t, old, stayingTenant)
	publishJobsInTurns(t, moving, staying)
	for _, tn := range []*markedTenant{moving, staying} {
		tn.useOtherProtocols()
	}
	secrets := []string{stayingTenant, staying.key.ID, staying.key.Secret, staying.passwordHash()}

	dir := t.TempDir()
	file, dataDir := filepath.Join(dir, "backup"), filepath.Join(dir, "cluster", "n1")
	triagemq(t, 0, "", "vhost", "lock", movingTenant, "--yes", "--url", "http://"+old.HTTP)
	triagemq(t, 0, "", "backup", "--to", file, "--url", "http://"+old.HTTP)
	restore := []string{"restore", "--from", file, "--data-dir", dataDir, "--node-id", "n1", "--only-vhost"}
	triagemq(t, 2, `did you mean "mover"?`, append(restore, "moverr")...)
	triagemq(t, 0, `"locked_in_backup": true`, append(restore, movingTenant, "--json")...)
	wantNoFileWith(t, dataDir, secrets)
	if files := must(filepath.Glob(filepath.Join(dataDir, "*", "*", "data-*")))(t); len(files) == 0 {
		t.Error("the new cluster has no data file, so the test does not cover their rewriting")
	}

	cfg := harness.Config{Binary: harness.Binary(t), Dir: filepath.Dir(dataDir), Nodes: 1, SQS: true, Kafka: true}
	cell := must(harness.Open(cfg))(t)
	t.Cleanup(cell.Close)
	check(t, cell.AwaitReady(within(t, time.Minute)))
	joined := must(cell.AddNode())(t)
	check(t, cell.AwaitReady(within(t, time.Minute)))
	moving.node = cell.Nodes[0]
	if _, err := amqp.Dial(moving.url()); err == nil || !strings.Contains(err.Error(), "locked") {
		t.Fatalf("connecting to the new copy: %v, want a refusal because it is locked", err)
	}
	triagemq(t, 0, "", "vhost", "unlock", movingTenant, "--url", "http://"+moving.node.HTTP)
	moving.wantEverything()
	check(t, cell.AwaitEqualDigests(within(t, time.Minute)))
	joined.Kill()
	moving.node.Kill()
	wantNoFileWith(t, cfg.Dir, secrets)

	staying.wantEverything()
}

// markedTenant is a virtual host with a user of the same name, whose password is that name too.
type markedTenant struct {
	t    *testing.T
	node *harness.Node
	name string
	key  struct {
		ID     string `json:"access_key_id"`
		Secret string `json:"secret_access_key"`
	}
}

func addTenant(t *testing.T, n *harness.Node, name string) *markedTenant {
	tn := &markedTenant{t: t, node: n, name: name}
	tn.call(http.MethodPut, "/api/vhosts/NAME", `{}`)
	tn.call(http.MethodPut, "/api/users/NAME", `{"password": "NAME", "tags": "management"}`)
	tn.call(http.MethodPut, "/api/permissions/NAME/NAME", `{"configure": ".*", "write": ".*", "read": ".*"}`)
	tn.call(http.MethodPut, "/api/global-parameters/owner-of-NAME", `{"value": "NAME"}`)
	tn.call(http.MethodPut, "/api/policies/NAME/NAME", `{"pattern": "jobs", "definition": {"keep-jobs-for": 86400000}}`)
	check(t, json.Unmarshal([]byte(tn.call(http.MethodPost, "/api/access-keys/NAME/NAME", `{}`)), &tn.key))
	return tn
}

// call sends a request as guest, with the tenant's name in place of NAME.
func (tn *markedTenant) call(method, path, body string) string {
	tn.t.Helper()
	named := strings.NewReplacer("NAME", tn.name)
	status, text := request(tn.t, tn.node, method, named.Replace(path), named.Replace(body))
	if status >= http.StatusMultipleChoices {
		tn.t.Fatalf("%s %s = %d %s", method, path, status, text)
	}
	return text
}

func (tn *markedTenant) passwordHash() string {
	var user struct {
		Hash string `json:"password_hash"`
	}
	check(tn.t, json.Unmarshal([]byte(tn.call(http.MethodGet, "/api/users/NAME", "")), &user))
	return user.Hash
}

func (tn *markedTenant) url() string {
	return fmt.Sprintf("amqp://%s:%[1]s@%s/%[1]s", tn.name, tn.node.AMQP)
}

func (tn *markedTenant) channel() *amqp.Channel {
	conn := must(amqp.Dial(tn.url()))(tn.t)
	tn.t.Cleanup(func() { conn.Close() })
	ch := must(conn.Channel())(tn.t)
	check(tn.t, ch.Confirm(false))
	return ch
}

func (tn *markedTenant) sqs(action string, request map[string]any, result any) {
	client := harness.NewSQSClient(tn.node.SQS)
	defer client.Close()
	client.Signer.KeyID, client.Signer.Secret = tn.key.ID, tn.key.Secret
	check(tn.t, client.Call(within(tn.t, time.Minute), action, request, result))
}

func (tn *markedTenant) sqsQueueURL() string {
	var queue struct{ QueueURL string }
	tn.sqs("GetQueueUrl", map[string]any{"QueueName": tn.name + "-sqs"}, &queue)
	return queue.QueueURL
}

func (tn *markedTenant) kafka(options ...kgo.Opt) *kgo.Client {
	login := plain.Auth{User: tn.key.ID, Pass: tn.key.Secret}.AsMechanism()
	return must(kgo.NewClient(append(options, kgo.SeedBrokers(tn.node.Kafka), kgo.SASL(login))...))(tn.t)
}

func (tn *markedTenant) jobBody(i int) []byte {
	return fmt.Appendf(bytes.Repeat([]byte(tn.name), tenantJobBytes/len(tn.name)), "%d", i)
}

// publishJobsInTurns mixes the messages of the tenants in the blocks of the data files. Each tenant
// then finishes its first job, and leaves the second one unacked.
func publishJobsInTurns(t *testing.T, tenants ...*markedTenant) {
	var channels []*amqp.Channel
	for _, tn := range tenants {
		ch := tn.channel()
		must(ch.QueueDeclare(tn.name+"-jobs", true, false, false, false, nil))(t)
		channels = append(channels, ch)
	}
	for i := range tenantJobs {
		for k, tn := range tenants {
			job := amqp.Publishing{MessageId: fmt.Sprint(tn.name, i), Headers: amqp.Table{tn.name: tn.name}, Body: tn.jobBody(i)}
			publishAndConfirm(t, channels[k], tn.name+"-jobs", job)
		}
	}
	for k, tn := range tenants {
		check(t, getOne(t, channels[k], tn.name+"-jobs").Ack(false))
		getOne(t, channels[k], tn.name+"-jobs")
	}
}

func getOne(t *testing.T, ch *amqp.Channel, queue string) amqp.Delivery {
	t.Helper()
	d, found, err := ch.Get(queue, false)
	if err != nil || !found {
		t.Fatalf("Get(%s): found = %v, error = %v; want a message", queue, found, err)
	}
	return d
}

// useOtherProtocols leaves a message in a non-durable queue, a delayed job, a schedule, an SQS
// message, and a record in each partition of a topic.
func (tn *markedTenant) useOtherProtocols() {
	t, ch := tn.t, tn.channel()
	must(ch.QueueDeclare(tn.name+"-transient", false, false, false, false, nil))(t)
	tn.call(http.MethodPost, "/api/exchanges/NAME/amq.default/publish",
		`{"routing_key": "NAME-transient", "payload": "NAME", "payload_encoding": "string", "properties": {}}`)
	publishAndConfirm(t, ch, tn.name+"-jobs", amqp.Publishing{
		MessageId: "later", Headers: amqp.Table{"x-run-in": time.Hour.Milliseconds()}, Body: []byte(tn.name),
	})
	triagemq(t, 0, "", "schedule", "add", tn.name, "--cron", "0 0 29 2 *", "--queue", tn.name+"-jobs", "--body", tn.name,
		"--vhost", tn.name, "--url", "http://"+tn.node.HTTP)

	tn.sqs("CreateQueue", map[string]any{"QueueName": tn.name + "-sqs"}, nil)
	tn.sqs("SendMessage", map[string]any{"QueueUrl": tn.sqsQueueURL(), "MessageBody": tn.name}, nil)

	client := tn.kafka(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer client.Close()
	create := kmsg.NewPtrCreateTopicsRequest()
	create.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: tn.name + "-topic", NumPartitions: tenantPartitions, ReplicationFactor: 1}}
	must(create.RequestWith(within(t, time.Minute), client))(t)
	for partition := range int32(tenantPartitions) {
		record := &kgo.Record{Topic: tn.name + "-topic", Partition: partition, Value: []byte(tn.name)}
		check(t, client.ProduceSync(within(t, time.Minute), record).FirstErr())
	}
}

// wantEverything consumes all that the tenant has left on its node.
func (tn *markedTenant) wantEverything() {
	t, ch := tn.t, tn.channel()
	first := 1
	if tn.name == stayingTenant {
		first = 2 // Its first connection still has the unacked job.
	}
	for i := first; i < tenantJobs; i++ {
		if d := getOne(t, ch, tn.name+"-jobs"); !bytes.Equal(d.Body, tn.jobBody(i)) {
			t.Fatalf("got the job %s with %d bytes, want job %d", d.MessageId, len(d.Body), i)
		}
	}
	getOne(t, ch, tn.name+"-transient")
	for path, want := range map[string]string{
		"/api/jobs/NAME?id=NAME0": `"succeeded"`, "/api/jobs/NAME?id=later": `"scheduled"`, "/api/schedules/NAME": "0 0 29 2 *",
	} {
		if text := tn.call(http.MethodGet, path, ""); !strings.Contains(text, want) {
			t.Errorf("GET %s = %s, want %s in it", path, text, want)
		}
	}

	var received struct{ Messages []struct{ Body string } }
	tn.sqs("ReceiveMessage", map[string]any{"QueueUrl": tn.sqsQueueURL()}, &received)
	if len(received.Messages) != 1 || received.Messages[0].Body != tn.name {
		t.Errorf("the SQS queue has %+v, want one message", received.Messages)
	}

	client := tn.kafka(kgo.ConsumeTopics(tn.name + "-topic"))
	defer client.Close()
	var partitions []int32
	for ctx := within(t, time.Minute); len(partitions) < tenantPartitions; {
		fetches := client.PollFetches(ctx)
		check(t, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { partitions = append(partitions, r.Partition) })
	}
	slices.Sort(partitions)
	if !slices.Equal(partitions, []int32{0, 1, 2}) {
		t.Errorf("the topic has records in the partitions %v, want one in each", partitions)
	}
}

// wantNoFileWith checks the names and the contents of all files below a directory.
func wantNoFileWith(t *testing.T, dir string, texts []string) {
	t.Helper()
	check(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		content, err := os.ReadFile(path)
		for _, text := range texts {
			if strings.Contains(path, text) || bytes.Contains(content, []byte(text)) {
				t.Errorf("%s contains %q", path, text)
			}
		}
		return err
	}))
}
