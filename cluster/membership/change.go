package membership

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/broker/replicated"
)

// Raft uses a new configuration as soon as the leader has appended it, and only a quorum of the new
// voters can commit or undo it. A server counts as alive for a while after it has failed, so this
// could happen:
//  1. A leads B, C, D and E. D and E fail.
//  2. The cap is lowered. A has not missed D and E yet, and demotes B.
//  3. A and C are only two of four voters. The cluster stops, although three of its five nodes run.
//
// Every change of the voters is therefore preceded by a roll call: the leader appends an empty
// entry, and waits until a quorum of the new voters has stored it. A heartbeat would prove less,
// because a server answers it even if its disk hangs or its log is far behind.

const (
	// rollCallTimeout is how long a roll call waits for a server that answers heartbeats, if the
	// change depends on that server.
	rollCallTimeout      = 3 * time.Second
	rollCallPollInterval = 5 * time.Millisecond
)

// Changer changes the Raft configuration, for the autopilot and for operators alike.
type Changer struct {
	Leader Leader
	// Stored returns the last log index that a server has reported in the leader's term. If it is
	// nil, any response that arrives during a roll call counts.
	Stored func(server string) uint64
}

// Apply executes a step if it passes Check, and waits until the change is committed. It does
// nothing if the step no longer applies. The caller must hold the lock from Leader.ClaimChanges.
func (c Changer) Apply(ctx context.Context, step Step) error {
	if err := c.Check(ctx, step); err != nil {
		return err
	}
	return c.Force(step)
}

// Force is like Apply, but skips Check. It can cost the cluster its quorum.
func (c Changer) Force(step Step) error {
	return c.Leader.Amend(func(r *raft.Raft, servers []raft.Server) raft.Future {
		id := raft.ServerID(step.Server)
		switch {
		case !step.appliesTo(servers):
			return nil
		case step.Do == DoRemove:
			return r.RemoveServer(id, 0, ChangeBound)
		case step.Do == DoDemote:
			return r.DemoteVoter(id, 0, ChangeBound)
		}
		return SetServer(r, id, raft.ServerAddress(step.Address), step.Voter)
	})
}

// Check returns nil if a step leaves the voters as they are, or if a roll call shows that a quorum
// of the new voters is working. That quorum must include a server that gets a vote.
//
// The error wraps replicated.ErrWouldLoseQuorum if too many of the new voters are down, and
// replicated.ErrNotNow if they are merely slow.
func (c Changer) Check(ctx context.Context, step Step) error {
	voters, changes := step.votersAfter(c.Leader.Servers())
	if !changes {
		return nil
	}
	hasQuorumWithout := func(absent []string) bool { return len(voters)-len(absent) > len(voters)/2 }
	suffices := func(absent []string) bool {
		return hasQuorumWithout(absent) && !slices.Contains(absent, step.Server)
	}
	absent, err := c.rollCall(ctx, voters, rollCallTimeout, suffices)
	if err != nil || suffices(absent) {
		return err
	}
	if down := slices.DeleteFunc(slices.Clone(absent), c.mayRespond); !hasQuorumWithout(down) {
		return fmt.Errorf("%w: only %d of %d voters would be running; there is no response from %s",
			replicated.ErrWouldLoseQuorum, len(voters)-len(down), len(voters), strings.Join(down, ", "))
	}
	return fmt.Errorf("%w: the latest log entry has not reached %s", replicated.ErrNotNow, strings.Join(absent, ", "))
}

// rollCall commits an empty entry, and returns those of the servers that have not stored it. It
// waits until that list suffices, until all servers in it are down, or until the timeout.
func (c Changer) rollCall(
	ctx context.Context, servers []string, timeout time.Duration, suffices func(absent []string) bool,
) (absent []string, err error) {
	began := time.Now()
	var lastIndex uint64
	err = c.Leader.Amend(func(r *raft.Raft, _ []raft.Server) raft.Future {
		lastIndex = r.LastIndex()
		return r.Barrier(ChangeBound)
	})
	if err != nil {
		return nil, err
	}
	isPresent := func(server string) bool {
		if server == c.Leader.Self() {
			return true
		}
		if c.Stored == nil {
			return c.Leader.LastHeard(server).After(began)
		}
		return c.Stored(server) > lastIndex
	}
	absent = slices.Clone(servers)
	for deadline := time.Now().Add(timeout); ; {
		absent = slices.DeleteFunc(absent, isPresent)
		if suffices(absent) || !slices.ContainsFunc(absent, c.mayRespond) || time.Now().After(deadline) {
			return absent, nil
		}
		select {
		case <-time.After(rollCallPollInterval):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// mayRespond reports whether a server is not known to be down. A new leader has had no contact yet
// even with servers that are running, and a former leader no longer records any.
func (c Changer) mayRespond(server string) bool {
	return c.Leader.Alive(server) || time.Since(c.Leader.Since()) < GoneAfter || !c.Leader.Leads()
}

// votersAfter returns the voters of a configuration after the step, and whether they differ from
// those before it.
func (st Step) votersAfter(servers []raft.Server) (voters []string, changes bool) {
	if !st.appliesTo(servers) {
		return nil, false
	}
	wasVoter := false
	for _, s := range servers {
		switch {
		case s.Suffrage != raft.Voter:
		case string(s.ID) == st.Server:
			wasVoter = true
		default:
			voters = append(voters, string(s.ID))
		}
	}
	if st.Voter {
		voters = append(voters, st.Server)
	}
	return voters, st.Voter != wasVoter
}

// SetServer adds a server to the Raft configuration as a voter or a non-voter, or updates an
// existing one. It makes no checks, so use a Changer instead.
func SetServer(r *raft.Raft, id raft.ServerID, address raft.ServerAddress, voter bool) raft.Future {
	if voter {
		return r.AddVoter(id, address, 0, ChangeBound)
	}
	return r.AddNonvoter(id, address, 0, ChangeBound)
}
