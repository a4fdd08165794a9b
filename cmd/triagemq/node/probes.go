package node

import (
	"context"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/triagemq/triagemq/transport/http"
	"github.com/triagemq/triagemq/transport/httpport"
)

// probesStopTimeout is how long the requests that Probes has accepted may delay the node's start.
const probesStopTimeout = time.Second

// Probes keeps the management port answering between two Nodes of one process. A promotion
// rebuilds the node's data at that time, which can take much longer than a liveness probe waits.
//
// The zero value is ready to use. Its methods, and Open with a Config that refers to it, must be
// called from one goroutine.
type Probes struct {
	sockets httpport.Sockets
	port    *httpport.Port // nil while a Node answers
}

// Answer makes /healthz succeed and /readyz fail until the next Node has opened its management
// port. It may be called before the current Node is closed. An error does not keep the node from
// restarting, so Answer only logs it.
func (p *Probes) Answer(cfg Config, log hclog.Logger) {
	if p.port != nil {
		return
	}
	p.port = http.NewRestartingPort(&p.sockets, log.Named("http"))
	if err := p.listen(cfg); err != nil {
		log.Warn("cannot answer health probes while the node restarts", "error", err)
	}
}

func (p *Probes) listen(cfg Config) error {
	if _, err := p.port.Listen(cfg.HTTPAddr, nil); err != nil || cfg.HTTPSAddr == "" {
		return err
	}
	var certs listenerCertificates
	if err := cfg.loadListenerCertificates(&certs); err != nil {
		return err
	}
	_, err := p.port.Listen(cfg.HTTPSAddr, certs.httpsConfig())
	return err
}

// sharedSockets returns the sockets for a Node's management port. p may be nil.
func (p *Probes) sharedSockets() *httpport.Sockets {
	if p == nil {
		return nil
	}
	return &p.sockets
}

// stop ends Answer. p may be nil.
func (p *Probes) stop() {
	if p == nil || p.port == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), probesStopTimeout)
	defer cancel()
	_ = p.port.Close(ctx) // After the timeout, it has closed the remaining connections.
	p.port = nil
}

// Close stops answering, and releases the management port.
func (p *Probes) Close() error {
	p.stop()
	return p.sockets.Close()
}
