package guard

import (
	"errors"

	"github.com/hashicorp/raft"
)

// ErrUnsupported is returned by Hooks.Send if it cannot send a request, for example because the
// other node is too old. The inner transport, which Transport wraps, then sends the request
// instead.
var ErrUnsupported = errors.New("the other node does not support chunked transfers")

// Notice returns the commit notice that follows a request, or nil if there is none. It blocks until
// the leader's copy of the request's entries is durable. earlycommit.go describes these notices.
type Notice = func() *raft.AppendEntriesRequest

// sendWithNotice sends a request and its notice, which may be nil. If the notice could not follow
// the request on its connection, it is sent as an ordinary request after the response. That costs a
// round trip, but only for a follower that runs an older version.
func (t *Transport) sendWithNotice(id raft.ServerID, target raft.ServerAddress,
	req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse, notice Notice,
) error {
	if notice == nil {
		return t.send(id, target, req, resp, nil)
	}
	taken := false
	err := t.send(id, target, req, resp, func() *raft.AppendEntriesRequest {
		taken = true
		return notice()
	})
	if err != nil || taken || !resp.Success {
		return err
	}
	if late := notice(); late != nil {
		// The entries are stored, so raft must get their response even if this request fails.
		_ = t.send(id, target, late, new(raft.AppendEntriesResponse), nil)
	}
	return nil
}

// send sends one request with Hooks.Send if it can, and otherwise with the inner transport, which
// sends no notice. notice may be nil.
func (t *Transport) send(id raft.ServerID, target raft.ServerAddress,
	req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse, notice Notice,
) error {
	if t.hooks.Send != nil {
		err := PastBroken(func() error { return t.hooks.Send(id, req, resp, notice) })
		if !errors.Is(err, ErrUnsupported) {
			return err
		}
	}
	*resp = raft.AppendEntriesResponse{}
	return PastBroken(func() error { return t.inner.AppendEntries(id, target, req, resp) })
}

// Append passes to raft a request that did not arrive through the inner transport, and waits for
// the response. It is the receiving side of Hooks.Send.
func (t *Transport) Append(req *raft.AppendEntriesRequest) (*raft.AppendEntriesResponse, error) {
	select {
	case r := <-t.receive(req):
		resp, ok := r.Response.(*raft.AppendEntriesResponse)
		if r.Error == nil && !ok {
			return nil, raft.ErrTransportShutdown
		}
		return resp, r.Error
	case <-t.closing:
		return nil, raft.ErrTransportShutdown
	}
}

// Notify is like Append for a commit notice, but discards the response.
func (t *Transport) Notify(notice *raft.AppendEntriesRequest) { t.receive(notice) }

// receive checks a request and passes it to raft. It returns the channel for the response.
func (t *Transport) receive(req *raft.AppendEntriesRequest) <-chan raft.RPCResponse {
	response := make(chan raft.RPCResponse, 1)
	rpc := raft.RPC{Command: req, RespChan: response}
	if t.admit(&rpc) {
		t.forwardToRaft(rpc)
	}
	return response
}
