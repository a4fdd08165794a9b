package http

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"

	"github.com/triagemq/triagemq/broker/browse"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/feature"
)

func TestMoveTakesRetriesThatBecomeDueDuringIt(t *testing.T) {
	for name, c := range map[string]struct {
		request string
		moved   int
		remains []string
	}{
		"a deletion with a filter": {"delete?body=retry", 2, []string{"ready1", "ready2"}},
		"a move":                   {"move?to=other", 4, nil},
		"a move with a limit":      {"move?to=other&limit=3", 3, []string{"retry2"}},
		"a filter by state":        {"delete?state=ready", 2, []string{"retry2", "retry1"}},
	} {
		t.Run(name, func(t *testing.T) {
			s, n := startWithDueRetries(t)
			s.fillQueue(t, "other")
			if got := s.move(t, "queues/%2F/q/messages/"+c.request); got.Moved != c.moved || got.Left != 0 {
				t.Errorf("the result is %+v, want %d moved and none left", got, c.moved)
			}
			New(Default(), n.Broker).expectPayloads(t, "q", c.remains...)
		})
	}
}

func TestMoveTakesARunningJobThatIsRequeuedDuringIt(t *testing.T) {
	plain, node := startNode(t)
	plain.fillQueue(t, "q", "running1", "running2", "running3", "ready1", "ready2")
	first, second := plain.holdFirstJob(t, "q"), plain.holdFirstJob(t, "q")
	plain.holdFirstJob(t, "q")
	// The second job is requeued during the first walk, and the first one during the next round.
	inner := &changingNode{Broker: node, after: "ready1", change: sync.OnceFunc(second)}
	s := New(Default(), &changingNode{Broker: inner, after: "running2", change: sync.OnceFunc(first)})
	if got := s.move(t, "queues/%2F/q/messages/delete"); got.Moved != 4 || got.Left != 1 {
		t.Errorf("the result is %+v, want 4 deleted and the running job left", got)
	}
	plain.expectPayloads(t, "q", "running3")
}

func TestMoveCatchesUpAfterAWorkerTookAPickedJob(t *testing.T) {
	for name, take := range map[string]func(t *testing.T, s *Server){
		"and has finished it": func(t *testing.T, s *Server) { s.settle(t, "q", 1, "ack_requeue_false") },
		"and is running it":   func(t *testing.T, s *Server) { s.holdFirstJob(t, "q") },
	} {
		t.Run(name, func(t *testing.T) {
			_, n := startWithDueRetries(t)
			plain, makeDue := New(Default(), n.Broker), n.change
			n.change = sync.OnceFunc(func() {
				take(t, plain)
				makeDue()
			})
			if got := New(Default(), n).move(t, "queues/%2F/q/messages/delete"); got.Moved != 3 || got.Left != 1 {
				t.Errorf("the result is %+v, want the worker's job left and the other 3 deleted", got)
			}
		})
	}
}

func TestMoveTakesAJobThatIsRequeuedDuringItsLastRound(t *testing.T) {
	plain, node := startNode(t)
	plain.declareRetrying(t, "q")
	plain.fillQueue(t, "q", "wanted", "retry")
	release := plain.holdFirstJob(t, "q")
	plain.settle(t, "q", 1, "reject_requeue_true")
	visits := 0
	s := New(Default(), &changingNode{Broker: node, after: "retry", change: func() {
		visits++
		if visits == 2 {
			release()
		}
	}})
	if got := s.move(t, "queues/%2F/q/messages/delete?body=wanted"); got.Moved != 1 || got.Left != 0 {
		t.Errorf("the result is %+v, want the job deleted", got)
	}
}

func TestUndoCatchesUpAlthoughAJobWasMovedAgain(t *testing.T) {
	plain, node := startNode(t)
	plain.fillQueue(t, "home", "elsewhere", "running", "ready")
	plain.fillQueue(t, "q")
	plain.declareRetrying(t, "other")
	plain.move(t, "queues/%2F/home/messages/move?to=q&name=m")
	plain.move(t, "queues/%2F/q/messages/move?to=other&limit=1")
	plain.settle(t, "other", 1, "reject_requeue_true")
	release := plain.holdFirstJob(t, "q")
	s := New(Default(), &changingNode{Broker: node, after: "ready", change: sync.OnceFunc(release)})
	const outcome = `"returned":2,"failed_again":0,"unacked":0,"no_room":0,"moved_again":1,`
	s.runSteps(t, []step{{"POST", "moves/%2F/m/undo", "", 200, outcome}})
}

