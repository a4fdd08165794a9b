package mutants

import (
	"time"

	"github.com/triagemq/triagemq/testing/chaos/checker"
)

// compactionMutants returns bugs in the compaction of topics. Both are in the key map, because the
// leader notices most other mistakes when it compares a compacted segment with its sources.
func compactionMutants() []Mutant {
	finds := func(anomaly string) Trial {
		return Trial{
			Workloads: []string{"kafka-table"}, Length: 15 * time.Second,
			Checkers: []string{"compaction"}, Anomaly: anomaly,
		}
	}
	return []Mutant{
		{
			Name: "compact-key-lost", About: "the hashes of keys collide, so that one key replaces another",
			Bug: []Edit{{
				"broker/compaction/keymap.go",
				"keyHash{uint32(a), uint32(a >> 32), uint32(b), uint32(b >> 32)}", "keyHash{uint32(a^b) << 24}",
			}},
			Trial: finds(checker.Lost),
		},
		{
			Name: "compact-key-resurrected", About: "a tombstone expires without having removed the values of its key",
			Bug:   []Edit{{"broker/compaction/pass.go", "m.replaces && !p.keys.put(", "m.replaces && !m.isTombstone && !p.keys.put("}},
			Trial: finds(checker.Resurrected),
		},
	}
}
