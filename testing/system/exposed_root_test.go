//go:build root

package system

import (
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/harness"
	"github.com/triagemq/triagemq/transport/httpport"
)

// exposedNode is a node that is limited to 512 MiB, with an AMQP publisher that waits for each
// confirm.
type exposedNode struct {
	*harness.Node
	group     *harness.Cgroup
	publisher *amqp.Channel
}

func startExposedNode(t *testing.T) *exposedNode {
	e := &exposedNode{group: harness.NewCgroup(t, "exposed", 512<<20)}
	c := harness.StartConfig(t, harness.Config{
		Binary: harness.Binary(t), Dir: t.TempDir(), Nodes: 1, Hosts: []harness.Host{e.group.Host()}, Kafka: true,
	})
	e.Node = c.Nodes[0]
	conn := must(amqp.Dial(e.URL()))(t)
	t.Cleanup(func() { conn.CloseDeadline(time.Now().Add(time.Second)) })
	e.publisher = must(conn.Channel())(t)
	must(e.publisher.QueueDeclare("jobs", true, false, false, false, nil))(t)
	check(t, e.publisher.Confirm(false))
	return e
}

// during runs f while the publisher publishes, and fails if a publish is not confirmed or the node
// is killed.
func (e *exposedNode) during(t *testing.T, name string, f func(t *testing.T)) {
	t.Run(name, func(t *testing.T) {
		done := make(chan struct{})
		go func() {
			defer close(done)
			f(t)
		}()
		defer func() { <-done }()
		var confirmed int
		var peakBytes int64
		pace := time.Tick(10 * time.Millisecond)
		for running := true; running; confirmed++ {
			select {
			case <-done:
				running = false
			case <-pace:
			}
			confirm := must(e.publisher.PublishWithDeferredConfirm("", "jobs", true, false, amqp.Publishing{}))(t)
			if !must(confirm.WaitContext(within(t, 30*time.Second)))(t) {
				t.Fatalf("a publish was not confirmed; the node was killed %d times", must(e.group.Kills())(t))
			}
			peakBytes = max(peakBytes, must(e.group.UsedBytes())(t))
		}
		t.Logf("%d confirms, at most %d MiB in use", confirmed, peakBytes>>20)
	})
}

// checkRequests sends a request from several clients at once, as guest if login is set. Each
// response must have the given status, and its first 300 bytes must include contains.
func (e *exposedNode) checkRequests(t *testing.T, clients int, login bool, method, path, body string, status int, contains string) {
	var all sync.WaitGroup
	for range clients {
		all.Go(func() {
			got, start, err := e.request(t, login, method, path, body)
			if err != nil || got != status || !strings.Contains(start, contains) {
				t.Errorf("%s %.60s = %d %s, error %v; want status %d and a body that contains %q", method, path, got, start, err, status, contains)
			}
		})
	}
	all.Wait()
}

// checkTwoReads reads a path from two clients at once. The node serves them in turn. It may refuse
// the second request, but only after that request has waited for AdmissionTimeout. A refused
// request must succeed when it is repeated.
func (e *exposedNode) checkTwoReads(t *testing.T, path string) {
	var refused atomic.Bool
	var all sync.WaitGroup
	for range 2 {
		all.Go(func() {
			began := time.Now()
			got, start, err := e.request(t, true, "GET", path, "")
			isBusy := err == nil && got == http.StatusServiceUnavailable && strings.Contains(start, "too many requests of this kind")
			if isBusy && time.Since(began) >= httpport.AdmissionTimeout && refused.CompareAndSwap(false, true) {
				return
			}
			if err != nil || got != http.StatusOK {
				t.Errorf("GET %s = %d %s, error %v; want status 200", path, got, start, err)
			}
		})
	}
	all.Wait()
	if refused.Load() {
		e.checkRequests(t, 1, true, "GET", path, "", http.StatusOK, "")
	}
}

// request reads the whole response to a request, and returns its status and its first 300 bytes.
func (e *exposedNode) request(t *testing.T, login bool, method, path, body string) (status int, start string, err error) {
	r, _ := http.NewRequestWithContext(t.Context(), method, "http://"+e.HTTP+path, strings.NewReader(body))
	if r.Close = true; login {
		r.SetBasicAuth("guest", "guest")
	}
	reply, err := http.DefaultClient.Do(r)
	if err != nil {
		return 0, "", err
	}
	defer reply.Body.Close()
	first, _ := io.ReadAll(io.LimitReader(reply.Body, 300))
	_, err = io.Copy(io.Discard, reply.Body)
	return reply.StatusCode, string(first), err
}

// stall opens connections that send a text and then neither send nor read.
func (e *exposedNode) stall(t *testing.T, clients int, text string) {
	for range clients {
		conn, err := net.Dial("tcp", e.HTTP)
		if err != nil {
			t.Error(err)
			return
		}
		t.Cleanup(func() { conn.Close() })
		conn.SetDeadline(time.Now().Add(10 * time.Second))
		io.WriteString(conn, text) // The node may close the connection at any point.
	}
}

