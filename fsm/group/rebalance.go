package group

import (
	"math"
	"slices"

	"github.com/triagemq/triagemq/fsm/command"
)

// awaitRebalance makes a member wait for a rebalance, and starts one if necessary.
func (g *Group) awaitRebalance(m *Member, nowMillis int64) {
	m.Joined = true
	g.rebalance(nowMillis)
}

// rebalance starts a rebalance unless one is being prepared, and ends the wait for the members if
// none is missing.
func (g *Group) rebalance(nowMillis int64) {
	if g.State != PreparingRebalance {
		g.State = PreparingRebalance
		g.restartTimeout(nowMillis)
	}
	g.completeIfJoined(nowMillis)
}

// restartTimeout gives the members the longest of their rebalance timeouts.
func (g *Group) restartTimeout(nowMillis int64) {
	longest := uint32(InitialDelayMillis) // A timeout of 0 must not make the timer spin.
	for _, m := range g.Members {
		longest = max(longest, m.RebalanceMillis)
	}
	g.TimeoutMillis = nowMillis + int64(longest)
}

func (g *Group) completeIfJoined(nowMillis int64) {
	if g.State != PreparingRebalance {
		return
	}
	missing := len(g.Pending) > 0 || slices.ContainsFunc(g.Members, func(m *Member) bool { return !m.Joined })
	if len(g.Members) == 0 || !missing && g.DelayMillis == 0 {
		g.completeJoin(nowMillis)
	}
}

// completeJoin starts the next generation. Dynamic members that have not joined are removed. Static
// members stay until their sessions time out.
func (g *Group) completeJoin(nowMillis int64) {
	g.DelayMillis = 0
	g.removeWhere(func(m *Member) bool { return !m.Joined && m.InstanceID == "" })
	if len(g.Members) == 0 {
		g.nextGeneration()
		g.State, g.Protocol, g.TimeoutMillis = Empty, "", 0
		return
	}
	g.restartTimeout(nowMillis)
	if !g.Member(g.Leader).Joined {
		i := slices.IndexFunc(g.Members, func(m *Member) bool { return m.Joined })
		if i < 0 {
			return // Nobody could compute the assignments.
		}
		g.Leader = g.Members[i].ID
	}
	g.nextGeneration()
	g.State, g.Protocol = CompletingRebalance, g.selectProtocol()
	for _, m := range g.Members {
		m.Joined, m.Synced, m.Assignment = false, false, nil
	}
}

// nextGeneration never wraps to a negative number, which would mean "no generation" to clients.
func (g *Group) nextGeneration() { g.Generation = g.Generation%math.MaxInt32 + 1 }

// removeWhere removes members, chooses another leader if necessary, and reports whether it removed
// any. The caller must continue with a rebalance.
func (g *Group) removeWhere(remove func(*Member) bool) bool {
	before := len(g.Members)
	g.Members = slices.DeleteFunc(g.Members, remove)
	switch {
	case len(g.Members) == 0:
		g.Members, g.Leader = nil, ""
	case g.Member(g.Leader) == nil:
		g.Leader = g.Members[0].ID
	}
	return len(g.Members) < before
}

// Leave removes members or pending IDs, and returns a code for each.
func (g *Group) Leave(leaving []command.GroupMember, nowMillis int64) []Code {
	codes := make([]Code, len(leaving))
	left := make(map[*Member]bool)
	for i, who := range leaving {
		if g.isPending(who.MemberID) {
			g.dropPending(who.MemberID)
			continue
		}
		if m := g.instance(who.InstanceID); m != nil && who.MemberID == "" {
			who.MemberID = m.ID
		}
		m, code := g.identify(who)
		codes[i] = code
		left[m] = true
	}
	if g.removeWhere(func(m *Member) bool { return left[m] }) {
		g.rebalance(nowMillis)
	}
	g.completeIfJoined(nowMillis)
	return codes
}

// Expire removes the members whose sessions have timed out, unless they have begun to wait.
func (g *Group) Expire(ids []string, nowMillis int64) {
	expired := make(map[string]bool, len(ids))
	for _, id := range ids {
		expired[id] = true
	}
	if g.removeWhere(func(m *Member) bool { return expired[m.ID] && !g.Waits(m) }) {
		g.rebalance(nowMillis)
	}
}

// Clear removes all members and pending IDs.
func (g *Group) Clear(nowMillis int64) {
	g.Pending = nil
	if g.removeWhere(func(*Member) bool { return true }) {
		g.rebalance(nowMillis)
	}
}

// Deadline returns when Advance has something to do. ok is false if there is no such time.
func (g *Group) Deadline() (millis int64, ok bool) {
	consider := func(deadline int64) {
		if deadline != 0 && (!ok || deadline < millis) {
			millis, ok = deadline, true
		}
	}
	consider(g.TimeoutMillis)
	consider(g.DelayMillis)
	for _, p := range g.Pending {
		consider(p.UntilMillis)
	}
	return millis, ok
}

// Advance handles the deadlines that have passed.
func (g *Group) Advance(nowMillis int64) {
	g.Pending = slices.DeleteFunc(g.Pending, func(p Pending) bool { return p.UntilMillis <= nowMillis })
	delayEnded := g.DelayMillis != 0 && g.DelayMillis <= nowMillis
	timedOut := g.TimeoutMillis != 0 && g.TimeoutMillis <= nowMillis
	switch {
	case g.State == PreparingRebalance && (delayEnded || timedOut):
		g.completeJoin(nowMillis)
	case timedOut:
		g.TimeoutMillis = 0
		g.removeWhere(func(m *Member) bool { return !m.Synced })
		g.rebalance(nowMillis)
	default:
		g.completeIfJoined(nowMillis)
	}
}
