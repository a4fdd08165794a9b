package checker

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// goodKafkaHistory has three records in partition p and one in q. Processes 2 and 3 are members of
// the group, and process 4 is the final read.
const goodKafkaHistory = `
	5: publish 1 p invoke/-
	6: publish 2 p invoke/-
	5: publish 1 p offset=0 -/ok
	6: publish 2 p offset=1 -/ok
	publish 3 p offset=2 producer=2
	publish 4 q offset=0
	publish 5 q info
	2: assign p consumer=g
	2: read 1 p offset=0
	2: commit p offset=1
	2: read 2 p offset=1
	3: assign p consumer=g
	3: assign q consumer=g
	3: read 2 p offset=1
	3: read 3 p offset=2
	3: read 4 q offset=0
	4: assign p
	4: assign q
	4: read 1 p offset=0
	4: read 2 p offset=1
	4: read 3 p offset=2
	4: read 4 q offset=0
	4: end p node=n1
	4: end q node=n1
	lag p count=0
	deliver 1 a
	deliver 1 a again
	ack 1 a
	deliver 2 a
	ack 2 a
	deliver 3 a
	ack 3 a
	deliver 4 a
	ack 4 a`

// checkKafka checks goodKafkaHistory after replacing pairs of old and new texts in it.
func checkKafka(t *testing.T, edits ...string) map[string]Result {
	t.Helper()
	s := parseScript(t, "kafka a", strings.NewReplacer(edits...).Replace(goodKafkaHistory), 0)
	s.header.Nodes = s.header.Nodes[:1]
	s.header.Workloads[0].Streams = []history.Stream{{Name: "p"}, {Name: "q"}}
	return s.check()
}

func TestKafkaValid(t *testing.T) {
	results := checkKafka(t)
	for _, name := range []string{"kafka", "total", "once"} {
		if r := results[name]; r.Verdict != Valid {
			t.Errorf("%s is %s: %s", name, r.Verdict, r.Summary)
		}
	}
}

func TestKafkaAnomalies(t *testing.T) {
	for name, c := range map[string]struct {
		checker, kind string
		edits         []string
	}{
		"lost record":        {"kafka", Lost, []string{"5 q info", "5 q offset=1"}},
		"short node":         {"kafka", Lost, []string{"4: read 3 p offset=2", ""}},
		"record twice":       {"kafka", Duplicate, []string{"4: end p", "4: read 1 p offset=3\n4: end p"}},
		"wrong partition":    {"kafka", Phantom, []string{"4: end p", "4: read 5 p offset=3\n4: end p"}},
		"two at one offset":  {"kafka", Forked, []string{"4: read 2 p", "4: read 1 p"}},
		"wrong offset":       {"kafka", Misplaced, []string{"publish 4 q offset=0", "publish 4 q offset=7"}},
		"skip in a fetch":    {"kafka", Gap, []string{"4: read 2 p offset=1", ""}},
		"skip at a takeover": {"kafka", Gap, []string{"2: read 2 p offset=1", "", "3: read 2 p offset=1", ""}},
		"commit forgotten":   {"kafka", Stale, []string{"3: read 2", "3: read 1 p offset=0\n3: read 2"}},
		"fetch goes back":    {"kafka", Reordered, []string{"3: read 4", "3: read 3 p offset=2\n3: read 4"}},
		"group stuck":        {"kafka", Stuck, []string{"count=0", "count=1"}},
		"producer's order": {"kafka", Reordered, []string{
			"1 p offset=0", "2 p offset=0", "2 p offset=1", "1 p offset=1",
		}},
		"order of two producers": {"kafka", Reordered, []string{
			"publish 2 p offset=1", "publish 2 p offset=2", "publish 3 p offset=2", "publish 3 p offset=1",
			"read 2", "read 3", "read 3", "read 2",
		}},
		"job twice": {"total", Duplicate, []string{"a again", "a"}},
		"no job":    {"total", Lost, []string{"deliver 4 a", "", "ack 4 a", ""}},
	} {
		r := checkKafka(t, c.edits...)[c.checker]
		if got := slices.Sorted(maps.Keys(r.Messages)); !slices.Equal(got, []string{c.kind}) {
			t.Errorf("%s: %s found %v, want only %s: %v", name, c.checker, got, c.kind, r.Anomalies)
		}
	}
}

func TestKafkaInconclusive(t *testing.T) {
	for name, edits := range map[string][]string{
		"no final read":   {"4: end q node=n1", "", "5 q info", "5 q offset=1"},
		"group is behind": {"3: read 4 q offset=0", ""},
		"no resumption":   {"3: assign p consumer=g", "", "3: read 2 p offset=1", "", "3: read 3", "2: read 3"},
	} {
		if r := checkKafka(t, edits...)["kafka"]; r.Verdict != Unknown {
			t.Errorf("%s: the verdict is %s, want %s: %s", name, r.Verdict, Unknown, r.Summary)
		}
	}
}
