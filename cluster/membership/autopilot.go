package membership

import (
	"context"
	"errors"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/datadir"
	"github.com/triagemq/triagemq/cluster/gossip"
	"github.com/triagemq/triagemq/transport/mux"
)

// A server goes through these states:
//
//	unknown
//	   │  found by gossip and verified on the peer port
//	   ▼
//	non-voter
//	   │  caught up for StableFor, and the cluster could survive losing it again
//	   ▼
//	voter
//
// Only servers of the active site become voters, and only up to a cap (voters.go). A voter becomes
// a non-voter again if it is silent and a spare can take its place, if the cap is lowered, or if
// the votes move to another site (switch.go).
//
// An unresponsive server is removed as soon as a server with the same name has replaced it.
// Otherwise, it is removed after DeadAfter, but a voter only if at least three remain.
//
// Each check starts from the current configuration and the current state of the servers. A step
// that failed, or was interrupted by a leader change, is therefore repeated if it is still needed.
//
// Gossip can propose a server but never remove one. A server counts as dead only if it does not
// respond to Raft while a quorum does. Neither adding a live voter nor removing a dead one reduces
// the number of failures that the cluster tolerates. A live voter is demoted only to meet the cap,
// or in exchange for another. Every change of the voters needs fresh proof that a quorum of the new
// voters is working (change.go).

const (
	checkInterval = 500 * time.Millisecond
	// fastCheckInterval applies after a successful step (one change to the configuration), and
	// while a joining server is waiting for the server that it replaces to be declared
	// unresponsive.
	fastCheckInterval = 100 * time.Millisecond
	maxLagEntries     = 250 // a server within this lag counts as caught up
	// So does a server that has applied what the leader had applied at least maxLagTime ago.
	maxLagTime = 400 * time.Millisecond
	// maxServers keeps a machine that loses its disk at every start from filling the configuration.
	maxServers = 25
	// minVoters is the number of voters that must remain after a dead voter is removed.
	minVoters = 3
	// replaceAfter is how long a server must be unresponsive before another server with its name
	// replaces it. If the new server also has its address, GoneAfter applies instead.
	replaceAfter = 5 * time.Second
	// addressStableTime is how long a server must keep a new address before the configuration is
	// updated.
	addressStableTime = 5 * time.Second
	initialBackoff    = 2 * time.Second // after a failed step; doubles each time
	maxBackoff        = time.Minute
)

// Leader is the autopilot's interface to the local node while that node is the leader.
type Leader interface {
	// Leads reports whether this node is still the leader. Since returns when its leadership began,
	// which is when LastHeard started recording.
	Leads() bool
	Since() time.Time
	// Servers returns the servers in the latest configuration, which may be uncommitted.
	Servers() []raft.Server
	// Alive reports whether a server has responded recently. LastHeard returns when it last did.
	Alive(server string) bool
	LastHeard(server string) time.Time
	// Behind asks a server how many entries it lags, and whether it has ever seen itself as a
	// voter. It uses the peer port, so it also verifies the server's identity.
	Behind(ctx context.Context, server string) (entries uint64, voted bool, err error)
	// Known reports whether a server has ever been a member. FitsLevel returns an error if a server
	// does not support the cluster's feature level.
	Known(server string) bool
	FitsLevel(newcomer gossip.Meta) error
	// ClaimChanges acquires the lock for configuration changes.
	ClaimChanges(ctx context.Context) (release func(), err error)
	// Amend calls begin with the latest configuration, and waits until the Raft operation that it
	// starts is committed. begin returns nil if there is nothing to do. Only Changer calls Amend.
	Amend(begin func(*raft.Raft, []raft.Server) raft.Future) error
	// Remove closes a server's client sessions and removes it. It acquires the lock itself.
	Remove(ctx context.Context, server string) error
	// Transfer transfers leadership to a voter.
	Transfer(ctx context.Context, server string) error

	// Self returns this node's server ID, and Applied its applied index.
	Self() string
	Applied() uint64
	// Layout returns the applied layout, or nil below replicated.LayoutLevel. SetLayout and Drained
	// are described at replicated.Duties.
	Layout() *replicated.Layout
	SetLayout(ctx context.Context, layout replicated.Layout) error
	Drained() bool
}

// Config configures an Autopilot.
type Config struct {
	Leader    Leader
	Gossip    *gossip.Members
	StableFor time.Duration // how long a non-voter must be caught up to be promoted
	DeadAfter time.Duration // when an unresponsive server is removed; 0 means never
	Logger    hclog.Logger
	// Stored is described at Changer.
	Stored func(server string) uint64
	// Previous is the Autopilot that ran before in the same term, or nil. A transfer of leadership
	// that fails ends an Autopilot, and must reset neither its backoffs nor the timeout of a
	// switch.
	Previous *Autopilot
}

