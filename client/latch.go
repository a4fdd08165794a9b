package client

import "sync"

// latch is a signal that is set once. It allocates a channel only if somebody asks for one before
// then. The zero value is ready to use.
type latch struct {
	mu    sync.Mutex // guards the fields below
	isSet bool
	ch    chan struct{} // nil until it is needed
}

// set must be called at most once.
func (l *latch) set() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.isSet = true
	if l.ch != nil {
		close(l.ch)
	}
}

func (l *latch) hasBeenSet() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.isSet
}

// channel returns a channel that is closed when the latch is set. Every call returns the same one.
func (l *latch) channel() <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ch == nil {
		l.ch = make(chan struct{})
		if l.isSet {
			close(l.ch)
		}
	}
	return l.ch
}
