package httpport

import (
	"errors"
	"net"
	"os"
	"sync"
)

// Sockets keeps listening sockets open while one Port replaces another, so that no client is
// refused in between. Several Ports may accept from a socket at once. The zero value is ready to
// use, and a nil *Sockets keeps nothing.
type Sockets struct {
	mu   sync.Mutex
	kept map[socketKey]*os.File
}

// socketKey tells the two listeners of a Port apart even if both ask for port 0.
type socketKey struct {
	addr   string
	secure bool
}

// listen returns a new listener on the socket for key, which it binds if necessary.
func (s *Sockets) listen(key socketKey) (net.Listener, error) {
	if s == nil {
		return net.Listen("tcp", key.addr)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if f := s.kept[key]; f != nil {
		return net.FileListener(f)
	}
	l, err := net.Listen("tcp", key.addr)
	if err != nil {
		return nil, err
	}
	f, err := l.(*net.TCPListener).File()
	if err != nil {
		return nil, errors.Join(err, l.Close())
	}
	if s.kept == nil {
		s.kept = map[socketKey]*os.File{}
	}
	s.kept[key] = f
	return l, nil
}

// Close releases the sockets. Each stays open until its Ports are closed too.
func (s *Sockets) Close() (err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, f := range s.kept {
		err = errors.Join(err, f.Close())
	}
	clear(s.kept)
	return err
}