// Autopilot manages the cluster's membership on the leader. It keeps only timers and backoffs,
// which the next leader does not need. It is not safe for concurrent use.
type Autopilot struct {
	cfg           Config
	caughtUpSince map[string]time.Time       // for non-voters
	newAddresses  map[string]observedAddress // addresses that differ from the configured ones
	backoffs      map[string]backoff         // servers for which a step has failed
	warnedAt      map[string]time.Time
	stage         switchStage
	readyAt       map[string]time.Time // see isReadyForSwitch
	// applied holds the applied index of the leader at two earlier times, the older one first.
	applied [2]appliedAt
}

type observedAddress struct {
	address string
	since   time.Time
}

type appliedAt struct {
	index uint64
	at    time.Time
}

type backoff struct {
	until time.Time
	delay time.Duration
}

// New returns an Autopilot whose timers start now.
func New(cfg Config) *Autopilot {
	a := &Autopilot{
		cfg: cfg, caughtUpSince: map[string]time.Time{}, newAddresses: map[string]observedAddress{},
		backoffs: map[string]backoff{}, warnedAt: map[string]time.Time{}, readyAt: map[string]time.Time{},
	}
	if cfg.Previous != nil {
		a.stage, a.backoffs = cfg.Previous.stage, cfg.Previous.backoffs
		a.cfg.Previous = nil
	}
	return a
}

// Run checks the cluster and makes changes until ctx is done. The caller must cancel ctx when the
// leadership ends.
func (a *Autopilot) Run(ctx context.Context) {
	timer := time.NewTimer(checkInterval)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		case <-a.cfg.Gossip.Arrived():
		}
		s := a.Look(ctx)
		if !a.updateLayout(ctx, s) {
			timer.Reset(fastCheckInterval)
			continue
		}
		step, err := a.choose(ctx, s)
		if err == nil {
			err = a.Take(ctx, step)
		}
		a.updateBackoff(step, err)
		// Check again soon, because this step may have enabled the next one.
		if s.isUndecided() || s.movesVotes || step.Do != DoNothing && err == nil {
			timer.Reset(fastCheckInterval)
			continue
		}
		a.warnOfRejectedJoiners(s)
		timer.Reset(checkInterval)
	}
}

// stragglerTimeout is how long the choice of a voter to demote waits for the slowest voter.
const stragglerTimeout = time.Second

// choose returns the next step. Before it takes the vote of a server that seems to be alive, it
// holds a roll call, because a voter that has just failed should lose its vote instead.
func (a *Autopilot) choose(ctx context.Context, s ClusterState) (Step, error) {
	step := s.Next()
	if step.Do != DoDemote || !a.cfg.Leader.Alive(step.Server) {
		return step, nil
	}
	var voters []string
	for _, x := range s.voters() {
		voters = append(voters, x.id)
	}
	isComplete := func(absent []string) bool { return len(absent) == 0 }
	absent, err := a.changer().rollCall(ctx, voters, stragglerTimeout, isComplete)
	if err != nil {
		return step, err
	}
	return s.withAbsent(absent).Next(), nil
}

// Look collects the state of the cluster, from which the next step is chosen.
func (a *Autopilot) Look(ctx context.Context) ClusterState {
	leader, now := a.cfg.Leader, time.Now()
	s := ClusterState{deadAfter: a.cfg.DeadAfter, layout: leader.Layout()}
	if now.Sub(a.applied[1].at) >= maxLagTime {
		a.applied = [2]appliedAt{a.applied[1], {leader.Applied(), now}}
	}
	members := map[string]bool{}
	servers := leader.Servers()
	movesVotes := isMovingVotes(s.layout, servers)
	if !movesVotes {
		clear(a.readyAt)
	}
	for _, c := range servers {
		id := string(c.ID)
		members[id] = true
		meta, aliveInGossip, known := a.cfg.Gossip.Member(id)
		if !known {
			meta.Name, meta.Peer = datadir.NameOf(id), string(c.Address)
		}
		lastContact := leader.LastHeard(id)
		if lastContact.Before(leader.Since()) {
			lastContact = leader.Since()
		}
		m := Server{
			id: id, name: meta.Name, voter: c.Suffrage == raft.Voter, address: string(c.Address), peer: meta.Peer, aliveInGossip: aliveInGossip, inBackoff: a.inBackoff(id),
		}
		m.site, m.zone, m.leader = meta.Site, meta.Zone, id == leader.Self()
		m.alive = leader.Alive(id)
		if !m.alive {
			m.silentFor = now.Sub(lastContact)
		}
		switch {
		case m.voter || !s.mayVote(m):
			delete(a.caughtUpSince, id)
		case movesVotes:
			m.Stable = a.isReadyForSwitch(ctx, id)
		default:
			m.Stable = a.isStable(ctx, id)
		}
		if aliveInGossip {
			m.newAddress = a.changedAddress(id, string(c.Address), meta.Peer, now)
		}
		s.Servers = append(s.Servers, m)
	}
	a.prune(members)
	s.movesVotes = movesVotes
	s.joiners = a.findJoiners(ctx, members)
	return s
}

