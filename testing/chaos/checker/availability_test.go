package checker

import (
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// publishFor adds confirmed publishes at the given rate until span has passed.
func (s *script) publishFor(span time.Duration, perSecond int) {
	pause := time.Second / time.Duration(perSecond)
	for end := s.now + span; s.now < end; {
		s.now += pause - 2*time.Millisecond // Each of the two events takes 1 ms.
		for _, kind := range []history.Type{history.Invoke, history.OK} {
			s.add(history.Event{Process: 1, F: "publish", Type: kind, Workload: "work", Value: history.Value{ID: 1}})
		}
	}
}

// do adds the events of one script line.
func (s *script) do(t *testing.T, line string) {
	t.Helper()
	if err := s.parseLine(strings.Fields(line)); err != nil {
		t.Fatal(err)
	}
}

// TestAvailability checks the outage and recovery times that the availability checker reports. Each
// case starts after 5 s at 100 confirms per second, and gives the expected verdict and a part of
// the expected summary. In the scripts, "strike N" injects fault N and "heal N" ends it.
func TestAvailability(t *testing.T) {
	for _, c := range []struct {
		name    string
		run     func(s *script)
		verdict Verdict
		summary string
	}{
		{"the leader dies, and confirms resume after half a second", func(s *script) {
			s.do(t, "strike 1")
			s.do(t, "wait 500ms")
			s.publishFor(5*time.Second, 100)
		}, Valid, "1 × kill: outage 511ms (max 511ms), recovery 497ms (max 497ms); baseline 100 confirms per second"},
		{"the outage counts from the start of a pause, and the recovery from its end", func(s *script) {
			s.do(t, "strike 1 hold=2000")
			s.do(t, "wait 2s")
			s.do(t, "heal 1")
			s.publishFor(5*time.Second, 100)
		}, Valid, "outage 2.013s (max 2.013s), recovery 95ms"},
		{"a burst of confirms is followed by another gap", func(s *script) {
			s.do(t, "strike 1")
			s.do(t, "wait 500ms")
			s.publishFor(200*time.Millisecond, 500)
			s.do(t, "wait 2s")
			s.publishFor(5*time.Second, 100)
		}, Valid, "outage 2.01s (max 2.01s), recovery 2.6"},
		{"throughput is halved for more than 30 s after the heal", func(s *script) {
			s.do(t, "strike 1")
			s.publishFor(31*time.Second, 50)
			s.publishFor(5*time.Second, 100)
		}, Invalid, "1 slow"},
		{"throughput is halved for less than 30 s", func(s *script) {
			s.do(t, "strike 1")
			s.publishFor(28*time.Second, 50)
			s.publishFor(5*time.Second, 100)
		}, Valid, "recoveries slower than 5s: 1 (slowest: fault 1)"},
		{"throughput never recovers", func(s *script) {
			s.do(t, "strike 1")
			s.publishFor(31*time.Second, 50)
		}, Invalid, "1 slow"},
		{"catching up after a fault does not raise the baseline", func(s *script) {
			s.do(t, "strike 1")
			s.publishFor(6*time.Second, 400)
			s.do(t, "strike 2")
			s.publishFor(35*time.Second, 100)
		}, Valid, "baseline 100 confirms per second"},
		{"the next fault comes before the recovery", func(s *script) {
			s.do(t, "strike 1")
			s.publishFor(20*time.Second, 50)
			s.do(t, "strike 2")
			s.publishFor(20*time.Second, 50)
		}, Valid, "2 × kill: outage 2"},
		{"while one node is healed another is still broken", func(s *script) {
			s.do(t, "strike 1 hold=1000")
			s.do(t, "strike 2 hold=40000")
			s.do(t, "wait 1s")
			s.do(t, "heal 1")
			s.publishFor(39*time.Second, 50)
			s.do(t, "heal 2")
			s.publishFor(5*time.Second, 100)
		}, Valid, "2 × kill"},
		{"the next fault starts during the outage of the first", func(s *script) {
			s.do(t, "strike 1")
			s.do(t, "wait 1s")
			s.do(t, "strike 2")
			s.do(t, "wait 1s")
			s.publishFor(5*time.Second, 100)
		}, Valid, "2 × kill: outage 1.011s (max 2.013s)"},
		{"the drain starts during an outage", func(s *script) {
			s.do(t, "2: publish 1 invoke/-")
			s.do(t, "strike 1")
			s.do(t, "wait 1s")
			s.do(t, "phase drain")
			s.do(t, "wait 2s")
			s.do(t, "2: publish 1 -/ok")
			s.do(t, "wait 40s")
			s.do(t, "phase end")
		}, Valid, "1 × kill: outage 3.003s"},
		{"the drain starts right after the injection", func(s *script) {
			s.do(t, "2: publish 1 invoke/-")
			s.do(t, "strike 1")
			s.do(t, "phase drain")
			s.do(t, "wait 2s")
			s.do(t, "2: publish 1 -/ok")
		}, Valid, "1 × kill: outage 2.003s"},
		{"the last publisher gives up during the drain", func(s *script) {
			s.do(t, "2: publish 1 invoke/-")
			s.do(t, "strike 1")
			s.do(t, "wait 1s")
			s.do(t, "phase drain")
			s.do(t, "wait 2s")
			s.do(t, "2: publish 1 -/info")
			s.do(t, "wait 40s")
			s.do(t, "phase end")
		}, Valid, "1 × kill: outage 3.003s"},
		{"publishers stop", func(s *script) {
			s.do(t, "strike 1")
			s.publishFor(time.Second, 50)
			s.do(t, "phase drain")
			s.do(t, "wait 40s")
			s.do(t, "phase end")
		}, Valid, "1 × kill: outage 21ms"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := parseScript(t, "queue a", "", 0)
			s.publishFor(5*time.Second, 100)
			c.run(s)
			if r := s.check()["availability"]; r.Verdict != c.verdict || !strings.Contains(r.Summary, c.summary) {
				t.Errorf("availability = %s (%s), want %s with %q in the summary", r.Verdict, r.Summary, c.verdict, c.summary)
			}
		})
	}
}

