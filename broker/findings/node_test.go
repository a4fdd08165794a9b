package findings

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/zonedata"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/feature"
)

var testTime = time.Date(2027, time.December, 31, 23, 59, 59, 0, time.UTC)

// describeAll returns the code, severity and texts of each finding on a line.
func describeAll(list *List) (text string) {
	for _, f := range list.All() {
		d := f.Describe(true)
		text += fmt.Sprintln(f.Code, f.Severity, d.Summary, d.Impact, d.Actions)
	}
	return text
}

// expectOne checks that there is one finding with the given texts, or none if no text is given.
func expectOne(t *testing.T, list *List, texts ...string) {
	t.Helper()
	got, want := describeAll(list), min(len(texts), 1)
	if len(list.All()) != want {
		t.Errorf("got %d findings, want %d:\n%s", len(list.All()), want, got)
	}
	expectListedCodes(t, list)
	for _, text := range texts {
		if !strings.Contains(got, text) {
			t.Errorf("the findings lack %q:\n%s", text, got)
		}
	}
}

func examineNodesAt(now time.Time, facts nodeFacts, work workSummary) *List {
	r := &round{now: now}
	new(nodeExaminer).examine(r, &facts, &work)
	return r.finish()
}

func TestZoneData(t *testing.T) {
	type data = zonedata.Status
	builtIn, host := data{Release: "2026f", Source: "built-in"}, data{Release: "2026f", Source: "host"}
	newer := data{Release: "2027a", Source: "host"}
	for name, c := range map[string]struct {
		nodes    []data
		unneeded bool
		later    time.Duration
		want     []string
	}{
		"one release": {nodes: []data{builtIn, host, {}}},
		"different releases": {
			nodes: []data{builtIn, newer, host, {}},
			want:  []string{"zone_data_differs warning", "2026f on n1, n3; 2027a on n2", "bring every node to 2027a"},
		},
		"different releases that no schedule needs": {
			nodes: []data{builtIn, newer}, unneeded: true, want: []string{"zone_data_differs info"},
		},
		"an old override": {
			nodes: []data{{Release: "2025c", Source: "ZONEINFO", Path: "/z", NewerRelease: "2026f"}},
			want:  []string{"zone_data_old", "2025c from ZONEINFO, although it has the newer release 2026f", "update /z, or unset"},
		},
		"an unknown release": {
			nodes: []data{{Release: "unknown", Source: "ZONEINFO", Path: "/z"}, builtIn},
			want:  []string{"zone_data_unknown", "+VERSION file to /z"},
		},
		"an unusable override": {
			nodes: []data{{Release: "2026f", Source: "host", Error: "/z: no such file"}},
			want:  []string{"zone_data_unusable", "n1 ignores ZONEINFO: /z: no such file", "2026f (host) instead"},
		},
		"a release from before last year": {
			nodes: []data{builtIn}, later: time.Second, want: []string{"zone_data_old", "over a year old"},
		},
		"an old release that no schedule needs": {nodes: []data{builtIn}, later: time.Second, unneeded: true},
	} {
		t.Run(name, func(t *testing.T) {
			var facts nodeFacts
			for i, zones := range c.nodes {
				facts.status.Nodes = append(facts.status.Nodes, broker.NodeStatus{ID: fmt.Sprint("n", i+1), ZoneData: zones})
			}
			expectOne(t, examineNodesAt(testTime.Add(c.later), facts, workSummary{usesTimeZones: !c.unneeded}), c.want...)
		})
	}
}

func TestWhichSchedulesUseTimeZones(t *testing.T) {
	for definition, want := range map[[2]string]bool{
		{"@daily", "UTC"}: false, {"@daily", "Etc/GMT+5"}: false, {"@every 1h", "Asia/Tokyo"}: false,
		{"@daily", "Asia/Tokyo"}: true,
	} {
		var sc scheduleFacts
		sc.Cron, sc.Zone = definition[0], definition[1]
		if sc.usesTimeZone() != want {
			t.Errorf("usesTimeZone() of %q = %t, want %t", definition, !want, want)
		}
	}
}

func TestNodeFindings(t *testing.T) {
	certificate := func(own broker.CertificateFile) nodeFacts {
		own.Path = "a.pem"
		certificates := []broker.Certificate{{Protocol: "https", Own: own}}
		return nodeFacts{details: []broker.NodeDetails{{Name: "n1", Certificates: certificates}}}
	}
	expiringIn := func(d time.Duration) nodeFacts {
		return certificate(broker.CertificateFile{Expires: []time.Time{testTime.Add(d)}})
	}
	status := func(s broker.ClusterStatus) nodeFacts { return nodeFacts{status: s} }
	for name, c := range map[string]struct {
		facts nodeFacts
		want  []string
	}{
		"a valid certificate":     {facts: expiringIn(31 * 24 * time.Hour)},
		"an expiring certificate": {expiringIn(29 * 24 * time.Hour), []string{"certificate warning", "replace a.pem"}},
		"an expired certificate":  {expiringIn(-time.Hour), []string{"certificate critical"}},
		"an unreadable certificate": {
			certificate(broker.CertificateFile{Error: "no such file"}), []string{"cannot be read: no such file"},
		},
		"mixed versions": {
			status(broker.ClusterStatus{Nodes: []broker.NodeStatus{{ID: "n1", Version: "2"}, {ID: "n2", Version: "1"}}}),
			[]string{"versions warning", "1 on n2; 2 on n1"},
		},
		"a cluster warning": {
			status(broker.ClusterStatus{Warnings: []broker.Warning{{Code: broker.WarnAlarm, Text: "a", Means: "b", Do: "c"}}}),
			[]string{"alarm critical a b [{c"},
		},
	} {
		t.Run(name, func(t *testing.T) { expectOne(t, examineNodesAt(testTime, c.facts, workSummary{}), c.want...) })
	}
}