// isStable reports whether a non-voter has been alive and caught up at every check for StableFor.
func (a *Autopilot) isStable(ctx context.Context, id string) bool {
	if !a.cfg.Leader.Alive(id) {
		delete(a.caughtUpSince, id)
		return false
	}
	if !a.isCaughtUp(ctx, id) {
		delete(a.caughtUpSince, id)
		return false
	}
	since, ok := a.caughtUpSince[id]
	if !ok {
		a.caughtUpSince[id] = time.Now()
		return a.cfg.StableFor == 0
	}
	return time.Since(since) >= a.cfg.StableFor
}

// isCaughtUp reports whether a server lags by only a few entries, or by only a short time. A busy
// leader writes more than maxLagEntries in the round trip to a distant site.
func (a *Autopilot) isCaughtUp(ctx context.Context, id string) bool {
	behind, _, err := a.cfg.Leader.Behind(ctx, id)
	allowed := uint64(maxLagEntries)
	if earlier := a.applied[0]; time.Since(earlier.at) <= 4*maxLagTime {
		allowed = max(allowed, a.cfg.Leader.Applied()-earlier.index)
	}
	return err == nil && behind <= allowed
}

// changedAddress returns the gossiped address of a live server if it differs from the configured
// one and has been stable for addressStableTime. Otherwise, it returns "".
func (a *Autopilot) changedAddress(id, configured, gossiped string, now time.Time) string {
	if gossiped == configured || gossiped == "" || !a.cfg.Leader.Alive(id) {
		delete(a.newAddresses, id)
		return ""
	}
	if a.newAddresses[id].address != gossiped {
		a.newAddresses[id] = observedAddress{gossiped, now}
	}
	if now.Sub(a.newAddresses[id].since) < addressStableTime {
		return ""
	}
	return gossiped
}

// findJoiners returns the servers that could be added. They are alive in gossip, respond on the
// peer port, and have never been members. A server without a cluster ID adopts this cluster's ID
// during the handshake.
func (a *Autopilot) findJoiners(ctx context.Context, members map[string]bool) (out []Server) {
	self, others := a.cfg.Gossip.Snapshot()
	for _, x := range others {
		if members[x.Server] || x.Leaving || x.Cluster != "" && x.Cluster != self.Cluster || a.inBackoff(x.Server) || a.cfg.Leader.Known(x.Server) {
			continue
		}
		if err := a.cfg.Leader.FitsLevel(x); err != nil {
			a.warn(x.Server, "cannot add a node to the cluster", "server", x.Server, "error", err)
			continue
		}
		_, voted, err := a.cfg.Leader.Behind(ctx, x.Server)
		if errors.Is(err, replicated.ErrRefused) {
			continue // the server waits for a feature level, and says so in its own log
		}
		if errors.Is(err, mux.ErrProtocol) {
			continue // the server is still starting
		}
		if err != nil {
			a.warn(x.Server, "cannot add a node because its peer port is unreachable", "server", x.Server, "peer", x.Peer, "error", err)
			continue
		}
		if !voted {
			out = append(out, Server{
				id: x.Server, name: x.Name, address: x.Peer, peer: x.Peer,
				site: x.Site, zone: x.Zone, alive: true, aliveInGossip: true,
			})
		}
	}
	return out
}

// prune deletes the timers of servers that are no longer members, and old backoffs and warnings.
func (a *Autopilot) prune(members map[string]bool) {
	for id := range a.caughtUpSince {
		if !members[id] {
			delete(a.caughtUpSince, id)
		}
	}
	for id := range a.newAddresses {
		if !members[id] {
			delete(a.newAddresses, id)
		}
	}
	for id, h := range a.backoffs {
		if time.Since(h.until) > maxBackoff {
			delete(a.backoffs, id)
		}
	}
	for id, at := range a.warnedAt {
		if time.Since(at) > maxBackoff {
			delete(a.warnedAt, id)
		}
	}
}

