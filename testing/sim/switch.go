package sim

import (
	"context"
	"fmt"
	"time"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/testing/chaos/history"
)

const (
	firstSite  = "east"
	secondSite = "west"
)

func (o *Options) siteOf(machine int) string {
	switch {
	case o.Standbys == 0:
		return ""
	case machine < o.Nodes:
		return firstSite
	}
	return secondSite
}

// Switch is a planned switch between two sites of three nodes, with one fault.
type Switch struct {
	Step   string // one of SwitchSteps; empty for no fault
	Target string // one of SwitchTargets
	// Hold is the duration of the fault. If it exceeds switchTimeout, an early step is undone.
	Hold time.Duration
}

func (s Switch) String() string {
	return fmt.Sprintf("%s for %v at the step %q", s.Target, s.Hold, s.Step)
}

// SwitchTargets lists what a Switch can do. The nodes of each site are numbered when the fault
// strikes, with the leader first, then the other voters, and then the rest.
var SwitchTargets = []string{
	"kill old 1", "kill old 2", "kill old 3", "kill new 1", "kill new 2", "kill new 3", "cut the link", "abort",
}

// switchView is the leader's view of a switch. Its configuration may be uncommitted.
type switchView struct {
	oldVoters, newVoters int
	newLeads             bool
	begun, draining      bool
	active               bool // the new site is
}

// switchSteps lists the steps of a switch in order, each with the condition that it has been taken.
var switchSteps = []struct {
	name  string
	taken func(switchView) bool
}{
	{"begun", func(v switchView) bool { return v.begun }},
	{"first promotion", func(v switchView) bool { return v.newVoters >= 1 }},
	{"first demotion", func(v switchView) bool { return v.oldVoters <= 2 }},
	{"equal votes", func(v switchView) bool { return v.newVoters >= 2 }},
	{"leader moved", func(v switchView) bool { return v.newLeads }},
	{"second demotion", func(v switchView) bool { return v.oldVoters <= 1 }},
	{"draining", func(v switchView) bool { return v.draining || v.active }},
	{"active", func(v switchView) bool { return v.active }},
	{"third promotion", func(v switchView) bool { return v.newVoters == 3 }},
	{"third demotion", func(v switchView) bool { return v.oldVoters == 0 }},
}

// SwitchSteps returns the names of the steps of a switch.
func SwitchSteps() (names []string) {
	for _, step := range switchSteps {
		names = append(names, step.name)
	}
	return names
}

const (
	switchDrain   = time.Second
	switchTimeout = 10 * time.Second
	stepPoll      = 20 * time.Millisecond // less than the one-way latency between the sites
)

// runSwitches switches back and forth. After each fault, the cluster must settle in one site.
func (w *World) runSwitches() {
	if !w.awaitSettled() || !w.startSchedule() {
		return
	}
	for _, s := range w.options.Switches {
		w.logger.Info("switch", "fault", s)
		if !w.runSwitch(s) {
			w.fail("switch", "%v: the switch did not reach that step, or did not end", s)
			return
		}
	}
	w.checkSchedule()
	w.stopSchedule()
}

func (w *World) runSwitch(s Switch) bool {
	to := firstSite
	if w.leader().host.site == firstSite {
		to = secondSite
	}
	w.sites.begin(to)
	switching := w.beginFault(history.Fault{Kind: "switch", Role: to}, "", func() {}) // The drain delays deliveries.
	b, _ := w.leader().components()
	request := replicated.SwitchRequest{To: to, Drain: switchDrain, Timeout: switchTimeout}
	w.clients.Go(func() {
		if err := b.BeginSwitch(context.Background(), request); err != nil && s.Step != "begun" {
			w.fail("switch", "the switch to %s is refused: %v", to, err)
		}
	})
	for _, step := range switchSteps {
		if !w.awaitStep(to, step.taken) {
			return false
		}
		if step.name == s.Step {
			w.strike(s, to)
			w.advance(s.Hold)
			break
		}
	}
	settled := w.awaitSettled()
	w.sites.end()
	w.heal(switching)
	return settled
}

func (w *World) awaitStep(to string, taken func(switchView) bool) bool {
	for end := time.Now().Add(readyTimeout); time.Now().Before(end); {
		if view, known := w.viewSwitch(to); known && taken(view) {
			return true
		}
		if !w.advance(stepPoll) {
			return false
		}
	}
	return false
}

func (w *World) viewSwitch(to string) (view switchView, known bool) {
	leader := w.leader()
	if leader == nil {
		return view, false
	}
	b, g := leader.components()
	for _, m := range g.Members() {
		if m.Voter && m.Site == to {
			view.newVoters++
		} else if m.Voter {
			view.oldVoters++
		}
	}
	layout := b.Layout()
	view.newLeads, view.active = leader.host.site == to, layout.ActiveSite() == to
	view.begun = layout.Switch != nil
	view.draining = view.begun && layout.Switch.Draining
	return view, true
}

// awaitSettled waits until all nodes have caught up, and the active site has the leader and all
// three votes.
func (w *World) awaitSettled() bool {
	settled := func() bool {
		leader := w.leader()
		if leader == nil {
			return false
		}
		for _, m := range w.machines { // A node that was cut off may not have heard of the switch yet.
			if b, _ := m.components(); b == nil || b.Layout().ActiveSite() != leader.host.site {
				return false
			}
		}
		view, _ := w.viewSwitch(leader.host.site)
		return view == switchView{newVoters: 3, newLeads: true, active: true}
	}
	return w.awaitService() && w.advanceUntil(2*readyTimeout, settled) && w.awaitService() && settled()
}

// strike injects the fault of a Switch, and schedules its end.
func (w *World) strike(s Switch, to string) {
	kind, node, heal := "kill", "", func() {}
	var age string
	var number int
	switch _, err := fmt.Sscanf(s.Target, "kill %s %d", &age, &number); {
	case err == nil:
		m := w.rankedMachines(func(site string) bool { return (site == to) == (age == "new") })[number-1]
		node, heal = m.name, crashIfRunning(m, w.rng.IntN(2) == 0)
	case s.Target == "abort":
		b, _ := w.leader().components()
		w.clients.Go(func() { _ = b.AbortSwitch(context.Background()) }) // It is refused after the first stage.
		kind = "abort"
	default:
		kind, heal = "link cut", w.cutSites()
	}
	active := w.beginFault(history.Fault{Kind: kind, Role: s.Target, HoldMillis: s.Hold.Milliseconds()}, node, heal)
	w.after(s.Hold, func() { w.heal(active) })
}

// rankedMachines returns the machines of a site: the leader, the other voters, and the rest.
func (w *World) rankedMachines(isSite func(string) bool) []*machine {
	leader := w.leader()
	_, g := leader.components()
	votes := map[string]bool{}
	for _, m := range g.Members() {
		votes[m.Name] = m.Voter
	}
	var leaders, voters, others []*machine
	for _, m := range w.machines {
		switch {
		case !isSite(m.host.site):
		case m == leader:
			leaders = append(leaders, m)
		case votes[m.name]:
			voters = append(voters, m)
		default:
			others = append(others, m)
		}
	}
	return append(append(leaders, voters...), others...)
}

// cutSites cuts all links between the sites.
func (w *World) cutSites() (heal func()) {
	var links []link
	for _, from := range w.machines {
		for _, to := range w.machines {
			if from.host.site != to.host.site {
				links = append(links, link{from.host, to.host})
			}
		}
	}
	for _, l := range links {
		w.network.cut(l, false)
	}
	return func() {
		for _, l := range links {
			w.network.heal(l)
		}
	}
}