// TestBaselineStartsAtWarmUp checks that a slow preparation of the workloads does not lower the
// baseline, which would turn off the checks of outages and recoveries for the whole run.
func TestBaselineStartsAtWarmUp(t *testing.T) {
	s := parseScript(t, "queue a", "", 0)
	s.do(t, "wait 10s")
	s.do(t, "phase warm-up")
	s.publishFor(3*time.Second, 100)
	s.do(t, "strike 1 node=n1 spares")
	s.do(t, "wait 2100ms")
	s.publishFor(5*time.Second, 100)
	if r := s.check()["availability"]; r.Verdict != Invalid || !strings.Contains(r.Summary, "baseline 100 ") {
		t.Errorf("availability = %s (%s), want an outage and a baseline of 100", r.Verdict, r.Summary)
	}
}

// TestOutageWithHealthyMajority checks that an outage above two seconds is an anomaly unless
// something else explains it.
func TestOutageWithHealthyMajority(t *testing.T) {
	for _, c := range []struct {
		name    string
		lines   []string
		verdict Verdict
	}{
		{"one of three nodes is faulty", []string{"strike 1 node=n1 spares", "wait 2100ms"}, Invalid},
		{"the outage is shorter than the limit", []string{"strike 1 node=n1 spares", "wait 1900ms"}, Valid},
		{"the fault may block all publishers", []string{"strike 1 node=n1", "wait 2100ms"}, Valid},
		{"two of three nodes are faulty", []string{"strike 1 node=n1 spares", "strike 2 node=n2 spares", "wait 2100ms"}, Valid},
		{"the machine was overloaded", []string{"strike 1 node=n1 spares", "wait 1s", "late count=250", "wait 1100ms"}, Valid},
		{"the machine stalled only briefly", []string{"strike 1 node=n1 spares", "wait 1s", "late count=150", "wait 1100ms"}, Invalid},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := parseScript(t, "queue a", "", 0)
			s.publishFor(5*time.Second, 100)
			for _, line := range c.lines {
				s.do(t, line)
			}
			s.publishFor(5*time.Second, 100)
			if r := s.check()["availability"]; r.Verdict != c.verdict {
				t.Errorf("availability = %s (%s), want %s", r.Verdict, r.Summary, c.verdict)
			}
		})
	}
}

// TestCosts injects a second fault before throughput has recovered from the first. The recovery
// time of the first is then unknown.
func TestCosts(t *testing.T) {
	s := parseScript(t, "queue a", "", 0)
	s.publishFor(5*time.Second, 100)
	s.do(t, "strike 1")
	s.publishFor(3*time.Second, 50)
	s.do(t, "strike 2")
	s.do(t, "wait 1s")
	s.publishFor(5*time.Second, 100)
	costs := NewCosts()
	for i := range s.events {
		costs.Observe(&s.events[i])
	}
	found := costs.Finish()
	if c := found[1]; c.Silence > 50*time.Millisecond || c.Recovery != -1 {
		t.Errorf("cost of fault 1 = %+v, want an outage of at most 50ms and an unknown recovery time (-1)", c)
	}
	if c := found[2]; c.Silence < time.Second || c.Recovery < 900*time.Millisecond || c.Recovery > 1100*time.Millisecond {
		t.Errorf("cost of fault 2 = %+v, want an outage of at least 1s and a recovery time of about 1s", c)
	}
}