func TestUndoReturnsAMissedJobToItsPlaceInAnOrderedKey(t *testing.T) {
	plain, node := startNode(t)
	plain.declareOrdered(t, "home", "")
	plain.declareOrdered(t, "q", "")
	plain.publishJobs(t, "home", "a1 a2 a3")
	plain.move(t, "queues/%2F/home/messages/move?to=q&name=m")
	release := plain.holdFirstJob(t, "q")
	s := New(Default(), &changingNode{Broker: node, after: "a2", change: sync.OnceFunc(release)})
	s.move(t, "moves/%2F/m/undo")
	plain.expectWork(t, "home", "a1 a2 a3")
}

func TestDryRunAndFilterByStateCountRunningJobs(t *testing.T) {
	s, _ := startNode(t)
	s.fillQueue(t, "q", "running", "ready")
	s.holdFirstJob(t, "q")
	s.runSteps(t, []step{
		{"POST", "queues/%2F/q/messages/delete?dry_run=true", "", 200, `"moved":1,"left":1`},
		{"POST", "queues/%2F/q/messages/delete?state=unacked", "", 200, `"moved":0,"left":1`},
	})
}

func TestMoveIntoItsOwnQueueEnds(t *testing.T) {
	s, _ := startNode(t)
	s.fillQueue(t, "q")
	scheduled := publishBody("q", `{"headers":{"x-run-in":3600000}}`, "later", "string")
	s.runSteps(t, []step{
		{"POST", "exchanges/%2F/amq.default/publish", scheduled, 200, `{"routed":true}`},
		{"POST", "queues/%2F/q/messages/move?to=q&up_to=99999999&limit=50", "", 200, `"moved":1,`},
	})
}

func TestMoveDoesNotCatchUpWhileOlderNodesMayLead(t *testing.T) {
	for level, want := range map[uint32]bool{feature.MovesCatchUp - 1: false, feature.MovesCatchUp: true} {
		picker := browse.Picker{Source: startAtLevel(t, level).handlers.batches.broker}
		if got := picker.Start(false).MayCatchUp; got != want {
			t.Errorf("at feature level %d, MayCatchUp = %t, want %t", level, got, want)
		}
	}
}

func TestMoveLeavesAMissedJobOfAnOrderedKey(t *testing.T) {
	for request, want := range map[string]moveResult{
		"move?to=other": {Moved: 2, Left: 1},
		"delete":        {Moved: 3},
	} {
		plain, node := startNode(t)
		plain.declareOrdered(t, "q", "")
		plain.declareOrdered(t, "other", "")
		plain.publishJobs(t, "q", "a1 a2 a3")
		release := plain.holdFirstJob(t, "q")
		s := New(Default(), &changingNode{Broker: node, after: "a2", change: sync.OnceFunc(release)})
		if got := s.move(t, "queues/%2F/q/messages/"+request); got.Moved != want.Moved || got.Left != want.Left {
			t.Errorf("%s: the result is %+v, want %d moved and %d left", request, got, want.Moved, want.Left)
		}
	}
}

func TestRetryThatFindsNoRoomIsCountedOnce(t *testing.T) {
	for _, background := range []bool{false, true} {
		t.Run(fmt.Sprint("background=", background), func(t *testing.T) {
			s, _ := startNode(t)
			s.declareRetrying(t, "q")
			s.fillQueue(t, "q", "a", "b", "c")
			s.settle(t, "q", 3, "reject_requeue_true")
			s.runSteps(t, []step{{"PUT", "queues/%2F/small", `{"arguments":{"x-max-length":1,"x-overflow":"reject-publish"}}`, 201, ""}})
			const path = "queues/%2F/q/messages/move?to=small&"
			var moved, left int
			if background {
				s.runInBackground(t, path, "m")
				status := s.awaitMove(t, "m")
				moved, left = status.Moved, status.Left
			} else {
				result := s.move(t, path)
				moved, left = result.Moved, result.Left
			}
			if moved != 1 || left != 2 {
				t.Errorf("%d messages were moved and %d left, want 1 and 2", moved, left)
			}
		})
	}
}

func TestRetriesThatStayInTheirQueueAreCountedOnce(t *testing.T) {
	s, _ := startNode(t)
	s.declareRetrying(t, "q")
	s.declareRetrying(t, "other")
	s.fillQueue(t, "third")
	s.fillQueue(t, "q", "a", "b")
	s.settle(t, "q", 2, "reject_requeue_true")
	s.runSteps(t, []step{
		{"POST", "queues/%2F/q/messages/delete?dry_run=true", "", 200, `"moved":2,"left":0`},
		{"POST", "queues/%2F/q/messages/replay", "", 200, `"moved":0,"left":2`},
		{"POST", "queues/%2F/q/messages/hurry", "", 200, `"moved":2,"left":0`},
		{"POST", "queues/%2F/q/messages/move?to=third&name=first", "", 200, `"moved":2,"left":0`},
		{"POST", "queues/%2F/third/messages/move?to=other", "", 200, `"moved":2,"left":0`},
	})
	s.settle(t, "other", 2, "reject_requeue_true")
	s.runSteps(t, []step{{"POST", "moves/%2F/first/undo", "", 200, `"moved_again":2`}})
}

