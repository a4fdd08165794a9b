package checker

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// goodTransformHistory has the inputs 1 and 2. The transaction 10 is aborted, 20 commits, and 30
// commits without its producer learning of it. Process 4 is the final read.
const goodTransformHistory = `
	publish 1 in offset=0
	publish 2 in offset=1
	publish 3 in info
	3: assign p
	write 10 p tx=10 source=1 offset=0
	write 11 q tx=10 source=1 offset=0
	rollback 10
	write 20 p tx=20 source=1 offset=2
	write 21 q tx=20 source=1 offset=2
	transact 20 ok
	3: read 20 p offset=2
	write 30 p tx=30 source=2 offset=4
	write 31 q tx=30 source=2 offset=4
	transact 30 info
	lag in consumer=group
	lag p stable
	lag q stable
	4: assign p node=n1
	4: read 20 p offset=2
	4: read 30 p offset=4
	4: end p offset=6
	4: assign q node=n1
	4: read 21 q offset=2
	4: read 31 q offset=4
	4: end q offset=6
	lag p consumer=feed
	lag q consumer=feed
	deliver 20 a
	deliver 20 a again
	deliver 21 a
	deliver 30 a
	deliver 31 a`

// topicCase describes a history by pairs of old and new texts, and what its checker must conclude.
type topicCase struct {
	edits []string
	// want is the only kind of anomaly, or else part of the summary of an inconclusive result. It
	// is empty if the history is valid.
	want string
}

// checkTopicCases edits a history of one node and the partitions p and q, and checks the results.
func checkTopicCases(t *testing.T, kind history.Kind, checker, text string, cases map[string]topicCase) {
	t.Helper()
	for name, c := range cases {
		for i := 0; i < len(c.edits); i += 2 {
			if !strings.Contains(text, c.edits[i]) {
				t.Fatalf("%s: the history does not contain %q", name, c.edits[i])
			}
		}
		s := parseScript(t, string(kind)+" a", strings.NewReplacer(c.edits...).Replace(text), 0)
		s.header.Nodes = s.header.Nodes[:1]
		s.header.Workloads[0].Streams = []history.Stream{{Name: "p"}, {Name: "q"}}
		s.header.Workloads[0].TombstoneMillis = 2000
		r := s.check()[checker]
		got := strings.Join(slices.Sorted(maps.Keys(r.Messages)), ",")
		if r.Verdict == Unknown {
			got = r.Summary
		}
		isExpectedGap := r.Verdict == Unknown && strings.Contains(c.want, " ") && strings.Contains(got, c.want)
		if got != c.want && !isExpectedGap {
			t.Errorf("%s: got %q, want %q: %v", name, got, c.want, r.Anomalies)
		}
	}
}

// omit returns the edits that remove texts.
func omit(texts ...string) (edits []string) {
	for _, text := range texts {
		edits = append(edits, text, "")
	}
	return edits
}

func TestTransform(t *testing.T) {
	hide20 := omit("3: read 20 p offset=2", "4: read 20 p offset=2", "4: read 21 q offset=2")
	hide30 := omit("4: read 30 p offset=4", "4: read 31 q offset=4")
	noJobs30 := omit("deliver 30 a", "deliver 31 a")
	noInput2 := []string{"publish 2 in offset=1", "publish 2 in info"}
	checkTopicCases(t, history.KindTransform, "transform", goodTransformHistory, map[string]topicCase{
		"valid":                         {nil, ""},
		"unknown commit without effect": {slices.Concat(hide30, noJobs30, noInput2), ""},
		"commit that became an abort":   {[]string{"rollback 10", "transact 10 fail"}, ""},

		"aborted read":         {[]string{"3: read 20", "3: read 10 p offset=0\n3: read 20", "4: read 20", "4: read 10 p offset=0\n4: read 20"}, Aborted},
		"aborted job":          {[]string{"deliver 21", "deliver 11 a\ndeliver 21"}, Aborted},
		"failed commit read":   {append(noInput2, "transact 30 info", "transact 30 fail"), Aborted},
		"abandoned read":       {append(noInput2, "transact 30 info", ""), Aborted},
		"read before a commit": {[]string{"transact 20 ok", "", "write 30", "transact 20\nwrite 30"}, Aborted},

		"lost commit":            {hide20, Lost},
		"commit without jobs":    {noJobs30, Lost},
		"jobs without a commit":  {hide30, Lost},
		"offsets without output": {slices.Concat(hide30, noJobs30), Lost},
		"short node":             {[]string{"4: end q offset=6", "4: end q offset=6\n5: assign q node=n1\n5: end q"}, Lost},

		"torn commit":         {omit("4: read 21 q offset=2"), Torn},
		"torn unknown commit": {omit("4: read 31 q offset=4", "deliver 31 a"), Torn},
		"torn jobs":           {omit("deliver 21 a"), Torn},

		"input twice":  {append(noInput2, "source=2", "source=1"), Duplicate},
		"record twice": {[]string{"4: end q", "4: read 31 q offset=5\n4: end q"}, Duplicate},
		"job twice":    {[]string{"a again", "a"}, Duplicate},

		"reader skips":      {[]string{"3: read 20 p offset=2", "", "lag in", "3: read 30 p offset=4\nlag in"}, Gap},
		"reader goes back":  {[]string{"4: end p", "4: read 30 p offset=4\n4: end p"}, Reordered},
		"two at one offset": {[]string{"10 p tx=10 source=1 offset=0", "10 p tx=10 source=1 offset=0\nwrite 12 p tx=10 offset=0"}, Forked},
		"wrong partition":   {[]string{"4: end p", "4: read 31 p offset=5\n4: end p"}, Phantom},
		"unknown job":       {[]string{"deliver 21", "deliver 99 a\ndeliver 21"}, Phantom},
		"unknown input":     {append(noInput2, "source=2", "source=9"), Phantom},
		"stuck transaction": {[]string{"lag p stable", "lag p stable count=1"}, Stuck},
		"stuck group":       {slices.Concat(hide30, noJobs30, []string{"=group", "=group count=1"}), Stuck},

		"no commit":      {[]string{"transact 20 ok", "transact 20 info"}, "no transaction was committed"},
		"no abort":       {[]string{"rollback 10", "rollback 10 info"}, "no transaction was aborted"},
		"no final read":  {omit("4: read 31 q offset=4", "4: end q offset=6"), "read of q on n1 did not finish"},
		"read too early": {omit("lag p stable"), "read of p on n1 did not finish"},
		"group behind":   {slices.Concat(hide30, noJobs30, omit("lag in consumer=group")), "the group did not reach"},
		"feed behind":    {omit("lag q consumer=feed", "deliver 31 a"), "the feed did not reach"},
		"jobs left":      {[]string{"deliver 31 a", "left a count=1"}, "1 messages are left"},
	})
}
