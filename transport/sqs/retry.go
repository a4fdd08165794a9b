package sqs

import (
	"errors"
	"math/rand/v2"
	"net/http"
	"strconv"
	"time"

	"github.com/triagemq/triagemq/broker"
)

// Current SDKs make three attempts, which take at most 150 ms unless the server asks for more. This
// file makes those attempts last through an election or a restart.
const (
	// retryAfterHeader gives the delay before the next attempt, in milliseconds. SDKs follow it for
	// up to five seconds.
	retryAfterHeader = "X-Amz-Retry-After"

	// SDKs add no jitter to a delay from the server, so the server chooses one from this range.
	retryAfterMin = time.Second
	retryAfterMax = 2 * time.Second

	// admissionTimeout is how long a request waits for a node that does not accept clients. The
	// wait also helps SDKs that ignore retryAfterHeader, and uses up none of their retry quota.
	admissionTimeout = 5 * time.Second
	// readyInterval is how often a waiting request calls Config.Ready.
	readyInterval = 50 * time.Millisecond
)

// admit authenticates the request and returns its body. If the node is starting or has no leader,
// the request waits for it. Its body has not been read by then, so it holds only its connection.
func (c *call) admit() (body []byte, err error) {
	deadline := time.Now().Add(admissionTimeout)
	body, err = c.authenticate()
	if errors.Is(err, broker.ErrNotAccepting) && c.awaitNode(deadline) {
		return c.authenticate()
	}
	return body, err
}

// awaitNode reports whether the node accepts clients before the deadline, and before the server
// closes. It does not wait for a standby or a fenced node.
func (c *call) awaitNode(deadline time.Time) bool {
	timeout := time.NewTimer(time.Until(deadline))
	defer timeout.Stop()
	for time.Now().Before(deadline) && c.node.Inactive() == nil {
		accepting, opened := c.node.Accepting()
		if accepting && c.server.cfg.Ready() {
			return true
		}
		var again <-chan time.Time
		if accepting {
			opened, again = nil, time.After(readyInterval)
		}
		select {
		case <-opened:
		case <-again:
		case <-timeout.C:
		case <-c.http.Context().Done():
			return false
		case <-c.stopping():
			return false
		}
	}
	return false
}

// adviseRetry sets the header fields that tell an SDK when and where to repeat a request that has
// failed with err, for which code is the answer.
func adviseRetry(header http.Header, err error, code errorCode) {
	if code != codeThrottling && code.status() < http.StatusInternalServerError {
		return
	}
	delay := retryAfterMin + rand.N(retryAfterMax-retryAfterMin)
	throttled, isThrottled := errors.AsType[*broker.ThrottledError](err)
	if isThrottled {
		delay = throttled.RetryAfter + time.Millisecond - 1 // rounds up
	}
	header.Set(retryAfterHeader, strconv.FormatInt(delay.Milliseconds(), 10))
	// On the same connection, the next attempt would reach this node again. An alarm or a quota
	// applies to all nodes, so another connection would not help.
	if code != codeThrottling && !errors.Is(err, broker.ErrBlocked) {
		header.Set("Connection", "close")
	}
}