// httpPublish returns the JSON body of a management API request that publishes to the queue
// "large".
func httpPublish(payload, headers string) string {
	return `{"routing_key":"large","payload_encoding":"base64","properties":{"headers":{` + headers + `}},"payload":"` + base64.StdEncoding.EncodeToString([]byte(payload)) + `"}`
}

// TestRootManagementPortCannotExhaustANode sends oversized, deeply nested and stalled requests to
// the management API. The node must stay within its memory limit and keep confirming AMQP
// publishes.
func TestRootManagementPortCannotExhaustANode(t *testing.T) {
	e := startExposedNode(t)
	const publish, asGuest = "/api/exchanges/%2F/amq.default/publish", "Authorization: Basic Z3Vlc3Q6Z3Vlc3Q=\r\n"
	e.checkRequests(t, 1, true, "PUT", "/api/queues/%2F/large", "", 201, "")
	objects := `{"queues":[` + strings.Repeat("{},", 10<<20) + `0]}`
	for _, c := range []struct {
		name               string
		login              bool
		method, path, body string
		reason             string
	}{
		{"a large sign-in", false, "POST", "/api/session", objects, "at most 4096 bytes"},
		{"a large queue", true, "PUT", "/api/queues/%2F/q", objects, "at most 2097152 bytes"},
		{"a body above every limit", true, "POST", "/api/definitions", objects + objects, "at most 33554432 bytes"},
		{"many values", true, "POST", publish, objects, "keys and values"},
		{"many definitions", true, "POST", "/api/definitions", objects, "entries"},
		{"deep nesting", true, "POST", publish, strings.Repeat(`{"a":`, 6<<20), "nested"},
		{"a large header", true, "POST", publish, httpPublish("", `"a":"`+strings.Repeat("x", 8<<20)+`"`), "bytes"},
		{"a large message", true, "POST", publish, httpPublish(strings.Repeat("x", 20<<20), ""), "16777216"},
		{"a large pattern", true, "GET", "/api/queues?page=1&use_regex=true&name=" + url.QueryEscape(strings.Repeat("(.*){1000}", 400)), "", "too complex"},
	} {
		e.during(t, c.name, func(t *testing.T) { e.checkRequests(t, 4, c.login, c.method, c.path, c.body, 400, c.reason) })
	}

	var fields strings.Builder
	for i := 0; fields.Len() < 30<<10; i++ {
		fmt.Fprintf(&fields, "%x:\n", i)
	}
	upload := "POST /api/definitions HTTP/1.1\r\nHost: x\r\n" + asGuest + "Content-Length: 30000000\r\n\r\n"
	for _, c := range []struct {
		name    string
		clients int
		text    string
	}{
		{"stalled sign-ins", 8000, "POST /api/session HTTP/1.1\r\nHost: x\r\nContent-Length: 4000\r\n\r\n" + strings.Repeat(" ", 3900)},
		{"stalled large headers", 3000, "GET / HTTP/1.1\r\n" + fields.String()},
		{"stalled small headers", 3000, "GET / HTTP/1.1\r\n" + fields.String()[:4000]},
		{"silent uploads", 2000, upload},
		{"stalled uploads", 400, upload + strings.Repeat(" ", 200<<10)},
	} {
		e.during(t, c.name, func(t *testing.T) {
			e.stall(t, c.clients, c.text)
			e.checkRequests(t, 4, true, "POST", publish, httpPublish(strings.Repeat("x", 200<<10), ""), 200, "routed")
		})
	}

	e.during(t, "the largest messages", func(t *testing.T) {
		e.checkRequests(t, 3, true, "POST", publish, httpPublish(strings.Repeat("x", 16<<20), ""), 200, "routed")
		e.checkRequests(t, 1, true, "DELETE", "/api/queues/%2F/large", "", 204, "")
	})
	e.during(t, "50,000 queues", func(t *testing.T) {
		var queues, bindings []string
		for i := range 50_000 {
			queues = append(queues, fmt.Sprintf(`{"name":"customer.%d.jobs","vhost":"/","durable":true,"auto_delete":false,"arguments":{"x-queue-type":"quorum"}}`, i))
			bindings = append(bindings, fmt.Sprintf(`{"source":"amq.direct","vhost":"/","destination":"customer.%d.jobs","destination_type":"queue","routing_key":"%[1]d","arguments":{}}`, i))
		}
		e.checkRequests(t, 1, true, "POST", "/api/definitions", `{"queues":[`+strings.Join(queues, ",")+`],"bindings":[`+strings.Join(bindings, ",")+`]}`, 204, "")
		e.checkRequests(t, 1, true, "GET", "/api/overview?columns=object_totals.queues", "", 200, "50001")
	})
	for _, path := range []string{"/api/queues", "/api/bindings", "/api/definitions", "/metrics/per-object", "/metrics"} {
		e.during(t, "reading "+path, func(t *testing.T) { e.checkTwoReads(t, path) })
	}
	e.during(t, "stalled downloads", func(t *testing.T) {
		e.stall(t, 200, "GET /api/queues HTTP/1.1\r\nHost: x\r\n"+asGuest+"\r\n")
		e.checkRequests(t, 1, true, "GET", "/api/queues/%2F/jobs", "", 200, "jobs")
	})
}