func TestQuotasThatNodesCannotHold(t *testing.T) {
	facts := nodeFacts{details: []broker.NodeDetails{
		{Name: "large", Running: true, DiskFree: 9 << 30, MemLimit: 1 << 30},
		{Name: "small", Running: true, DiskFree: 3 << 30, DiskLimit: 1 << 30, MemLimit: 100_000},
		{Name: "down", DiskFree: 1, MemLimit: 1},
		{Name: "unmeasured", Running: true},
	}}
	examine := func(bytes, messages int64) *List {
		usage := broker.VHostUsage{Bytes: broker.QuotaUse{Limit: bytes}, Messages: broker.QuotaUse{Limit: messages}}
		return examineNodesAt(testTime, facts, workSummary{usage: []broker.VHostUsage{usage, usage}})
	}
	expectOne(t, examine(-1, -1))
	expectOne(t, examine(512<<20, 500))
	expectOne(t, examine(1<<30, -1), "max-bytes quotas add up to 2 GiB, but node small has disk space for about 1 GiB")
	expectOne(t, examine(-1, 1<<62), "node small has memory for about 1000")
}

func TestDiskForecast(t *testing.T) {
	const mebibyte = 1 << 20
	// run examines a disk with 1000 MiB of room, whose use after a number of seconds is given.
	run := func(length time.Duration, byMessages bool, used func(seconds int64) int64) (list *List) {
		var e nodeExaminer
		for elapsed := time.Duration(0); elapsed <= length; elapsed += nodesInterval {
			bytes := used(seconds(elapsed))
			node := broker.NodeDetails{Name: "n1", Running: true, DiskFree: 1000*mebibyte - bytes}
			usage := broker.VHostUsage{Bytes: broker.QuotaUse{Limit: -1}, Messages: broker.QuotaUse{Limit: -1}}
			if byMessages {
				usage.Bytes.Used = bytes
			}
			r := &round{now: testTime.Add(elapsed), previous: list}
			e.examine(r, &nodeFacts{details: []broker.NodeDetails{node}}, &workSummary{usage: []broker.VHostUsage{usage}})
			list = r.finish()
		}
		return list
	}
	steady := func(seconds int64) int64 { return seconds * mebibyte }
	expectOne(t, run(2*time.Minute, true, steady), "disk_filling", "in about 15m")
	// Another program gets the benefit of the doubt for ten minutes.
	expectOne(t, run(5*time.Minute, false, steady))
	expectOne(t, run(10*time.Minute, false, steady), "in about 7m", "another program")
	if text := textAbout(run(10*time.Minute, true, steady), "n1", true); strings.Contains(text, "another program") {
		t.Errorf("the finding blames another program for stored messages: %s", text)
	}
	expectOne(t, run(10*time.Minute, true, func(seconds int64) int64 { return seconds }))
	for length := time.Minute; length < 12*time.Minute; length += nodesInterval {
		expectOne(t, run(length, true, func(seconds int64) int64 { return min(seconds, 20) * 20 * mebibyte }))
	}
}

func TestDiskThatCannotBeMeasuredHasNoForecast(t *testing.T) {
	for name, last := range map[string]broker.NodeDetails{
		"the node is down":          {Name: "n1", DiskFree: 300},
		"its free space is unknown": {Name: "n1", Running: true},
	} {
		t.Run(name, func(t *testing.T) {
			var e nodeExaminer
			var list *List
			now := testTime
			examine := func(node broker.NodeDetails) {
				now = now.Add(time.Minute)
				r := &round{now: now, previous: list}
				e.examine(r, &nodeFacts{details: []broker.NodeDetails{node}}, &workSummary{})
				list = r.finish()
			}
			for free := int64(1500); free > 300; free -= 100 {
				examine(broker.NodeDetails{Name: "n1", Running: true, DiskFree: free})
			}
			expectOne(t, list, "disk_filling")
			examine(last)
			expectOne(t, list)
		})
	}
}

