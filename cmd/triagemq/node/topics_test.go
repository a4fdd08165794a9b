package node

import (
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// TestManagementAPIPublishesToTopics uses a node without an SQS listener.
func TestManagementAPIPublishesToTopics(t *testing.T) {
	const free = "127.0.0.1:0"
	cfg := Default()
	cfg.DataDir, cfg.LogLevel = filepath.Join(t.TempDir(), "data"), "error"
	cfg.AMQPAddr, cfg.HTTPAddr, cfg.PeerAddr, cfg.GossipAddr = free, free, free, free
	cfg.DiskFreeLow, cfg.CheapDefaultPass = 0, true
	n, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close(t.Context())
	_, accepting := n.broker.Accepting()
	select {
	case <-accepting:
	case <-time.After(time.Minute):
		t.Fatal("the node does not accept clients")
	}

	const definitions = `{
		"queues":[{"name":"all","vhost":"/"},{"name":"eu","vhost":"/"}],
		"exchanges":[{"name":"t","vhost":"/","type":"x-sns-topic"},
			{"name":"t.fifo","vhost":"/","type":"x-sns-topic","attributes":{"FifoTopic":"true"}}],
		"bindings":[{"source":"t","vhost":"/","destination":"all","destination_type":"queue","routing_key":""},
			{"source":"t.fifo","vhost":"/","destination":"all","destination_type":"queue","routing_key":""},
			{"source":"t","vhost":"/","destination":"eu","destination_type":"queue","routing_key":"",
				"arguments":{"RawMessageDelivery":"true","FilterPolicy":"{\"region\":[\"eu\"]}"}}]}`
	const standard, fifo = "exchanges/%2F/t/sns-publish", "exchanges/%2F/t.fifo/sns-publish"
	const get = `{"count":1,"ackmode":"ack_requeue_false","encoding":"auto"}`
	const ordered = `{"message":"m","group_id":"g","deduplication_id":"1"}`
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	for _, step := range []struct {
		method, path, body string
		status             int
		want               string
	}{
		{"POST", "definitions", definitions, 204, ""},
		{"GET", "exchanges/%2F/t", "", 200, `"arn":"arn:aws:sns:us-east-1:000000000000:t"`},
		{"POST", standard, `{"message":"first","subject":"Hi"}`, 200, `"queues":["all"],"duplicate":false`},
		{"POST", "queues/%2F/all/get", get, 200, `000000000000:t\",\"Subject\":\"Hi\",\"Message\":\"first\"`},
		{"POST", standard, `{"message":"second","attributes":{"region":{"type":"String","value":"eu"}}}`, 200,
			`"queues":["all","eu"]`},
		{"POST", "queues/%2F/eu/get", get, 200, `"payload":"second"`},
		{"POST", fifo, `{"message":"m"}`, 400, "MessageGroupId"},
		{"POST", fifo, ordered, 200, `"duplicate":false`},
		{"POST", fifo, ordered, 200, `"duplicate":true`},
		{"POST", standard, `{"message":"m","atributes":{}}`, 400, "unknown field"},
		{"POST", standard, `{"message":"m","attributes":{"a":"eu"}}`, 400, "must be an object"},
		{"POST", standard, `{"message":"m","attributes":{"a":{"type":"Binary","value":"?"}}}`, 400, "base64"},
		{"POST", standard, `{"message":"` + strings.Repeat("x", 256<<10+1) + `"}`, 400, "too long"},
		{"POST", "exchanges/%2F/amq.topic/sns-publish", `{"message":"m"}`, 400, "not an SNS topic"},
		{"POST", "exchanges/%2F/none/sns-publish", `{"message":"m"}`, 404, ""},
		{"PUT", "permissions/%2F/guest", `{"configure":".*","write":"^other$","read":".*"}`, 204, ""},
		{"POST", standard, `{"message":"m"}`, 401, "ACCESS_REFUSED"},
	} {
		url := "http://" + n.HTTPAddr() + "/api/" + step.path
		r, _ := http.NewRequestWithContext(t.Context(), step.method, url, strings.NewReader(step.body))
		r.SetBasicAuth("guest", "guest")
		response, err := client.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(response.Body)
		response.Body.Close()
		if response.StatusCode != step.status || !strings.Contains(string(body), step.want) {
			t.Errorf("%s %s with %.100s = %d %s, want %d with %s",
				step.method, step.path, step.body, response.StatusCode, body, step.status, step.want)
		}
	}
}
