package amqp

// countStreamReads reports deliveries from a stream and their acks, if the session counts them.
func (c *connection) countStreamReads(serial uint64, delivered, acked int) {
	if s, ok := c.session.(interface{ CountStreamReads(uint64, int, int) }); ok {
		s.CountStreamReads(serial, delivered, acked)
	}
}
