package guard

import (
	"errors"

	"github.com/hashicorp/raft"
)

// largeBytes is the least data with which a request goes by Hooks.Large.
const largeBytes = 64 << 10

// ErrNotLarge is the answer of Hooks.Large where a request has to go by the inner transport.
var ErrNotLarge = errors.New("guard: the server takes large requests as any others")

// transfer sends one request, by the way that fits its size.
func (t *Transport) transfer(id raft.ServerID, target raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if t.hooks.Large != nil && dataBytes(req.Entries) >= largeBytes {
		if err := t.hooks.Large(id, req, resp); !errors.Is(err, ErrNotLarge) {
			return err
		}
	}
	*resp = raft.AppendEntriesResponse{}
	return PastBroken(func() error { return t.inner.AppendEntries(id, target, req, resp) })
}

func dataBytes(entries []*raft.Log) (bytes int) {
	for _, l := range entries {
		bytes += len(l.Data)
	}
	return bytes
}

// Append hands raft a request that came by another way than the inner transport, and waits for its answer: the receiving side of Hooks.Large.
func (t *Transport) Append(req *raft.AppendEntriesRequest) (*raft.AppendEntriesResponse, error) {
	response := make(chan raft.RPCResponse, 1)
	rpc := raft.RPC{Command: req, RespChan: response}
	if t.admit(&rpc) {
		t.pass(rpc)
	}
	select {
	case r := <-response:
		resp, ok := r.Response.(*raft.AppendEntriesResponse)
		if r.Error == nil && !ok {
			return nil, raft.ErrTransportShutdown
		}
		return resp, r.Error
	case <-t.closing:
		return nil, raft.ErrTransportShutdown
	}
}
