package store

// Usage is a number of entries and the total size of their contents. A content counts in full for
// each entry, even if the entries share it, so usage is the same on every replica.
type Usage struct {
	Messages, Bytes int64
}

// Add adds other to u.
func (u *Usage) Add(other Usage) {
	u.Messages += other.Messages
	u.Bytes += other.Bytes
}

// Sub subtracts other from u.
func (u *Usage) Sub(other Usage) {
	u.Messages -= other.Messages
	u.Bytes -= other.Bytes
}

// Usage returns what one entry with this content counts for.
func (c *Content) Usage() Usage {
	sizeBytes := len(c.Exchange) + len(c.RoutingKey) + len(c.Properties) + len(c.Body)
	return Usage{Messages: 1, Bytes: int64(sizeBytes)}
}

func (r *messageRecord) usage() Usage {
	return Usage{Messages: 1, Bytes: int64(r.headBytes()) + int64(r.bodyBytes)}
}

// UsageOf returns what one entry for m counts for. It does not read the content.
func (s *Store) UsageOf(m Message) Usage { return s.messages.at(uint32(m)).usage() }

// Usage returns the usage of the queue's entries in all states.
func (q *Queue) Usage() Usage { return q.usage }

// CountIn includes the queue's usage in total from now on, and removes it from the previous total.
// total may be nil.
func (q *Queue) CountIn(total *Usage) {
	if q.total != nil {
		q.total.Sub(q.usage)
	}
	q.total = total
	if total != nil {
		total.Add(q.usage)
	}
}

func (q *Queue) addUsage(m *messageRecord) {
	u := m.usage()
	q.usage.Add(u)
	if q.total != nil {
		q.total.Add(u)
	}
}

func (q *Queue) subUsage(m *messageRecord) {
	u := m.usage()
	q.usage.Sub(u)
	if q.total != nil {
		q.total.Sub(u)
	}
}
