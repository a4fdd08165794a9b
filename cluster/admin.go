package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/datadir"
)

// adminErrorCodes maps the error codes in an adminResponse to their errors. An unknown code becomes
// a remoteError.
var adminErrorCodes = map[string]error{
	"no_leader":         ErrNoLeader,
	"not_leader":        ErrNotLeader,
	"unknown":           replicated.ErrNoSuchServer,
	"ambiguous":         replicated.ErrAmbiguousName,
	"would_lose_quorum": replicated.ErrWouldLoseQuorum,
	"last_voter":        replicated.ErrLastVoter,
	"alive":             replicated.ErrServerAlive,
	"not_voter":         replicated.ErrServerNotVoter,
	"not_now":           replicated.ErrNotNow,
	"refused":           replicated.ErrRefused,
}

// adminRequest is a request about membership or leadership that one node sends to another. It is
// the JSON body of a callAdmin (see call.go). Receivers ignore unknown fields.
type adminRequest struct {
	Op adminOp `json:"do"`
	// Server is a Raft server ID. In opTransfer, "" means any other voter.
	Server string `json:"server"`
	// Name replaces Server if the requesting node cannot resolve the name itself.
	Name  string `json:"name,omitempty"`
	Force bool   `json:"force,omitempty"` // opRemove and opPledge: skip the safety checks
	Voted bool   `json:"voted,omitempty"` // opMemberStatus: Server was once a voter
	Disk  bool   `json:"disk,omitempty"`  // opPosition: also report the disk's write time

	Voters int                      `json:"voters,omitempty"` // opSetVoters
	Switch replicated.SwitchRequest `json:"switch,omitzero"`  // opSwitch
	Rejoin rejoinRequest            `json:"rejoin,omitzero"`  // opCheckRejoin and opRejoin
	Rename siteRename               `json:"rename,omitzero"`  // opRenameSite
}

type adminOp string

// These operations go to the leader.
const (
	opTransfer     adminOp = "transfer"     // transfer leadership to Server
	opRemove       adminOp = "remove"       // remove Server from the configuration
	opMayLeave     adminOp = "may_leave"    // check whether Server could leave
	opLeave        adminOp = "leave"        // remove Server, which is the sender
	opMemberStatus adminOp = "standing"     // report the status of Server, the sender
	opSetVoters    adminOp = "set_voters"   // set the cap on voters
	opSwitch       adminOp = "switch"       // begin a switch
	opAbortSwitch  adminOp = "abort_switch" // undo a switch
	opRenameSite   adminOp = "rename_site"  // give a site another name
)

// These operations are about the receiver itself.
const (
	opPosition    adminOp = "position"     // report the applied index
	opLogPosition adminOp = "log_position" // report the last entry and the last contact
	opPledge      adminOp = "pledge"       // agree to the promotion of Server
	opPromote     adminOp = "promote"      // become the first node of a new cluster
	opRejoin      adminOp = "rejoin"       // join the cluster that has superseded this one
	opCopyReceipt adminOp = "copy_receipt" // report the receipt of standby copy
	opCheckRejoin adminOp = "check_rejoin" // check whether opRejoin would be refused
)

// adminResponse is the JSON response to an adminRequest.
type adminResponse struct {
	Code   string       `json:"code,omitempty"` // key of adminErrorCodes, or "" for other errors
	Text   string       `json:"text,omitempty"` // error text, or "" on success
	Status memberStatus `json:"standing,omitempty"`
	// Applied is Raft's applied index. Applied, Voted and DiskMicros are set only for opPosition.
	Applied uint64 `json:"applied,omitempty"`
	// Voted reports whether the server has ever seen itself as a voter.
	Voted bool `json:"voted,omitempty"`

	// DiskMicros is the duration of a disk write, or the delay of the server's tasks if that is
	// longer (stall.Report.Delay). Older versions do not report it and leave it 0.
	DiskMicros int64 `json:"disk_micros,omitempty"`

	Position replicated.Position `json:"position,omitzero"` // for opLogPosition
	Receipt  datadir.CopyReceipt `json:"receipt,omitzero"`  // for opCopyReceipt
}

