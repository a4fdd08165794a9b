package amqp

import (
	"time"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/transport/wire"
)

// A virtual host can turn off the job headers. The server's capabilities cannot say so, because
// they are sent before the client names its virtual host. A client that announces
// capabilityJobHeaders therefore finds jobHeadersOffEntry among the known hosts of open-ok.
const (
	capabilityJobHeaders = "triagemq.job_headers"
	jobHeadersOffEntry   = "job-headers=false"
)

// jobHeadersCheckInterval limits how often a connection reads the setting again, because a read
// waits while the node applies the log.
const jobHeadersCheckInterval = time.Second

// jobHeadersPromise records that open-ok has told a client that the job headers are on. Only the
// reader goroutine uses it.
type jobHeadersPromise struct {
	isMade    bool
	checkedAt time.Time
}

// announceJobHeaders returns the entry for the known hosts of open-ok, or "" if none is needed.
func (c *connection) announceJobHeaders() string {
	if !c.client.jobHeaders {
		return ""
	}
	if c.jobHeadersOff() {
		return jobHeadersOffEntry
	}
	c.jobHeaders.isMade = true
	return ""
}

func (c *connection) jobHeadersOff() (off bool) {
	c.server.broker.View(func(s *fsm.State) { off = s.JobHeadersOff(c.vhost) })
	return off
}

// checkJobHeaders refuses a publish with job headers if they were turned off after open-ok
// announced that they are on. The state machine validates their values.
func (c *connection) checkJobHeaders(found *content.Summary) *exception {
	if c.isJobHeadersPromiseBroken() {
		return exceptionf(connectionForced, wire.IDBasicPublish,
			"the virtual host's setting job-headers was turned off after this connection was opened; connect again")
	}
	level := c.server.broker.FeatureLevel()
	var reason string
	switch {
	case found.Keys:
		reason = fsm.JobKeysEarly(level)
	case found.Due:
		reason = fsm.DueTimeEarly(level)
	case found.Batch:
		reason = fsm.BatchEarly(level)
	}
	if reason == "" || c.jobHeadersOff() {
		return nil
	}
	return exceptionf(preconditionFailed, wire.IDBasicPublish, "%s%s", reason, fsm.JobHeadersAdvice)
}

func (c *connection) isJobHeadersPromiseBroken() bool {
	promise := &c.jobHeaders
	if !promise.isMade || time.Since(promise.checkedAt) < jobHeadersCheckInterval {
		return false
	}
	promise.checkedAt = time.Now()
	return c.jobHeadersOff()
}
