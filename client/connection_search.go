package client

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"
)

const (
	hedgeDelay = 250 * time.Millisecond // wait before dialing the next node in parallel

	// standbyDelayMax caps Config.Reconnect while standbys answer. One of them may be promoted at
	// any moment.
	standbyDelayMax = time.Second
)

// search is one round of attempts to connect. Only the goroutine in Client.connect uses it.
type search struct {
	client   *Client
	login    Credentials
	failures int // consecutive failed passes over the endpoints, including those of earlier rounds

	waiting []string        // addresses to dial, in order
	failed  []string        // addresses to dial again after a pause
	untried map[string]bool // addresses whose first dial has not ended
	errs    map[string]error
	pending int
	results chan dialResult
}

// connect returns a connection to the first node that accepts the login. failures is the number of
// rounds that have failed before.
//
// It dials the endpoints in order. It starts the next attempt as soon as one fails, or in parallel
// if one has not responded within hedgeDelay. The first connection to open wins, and the others are
// closed. A Refusal ends the search, because users and virtual hosts are the same on every node.
//
// While it waits for a node that does not respond, it dials the failed ones again. Otherwise, the
// silent addresses of a lost site would hide the promotion of its standby for Config.DialTimeout.
func (c *Client) connect(ctx context.Context, failures int) (*connection, error) {
	login, err := c.credentials(ctx)
	if err != nil {
		return nil, err
	}
	s := &search{
		client: c, login: login, failures: failures, waiting: c.endpoints.order(time.Now()),
		untried: map[string]bool{}, errs: map[string]error{}, results: make(chan dialResult),
	}
	for _, addr := range s.waiting {
		s.untried[addr] = true
	}
	if found := s.run(ctx); found != nil {
		return found, nil
	}
	var errs []error
	for _, addr := range slices.Sorted(maps.Keys(s.errs)) {
		errs = append(errs, fmt.Errorf("%s: %w", addr, s.errs[addr]))
	}
	return nil, errors.Join(append(errs, context.Cause(ctx))...)
}

// run returns a connection, or nil after a refusal or once every address has failed.
func (s *search) run(parent context.Context) *connection {
	ctx, stop := context.WithCancel(parent)
	defer s.discardPending(ctx)
	defer stop()
	next := time.NewTimer(0)
	defer next.Stop()
	var again <-chan time.Time // nil unless an address is waiting to be dialed again
	for len(s.untried) > 0 {
		select {
		case <-ctx.Done():
			return nil
		case <-next.C:
			if len(s.waiting) > 0 {
				s.dialNext(ctx)
				next.Reset(hedgeDelay)
			}
		case <-again:
			s.waiting, s.failed, again = append(s.waiting, s.failed...), nil, nil
			next.Reset(0)
		case result := <-s.results:
			s.record(ctx, result)
			if result.err == nil || errors.Is(result.err, ErrRefused) {
				return result.conn
			}
			next.Reset(0)
			if again == nil {
				s.failures++
				again = time.After(s.client.reconnectDelay(s.failures))
			}
		}
	}
	return nil
}

func (s *search) dialNext(ctx context.Context) {
	addr := s.waiting[0]
	s.waiting = s.waiting[1:]
	s.pending++
	go func() { s.results <- s.client.dial(ctx, addr, s.login) }()
}

func (s *search) record(ctx context.Context, result dialResult) {
	s.pending--
	delete(s.untried, result.addr)
	switch {
	case result.err == nil:
		s.client.endpoints.record(result.addr, false, time.Now())
		s.client.endpoints.learn(result.conn.Server.Nodes)
	case ctx.Err() == nil:
		s.client.endpoints.record(result.addr, true, time.Now())
		s.errs[result.addr] = result.err
		s.failed = append(s.failed, result.addr)
	}
}

// discardPending waits for the remaining dials, which ctx has canceled.
func (s *search) discardPending(ctx context.Context) {
	for range s.pending {
		result := <-s.results
		if result.conn != nil {
			_ = result.conn.Close(ctx)
		}
	}
}

// reconnectDelay returns the pause after a number of failed passes over the endpoints.
func (c *Client) reconnectDelay(failures int) time.Duration {
	backoff := c.conf.Reconnect
	if c.endpoints.hasInactive(time.Now()) {
		backoff.Max = min(backoff.Max, max(backoff.Min, standbyDelayMax))
	}
	return backoff.delay(failures)
}