const (
	adminTimeout       = 30 * time.Second
	adminRetryInterval = 200 * time.Millisecond
	// adminResponseGrace is how long a node still waits for the old leader's response once a new
	// leader is known. The response to a leadership transfer arrives only after that point.
	adminResponseGrace = 2 * time.Second
	notNowRetryTimeout = 5 * time.Second
)

// TransferLeadershipTo transfers leadership to the voter with the given name or server ID, or to
// any other voter if server is "". It returns when the transfer is complete. It may be called on
// any node and from any goroutine.
//
// The error wraps replicated.ErrNoSuchServer, ErrAmbiguousName or ErrServerNotVoter if the target
// is unsuitable, and replicated.ErrNotNow if there is no leader or the transfer failed.
func (g *Group) TransferLeadershipTo(ctx context.Context, server string) error {
	return g.runAdminForServer(ctx, adminRequest{Op: opTransfer}, server)
}

// RemoveServer removes the server with the given name or ID from the cluster. The leader first
// closes the server's client sessions through the log, and then changes the Raft configuration. It
// is safe for concurrent use.
//
// Unless force is set, RemoveServer returns replicated.ErrServerAlive if the server is running, and
// ErrWouldLoseQuorum if the remaining voters have no live majority, because the change could then
// never commit. It can also return ErrLastVoter, ErrNoSuchServer, ErrAmbiguousName or ErrNotNow.
// After a context error, the removal may or may not take effect.
func (g *Group) RemoveServer(ctx context.Context, server string, force bool) error {
	return g.runAdminForServer(ctx, adminRequest{Op: opRemove, Force: force}, server)
}

// runAdminForServer runs a request about the server with the given name or ID, which may be "". It
// resolves the name locally if possible. Otherwise, retrying a removal whose response was lost
// would fail, because the leader could no longer resolve the name.
func (g *Group) runAdminForServer(ctx context.Context, req adminRequest, server string) error {
	if server != "" {
		id, err := g.resolveServer(server)
		switch {
		case err == nil:
			req.Server = id
		case errors.Is(err, replicated.ErrNoSuchServer):
			req.Name = server
		default:
			return err
		}
	}
	_, err := g.runAdmin(ctx, req)
	return publicAdminError(err)
}

// publicAdminError converts errors about a missing leader to replicated.ErrNotNow, because the
// caller can try again shortly.
func publicAdminError(err error) error {
	if errors.Is(err, ErrNoLeader) || errors.Is(err, ErrNotLeader) || errors.Is(err, ErrClosed) {
		return adminError{replicated.ErrNotNow, trimPackagePrefix(err.Error())}
	}
	return err
}

// trimPackagePrefix removes the prefix that older versions put in front of their error texts.
func trimPackagePrefix(text string) string { return strings.TrimPrefix(text, "cluster: ") }

// MayLeave returns the error with which Leave would be refused now, or nil. It is safe for
// concurrent use.
func (g *Group) MayLeave(ctx context.Context) error {
	_, err := g.runAdmin(ctx, adminRequest{Op: opMayLeave, Server: g.self})
	return publicAdminError(err)
}

// Leave permanently removes this node from the cluster and records that in its data directory. The
// caller should first close the node's client sessions and transfer leadership. Leave is safe for
// concurrent use.
//
// Leave closes the Departed channel even if it fails. After an error, the node no longer serves
// clients and may or may not still be a member. The node learns whether it is one at its next
// start.
func (g *Group) Leave(ctx context.Context) error {
	g.leaving.Store(true)
	g.gossip.Poke()
	if _, err := g.runAdmin(ctx, adminRequest{Op: opLeave, Server: g.self}); err != nil {
		g.leaving.Store(false)
		g.departOnce.Do(func() { close(g.departed) })
		return publicAdminError(err)
	}
	return g.depart(datadir.DepartedLeft)
}