func TestTrendSurvivesASmallStepOfTheClock(t *testing.T) {
	for back, want := range map[time.Duration]int64{time.Millisecond: 60, time.Minute / 2: 0} {
		var backlog trend
		backlog.record(testTime.Add(-time.Minute), reading{}, backlogHorizon)
		backlog.record(testTime, reading{level: 60}, backlogHorizon)
		backlog.record(testTime.Add(-back), reading{level: 60}, backlogHorizon)
		got := backlog.over(backlogHorizon).level
		if got != want {
			t.Errorf("after a step back of %v, the change is %d, want %d", back, got, want)
		}
	}
}

func TestOverloadEndsOnlyWhenTheBacklogClearlyShrinks(t *testing.T) {
	for level, want := range map[int64]bool{1000: true, 998: true, 900: false} {
		var backlog trend
		backlog.record(testTime.Add(-time.Minute), reading{level: 1000}, backlogHorizon)
		backlog.record(testTime, reading{level: level, arrived: 100}, backlogHorizon)
		_, got := backlog.backlogChange(time.Hour, true)
		if got != want {
			t.Errorf("a backlog that went from 1000 to %d is still overloaded: %t, want %t", level, got, want)
		}
	}
}

func TestScheduleFindings(t *testing.T) {
	for name, c := range map[string]struct {
		change func(sc *scheduleFacts)
		want   []string
	}{
		"healthy":     {change: func(*scheduleFacts) {}},
		"skipped run": {change: func(sc *scheduleFacts) { sc.Last.Outcome = fsm.RunSkipped }},
		"failed run":  {func(sc *scheduleFacts) { sc.Last.Outcome = fsm.RunUnroutable }, []string{"schedule_failing"}},
		"paused":      {change: func(sc *scheduleFacts) { sc.Paused, sc.Last.Outcome = true, fsm.RunUnroutable }},
		"no owner":    {func(sc *scheduleFacts) { sc.predicted = fsm.RunUserDeleted }, []string{"schedule_not_permitted"}},
		"unknown zone": {
			func(sc *scheduleFacts) { sc.Zone = "Nowhere/Town" }, []string{"schedule_overdue"},
		},
		"overdue": {
			func(sc *scheduleFacts) { sc.AfterMillis, sc.NextMillis = 1000, 86_400_000 }, []string{"schedule_overdue"},
		},
		"corrected": {func(sc *scheduleFacts) { sc.Cron = "0 0 1 * */1" }, []string{"schedule_corrected"}},
	} {
		t.Run(name, func(t *testing.T) {
			sc := &scheduleFacts{ScheduleView: fsm.ScheduleView{VHost: "/", Name: "s", AfterMillis: testTime.UnixMilli()}}
			sc.Cron, sc.Zone = "@daily", "UTC"
			c.change(sc)
			r := &round{now: testTime}
			examineSchedule(r, sc, &scheduleMemory{})
			expectOne(t, r.finish(), c.want...)
		})
	}
}

func TestExchangeFindings(t *testing.T) {
	checkFilter := func(attributes map[string]string) error {
		if attributes["FilterPolicy"] == "{" {
			return errors.New("not JSON")
		}
		return nil
	}
	var e exchangeExaminer
	examine := func(x fsm.ExchangeWork, hasAlarm bool) *List {
		r := &round{now: testTime}
		x.VHost, x.Name = "/", "billing"
		e.examineExchange(&workRound{round: r, nodes: nodesSummary{hasAlarm: hasAlarm}, checkFilter: checkFilter}, &x)
		return r.finish()
	}
	subscriptions := []fsm.SubscriptionView{
		{Queue: "broken", Serial: 1, Arguments: table("FilterPolicy", "{")},
		{Queue: "valid", Serial: 2, Arguments: table("FilterPolicy", "{}")},
	}
	expectOne(t, examine(fsm.ExchangeWork{Subscriptions: subscriptions}, false), "queue broken to SNS topic billing")
	expectOne(t, examine(fsm.ExchangeWork{Postponed: 2}, false), "exchange billing has 2 postponed", "raise its quota")
	expectOne(t, examine(fsm.ExchangeWork{Postponed: 2}, true), "clear the memory or disk alarm")
}

func TestAlarmPausesReindexing(t *testing.T) {
	q := &queueFacts{QueueDetail: &fsm.QueueDetail{}}
	q.VHost, q.Name, q.Ready, q.Keys.Reindexing = "/", "q", 5, true
	q.work.OldestMillis = 1
	r := &round{now: testTime}
	examineQueue(r, q, &queueMemory{}, true)
	expectOne(t, r.finish(), "reindex_paused")

	q.Keys.Reindexing = false
	r = &round{now: testTime}
	examineQueue(r, q, &queueMemory{}, true)
	expectOne(t, r.finish(), "no_consumer")
}

// A node of the previous version refuses a policy with an unknown key, so all nodes must.
func TestPolicyKeysNeedLevel5(t *testing.T) {
	for _, key := range []any{"late-after", "delay-queue"} {
		definition := fields(key, map[any]any{"late-after": 1, "delay-queue": true}[key])
		if arguments.CheckPolicy(definition, false, feature.Level4) == "" {
			t.Errorf("%s is accepted at level 4", key)
		}
	}
}
