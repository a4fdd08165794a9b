package forkcopy

import (
	"slices"

	"github.com/triagemq/triagemq/broker/feed"
	"github.com/triagemq/triagemq/fsm/content"
)

// skipReason says why a message that entered its queue after the fork is not copied.
type skipReason string

const (
	notSkipped    skipReason = ""
	skipCopied    skipReason = "copied by an earlier run"
	skipForwarded skipReason = "already in the new cluster, and only dead-lettered or due since"
	// Such a queue ends with its connection, so no consumer could ever have received the message.
	skipExclusive skipReason = "in an exclusive queue"
)

// skipReason applies the package's rule. earlier has the journal's records of the source.
func (old *Old) skipReason(src *source, m *message, earlier []journalRecord) skipReason {
	switch {
	case src.exclusive:
		return skipExclusive
	case src.partition == nil && m.provenance.Placed <= old.Shared:
		return skipForwarded
	case m.awaitedBatch != "": // No run copies it, although the journal's position may be past it.
		return notSkipped
	case slices.ContainsFunc(earlier, func(r journalRecord) bool { return old.isCovered(src, m, &r) }):
		return skipCopied
	}
	return notSkipped
}

// isCovered reports whether the run that wrote a record has dealt with a message. That run may have
// read a shorter log, or one whose end was never committed and has since been replaced by entries
// with the same indexes. The record therefore counts only for the entries that both logs have.
func (old *Old) isCovered(src *source, m *message, r *journalRecord) bool {
	if m.position.after(r.Position) {
		return false
	}
	if r.Term > old.lastTerm {
		return true // The leader of that term had all entries that were committed before it.
	}
	// Two logs that both have entries of one term are equal up to the last of these that both have.
	end := old.terms[r.Term]
	switch {
	case end == nil:
		return false
	case src.partition != nil && m.mayBeTransactional:
		// That run has skipped a transaction that was still open at the end of its log.
		hadAllEntries := r.Term == old.lastTerm
		return r.Index >= end.index && (hadAllEntries || !m.position.after(position{end.readableEnd(src.serial)}))
	case src.partition != nil:
		return !m.position.after(position{end.offsets[src.serial]})
	}
	return max(m.position[0], m.provenance.Placed) <= min(r.Index, end.index)
}

// mayRepeat reports whether the new cluster may have a message that is copied, or may make one like
// it. It only affects the report.
func (old *Old) mayRepeat(src *source, m *message, earlier []journalRecord) bool {
	headers := m.properties.Headers
	switch {
	case slices.ContainsFunc(earlier, func(r journalRecord) bool { return !m.position.after(r.Position) }):
		return true
	case hasAny(headers, "x-schedule", feed.HeaderFeed):
		return true
	case src.partition != nil:
		return m.mayBeShared || mayHaveMoved(headers)
	}
	return m.provenance.Published <= old.Shared
}

// mayHaveMoved reports whether a message may have come from another queue or a delayed exchange.
func mayHaveMoved(headers content.Table) bool {
	return hasAny(headers, "x-death", content.HeaderMoved, headerDelay)
}

func hasAny(headers content.Table, names ...string) bool {
	return slices.ContainsFunc(headers, func(f content.Field) bool { return slices.Contains(names, f.Name) })
}