// resolveServer returns the server ID of the member with the given name or ID.
func (g *Group) resolveServer(nameOrID string) (string, error) {
	found := ""
	for _, m := range g.Members() {
		switch {
		case m.Node == nameOrID:
			return m.Node, nil
		case m.Name == nameOrID && found != "":
			return "", fmt.Errorf("%w: %s and %s are both named %s", replicated.ErrAmbiguousName, found, m.Node, nameOrID)
		case m.Name == nameOrID:
			found = m.Node
		}
	}
	if found == "" {
		return "", fmt.Errorf("%w: %q", replicated.ErrNoSuchServer, nameOrID)
	}
	return found, nil
}

// runAdmin sends a request to the leader and retries for up to adminTimeout. Every operation is
// idempotent, so a request whose response was lost in a leader change is simply sent to the next
// leader.
func (g *Group) runAdmin(ctx context.Context, req adminRequest) (adminResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, adminTimeout)
	defer cancel()
	began := time.Now()
	for {
		l, changed := g.Leadership()
		resp, err := g.sendAdminToLeader(ctx, l, req)
		if err == nil || !isRetryable(err, time.Since(began)) || ctx.Err() != nil {
			return resp, err
		}
		retry := time.NewTimer(adminRetryInterval)
		select {
		case <-changed:
		case <-retry.C:
		case <-ctx.Done():
		case <-g.ctx.Done():
			retry.Stop()
			return resp, ErrClosed
		}
		retry.Stop()
	}
}

// isRetryable reports whether a failed request may succeed soon, at the same leader or at the next
// one. ErrNotNow is retried only for notNowRetryTimeout.
func isRetryable(err error, waited time.Duration) bool {
	switch {
	case errors.Is(err, replicated.ErrNotNow):
		return waited < notNowRetryTimeout
	case errors.Is(err, ErrNoLeader), errors.Is(err, ErrNotLeader):
		return true
	}
	// A leader also returns a remoteError if its version does not support the operation.
	rejected := errors.As(err, &remoteError{})
	for _, known := range adminErrorCodes {
		rejected = rejected || errors.Is(err, known)
	}
	return !rejected // any other error is a connection failure
}

func (g *Group) sendAdminToLeader(ctx context.Context, l replicated.Leadership, req adminRequest) (adminResponse, error) {
	switch {
	case l.Self:
		status, err := g.executeAdmin(ctx, g.self, req)
		return adminResponse{Status: status}, err
	case l.Node == "" || l.Node == g.self:
		return adminResponse{}, ErrNoLeader
	}
	ctx, stop := g.withLeaderContextGrace(ctx, l.Node, adminResponseGrace)
	defer stop()
	return g.sendAdmin(ctx, l.Node, req)
}

func (g *Group) sendAdmin(ctx context.Context, server string, req adminRequest) (adminResponse, error) {
	body, err := json.Marshal(req)
	if err != nil {
		return adminResponse{}, err
	}
	raw, err := g.call(ctx, server, callAdmin, body)
	if err != nil {
		return adminResponse{}, fmt.Errorf("request to %s failed: %w", server, err)
	}
	var resp adminResponse
	if err := json.Unmarshal(raw, &resp); err != nil {
		return resp, fmt.Errorf("invalid response from %s: %w", server, err)
	}
	return resp, resp.err()
}

func (resp adminResponse) err() error {
	if resp.Text == "" {
		return nil
	}
	if err := adminErrorCodes[resp.Code]; err != nil {
		return adminError{err, trimPackagePrefix(resp.Text)}
	}
	return remoteError{resp.Text}
}

// adminError combines a sentinel error with the text that the leader reported.
type adminError struct {
	kind error
	text string
}

func (e adminError) Error() string { return e.text }
func (e adminError) Unwrap() error { return e.kind }

