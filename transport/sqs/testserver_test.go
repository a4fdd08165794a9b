package sqs

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/alone"
	"github.com/triagemq/triagemq/fsm/feature"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// inBothProtocols runs a test once in each protocol, each time against a new node.
func inBothProtocols(t *testing.T, test func(t *testing.T, c *testClient)) {
	t.Run("JSON", func(t *testing.T) { test(t, startServer(t, protocolJSON)) })
	t.Run("Query", func(t *testing.T) { test(t, startServer(t, protocolQuery)) })
}

// startServer starts a real broker without a cluster, and returns a client of guest for it. The
// client calls the server's handler directly, so it also works in simulated time.
func startServer(t testing.TB, p protocol, configure ...func(*broker.Config)) *testClient {
	t.Helper()
	cfg := broker.Default()
	cfg.HashIterations = 1
	cfg.AMQPAddr, cfg.HTTPAddr, cfg.PeerAddr, cfg.Version = "127.0.0.1:5672", "127.0.0.1:15672", "127.0.0.1:7672", "0.1.0"
	for _, f := range configure {
		f(&cfg)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	n, err := alone.Start(ctx, cfg)
	if err != nil {
		t.Fatalf("starting the node: %v", err)
	}
	t.Cleanup(n.Close)
	if level := n.FeatureLevel(); level < feature.Level4 {
		t.Fatalf("the node started at feature level %d", level)
	}
	return clientOfNewServer(t, p, n.Node)
}

func clientOfNewServer(t testing.TB, p protocol, node *broker.Node) *testClient {
	s := New(Default(), node)
	return &testClient{
		t: t, ctx: t.Context(), server: s, node: node, protocol: p, endpoint: "http://sqs.test:9324",
		accessKey: "guest", secret: "guest", transport: handlerTransport{s.serve, "127.0.0.1:40000"},
	}
}

// handlerTransport passes requests to a handler without a network.
type handlerTransport struct {
	handler    http.HandlerFunc
	remoteAddr string
}

func (h handlerTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	r.RemoteAddr, r.RequestURI = h.remoteAddr, r.URL.RequestURI()
	w := httptest.NewRecorder()
	h.handler(w, r)
	return w.Result(), nil
}
