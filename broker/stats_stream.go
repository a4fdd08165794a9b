package broker

// CountStreamReads counts deliveries from a stream and their acks, which do not go through the log.
// serial is the stream's. Any goroutine may call it. It takes a lock, so call it once per batch.
func (s *Session) CountStreamReads(serial uint64, delivered, acked int) {
	t := s.node.stats.tallies
	more := Tally{StreamDelivered: Rated{Total: int64(delivered)}, StreamAcked: Rated{Total: int64(acked)}}
	t.add(serial, more)
	t.add(s.vhostSerial, more)
	t.streamDelivered.Add(uint64(delivered))
	t.streamAcked.Add(uint64(acked))
}

// StreamReads returns how many messages this node has delivered from streams since it started, and
// how many of them were acked.
func (n *Node) StreamReads() (delivered, acked uint64) {
	return n.stats.tallies.streamDelivered.Load(), n.stats.tallies.streamAcked.Load()
}
