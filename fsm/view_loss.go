package fsm

// ExchangeNamesUpTo returns the names of the exchanges of a virtual host in no particular order,
// without the default exchange. It returns nil if there are more than limit.
func (s *State) ExchangeNamesUpTo(vhost string, limit int) []string {
	if v := s.vhosts[vhost]; v != nil {
		return namesUpTo(v.exchanges, limit)
	}
	return nil
}

// QueueNamesUpTo is like ExchangeNamesUpTo for queues and streams.
func (s *State) QueueNamesUpTo(vhost string, limit int) []string {
	if v := s.vhosts[vhost]; v != nil {
		return namesUpTo(v.queues, limit)
	}
	return nil
}

func namesUpTo[T any](objects map[string]T, limit int) []string {
	if len(objects) > limit {
		return nil
	}
	names := make([]string, 0, len(objects))
	//fsm:unordered the result is documented as unordered
	for name := range objects {
		names = append(names, name)
	}
	return names
}

// MayPublish reports whether a user may write to an exchange, which need not exist.
func (s *State) MayPublish(who Principal, exchange string) bool {
	p := s.resolve(who)
	return p != nil && p.CheckExchangeAccess(write, exchange) == nil
}

// MaySeeRoute reports whether a user could bind a queue to an exchange with a routing key, and so
// receive the messages that have this key. The exchange need not exist.
func (s *State) MaySeeRoute(who Principal, exchange, key string) bool {
	p := s.resolve(who)
	return p != nil && p.CheckExchangeAccess(read, exchange) == nil && p.CheckTopicAccess(read, exchange, key) == nil
}
