package monitoring

import (
	"errors"
	"fmt"
	"net"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/triagemq/triagemq/testing/certs"
	"github.com/triagemq/triagemq/testing/harness"
	"github.com/triagemq/triagemq/testing/ports"
	"github.com/triagemq/triagemq/testing/s3mock"
	"github.com/triagemq/triagemq/testing/servers"
)

// startClusterWithEveryFeature starts three voters and a standby, and uses each feature that has a
// metric of its own. The clients stay connected until the test ends.
func startClusterWithEveryFeature(t *testing.T) *harness.Cluster {
	const voters, standbys = 3, 1
	c := harness.StartConfig(t, harness.Config{
		Nodes: voters, Standbys: standbys, SQS: true, Kafka: true,
		Args: backupArgs(t), ArgsOf: httpsArgs(t, voters+standbys),
	})
	n := c.Nodes[0]
	// The schedule has no target, which is a finding.
	call(t, n, "PUT", "/api/schedules/%2F/misdirected", `{"cron":"@every 8760h","routing_key":"nowhere"}`)
	for _, quota := range []string{"max-bytes", "max-messages", "max-publish-rate", "max-metadata-bytes"} {
		call(t, n, "PUT", "/api/vhost-limits/%2F/"+quota, `{"value":1000000}`)
	}
	useQueuesAndStreams(t, n)
	call(t, n, "PUT", "/api/feeds/%2F/copy", `{"topic":"events","queue":"waiting"}`)
	for _, voter := range c.Site(harness.East) {
		useEveryPort(t, voter)
	}
	return c
}

// backupArgs starts a bucket in memory, and returns the flags for scheduled backups to it.
func backupArgs(t *testing.T) []string {
	bucket := httptest.NewServer(&s3mock.Bucket{Region: "us-east-1", Grants: map[string][]string{
		servers.S3AccessKey: {
			"s3:PutObject", "s3:GetObject", "s3:ListBucket", "s3:AbortMultipartUpload", "s3:ListBucketMultipartUploads",
		},
	}})
	t.Cleanup(bucket.Close)
	for _, variable := range servers.S3Environment(bucket.URL) {
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv(name, value)
	}
	return []string{"--backup-to", "s3://" + s3mock.Name + "/scheduled", "--backup-every", "2s"}
}

// httpsArgs returns a function that gives each node an HTTPS port.
func httpsArgs(t *testing.T, nodes int) func(name string) []string {
	lease, err := ports.Take(nodes)
	check(t, err)
	t.Cleanup(lease.Close)
	cert, key, _ := certs.New(t).Files(t.TempDir(), certs.Template{IPs: []net.IP{net.IPv4(127, 0, 0, 1)}})
	free := lease.Ports
	return func(string) []string {
		addr := fmt.Sprintf("127.0.0.1:%d", free[0])
		free = free[1:]
		return []string{"--https-addr", addr, "--tls-cert", cert, "--tls-key", key}
	}
}

// useQueuesAndStreams finishes a job with a type, reads a stream under a consumer name, and leaves
// a member of a batch waiting.
func useQueuesAndStreams(t *testing.T, n *harness.Node) {
	conn, err := amqp.Dial(n.URL())
	check(t, err)
	s := &scene{t: t, node: n, conn: conn}
	t.Cleanup(func() {
		_ = conn.Close()
		s.clients.Wait()
	})
	s.declare(nil, "waiting", "worked")
	s.declare(amqp.Table{"x-queue-type": "stream"}, "events")
	ch := s.channel()
	for queue, message := range map[string]amqp.Publishing{
		"waiting": {Timestamp: time.Now(), Headers: amqp.Table{"x-batch": "import"}},
		"worked":  {Type: "welcome"},
	} {
		check(t, ch.PublishWithContext(t.Context(), "", queue, false, false, message))
	}
	s.publish("events", "")
	s.consume("worked", nil, acknowledge)
	s.consume("events", amqp.Table{"x-stream-consumer-name": "reader", "x-stream-offset": "first"}, acknowledge)
}

// useEveryPort sends a request in each protocol to a node, and adds a member to a Kafka group.
func useEveryPort(t *testing.T, n *harness.Node) {
	check(t, harness.Declare(n, "waiting", nil))

	sqs := harness.NewSQSClient(n.SQS)
	defer sqs.Close()
	check(t, sqs.Call(t.Context(), "ListQueues", struct{}{}, nil))

	kafka, err := kgo.NewClient(kgo.SeedBrokers(n.Kafka), kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("events"),
		kgo.SASL(plain.Auth{User: "guest", Pass: "guest"}.AsMechanism()))
	check(t, err)
	t.Cleanup(kafka.Close)
	_, err = kafka.SeedBrokers()[0].Request(t.Context(), kmsg.NewPtrMetadataRequest())
	check(t, err)
}

// checkSettled returns an error if a node's summary shows that it has yet to catch up. A metric
// that the leader has before the followers would otherwise count as the leader's alone.
func checkSettled(summary string, role roles) error {
	if role != leader && strings.Contains(summary, "\ntriagemq_findings{") {
		return errors.New("the node reports findings, so it has no contact with the leader")
	}
	wanted := []string{
		"triagemq_node_ready 1", "triagemq_backup_last_duration_seconds ", "rabbitmq_connections_opened_total ",
		"triagemq_sqs_requests_total{", "triagemq_kafka_request_duration_seconds_count{",
	}
	if role == standby {
		wanted = []string{"triagemq_node_standby 1"}
	}
	for _, start := range wanted {
		if !strings.Contains(summary, "\n"+start) {
			return fmt.Errorf("no series starts with %q", start)
		}
	}
	return nil
}
