package library

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/harness"
)

// scene is what a scenario needs: a library, a node, and the name of a queue that does not exist
// yet. Its methods look at the broker without using any of the libraries.
type scene struct {
	*testing.T
	language language
	node     *harness.Node
	queue    string
}

func newScene(t *testing.T, l language, n *harness.Node) *scene {
	return &scene{T: t, language: l, node: n, queue: queueOf(t)}
}

func queueOf(t *testing.T) string { return strings.ReplaceAll(t.Name(), "/", ".") }

// startNode starts a node that keeps job records.
func startNode(t *testing.T) *harness.Node {
	// A single node has no peers to wait for, so it can elect itself quickly.
	n := harness.Start(t, 1, "--heartbeat-timeout", "50ms", "--election-timeout", "50ms", "--lease-timeout", "50ms").Nodes[0]
	check(t, n.Send(within(t), http.MethodPut, "/api/job-records/%2F", map[string]int{"keep_millis": 86_400_000}))
	return n
}

func (s *scene) start() *driver { return s.language.start(s.T, s.node.URL()) }

// channel opens a channel on a new connection, which is closed when the test ends.
func (s *scene) channel() *amqp.Channel {
	s.Helper()
	conn := must(amqp.Dial(s.node.URL()))(s.T)
	s.Cleanup(func() { conn.Close() })
	return must(conn.Channel())(s.T)
}

// declare creates the queue. A library that declared it again would be refused, because it does
// not know the arguments.
func (s *scene) declare(arguments amqp.Table) {
	s.Helper()
	must(s.channel().QueueDeclare(s.queue, true, false, false, false, arguments))(s.T)
}

// declareWithoutRetries creates a queue in which one failure makes a dead letter.
func (s *scene) declareWithoutRetries() { s.declare(amqp.Table{"x-delivery-limit": 0}) }

// publish publishes a message, and waits for its confirm.
func (s *scene) publish(p amqp.Publishing) {
	s.Helper()
	ch := s.channel()
	check(s.T, ch.Confirm(false))
	confirm := must(ch.PublishWithDeferredConfirm("", s.queue, true, false, p))(s.T)
	expectEqual(s.T, "the confirm", must(confirm.WaitContext(within(s.T)))(s.T), true)
}

// get waits for the next job, and does not settle it.
func (s *scene) get(ch *amqp.Channel) (d amqp.Delivery) {
	s.Helper()
	eventually(s.T, func() error {
		var found bool
		var err error
		d, found, err = ch.Get(s.queue, false)
		check(s.T, err)
		if !found {
			return fmt.Errorf("queue %s has no ready job", s.queue)
		}
		return nil
	})
	return d
}

// expectValues removes the ready jobs of the queue, and checks that their arguments "value" are
// exactly these, in any order.
func (s *scene) expectValues(want ...int) {
	s.Helper()
	ch := s.channel()
	var got []int
	for {
		d, found, err := ch.Get(s.queue, true)
		check(s.T, err)
		if !found {
			break
		}
		var args struct{ Value int }
		check(s.T, json.Unmarshal(d.Body, &args))
		got = append(got, args.Value)
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		s.Fatalf("the queue has the values %v, want %v", got, want)
	}
}

// awaitQueue waits until the queue exists and has the given numbers of ready jobs and consumers.
func (s *scene) awaitQueue(ready, consumers int) {
	s.Helper()
	s.awaitQueueThat(fmt.Sprintf("has %d ready jobs and %d consumers", ready, consumers), func(q amqp.Queue) bool {
		return q.Messages == ready && q.Consumers == consumers
	})
}

// awaitNoConsumer waits until a worker has begun to shut down.
func (s *scene) awaitNoConsumer() {
	s.Helper()
	s.awaitQueueThat("has no consumer", func(q amqp.Queue) bool { return q.Consumers == 0 })
}

func (s *scene) awaitQueueThat(what string, matches func(amqp.Queue) bool) {
	s.Helper()
	eventually(s.T, func() error {
		return harness.OnChannel(s.node, func(ch *amqp.Channel) error {
			q, err := ch.QueueDeclarePassive(s.queue, true, false, false, false, nil)
			if err == nil && !matches(q) {
				return fmt.Errorf("the queue is %+v, want one that %s", q, what)
			}
			return err
		})
	})
}

// jobStatus is the broker's view of a job.
type jobStatus struct {
	State, Error, Result string
	StackTrace           string `json:"stack_trace"`
}

// awaitState waits until a job is in one of the states.
func (s *scene) awaitState(id string, states ...string) (status jobStatus) {
	s.Helper()
	query := url.Values{"queue": {s.queue}, "id": {id}}
	eventually(s.T, func() error {
		status = jobStatus{}
		if err := s.getJSON("/api/jobs/%2F/status?"+query.Encode(), &status); err != nil {
			return err
		}
		if !slices.Contains(states, status.State) {
			return fmt.Errorf("job %s is %+v, want the state %s", id, status, states)
		}
		return nil
	})
	return status
}

func (s *scene) getJSON(path string, into any) error {
	request := must(http.NewRequestWithContext(s.Context(), http.MethodGet, "http://"+s.node.HTTP+path, nil))(s.T)
	request.SetBasicAuth("guest", "guest")
	response, err := (&http.Client{Timeout: patience}).Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("GET %s: %s", path, response.Status)
	}
	return json.NewDecoder(response.Body).Decode(into)
}

// expectJSON checks that two JSON texts have the same value.
func (s *scene) expectJSON(what, got, want string) {
	s.Helper()
	var gotValue, wantValue any
	check(s.T, json.Unmarshal([]byte(want), &wantValue))
	if err := json.Unmarshal([]byte(got), &gotValue); err != nil || !reflect.DeepEqual(gotValue, wantValue) {
		s.Fatalf("%s is %.300s (%v), want %.300s", what, got, err, want)
	}
}
