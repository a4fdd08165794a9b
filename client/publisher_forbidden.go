package client

import (
	"context"
	"sync"
)

// permissionKey holds the parts of a message that determine whether a user may publish it.
type permissionKey struct{ exchange, key string }

func (m *Message) permissionKey() permissionKey  { return permissionKey{m.Exchange, m.Key} }
func (m *outgoing) permissionKey() permissionKey { return permissionKey{m.Exchange, m.Key} }

// forbiddenSet holds the destinations for which the broker last refused this client's publish with
// ACCESS_REFUSED.
type forbiddenSet struct {
	mu   sync.Mutex // guards keys
	keys map[permissionKey]bool
}

const forbiddenKeysMax = 10_000

func (s *forbiddenSet) has(key permissionKey) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.keys[key]
}

func (s *forbiddenSet) add(key permissionKey) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.keys == nil || len(s.keys) >= forbiddenKeysMax {
		s.keys = map[permissionKey]bool{}
	}
	s.keys[key] = true
}

func (s *forbiddenSet) remove(key permissionKey) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.keys, key)
}

// sendIsolated publishes to a destination that was forbidden the last time. The broker closes the
// channel for each such message, so sendIsolated uses a separate channel that other messages do not
// share.
//
// It waits for the result, so that the caller's next message cannot overtake this one on the
// regular channel. After a success, the destination uses the regular channel again.
func (p *Publisher) sendIsolated(ctx context.Context, m Message, pub *publication) (*Receipt, error) {
	isolated, err := p.isolatedPublisher()
	if err != nil {
		return nil, err
	}
	r, err := isolated.send(ctx, m, pub)
	if err != nil {
		return nil, err
	}
	select {
	case <-r.Done():
		if r.pub.err == nil {
			p.client.forbidden.remove(m.permissionKey())
		}
	case <-ctx.Done(): // the message is still in flight
	}
	return r, nil
}

// isolatedPublisher returns the Publisher for sendIsolated, and creates it on first use. It sends
// one message at a time.
func (p *Publisher) isolatedPublisher() (*Publisher, error) {
	p.isolatedMu.Lock()
	defer p.isolatedMu.Unlock()
	p.mu.Lock()
	isolated, closed := p.isolated, p.closed
	p.mu.Unlock()
	if closed {
		return nil, ErrClosed
	}
	if isolated != nil {
		return isolated, nil
	}
	conf := p.conf
	conf.InFlight = 1
	isolated, err := p.client.Publisher(conf)
	if err != nil {
		return nil, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.isolated = isolated
	return isolated, nil
}
