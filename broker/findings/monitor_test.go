package findings

import (
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/testing/faketime"
)

// impairedNode is a node whose availability and whose cost of a round the test controls.
type impairedNode struct {
	Node
	inactive *broker.InactiveError
	isCutOff bool
	groups   int           // the number of consumer groups that it pretends to have
	cost     time.Duration // of listing them
}

func (n *impairedNode) Inactive() *broker.InactiveError    { return n.inactive }
func (n *impairedNode) Accepting() (bool, <-chan struct{}) { return !n.isCutOff, nil }

func (n *impairedNode) Groups(string) []fsm.GroupView {
	<-time.After(n.cost)
	return make([]fsm.GroupView, n.groups)
}

// withImpairedNode runs a test whose monitor has not run yet, and whose queue q is paused.
func withImpairedNode(t *testing.T, f func(s *scene, n *impairedNode, resume func())) {
	faketime.Test(t, func(t *testing.T) {
		s := newScene(t)
		n := &impairedNode{Node: s.node}
		s.monitor = New(n, nil)
		s.declare("q")
		s.admin.do(&command.PauseQueue{Ref: s.admin.ref(), Name: "q"})
		f(s, n, func() { s.admin.do(&command.PauseQueue{Ref: s.admin.ref(), Name: "q", Resume: true}) })
	})
}

func TestCutOffNodeKeepsItsFindingsAndStandbyHasNone(t *testing.T) {
	withImpairedNode(t, func(s *scene, n *impairedNode, resume func()) {
		s.expectAfter(0, "q", "paused")
		n.isCutOff = true
		resume()
		s.expectAfter(0, "q", "paused")
		n.inactive = &broker.InactiveError{}
		s.expectAfter(0, "q", "")
	})
}

func TestCostlyRoundIsRepeatedLessOften(t *testing.T) {
	withImpairedNode(t, func(s *scene, n *impairedNode, resume func()) {
		n.groups, n.cost = cheapObjectsMax, time.Second
		s.expectAfter(0, "q", "paused")
		resume()
		s.actors.Go(func() { s.monitor.Run(s.ctx) })
		s.expectAfter(reuseMax-time.Second, "q", "paused")
		s.expectAfter(2*workInterval, "q", "")
	})
}
