package segment

// An operator can discard a stream whose messages no longer fit on the disk. The state machine
// keeps appending to it until its deletion is in the log, so that all replicas stay equal, but this
// node stores nothing. Its files are holes of the right length, which a snapshot can link.

// Discard stops storing, verifying and serving a stream, permanently. Call it before the first
// Write for that stream.
func (s *Store) Discard(serial uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.discarded[serial] = true
}

func (s *Store) isDiscarded(serial uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.discarded[serial]
}
