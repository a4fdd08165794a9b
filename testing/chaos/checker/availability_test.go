package checker

import (
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// busy has a hundred publishes a second confirmed, or fewer.
func (s *script) busy(span time.Duration, aSecond int) {
	pause := time.Second / time.Duration(aSecond)
	for end := s.now + span; s.now < end; {
		s.now += pause - 2*time.Millisecond // an event takes one
		for _, kind := range []history.Type{history.Invoke, history.OK} {
			s.add(history.Event{Process: 1, F: "publish", Type: kind, Workload: "work", Value: history.Value{ID: 1}})
		}
	}
}

// do tells a line.
func (s *script) do(t *testing.T, line string) {
	t.Helper()
	if err := s.tell(strings.Fields(line)); err != nil {
		t.Fatal(err)
	}
}

func TestAvailability(t *testing.T) {
	for _, c := range []struct {
		name    string
		tell    func(s *script)
		verdict Verdict
		summary string
	}{
		{"the leader dies, and half a second later all is well", func(s *script) {
			s.do(t, "strike 1")
			s.do(t, "wait 500ms")
			s.busy(5*time.Second, 100)
		}, Valid, "1 × kill: silent for 511ms (at most 511ms), back after 497ms (at most 497ms); usual are 100 confirms a second"},
		{"a pause is held: the silence counts from its beginning, the recovery from its end", func(s *script) {
			s.do(t, "strike 1 hold=2000")
			s.do(t, "wait 2s")
			s.do(t, "heal 1")
			s.busy(5*time.Second, 100)
		}, Valid, "silent for 2.013s (at most 2.013s), back after 95ms"},
		{"what was in flight is confirmed at once, but then nothing is for a while", func(s *script) {
			s.do(t, "strike 1")
			s.do(t, "wait 500ms")
			s.busy(200*time.Millisecond, 500)
			s.do(t, "wait 2s")
			s.busy(5*time.Second, 100)
		}, Valid, "silent for 2.01s (at most 2.01s), back after 2.6"},
		{"long after the heal the pace is half of what it was", func(s *script) {
			s.do(t, "strike 1")
			s.busy(31*time.Second, 50)
			s.busy(5*time.Second, 100)
		}, Invalid, "1 slow"},
		{"… for not quite so long", func(s *script) {
			s.do(t, "strike 1")
			s.busy(28*time.Second, 50)
			s.busy(5*time.Second, 100)
		}, Valid, "1 took more than 5s to recover, the longest was fault 1"},
		{"… and never comes back", func(s *script) {
			s.do(t, "strike 1")
			s.busy(31*time.Second, 50)
		}, Invalid, "1 slow"},
		{"clients make up for one fault until the next strikes: that pace is not asked for", func(s *script) {
			s.do(t, "strike 1")
			s.busy(6*time.Second, 400)
			s.do(t, "strike 2")
			s.busy(35*time.Second, 100)
		}, Valid, "usual are 100 confirms a second"},
		{"the next fault comes too soon: nobody can tell", func(s *script) {
			s.do(t, "strike 1")
			s.busy(20*time.Second, 50)
			s.do(t, "strike 2")
			s.busy(20*time.Second, 50)
		}, Valid, "2 × kill: silent for 2"},
		{"while one node is healed another is still broken", func(s *script) {
			s.do(t, "strike 1 hold=1000")
			s.do(t, "strike 2 hold=40000")
			s.do(t, "wait 1s")
			s.do(t, "heal 1")
			s.busy(39*time.Second, 50)
			s.do(t, "heal 2")
			s.busy(5*time.Second, 100)
		}, Valid, "2 × kill"},
		{"the next fault strikes into the silence of the first", func(s *script) {
			s.do(t, "strike 1")
			s.do(t, "wait 1s")
			s.do(t, "strike 2")
			s.do(t, "wait 1s")
			s.busy(5*time.Second, 100)
		}, Valid, "2 × kill: silent for 1.011s (at most 2.013s)"},
		{"the time to publish is over, and the next confirm comes later", func(s *script) {
			s.do(t, "2: publish 1 invoke/-")
			s.do(t, "strike 1")
			s.do(t, "wait 1s")
			s.do(t, "phase drain")
			s.do(t, "wait 2s")
			s.do(t, "2: publish 1 -/ok")
			s.do(t, "wait 40s")
			s.do(t, "phase end")
		}, Valid, "1 × kill: silent for 3.003s"},
		{"… though it had hardly begun", func(s *script) {
			s.do(t, "2: publish 1 invoke/-")
			s.do(t, "strike 1")
			s.do(t, "phase drain")
			s.do(t, "wait 2s")
			s.do(t, "2: publish 1 -/ok")
		}, Valid, "1 × kill: silent for 2.003s"},
		{"… or never, and the last publisher gives up", func(s *script) {
			s.do(t, "2: publish 1 invoke/-")
			s.do(t, "strike 1")
			s.do(t, "wait 1s")
			s.do(t, "phase drain")
			s.do(t, "wait 2s")
			s.do(t, "2: publish 1 -/info")
			s.do(t, "wait 40s")
			s.do(t, "phase end")
		}, Valid, "1 × kill: silent for 3.003s"},
		{"publishers end", func(s *script) {
			s.do(t, "strike 1")
			s.busy(time.Second, 50)
			s.do(t, "phase drain")
			s.do(t, "wait 40s")
			s.do(t, "phase end")
		}, Valid, "1 × kill: silent for 21ms"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := story(t, "queue a", "", 0)
			s.busy(5*time.Second, 100)
			c.tell(s)
			if r := s.judge()["availability"]; r.Verdict != c.verdict || !strings.Contains(r.Summary, c.summary) {
				t.Errorf("%s: %s", r.Verdict, r.Summary)
			}
		})
	}
}

