package cluster

import (
	"context"
	"io"
	"net"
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
	source, ok := snapshot.(*storage.Source)
	if !ok || len(source.Files.Segments) == 0 {
		return i.plain.InstallSnapshot(id, target, req, resp, snapshot)
	}
	data, sizeBytes, err := i.negotiate(id, req, source)
	if err != nil {
		return err
	}
	segments := len(source.Files.Segments)
	i.g.log.Info("sending a snapshot without the stream data that the follower has", "follower", string(id), "index", req.LastLogIndex,
		"segments", segments, "sent_bytes", sizeBytes, "reused_bytes", req.Size-sizeBytes)
	ctx, cancel := context.WithCancel(context.Background())
	network := i.g.networkTransport(&installLayer{
		streamLayer: i.layer, ctx: ctx, cancel: cancel,
		pauseMax: installPauseMax + time.Duration(segments)*installPausePerSegment + time.Duration((req.Size-source.Files.SegmentBytes())/snapshotTimeoutScale)*installPausePerScale,
	}, 0, dialTimeout)
	defer network.Close()
	shorter := *req
	shorter.Size = sizeBytes
	return network.InstallSnapshot(id, target, &shorter, resp, data)
}

// installLayer is the raft.StreamLayer of one transfer. It dials through the instance's layer, and
// accepts nothing.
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