// serveAdmin handles a callAdmin from another node.
func (g *Group) serveAdmin(ctx context.Context, from string, body []byte) ([]byte, error) {
	var req adminRequest
	if err := json.Unmarshal(body, &req); err != nil {
		return nil, err
	}
	var resp adminResponse
	var err error
	switch req.Op {
	case opPosition:
		if err = g.checkMayJoin(from); err == nil {
			return g.servePosition(ctx, req)
		}
	case opLogPosition:
		resp.Position = g.ownPosition()
	case opPledge:
		err = g.storePledge(req.Server, req.Force)
	case opPromote:
		err = g.beginPromotion()
	case opRejoin:
		err = g.rejoinIfCopied(ctx, req.Rejoin)
	case opCopyReceipt:
		resp.Receipt = g.copyReceipt()
	case opCheckRejoin:
		err = g.checkCopied(ctx, req.Rejoin)
	default:
		resp.Status, err = g.executeAdmin(ctx, from, req)
	}
	if err != nil {
		resp.Text = err.Error()
		for code, known := range adminErrorCodes {
			if errors.Is(err, known) {
				resp.Code = code
			}
		}
	}
	return json.Marshal(resp)
}

// servePosition reports this node's applied index and, if requested, its disk's write time. A hung
// disk delays the response until ctx is done.
func (g *Group) servePosition(ctx context.Context, req adminRequest) ([]byte, error) {
	resp := adminResponse{Applied: g.instance().raft.AppliedIndex(), Voted: g.wasEverVoter()}
	if req.Disk {
		took, err := g.disk.WriteTime(ctx)
		if err != nil {
			return nil, err
		}
		resp.DiskMicros = max(1, took.Microseconds(), g.stallReport().Delay.Microseconds())
	}
	return json.Marshal(resp)
}

// executeAdmin executes a request on the leader. It returns ErrNotLeader if this node is not the
// leader or loses leadership before it has finished.
func (g *Group) executeAdmin(ctx context.Context, from string, req adminRequest) (memberStatus, error) {
	if (req.Op == opLeave || req.Op == opMemberStatus) && from != req.Server {
		return "", remoteError{fmt.Sprintf("%s sent a request on behalf of %s", from, req.Server)}
	}
	ls := g.readyLeader()
	if ls == nil {
		return "", ErrNotLeader
	}
	if req.Name != "" {
		var err error
		if req.Server, err = g.resolveServer(req.Name); err != nil {
			return "", err
		}
	}
	switch req.Op {
	case opTransfer:
		return "", ls.transferLeadership(ctx, req.Server)
	case opRemove:
		return "", ls.removeServer(ctx, req.Server, removeOptions{force: req.Force})
	case opLeave:
		return "", ls.removeServer(ctx, req.Server, removeOptions{leaving: true})
	case opMayLeave:
		return "", ls.verifyRemoval(ctx, req.Server, removeOptions{leaving: true})
	case opSetVoters, opSwitch, opAbortSwitch, opRenameSite:
		return "", ls.changeLayout(ctx, req)
	case opMemberStatus:
		return ls.memberStatus(req.Server, req.Voted)
	}
	return "", remoteError{fmt.Sprintf("unknown operation %q", req.Op)}
}

// transferLeadership transfers leadership to server, or to any other voter if server is "".
func (ls *leaderState) transferLeadership(ctx context.Context, server string) error {
	if server == ls.g.self {
		return nil
	}
	if server == "" {
		return wrapNotNow(ls.g.TransferLeadership(ctx))
	}
	for _, s := range ls.servers() {
		if string(s.ID) != server {
			continue
		}
		if s.Suffrage != raft.Voter && ls.g.machine.Layout().IsStandby(server) {
			return fmt.Errorf("%w: %s is a standby; use triagemq standby switch to make its site active",
				replicated.ErrServerNotVoter, server)
		}
		if s.Suffrage != raft.Voter && len(ls.g.voters()) == 1 {
			return fmt.Errorf("%w: %s will become a voter when a third node joins; a cluster of two nodes has one voter, because two voters could not tolerate a failure of either", replicated.ErrServerNotVoter, server)
		}
		if s.Suffrage != raft.Voter {
			return fmt.Errorf("%w: %s", replicated.ErrServerNotVoter, server)
		}
		if !ls.isAlive(server) {
			return fmt.Errorf("%w: %s has not responded recently", replicated.ErrNotNow, server)
		}
		return wrapNotNow(ls.g.handover.To(ctx, []string{server}))
	}
	return fmt.Errorf("%w: %s", replicated.ErrNoSuchServer, server)
}

func wrapNotNow(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %v", replicated.ErrNotNow, err)
}
