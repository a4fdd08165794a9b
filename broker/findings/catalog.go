package findings

import (
	"slices"
	"time"

	"github.com/triagemq/triagemq/broker/findings/health"
	"github.com/triagemq/triagemq/broker/phrase"
)

// The catalog describes every code. It decides the order of findings and how they are folded, and
// TestReferenceIsCurrent generates docs/reference/findings.md from it. Its texts are Markdown, and
// take their thresholds from the constants of the rules.

// harm orders the findings of one severity. A lower value comes first.
type harm uint8

const (
	harmCluster  harm = iota // a node or the whole cluster is impaired
	harmLoss                 // work is being lost or turned away
	harmFailure              // jobs run and fail
	harmStall                // work waits and does not advance
	harmDelay                // work advances too slowly
	harmRisk                 // nothing is harmed yet
	harmLeftover             // the harm is over, and needs cleaning up
	harmSettings             // a setting does not do what it seems to
)

// entry describes one code.
type entry struct {
	code Code
	harm harm
	// folded completes a sentence about several objects, such as "8 queues have no consumers". If
	// it is empty, the findings are never folded.
	folded string

	// severity is the usual one, and meaning names the exceptions. For a warning of the cluster
	// status, WarningSeverity has the severity, and health.Advice has the impact and the remedy.
	severity Severity
	meaning  string // what is wrong, and when the finding is raised
	remedy   string
}

// section is a part of the reference.
type section struct {
	title, introduction string
	entries             []entry
}

// catalog has the sections in the order of the reference. Among codes of equal harm, that is also
// the order of their findings.
var catalog = slices.Concat(workSections, nodeSections, warningSections)

// placedEntry is an entry with its position among all.
type placedEntry struct {
	entry
	position int
}

var entries = indexEntries(catalog)

func indexEntries(sections []section) map[Code]placedEntry {
	index := map[Code]placedEntry{}
	for _, s := range sections {
		for _, e := range s.entries {
			index[e.code] = placedEntry{e, len(index)}
		}
	}
	return index
}

func entryOf(code Code) entry { return entries[code].entry }

// rankOf returns the place of a code among the findings of one severity.
func rankOf(code Code) int {
	e := entries[code]
	return int(e.harm)*len(entries) + e.position
}

// Docs returns the section of the manual about the code, such as
// "docs/reference/findings.md#refusing".
func (c Code) Docs() string { return health.Docs(string(c)) }

// inWords formats a threshold in its largest whole unit, such as "15 seconds".
func inWords(d time.Duration) string {
	const day = 24 * time.Hour
	switch {
	case d%day == 0:
		return phrase.Count(int(d/day), "day")
	case d%time.Hour == 0:
		return phrase.Count(int(d/time.Hour), "hour")
	case d%time.Minute == 0:
		return phrase.Count(int(d/time.Minute), "minute")
	}
	return phrase.Count(int(d/time.Second), "second")
}
