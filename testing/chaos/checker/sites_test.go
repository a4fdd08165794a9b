package checker

import (
	"strings"
	"testing"
	"time"
)

// The scripts of this file have the site east with n1 and n2, and the site west with n3.

// rolePairs holds the cases of roleChecker. See historyPairs for the format.
var rolePairs = []historyPair{
	{"roles", Misvoted, "sites", "before any switch", `
		-votes text=n1,n2,n3
		+votes text=n1,n2`},
	{"roles", Misvoted, "sites", "the old site keeps a vote", `
		switch key=west
		votes text=n1,n3
		settled key=west
		-votes text=n1,n3
		+votes text=n3`},
	{"roles", Misvoted, "sites", "a slow answer may be from the time of the switch", `
		votes text=n1,n2
		switch key=west
		+votes invoke/-
		settled key=west
		-votes invoke/-
		votes -/ok text=n1,n3`},
	{"roles", Misrouted, "sites", "before any switch", `
		votes text=n1
		-publish 1 node=n3
		+publish 1 node=n3 info`},
	{"roles", Misrouted, "sites", "the old site confirms after the switch", `
		votes text=n1
		+publish 1 node=n1 invoke/-
		switch key=west
		-publish 1 node=n1 invoke/-
		publish 1 node=n1 -/ok`},
	{"roles", Misrouted, "sites", "both sites accept publishes during the switch", `
		votes text=n1
		switch key=west invoke/-
		+publish 2 node=n1
		publish 1 node=n3
		-publish 2 node=n1
		switch key=west -/ok`},
	{"roles", Misrouted, "sites", "the new site confirms after the switch was undone", `
		votes text=n1
		-switch key=west fail
		+switch key=west
		publish 1 node=n3`},
	{"roles", Misrouted, "sites", "a late confirm does not end the switch back", `
		votes text=n1
		+2: publish 1 node=n1 invoke/-
		switch key=west
		switch key=east invoke/-
		-2: publish 1 node=n1 invoke/-
		2: publish 1 node=n1 -/ok
		publish 2 node=n3`},
}

// beforeDisaster and afterDisaster surround the scripts of disasterPairs with enough evidence.
const (
	beforeDisaster = `
		publish 1 node=n1
		8: consume b node=n1
		8: deliver 1 b node=n1 token=10
		sync
		`
	afterDisaster = `
		9: consume a node=n3
		9: deliver 1 a node=n3 token=5000
		publish 99 node=n3 producer=3
		9: deliver 99 a node=n3 token=5001`
	// fencedSite ends the scripts of fenceChecker. The deadline has passed by then.
	fencedSite = `
		restart
		schedule node=n1 last=1000`
)