// TestHealthyMajorityIsNotSilent: for two seconds at most, where nothing else explains it.
func TestHealthyMajorityIsNotSilent(t *testing.T) {
	for _, c := range []struct {
		name    string
		told    []string
		verdict Verdict
	}{
		{"one of three is struck", []string{"strike 1 node=n1 spares", "wait 2100ms"}, Invalid},
		{"… for a shorter time", []string{"strike 1 node=n1 spares", "wait 1900ms"}, Valid},
		{"… in a way that holds publishers everywhere", []string{"strike 1 node=n1", "wait 2100ms"}, Valid},
		{"two of three are", []string{"strike 1 node=n1 spares", "strike 2 node=n2 spares", "wait 2100ms"}, Valid},
		{"the machine had no time", []string{"strike 1 node=n1 spares", "wait 1s", "late count=250", "wait 1100ms"}, Valid},
		{"the machine had time, but for a moment", []string{"strike 1 node=n1 spares", "wait 1s", "late count=150", "wait 1100ms"}, Invalid},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := story(t, "queue a", "", 0)
			s.busy(5*time.Second, 100)
			for _, line := range c.told {
				s.do(t, line)
			}
			s.busy(5*time.Second, 100)
			if r := s.judge()["availability"]; r.Verdict != c.verdict {
				t.Errorf("%s: %s", r.Verdict, r.Summary)
			}
		})
	}
}

// TestCosts has a fault strike before the pace is back after another: what that cost in the end cannot be told.
func TestCosts(t *testing.T) {
	s := story(t, "queue a", "", 0)
	s.busy(5*time.Second, 100)
	s.do(t, "strike 1")
	s.busy(3*time.Second, 50)
	s.do(t, "strike 2")
	s.do(t, "wait 1s")
	s.busy(5*time.Second, 100)
	costs := NewCosts()
	for i := range s.events {
		costs.Observe(&s.events[i])
	}
	found := costs.Finish()
	if c := found[1]; c.Silence > 50*time.Millisecond || c.Recovery != -1 {
		t.Errorf("the first: %+v", c)
	}
	if c := found[2]; c.Silence < time.Second || c.Recovery < 900*time.Millisecond || c.Recovery > 1100*time.Millisecond {
		t.Errorf("the second: %+v", c)
	}
}
