package guard

import (
	"fmt"

	"github.com/hashicorp/raft"
)

// These limits bound the data and the number of entries up to which fillRequest extends a request.
const (
	maxFillBytes   = 1 << 20
	maxFillEntries = 1024
	// Only one request is in flight, so its size limits the throughput of a link with a long round
	// trip. These allow 50 MB/s at 80 ms.
	maxDistantFillBytes   = maxAppendBytes
	maxDistantFillEntries = 2048
)

// fillRequest appends further entries from the log to req, up to about maxFillBytes.
//
// Raft limits a request by its number of entries, and reads all of them before their size is known.
// AppendEntriesMax is low enough for the largest entries, so a follower that missed a few seconds
// of small entries would need thousands of round trips and fsyncs. Raft reads req again after
// sending it, to learn which entries the follower now has. If it did not, the follower would
// receive entries twice and ignore the duplicates.
//
// fillRequest also returns an error if this node no longer leads the request's term. Raft's
// replication goroutine briefly outlives its term, and reads one entry at a time:
//
//  1. A leads term 5. Its entry 8 is from term 3, and one follower has that entry too.
//  2. A's replication goroutine reads 8 as the previous entry of a request, and is then delayed.
//  3. The leader of term 6 replaces A's entry 8 with one from term 2, followed by entry 9 from term
//     4.
//  4. The goroutine continues, and sends entry 9 of term 4 as the successor of entry 8 of term 3.
//  5. If the follower has not yet seen term 6, it stores a sequence that no log ever contained. The
//     leader of term 6 then finds entry 9 of term 4 there, and assumes that the logs match.
//
// A leader's log only grows, and raft steps down before it lets another leader change the log. So
// if the node still leads the term after all reads, the entries come from a single log.
func (t *Transport) fillRequest(id raft.ServerID, req *raft.AppendEntriesRequest) error {
	if t.hooks.Leads == nil || t.hooks.Log == nil {
		return nil
	}
	last, _ := t.hooks.Leads(req.Term)
	original := req.Entries
	req.Entries = t.appendFollowing(id, original, last)
	if _, leads := t.hooks.Leads(req.Term); !leads {
		req.Entries = original
		return fmt.Errorf("term %d has ended on this node", req.Term)
	}
	return nil
}

// appendFollowing appends to entries their successors in the log, up to the index last and the fill
// limits. It assumes that the next entry is as large as the previous one, so at most one entry per
// call is read and then found to be too large.
func (t *Transport) appendFollowing(id raft.ServerID, entries []*raft.Log, last uint64) []*raft.Log {
	if len(entries) == 0 || entries[len(entries)-1].Index >= last {
		return entries
	}
	maxBytes, maxEntries := maxFillBytes, maxFillEntries
	if t.isDistant(id) {
		maxBytes, maxEntries = maxDistantFillBytes, maxDistantFillEntries
	}
	bytes := 0
	for _, l := range entries {
		bytes += len(l.Data)
	}
	newest := entries[len(entries)-1]
	for newest.Index < last && len(entries) < maxEntries && bytes+len(newest.Data) <= maxBytes {
		next := new(raft.Log)
		if err := t.hooks.Log(newest.Index+1, next); err != nil || bytes+len(next.Data) > maxBytes {
			break // compacted or too large, so left to raft's next request
		}
		entries, newest, bytes = append(entries, next), next, bytes+len(next.Data)
	}
	return entries
}