// steppingNode runs a callback before each message that a walk visits.
type steppingNode struct {
	Broker
	between func()
}

func (n *steppingNode) WalkMessages(
	ctx context.Context, queue fsm.ObjectName, at fsm.MessagePosition, f func(*fsm.MessageView) bool,
) (fsm.MessagePosition, bool) {
	more, exists := true, true
	for more && exists && !at.AtEnd() && ctx.Err() == nil {
		n.between()
		at, exists = n.Broker.WalkMessages(ctx, queue, at, func(m *fsm.MessageView) bool {
			more = f(m)
			return false
		})
	}
	return at, exists
}

func TestMoveNeverOverlooksAJobThatWorkersKeepRequeuing(t *testing.T) {
	for name, request := range map[string]string{
		"a deletion":          "delete?forever=true&",
		"a dry run":           "delete?dry_run=true&",
		"a move to its queue": "move?to=QUEUE&",
	} {
		t.Run(name, func(t *testing.T) {
			plain, node := startNode(t)
			for seed := range uint64(60) {
				queue, random := fmt.Sprint("q", seed), rand.New(rand.NewPCG(seed, 0))
				plain.fillQueue(t, queue, "wanted")
				scheduled := publishBody(queue, `{"headers":{"x-run-in":3600000}}`, "later", "string")
				plain.runSteps(t, []step{{"POST", "exchanges/%2F/amq.default/publish", scheduled, 200, `{"routed":true}`}})
				release := plain.holdFirstJob(t, queue)
				s := New(Default(), &steppingNode{Broker: node, between: func() {
					switch {
					case random.IntN(4) == 0: // The worker does nothing.
					case release != nil:
						release()
						release = nil
					case plain.move(t, "queues/%2F/"+queue+"/messages/delete?dry_run=true&state=ready").Moved > 0:
						release = plain.holdFirstJob(t, queue)
					}
				}})
				got := s.move(t, "queues/%2F/"+queue+"/messages/"+strings.Replace(request, "QUEUE", queue, 1)+"body=wanted")
				if got.Moved > 1 || got.Moved+got.Left == 0 {
					t.Errorf("seed %d: the result is %+v, want the job taken once or counted as left", seed, got)
				}
			}
		})
	}
}

func TestMoveEndsBesideAWorkerThatKeepsFailingItsJobs(t *testing.T) {
	for _, request := range []string{"hurry?", "move?to=full&", "move?to=full&state=delayed&"} {
		t.Run(request, func(t *testing.T) {
			s, _ := startNode(t)
			s.declareRetrying(t, "q")
			s.fillQueue(t, "q", "a", "b", "c")
			s.settle(t, "q", 3, "reject_requeue_true")
			s.runSteps(t, []step{{"PUT", "queues/%2F/full", `{"arguments":{"x-max-length":1,"x-overflow":"reject-publish"}}`, 201, ""}})
			s.publishJobs(t, "full", "x")

			// Each request picks one job, which then fails and goes to the end of the delayed list.
			picks, after := 0, ""
			for ; picks < 10; picks++ {
				result := s.move(t, "queues/%2F/q/messages/"+request+"limit=1&after="+after)
				if result.Moved+result.Left == 0 {
					break
				}
				if result.Left > 0 {
					s.move(t, "queues/%2F/q/messages/hurry?limit=1")
				}
				s.awaitBody(t, "queues/%2F/q/messages?state=ready", `"payload"`)
				s.settle(t, "q", 1, "reject_requeue_true")
				after = *result.Next
			}
			if picks != 3 {
				t.Errorf("the operation picked a job %d times, want each of the 3 jobs once", picks)
			}
		})
	}
}

func TestHurryDoesNotCountItsOwnJobAsRunning(t *testing.T) {
	plain, node := startNode(t)
	plain.declareRetrying(t, "q")
	plain.fillQueue(t, "q", "a")
	plain.settle(t, "q", 1, "reject_requeue_true")
	s := New(Default(), &steppingNode{Broker: node, between: func() {
		if plain.move(t, "queues/%2F/q/messages/delete?dry_run=true&state=ready").Moved > 0 {
			plain.holdFirstJob(t, "q")
		}
	}})
	if got := s.move(t, "queues/%2F/q/messages/hurry"); got.Moved != 1 || got.Left != 0 {
		t.Errorf("the result is %+v, want 1 moved and none left", got)
	}
}