func (a *Autopilot) inBackoff(id string) bool { return time.Now().Before(a.backoffs[id].until) }

// updateBackoff delays the next step for a server after a failure, and clears the delay after a
// success.
func (a *Autopilot) updateBackoff(step Step, err error) {
	switch {
	case step.Do == DoNothing || errors.Is(err, context.Canceled) || !a.cfg.Leader.Leads():
	case err == nil:
		delete(a.backoffs, step.Server)
	default:
		delay := min(max(initialBackoff, 2*a.backoffs[step.Server].delay), maxBackoff)
		a.backoffs[step.Server] = backoff{time.Now().Add(delay), delay}
		a.cfg.Logger.Warn("cannot change the cluster membership; will retry", "step", step.Do, "server", step.Server, "pause", delay, "error", err)
	}
}

// warn logs a warning at most once per minute for each server.
func (a *Autopilot) warn(id, text string, pairs ...any) {
	if _, ok := a.warnedAt[id]; !ok {
		a.warnedAt[id] = time.Now()
		a.cfg.Logger.Warn(text, pairs...)
	}
}

// warnOfRejectedJoiners logs why servers that want to join are not being added.
func (a *Autopilot) warnOfRejectedJoiners(s ClusterState) {
	for _, x := range s.joiners {
		switch {
		case len(s.Servers) >= maxServers:
			a.warn(x.id, "cannot add a node because the cluster has reached its maximum size", "server", x.id, "members", len(s.Servers))
		case s.isNameTaken(x):
			a.warn(x.id, "cannot add a node because a running member has the same name; stop one of them or give it a different --node-id", "server", x.id)
		}
	}
}

// Take executes a step, unless it has become obsolete. Look takes a second for each unresponsive
// server, and waiting for the configuration lock can take much longer, so this can happen:
//  1. Look finds that X has caught up, or has a new address.
//  2. X is removed or leaves, and its process exits.
//  3. The autopilot promotes X or updates its address. Raft adds any server that it does not know,
//     so a server that is permanently gone would become a voter.
//
// Each step is therefore checked again against the latest configuration while the lock is held.
func (a *Autopilot) Take(ctx context.Context, step Step) error {
	if step.Do == DoNothing {
		return nil
	}
	if step.Do == DoClean || step.Do == DoReplace {
		a.cfg.Logger.Info("removing a dead node from the cluster", "server", step.Server, "silent", step.silentFor, "replaced", step.Do == DoReplace)
		return a.cfg.Leader.Remove(ctx, step.Server)
	}
	if step.Do == DoTransfer {
		a.cfg.Logger.Info("transferring leadership to the site that should have the votes", "server", step.Server)
		// This Autopilot ends with the attempt, so updateBackoff cannot tell whether it failed.
		a.backoffs[step.Server] = backoff{time.Now().Add(initialBackoff), initialBackoff}
		return a.cfg.Leader.Transfer(ctx, step.Server)
	}
	release, err := a.cfg.Leader.ClaimChanges(ctx)
	if err != nil {
		return err
	}
	defer release()
	if a.isObsolete(step) {
		return nil
	}
	if err := a.applyStep(ctx, step); err != nil || step.followUp == nil {
		return err
	}
	return a.applyStep(ctx, *step.followUp)
}

// applyStep changes a server if the step still applies to the latest configuration.
func (a *Autopilot) applyStep(ctx context.Context, step Step) error {
	if !step.appliesTo(a.cfg.Leader.Servers()) {
		return nil
	}
	if err := a.freeAddress(ctx, step); err != nil {
		return err
	}
	a.cfg.Logger.Info("changing the cluster membership", "step", step.Do, "server", step.Server, "address", step.Address)
	return a.changer().Apply(ctx, step)
}

// freeAddress takes the step's address away from any other server that has it in the configuration,
// because Raft rejects duplicate addresses. That server is listed with its ID as a placeholder
// address until it is moved or removed. If it is still running, gossip provides its real address.
func (a *Autopilot) freeAddress(ctx context.Context, step Step) error {
	for _, s := range a.cfg.Leader.Servers() {
		if id := string(s.ID); string(s.Address) == step.Address && id != step.Server {
			a.cfg.Logger.Info("reassigning an address that belonged to another member", "server", id, "address", s.Address, "for", step.Server)
			return a.changer().Apply(ctx, Step{Do: DoMove, Server: id, Address: id, Voter: s.Suffrage == raft.Voter})
		}
	}
	return nil
}

func (a *Autopilot) changer() Changer { return Changer{Leader: a.cfg.Leader, Stored: a.cfg.Stored} }
