package cluster

import "github.com/triagemq/triagemq/broker/replicated"

// refusedInstall is a leader's snapshot for which there was no space. It counts until this node applies anything again, however it comes by that.
type refusedInstall struct {
	short   *noRoom
	applied uint64
}

// Trouble is replicated.Log.
func (g *Group) Trouble() (t replicated.Trouble) {
	if r := g.refused.Load(); r != nil && r.applied == g.fsm.applied.Load() {
		t.NoRoom = r.short.Error()
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	t.ClaimedBy = g.rival
	return t
}
