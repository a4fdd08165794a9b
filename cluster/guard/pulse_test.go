package guard

import (
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/testing/faketime"
)

// deafTransport fails every request while deaf.
type deafTransport struct {
	*raft.InmemTransport
	deaf atomic.Bool
}

func (d *deafTransport) AppendEntries(raft.ServerID, raft.ServerAddress, *raft.AppendEntriesRequest, *raft.AppendEntriesResponse) error {
	if d.deaf.Load() {
		return errors.New("nobody there")
	}
	return nil
}

// beat sends heartbeats as raft does until stop is closed.
func beat(t *Transport, stop <-chan struct{}) {
	for {
		_ = t.AppendEntries("b", "b", &raft.AppendEntriesRequest{Term: 1}, &raft.AppendEntriesResponse{})
		select {
		case <-time.After(250 * time.Millisecond):
		case <-stop:
			return
		}
	}
}

// TestReplicationGoesOnWithTheFirstHeartbeat: a server is away for ten minutes. Raft must not count hundreds of failures meanwhile, or it would pause for
// ten seconds when the server is back.
func TestReplicationGoesOnWithTheFirstHeartbeat(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		_, inmem := raft.NewInmemTransport("a")
		inner := &deafTransport{InmemTransport: inmem}
		var term atomic.Uint64
		var removed atomic.Bool
		term.Store(1)
		tr := NewTransport(inner, Hooks{Replicates: func(id raft.ServerID, t uint64) bool { return id == "b" && t == term.Load() && !removed.Load() }})
		defer tr.Close()
		stop := make(chan struct{})
		go beat(tr, stop)
		inner.deaf.Store(true)
		began, returned := time.Now(), make(chan time.Duration)
		replicate := func() {
			go func() {
				err := tr.AppendEntries("b", "b", &raft.AppendEntriesRequest{Term: 1, PrevLogEntry: 7}, &raft.AppendEntriesResponse{})
				if err == nil {
					t.Error("a success while nobody is there")
				}
				returned <- time.Since(began)
			}()
		}
		replicate()
		time.Sleep(10 * time.Minute)
		inner.deaf.Store(false)
		if after := <-returned; after < 10*time.Minute || after > 10*time.Minute+300*time.Millisecond {
			t.Errorf("the failure was reported after %v", after)
		}
		inner.deaf.Store(true)
		replicate()
		time.Sleep(time.Minute)
		over := time.Since(began) // a beat and the sleeps above fall on the same instant: which comes first is open
		term.Store(2)             // raft ends its heartbeats only after its replication
		if after := <-returned; after > over+2*pulseLook {
			t.Errorf("the failure was held for %v after the end of the term", after-over)
		}
		term.Store(1)
		began = time.Now()
		replicate()
		time.Sleep(time.Minute)
		over = time.Since(began)
		removed.Store(true)
		if after := <-returned; after > over+2*pulseLook {
			t.Errorf("the failure was held for %v after the server was removed", after-over)
		}
		close(stop)
	})
}

// fullTransport takes no snapshot.
type fullTransport struct{ *raft.InmemTransport }

func (fullTransport) InstallSnapshot(raft.ServerID, raft.ServerAddress, *raft.InstallSnapshotRequest, *raft.InstallSnapshotResponse, io.Reader) error {
	return errors.New(ErrInstallNoRoom.Error() + ": 3 MiB are free") // as raft's transport brings it
}

// TestFullServersAreLeftInPeace: a snapshot that finds no room is not sent again at once.
func TestFullServersAreLeftInPeace(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		_, inmem := raft.NewInmemTransport("a")
		var over atomic.Bool
		tr := NewTransport(fullTransport{inmem}, Hooks{Replicates: func(raft.ServerID, uint64) bool { return !over.Load() }})
		defer tr.Close()
		send := func() time.Duration {
			began := time.Now()
			if err := tr.InstallSnapshot("b", "b", &raft.InstallSnapshotRequest{Term: 1}, &raft.InstallSnapshotResponse{}, nil); err == nil {
				t.Error("a success")
			}
			return time.Since(began)
		}
		if took := send(); took != noRoomPause {
			t.Errorf("raft may try again after %v", took)
		}
		time.AfterFunc(time.Second, func() { over.Store(true) })
		if took := send(); took > time.Second+2*pulseLook {
			t.Errorf("held for %v after the end of the term", took-time.Second)
		}
	})
}
