package cluster

import (
	"context"
	"io"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/cluster/storage"
)

// installer sends snapshots to followers for one Raft instance.
type installer struct {
	g          *Group
	layer      *streamLayer
	plain      raft.Transport
	replicates func(id raft.ServerID, term uint64) bool // see guard.Hooks
}

// A transfer with segments may take any time as long as it makes progress. Raft's own timeout grows
// with the bytes that are sent, which is too short for a follower that links many segments and
// receives few, and much too long for a stopped follower that lacks many.
const (
	installPauseMax        = time.Minute
	installPausePerSegment = 10 * time.Millisecond
	// installPausePerScale is the time to restore snapshotTimeoutScale bytes of state or data
	// files.
	installPausePerScale = 10 * time.Second
)

// install implements guard.Hooks.Install. A snapshot without segments is sent as it is, which older
// versions expect.
func (i *installer) install(id raft.ServerID, target raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, snapshot io.Reader) error {
	req = i.g.terms.attachTo(req)
	source, ok := snapshot.(*storage.Source)
	isStandby := i.g.isPassiveStandby(id)
	if !ok || len(source.Files.Segments) == 0 && !isStandby {
		return i.plain.InstallSnapshot(id, target, req, resp, snapshot)
	}
	shorter, segments := *req, len(source.Files.Segments)
	if segments > 0 {
		var err error
		if snapshot, shorter.Size, err = i.negotiate(id, req, source); err != nil {
			return err
		}
		i.g.log.Info("sending a snapshot without the stream data that the follower has",
			"follower", string(id), "index", req.LastLogIndex,
			"segments", segments, "sent_bytes", shorter.Size, "reused_bytes", req.Size-shorter.Size)
	}
	var watcher sync.WaitGroup
	defer watcher.Wait()
	ctx, cancel := context.WithCancel(context.Background())
	network := i.g.networkTransport(&installLayer{
		streamLayer: i.layer, ctx: ctx, cancel: cancel,
		pauseMax: installPauseMax + time.Duration(segments)*installPausePerSegment + time.Duration((req.Size-source.Files.SegmentBytes())/snapshotTimeoutScale)*installPausePerScale,
	}, 0, dialTimeout)
	defer network.Close()
	if isStandby {
		watcher.Go(func() {
			if reason := i.g.newTransferWatch(id, req.LastLogIndex).await(ctx); reason != "" {
				i.g.log.Warn("abandoning the transfer of a snapshot to a standby", "standby", string(id), "reason", reason)
				network.Close()
			}
		})
	}
	return network.InstallSnapshot(id, target, &shorter, resp, snapshot)
}

// installLayer is the raft.StreamLayer of one transfer. It dials through the instance's layer, and
// accepts nothing. Close also closes its connection.
type installLayer struct {
	*streamLayer
	ctx      context.Context
	cancel   context.CancelFunc
	pauseMax time.Duration
}

func (l *installLayer) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	c, err := l.streamLayer.Dial(address, timeout)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(l.ctx, func() { c.Close() })
	return progressConn{c, l.pauseMax}, nil
}

func (l *installLayer) Accept() (net.Conn, error) {
	<-l.ctx.Done()
	return nil, net.ErrClosed
}

func (l *installLayer) Close() error {
	l.cancel()
	return nil
}

// progressConn replaces the connection's deadline with each write. The last one therefore also
// limits the wait for the response.
type progressConn struct {
	net.Conn
	pauseMax time.Duration
}

func (c progressConn) Write(b []byte) (int, error) {
	if err := c.SetDeadline(time.Now().Add(c.pauseMax)); err != nil {
		return 0, err
	}
	return c.Conn.Write(b)
}