// disasterPairs holds the cases of the checkers of a run with a promotion.
var disasterPairs = []historyPair{
	{"suffix", Lost, "disaster a b", "a hole before a message that was published after the confirm", `
		+2: publish 3 node=n2 producer=2 invoke/-
		publish 2 node=n1
		-2: publish 3 node=n2 producer=2 invoke/-
		2: publish 3 node=n2 producer=2 -/info
		deliver 3 a node=n3 token=1000`},
	{"suffix", Lost, "disaster a b", "a hole among the concurrent publishes of one producer", `
		publish 2 node=n1 invoke/-
		2: publish 3 node=n1 invoke/-
		publish 2 node=n1 -/ok
		2: publish 3 node=n1 -/ok
		-deliver 3 a node=n3 token=1000
		+deliver 2 a node=n3 token=1000`},
	{"suffix", Lost, "disaster a b", "only a confirmed message makes a hole", `
		-publish 2 node=n1
		+publish 2 node=n1 info
		publish 3 node=n1
		deliver 3 a node=n3 token=1000`},
	{"suffix", Lost, "disaster a b", "the suffix begins before the standbys caught up", `
		+sync invoke/-
		publish 2 node=n1
		-sync invoke/-
		sync -/ok`},
	{"suffix", Lost, "disaster a b", "the promoted cluster loses its own message", `
		-publish 2 node=n3 producer=3
		+publish 2 node=n1`},
	{"suffix", Phantom, "disaster a b", "never published", `
		+publish 2 node=n1 info
		deliver 2 a node=n3 token=1000`},

	{"tokens", Unfenced, "disaster a b", "the promoted cluster repeats a token", `
		8: deliver 1 b node=n1 token=20
		-deliver 1 b node=n3 token=20
		+deliver 1 b node=n3 token=21
		promote`},
	{"tokens", Unfenced, "disaster a b", "the old cluster may overtake only after the promotion", `
		+promote
		8: deliver 1 b node=n1 token=6000
		-promote`},
	{"tokens", Unfenced, "disaster a b", "the tokens of one consumer go backward", `
		promote
		deliver 1 b node=n3 token=1001
		-deliver 1 b node=n3 token=1000
		+2: deliver 1 b node=n3 token=1000`},
	{"tokens", Unfenced, "disaster a b", "a new consumer starts below an earlier token", `
		promote
		+2: consume b node=n2
		8: deliver 1 b node=n1 token=12
		-2: consume b node=n2
		2: deliver 1 b node=n2 token=11`},

	{"fence", Split, "disaster a b", "a confirm after the deadline", `
		reconnected
		+publish 2 node=n1 invoke/-
		wait 11s
		-publish 2 node=n1 invoke/-
		publish 2 node=n1 -/ok` + fencedSite},
	{"fence", Split, "disaster a b", "a confirm after the restart", `
		reconnected
		wait 11s` + fencedSite + `
		-publish 2 node=n2
		+publish 2 node=n2 info`},
	{"fence", Split, "disaster a b", "a scheduled run after the deadline", `
		reconnected
		wait 12s
		schedule node=n3 last=11000
		-schedule node=n2 last=11000
		+schedule node=n2 last=9000` + fencedSite},
	{"fence", Split, "disaster a b", "a site that has rejoined reports the runs of its successor", `
		reconnected
		wait 12s` + fencedSite + `
		+rejoin
		schedule node=n2 last=11000`},

	{"digests", Diverged, "disaster a b", "only the two clusters of a promotion may differ", `
		digest n1 count=5 hash=a
		digest n3 count=5 hash=a
		promote
		digest n1 count=7 hash=b
		digest n3 count=7 hash=c
		settled key=west
		digest n1 count=9 hash=d
		-digest n3 count=9 hash=e
		+digest n3 count=9 hash=d`},
}

func TestRoles(t *testing.T) {
	for _, pair := range rolePairs {
		checkSitePair(t, pair)
	}
}

func TestDisaster(t *testing.T) {
	for _, pair := range disasterPairs {
		pair.text = beforeDisaster + pair.text + afterDisaster
		checkSitePair(t, pair)
	}
}

func checkSitePair(t *testing.T, pair historyPair) {
	t.Run(pair.checker+"/"+pair.kind+"/"+pair.about, func(t *testing.T) {
		bad := checkSites(t, pair.workload, pair.text, '-')[pair.checker]
		if bad.Messages[pair.kind] == 0 {
			t.Errorf("verdict of the bad history = %s (%s), want the anomaly %s", bad.Verdict, bad.Summary, pair.kind)
		}
		good := checkSites(t, pair.workload, pair.text, '+')[pair.checker]
		if good.Verdict != Valid {
			t.Errorf("verdict of the good history = %s (%s), want valid", good.Verdict, good.Summary)
		}
	})
}

func checkSites(t *testing.T, workload, text string, variant byte) map[string]Result {
	s := parseScript(t, workload, text, variant)
	s.header.Standbys, s.header.Began = []string{"n3"}, time.UnixMilli(0)
	return s.check()
}

// TestDisasterEvidence checks that a run that never gets to its disaster does not pass.
func TestDisasterEvidence(t *testing.T) {
	results := checkSites(t, "disaster a b", "publish 1 node=n1", 0)
	for _, name := range []string{"roles", "suffix", "tokens", "fence"} {
		if r := results[name]; r.Verdict != Unknown {
			t.Errorf("verdict of %s = %s (%s), want unknown", name, r.Verdict, r.Summary)
		}
	}
}

// TestStandbyFaultsExcuseNoOutage checks that faulty standbys do not count against the majority.
func TestStandbyFaultsExcuseNoOutage(t *testing.T) {
	text := strings.Repeat("publish 1\nwait 10ms\n", 300) + "strike 1 node=n3 spares standby\nwait 3s\npublish 1"
	r := checkSites(t, "sites", text, 0)["availability"]
	if r.Messages[Silent] == 0 {
		t.Errorf("verdict = %s (%s), want the anomaly %s", r.Verdict, r.Summary, Silent)
	}
}
