package feed

// Slowest returns the feed that has the lowest position in a partition of a topic, and that
// position. ok is false if the topic has no feed. A feed that is paused or held counts too, because
// it still owes a job for each record.
func (t *Table) Slowest(vhost, topic string, index int, serial uint64) (name string, offset uint64, ok bool) {
	for _, f := range t.feeds.In(vhost) {
		if f.definition.Topic != topic {
			continue
		}
		next := f.positionIn(index, serial).next.Offset
		if !ok || next < offset {
			name, offset, ok = f.Name, next, true
		}
	}
	return name, offset, ok
}
