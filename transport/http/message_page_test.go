package http

import (
	"context"
	"encoding/json"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/transport/httpport"
)

// changingNode is a node whose queue changes during a search, after the message with a certain
// body has been visited.
type changingNode struct {
	Broker
	after  string
	change func()
	// timesOut makes the walk end after the change, as it does after browseTimeout.
	timesOut bool
}

func (n *changingNode) WalkMessages(
	ctx context.Context, queue fsm.ObjectName, from fsm.MessagePosition, f func(*fsm.MessageView) bool,
) (fsm.MessagePosition, bool) {
	isInterrupted := false
	next, ok := n.Broker.WalkMessages(ctx, queue, from, func(m *fsm.MessageView) bool {
		more := f(m)
		isInterrupted = more && string(m.Body) == n.after
		return more && !isInterrupted
	})
	if !isInterrupted {
		return next, ok
	}
	n.change()
	if n.timesOut {
		return next, ok
	}
	return n.Broker.WalkMessages(ctx, queue, next, f)
}

// declareRetrying declares a queue in which a requeued message waits for an hour.
func (s *Server) declareRetrying(t *testing.T, queue string) {
	t.Helper()
	const body = `{"arguments":{"x-delayed-retry-type":"all","x-delayed-retry-min":3600000}}`
	s.runSteps(t, []step{{"PUT", "queues/%2F/" + queue, body, 201, ""}})
}

// startWithDueRetries returns a server whose queue q has the retries "retry1" and "retry2", which
// have the priorities 0 and 1, and then the ready messages "ready1" and "ready2". The retries
// become due when a walk has passed "ready1".
func startWithDueRetries(t *testing.T) (*Server, *changingNode) {
	t.Helper()
	plain, node := startNode(t)
	plain.declareRetrying(t, "q")
	plain.publishJobs(t, "q", "retry1 retry2")
	plain.settle(t, "q", 2, "reject_requeue_true")
	plain.fillQueue(t, "q", "ready1", "ready2")
	plain.expectPayloads(t, "q", "ready1", "ready2", "retry2", "retry1")

	n := &changingNode{Broker: node, after: "ready1"}
	n.change = sync.OnceFunc(func() {
		plain.move(t, "queues/%2F/q/messages/hurry")
		plain.awaitBody(t, "queues/%2F/q/messages?state=delayed", `"messages":[]`)
	})
	return New(Default(), n), n
}

func TestListHasRetriesThatBecomeDueDuringIt(t *testing.T) {
	for name, c := range map[string]struct {
		query    string
		limit    int
		timesOut bool
		want     string
	}{
		"a search":                       {"body=retry1", 50, false, "retry1"},
		"a search that fills its page":   {"body=retry1", 1, false, "retry1"},
		"more than the page can take":    {"body=retry", 1, false, "retry2 retry1"},
		"a search that takes two pages":  {"body=retry1", 50, true, "retry1"},
		"the whole queue":                {"", 50, false, "retry2 retry1 ready1 ready2"},
		"a state that they did not keep": {"state=ready", 50, false, "ready1 ready2"},
		"a later page repeats nothing":   {"", 50, true, "ready1 ready2"},
	} {
		t.Run(name, func(t *testing.T) {
			s, n := startWithDueRetries(t)
			n.timesOut = c.timesOut
			if got := s.payloads(t, "queues/%2F/q/messages", c.query, c.limit); !slices.Equal(got, strings.Fields(c.want)) {
				t.Errorf("payloads = %q, want %q", got, c.want)
			}
		})
	}
}

func TestListHasAMessageOnceIfItIsDeliveredMeanwhile(t *testing.T) {
	plain, node := startNode(t)
	plain.declareRetrying(t, "q")
	plain.fillQueue(t, "q", "a", "b")
	fail := sync.OnceFunc(func() { plain.settle(t, "q", 1, "reject_requeue_true") })
	s := New(Default(), &changingNode{Broker: node, after: "a", change: fail})
	s.expectPayloads(t, "q", "a", "b")
}

func TestListKeepsDelayedMessagesLastWhenItAddsOne(t *testing.T) {
	s, n := startWithDueRetries(t)
	plain := New(Default(), n.Broker)
	n.change = sync.OnceFunc(func() {
		plain.move(t, "queues/%2F/q/messages/hurry?body=retry1")
		plain.awaitBody(t, "queues/%2F/q/messages?state=ready", `"payload":"retry1"`)
	})
	s.expectPayloads(t, "q", "retry1", "ready1", "ready2", "retry2")
}

func TestGetFindsARetryThatBecomesDue(t *testing.T) {
	s, n := startWithDueRetries(t)
	var page struct{ Messages []struct{ ID string } }
	resp := New(Default(), n.Broker).call("GET", "queues/%2F/q/messages?body=retry1", "")
	if err := json.Unmarshal(resp.Body.Bytes(), &page); err != nil || len(page.Messages) != 1 {
		t.Fatalf("the search for the retry = %d %s, want one message", resp.Code, resp.Body)
	}
	s.runSteps(t, []step{{"GET", "queues/%2F/q/messages/" + page.Messages[0].ID, "", 200, `"payload":"retry1"`}})
}

// observedNode is a node that calls afterWalk at the end of each walk.
type observedNode struct {
	Broker
	afterWalk func()
}

func (n observedNode) WalkMessages(
	ctx context.Context, queue fsm.ObjectName, from fsm.MessagePosition, f func(*fsm.MessageView) bool,
) (fsm.MessagePosition, bool) {
	defer n.afterWalk()
	return n.Broker.WalkMessages(ctx, queue, from, f)
}

func TestListStartsAgainAfterItHasWaitedForMemory(t *testing.T) {
	plain, node := startNode(t)
	large := strings.Repeat("x", 300<<10)
	plain.fillQueue(t, "q", large)
	var release func()
	walks := 0
	s := New(Default(), observedNode{node, func() {
		walks++
		release()
	}})
	s.cfg.BodyBytesMax = 400 << 10
	s.changeLimits(func(l *httpport.Limits) { l.MemoryBytes = s.cfg.BodyBytesMax })
	other := s.port.Begin(httptest.NewRecorder(), httptest.NewRequest("GET", "/", nil)).Memory
	if err := other.Acquire(t.Context(), s.cfg.BodyBytesMax); err != nil {
		t.Fatal(err)
	}
	release = sync.OnceFunc(other.Close)
	got := s.payloads(t, "queues/%2F/q/messages", "truncate=400000", 10)
	if !slices.Equal(got, []string{large}) || walks != 2 {
		t.Errorf("the list has %d messages after %d walks, want the whole message after 2", len(got), walks)
	}
}
