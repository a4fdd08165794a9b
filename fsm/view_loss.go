package fsm

import (
	"maps"
	"slices"
)

// ExchangeNames returns the sorted names of the exchanges of a virtual host, without the default
// exchange.
func (s *State) ExchangeNames(vhost string) []string {
	v := s.vhosts[vhost]
	if v == nil {
		return nil
	}
	return slices.Sorted(maps.Keys(v.exchanges))
}

// MaySeeRoute reports whether a user could bind a queue to an exchange with a routing key, and so
// receive the messages that have this key. The exchange need not exist.
func (s *State) MaySeeRoute(who Principal, exchange, key string) bool {
	p := s.resolve(who)
	return p != nil && p.CheckExchangeAccess(read, exchange) == nil && p.CheckTopicAccess(read, exchange, key) == nil
}
