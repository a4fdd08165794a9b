package relay

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus/promhttp"
)

const (
	// probeTimeout limits a question to the database or the cluster on behalf of a request.
	probeTimeout = 2 * time.Second
	// stuckAfter is far longer than the timeouts of any step of a relay.
	stuckAfter     = 5 * time.Minute
	requestTimeout = 10 * time.Second
)

// serve starts the HTTP server, and returns the function that stops it.
func (s *Service) serve() (stop func()) {
	db := s.Database.Open()
	mux := http.NewServeMux()
	mux.Handle("GET /live", check(s.whyNotLive))
	mux.Handle("GET /ready", check(s.whyNotReady))
	mux.Handle("GET /metrics", promhttp.HandlerFor(s.metrics(db), promhttp.HandlerOpts{}))
	server := &http.Server{
		Handler: mux, ReadTimeout: requestTimeout, WriteTimeout: requestTimeout,
		ErrorLog: slog.NewLogLogger(s.Logger.Handler(), slog.LevelWarn),
	}
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(s.Health) }) // It retries the errors that can pass.
	s.Logger.Info("outbox: serving /live, /ready and /metrics", "address", s.Health.Addr().String())
	return func() {
		server.Close()
		serving.Wait()
		db.Close()
	}
}

// check is a handler that fails if the function returns a reason. The port needs no login, so a
// reason never quotes an error.
type check func(context.Context) (reason string)

// ServeHTTP implements http.Handler.
func (c check) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if reason := c(r.Context()); reason != "" {
		http.Error(w, reason, http.StatusServiceUnavailable)
		return
	}
	io.WriteString(w, "ok\n")
}

// whyNotLive ignores outages, which a restart would not fix.
func (s *Service) whyNotLive(context.Context) string {
	relay := s.started.Load()
	if relay == nil {
		return ""
	}
	idle := min(time.Since(relay.at), time.Since(relay.Stats().ProgressAt))
	if idle-s.PollInterval > stuckAfter {
		return "the relay is stuck"
	}
	return ""
}

func (s *Service) whyNotReady(ctx context.Context) string {
	relay := s.started.Load()
	switch {
	case relay == nil:
		return "the relay is waiting for the database or the cluster"
	case !s.reachesCluster(ctx):
		return "the cluster cannot be reached"
	case relay.Stats().Err != nil:
		return "the relay cannot work; its log has the reason"
	}
	return ""
}

// reachesCluster asks a node, because a relay without rows would not notice an outage.
func (s *Service) reachesCluster(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	relay := s.started.Load()
	return relay != nil && relay.client.Ping(ctx) == nil
}
