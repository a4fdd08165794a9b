package storage

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/triagemq/triagemq/broker/datafile"
)

// segmentReceiver implements datafile.Receiver for a snapshot from the leader. It completes each
// segment in Incoming, and links it into the snapshot. It holds Incoming's lock from the first
// segment until the sink is closed.
type segmentReceiver struct {
	sink   *sink
	locked bool
}

func (r *segmentReceiver) acquire() *Incoming {
	in := r.sink.store.Incoming
	if !r.locked {
		r.locked = in.lock(context.Background()) == nil
	}
	return in
}

func (r *segmentReceiver) release() {
	if r.locked {
		r.locked = false
		r.sink.store.Incoming.unlock()
	}
}

// BeginSegment implements datafile.Receiver.
func (r *segmentReceiver) BeginSegment(held datafile.Segment) (io.WriteCloser, error) {
	in := r.acquire()
	path, have := in.folder.SegmentPath(held.Name), in.held[held.Name]
	delete(in.held, held.Name)
	if held.Bytes == 0 {
		return r.create(path)
	}
	if have != (heldFile{Segment: held, partial: true}) {
		return nil, notHeld(held)
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return nil, err
	}
	return r.sink.syncing(f), nil
}

// create creates a segment's file. It replaces a file of that name instead of writing to it,
// because that file may be linked elsewhere. A snapshot can have thousands of segments, so the
// usual case takes only one call.
func (r *segmentReceiver) create(path string) (io.WriteCloser, error) {
	f, err := r.sink.create(path)
	switch {
	case errors.Is(err, fs.ErrExist):
		err = os.Remove(path)
	case errors.Is(err, fs.ErrNotExist):
		err = os.MkdirAll(filepath.Dir(path), 0o700)
	default:
		return f, err
	}
	if err != nil {
		return nil, err
	}
	return r.sink.create(path)
}

// EndSegment implements datafile.Receiver.
func (r *segmentReceiver) EndSegment(s datafile.Segment, omitted bool) error {
	in := r.acquire()
	if omitted && in.held[s.Name] != (heldFile{Segment: s}) {
		return notHeld(s)
	}
	delete(in.held, s.Name)
	path := in.folder.SegmentPath(s.Name)
	if err := r.sink.files.LinkSegment(path, s); err != nil {
		return err
	}
	if r.sink.files.CopiedSegments() {
		return os.Remove(path) // Without hard links, keeping it would double the space.
	}
	in.held[s.Name] = heldFile{Segment: s}
	return r.sink.store.checkSpace()
}

// notHeld reports a transfer that another one has overtaken. The leader tries again.
func notHeld(s datafile.Segment) error {
	return fmt.Errorf("the snapshot omits %d bytes of %s, which this node does not hold", s.Bytes, s.Name)
}
