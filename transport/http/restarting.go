package http

import (
	nethttp "net/http"

	"github.com/hashicorp/go-hclog"

	"github.com/triagemq/triagemq/transport/http/schema"
	"github.com/triagemq/triagemq/transport/httpport"
)

const restartingReason = "this node is restarting in order to be promoted or to join a promoted site"

// NewRestartingPort returns a port that answers in place of a Server while a process has no open
// node. It reports that the process is alive, and refuses every other request with status 503.
func NewRestartingPort(sockets *httpport.Sockets, log hclog.Logger) *httpport.Port {
	mux := nethttp.NewServeMux()
	answer := func(pattern string, status int, body object) {
		text := append(appendJSON(nil, body), '\n')
		mux.HandleFunc(pattern, func(w nethttp.ResponseWriter, _ *nethttp.Request) {
			w.Header().Set("Content-Type", "application/json")
			w.Header().Set("Cache-Control", "no-store")
			w.Header().Set("Connection", "close") // The next request may find the node open.
			w.WriteHeader(status)
			_, _ = w.Write(text)
		})
	}
	refusal := unavailable(restartingReason)
	answer("GET /healthz", nethttp.StatusOK, objectOf(schema.HealthCheck{Status: "ok"}))
	answer("GET /readyz", refusal.status, objectOf(schema.Readiness{Reason: restartingReason, Status: "not ready", Starting: true}))
	answer("/", refusal.status, refusal.object())
	port := httpport.New(mux, httpport.LimitsFor(0), log)
	port.UseSockets(sockets)
	return port
}
