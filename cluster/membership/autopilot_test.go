package membership

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/gossip"
	"github.com/triagemq/triagemq/testing/faketime"
	"github.com/triagemq/triagemq/testing/logged"
)

func runFor(t *testing.T, a *Autopilot, d time.Duration) {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	a.Run(ctx)
}

// TestAutopilotRuns lists the configurations that an autopilot goes through in a given time. The
// cap is three voters, and a spare is stable after a second.
func TestAutopilotRuns(t *testing.T) {
	t.Parallel()
	const (
		firstCheck = checkInterval + fastCheckInterval/2
		stable     = firstCheck + time.Second
		long       = 5 * time.Second
	)
	switchToW := func(l *fakeLeader) { l.layout.Switch = &replicated.Switch{To: "w", TimeoutMillis: 3000} }
	for name, test := range map[string]struct {
		servers string
		prepare func(*fakeLeader)
		within  time.Duration
		want    string
		active  string // the active site at the end, if it has changed
	}{
		"a stable spare is promoted": {servers: "E1* E2 e3", within: stable, want: "E1* E2 E3"},
		"a spare is watched first":   {servers: "E1* E2 e3 w1", within: stable - checkInterval},
		"a lagging spare waits":      {servers: "E1* E2 e3", prepare: func(l *fakeLeader) { l.lagging = "e3" }, within: long},
		"a slow voter delays no promotion": {
			servers: "E1* E2 e3", prepare: func(l *fakeLeader) { l.slow = "e2" }, within: stable, want: "E1* E2 E3",
		},
		"a cluster without a layout has no cap": {
			servers: "E1* E2 E3 e4", prepare: func(l *fakeLeader) { l.layout = nil }, within: stable, want: "E1* E2 E3 E4",
		},
		"no step precedes the record of a server's site": {
			servers: "E1* E2 e3", within: long,
			prepare: func(l *fakeLeader) { l.layout.Members, l.refusesLayout = l.layout.Members[:2], true },
		},
		"a voter that has just failed is demoted": {
			servers: "E1* E2 E3 E4", prepare: func(l *fakeLeader) { l.slow = "e4" }, within: long, want: "E1* E2 E3 e4",
		},
		"a dead voter is demoted at once": {
			servers: "E1* E2 E3 E4!", prepare: func(l *fakeLeader) { l.slow = "e3" }, within: firstCheck, want: "E1* E2 E3 e4",
		},
		"a switch": {
			servers: "E1* w1", prepare: switchToW, within: time.Second, want: "E1* W1, E1 W1*, e1 W1*", active: "w",
		},
		"a switch to a site with a dead node is undone": {servers: "E1* w1 w2 w3!", prepare: switchToW, within: long},
		"votes return without watching the spares": {
			servers: "E1* E2 e3 W1", within: time.Second, want: "E1* E2 E3 W1, E1* E2 E3 w1",
		},
	} {
		faketime.Test(t, func(t *testing.T) {
			l := newFakeLeader(t, 3, test.servers)
			if test.prepare != nil {
				test.prepare(l)
			}
			runFor(t, l.autopilot(time.Second), test.within)
			l.checkHistory(t, name, test.want)
			if l.layout != nil && (l.layout.Switch != nil || l.layout.Active != cmp.Or(test.active, "e")) {
				t.Errorf("%s: the layout is %+v", name, l.layout)
			}
		})
	}
}

// TestAutopilotChecksMoreOftenDuringASwitch counts the requests to a lagging server in a second.
func TestAutopilotChecksMoreOftenDuringASwitch(t *testing.T) {
	t.Parallel()
	for lagging, want := range map[string]int{"e2": 2, "w1": 10} {
		faketime.Test(t, func(t *testing.T) {
			l := newFakeLeader(t, 3, "E1* e2 w1")
			l.lagging = lagging
			if lagging == "w1" {
				l.layout.Switch = &replicated.Switch{To: "w", TimeoutMillis: 60_000}
			}
			runFor(t, l.autopilot(0), checkInterval+time.Second-time.Millisecond)
			if l.asked != want {
				t.Errorf("%s got %d requests, want %d", lagging, l.asked, want)
			}
		})
	}
}

// TestLayoutOutlastsAnUnreadableConfiguration has a leader that cannot list the servers.
func TestLayoutOutlastsAnUnreadableConfiguration(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		l := newFakeLeader(t, 3, "")
		layout := describe(3, "E1* w1").layout
		l.layout = layout
		runFor(t, l.autopilot(0), time.Second)
		if l.layout != layout {
			t.Errorf("the layout has become %+v", l.layout)
		}
	})
}

func TestTake(t *testing.T) {
	t.Parallel()
	promote := func(id string) Step { return promotion(voter(id, 0)) }
	for name, test := range map[string]struct {
		step     Step
		obsolete bool // the layout has changed since the step was chosen
		want     string
	}{
		"a promotion":                {promote("e2"), false, "E1* E2 e3"},
		"two promotions":             {promote("e2").then(promote("e3")), false, "E1* E2 e3, E1* E2 E3"},
		"a step for an older layout": {promote("e2"), true, ""},
		"a server that has left":     {Step{Do: DoPromote, Server: "e4", Address: "e3:1", Voter: true}, false, ""},
		"the address of a member":    {Step{Do: DoAdd, Server: "e4", Address: "e3:1"}, false, "E1* e2 e3=e3, E1* e2 e3=e3 e4=e3:1"},
	} {
		faketime.Test(t, func(t *testing.T) {
			l := newFakeLeader(t, 3, "E1* e2 e3")
			test.step.layoutVersion = l.layout.Version
			if test.obsolete {
				l.layout.Version++
			}
			if err := l.autopilot(0).Take(t.Context(), test.step); err != nil {
				t.Errorf("%s: Take() = %v", name, err)
			}
			l.checkHistory(t, name, test.want)
		})
	}
}

// TestJoinerThatRefusesIsNotReportedAsUnreachable needs real gossip, and so uses no simulated time.
func TestJoinerThatRefusesIsNotReportedAsUnreachable(t *testing.T) {
	t.Parallel()
	open := func(server string, join ...string) *gossip.Members {
		cfg := gossip.Config{Addr: "127.0.0.1:0", Join: join, Logger: hclog.NewNullLogger()}
		m, err := gossip.Open(cfg, gossip.Meta{Server: server})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = m.Close() })
		return m
	}
	own := open("e1")
	joiner := open("w1", own.Addr())
	var joining sync.WaitGroup
	joining.Go(func() { joiner.Run(t.Context()) })
	t.Cleanup(joining.Wait)
	<-own.Arrived()
	for err, warns := range map[error]bool{replicated.ErrRefused: false, errors.New("timeout"): true} {
		var log logged.Lines
		a := New(Config{Leader: &fakeLeader{behindErr: err}, Gossip: own, Logger: log.Logger("e1")})
		if joiners := a.findJoiners(t.Context(), nil); len(joiners) > 0 {
			t.Errorf("%v: the joiners are %+v, want none", err, joiners)
		}
		if warned := log.Count("unreachable") > 0; warned != warns {
			t.Errorf("%v: the autopilot has warned of an unreachable port: %t", err, warned)
		}
	}
}
