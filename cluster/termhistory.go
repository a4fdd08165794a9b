package cluster

import (
	"encoding/binary"
	"hash/crc32"
	"os"
	"slices"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/cluster/datadir"
	"github.com/triagemq/triagemq/cluster/guard"
)

const (
	termHistoryFile = "terms"
	termHistoryMax  = 1024 // positions; the oldest are dropped first
)

// termHistory lists the committed entries on both sides of each change of the term. A snapshot does
// not say which entries it replaces, so a leader sends this list with it. The follower can then
// tell whether its own committed entries are among them (see rollback.go).
//
// Every position in the list is true, but some may be missing. That only weakens the check.
type termHistory struct {
	mu        sync.Mutex       // guards the fields below
	positions []guard.Position // in the order of the log
	unsaved   bool
}

// add appends the positions that come after the last one in the list.
func (h *termHistory) add(positions ...guard.Position) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, p := range positions {
		if p.Index > h.lastLocked().Index {
			h.positions, h.unsaved = append(h.positions, p), true
		}
	}
	h.positions = slices.Delete(h.positions, 0, max(0, len(h.positions)-termHistoryMax))
}

func (h *termHistory) lastLocked() guard.Position {
	if len(h.positions) == 0 {
		return guard.Position{}
	}
	return h.positions[len(h.positions)-1]
}

// addIfFirstOfTerm is called with each command that is applied. A term begins with entries of
// Raft's own, so the change of the term lies a little before its first command.
func (h *termHistory) addIfFirstOfTerm(logs raft.LogStore, command *raft.Log) {
	h.mu.Lock()
	isKnown := command.Term <= h.lastLocked().Term
	h.mu.Unlock()
	if isKnown {
		return
	}
	first := guard.Position{Index: command.Index, Term: command.Term}
	var previous raft.Log
	for logs.GetLog(first.Index-1, &previous) == nil {
		if previous.Term != first.Term {
			h.add(guard.Position{Index: previous.Index, Term: previous.Term})
			break
		}
		if previous.Type == raft.LogCommand { // The term began before this list did.
			break
		}
		first.Index--
	}
	h.add(first)
}

// check returns guard.ErrRolledBack if committed positions contradict the list. That reveals a term
// that had two leaders, even if this node's log no longer reaches back to its start.
func (h *termHistory) check(theirs []guard.Position) error {
	h.mu.Lock()
	positions := slices.Clone(h.positions) // The comparison is quadratic, and Apply needs the lock.
	h.mu.Unlock()
	for _, own := range positions {
		if err := (guard.Committed{Last: own}).CheckPositions(theirs...); err != nil {
			return err
		}
	}
	return nil
}

// attachTo returns a copy of req that carries the list. Raft reads the field Peers only in
// snapshots of its format 0, so older versions ignore it.
func (h *termHistory) attachTo(req *raft.InstallSnapshotRequest) *raft.InstallSnapshotRequest {
	h.mu.Lock()
	defer h.mu.Unlock()
	with := *req
	with.Peers = encodePositions(string(req.ID), h.positions...)
	return &with
}

// historyIn returns the list in a request, or nil if the leader's version sends none.
func historyIn(req *raft.InstallSnapshotRequest) []guard.Position {
	return decodePositions(string(req.ID), req.Peers)
}

func (g *Group) loadTermHistory() {
	raw, _ := os.ReadFile(g.dir.File(termHistoryFile)) // Without the file, the list starts empty.
	g.terms.positions = decodePositions(g.self, raw)
}

// saveTermHistory writes the list if it has changed. After an error, it waits for the next change.
func (g *Group) saveTermHistory() error {
	h := &g.terms
	h.mu.Lock()
	if !h.unsaved || g.commit.record.skipSync {
		h.mu.Unlock()
		return nil
	}
	h.unsaved = false
	raw := encodePositions(g.self, h.positions...)
	h.mu.Unlock()
	return datadir.ReplaceFile(g.dir.File(termHistoryFile), raw)
}

// encodePositions returns each index and term as a uint64, followed by a CRC-32 of the server ID
// and those bytes.
func encodePositions(server string, positions ...guard.Position) (b []byte) {
	for _, p := range positions {
		b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, p.Index), p.Term)
	}
	return binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(append([]byte(server), b...)))
}

// decodePositions returns nil unless b is an intact encoding by that server.
func decodePositions(server string, b []byte) (positions []guard.Position) {
	for rest := b; len(rest) >= 16; rest = rest[16:] {
		index, term := binary.BigEndian.Uint64(rest), binary.BigEndian.Uint64(rest[8:])
		positions = append(positions, guard.Position{Index: index, Term: term})
	}
	if string(b) != string(encodePositions(server, positions...)) {
		return nil
	}
	return positions
}
