package fsm

import (
	"crypto/sha256"
	"fmt"
	"strings"
)

// scriptDigests pins the behavior of the released feature levels. It hashes the state's digest
// after every entry, and the entry's cost, which decides where a long entry stops. A node that
// applies an entry of a released level differently would diverge in a rolling upgrade.
type scriptDigests struct {
	shown      bool // the script has had the line "digests"
	unreleased bool // the script has raised the feature level above the released ones
	chain      [sha256.Size]byte
	last       string // describes the last entry
}

const digestPrefix = "digest "

// record adds the entry that a state has just applied.
func (d *scriptDigests) record(s *State) {
	work := 0
	for _, o := range s.origins {
		if o.workIndex == s.index {
			work += o.work
		}
	}
	d.unreleased = s.env.Level > lastReleasedLevel
	d.last = fmt.Sprintf("work=%d spent=%d", work, s.limits.bulkBudget-s.env.Budget)
	d.chain = sha256.Sum256(fmt.Appendf(d.chain[:], "%x %s", s.Digest(), d.last))
}

// line returns the hash of all entries so far, and the cost of the last one.
func (d *scriptDigests) line() string {
	if d.unreleased {
		return ""
	}
	return fmt.Sprintf("%s%x %s\n", digestPrefix, d.chain[:6], d.last)
}

// withoutDigest removes the digest from the output of a block.
func withoutDigest(output string) string {
	var text strings.Builder
	for line := range strings.Lines(output) {
		if !strings.HasPrefix(line, digestPrefix) {
			text.WriteString(line)
		}
	}
	return text.String()
}
