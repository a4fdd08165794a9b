//go:build ha

package system

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/testing/chaos"
	"github.com/triagemq/triagemq/testing/chaos/checker"
	"github.com/triagemq/triagemq/testing/chaos/history"
	"github.com/triagemq/triagemq/testing/chaos/nemesis"
	"github.com/triagemq/triagemq/testing/chaos/workload"
	"github.com/triagemq/triagemq/testing/harness"
)

// TestHAUpgradeOperations upgrades a cluster node by node while messages are dead-lettered, expire,
// wait for their delay, and are replayed, moved, deleted and undone. The chaos workloads provide
// this load, and their checkers account for each message and compare the digests throughout. In
// addition, each stage of the upgrade begins tasks that a later stage finishes (see splitTask).
func TestHAUpgradeOperations(t *testing.T) {
	withEarlier(t, feature.Level3, func(t *testing.T, old earlierVersion) {
		u := newIdleUpgrade(t, old)
		workloads := []history.Kind{
			history.KindTriage, workload.KindBulk, history.KindDead, history.KindExpire, history.KindDelay,
		}
		if old.level >= feature.Level4 {
			// An ordered queue changes the order in which all moves take their messages.
			workloads = append(workloads, history.KindOrdered)
		}
		u.runUnderChaosLoad(workloads, func() { u.upgradeWithTasks(old) })
	})
}

// runUnderChaosLoad calls script while the workloads run. All their checkers must then pass.
func (u *upgrade) runUnderChaosLoad(workloads []history.Kind, script func()) {
	t := u.t
	outcome := must(chaos.Run(t.Context(), nemesis.Attach(u.c.Nodes...), chaos.Config{
		Workloads: workloads, Script: script, Seed: 1, Rate: 40, Dir: t.TempDir(), Say: func(string, ...any) {},
	}))(t)
	for _, r := range outcome.Judgement.Results {
		t.Logf("%s %s: %s: %s", r.Checker, r.Workload, r.Verdict, r.Summary)
		if r.Verdict != checker.Valid {
			t.Errorf("checker %s, workload %s: verdict = %s, want valid; anomalies: %v",
				r.Checker, r.Workload, r.Verdict, r.Anomalies)
		}
	}
}

// upgradeWithTasks upgrades the nodes one by one while the feature level is capped, and then lets
// the level rise. Each stage begins two sets of tasks. The next stage finishes one set, and the
// other is finished after the level has risen.
func (u *upgrade) upgradeWithTasks(old earlierVersion) {
	t, now := u.t, harness.Binary(u.t)
	n1, n2, n3 := u.c.Nodes[0], u.c.Nodes[1], u.c.Nodes[2]
	u.holdLevel(old.level)
	slow := startLongMove(t, n1, "slow", 2000, 1) // runs until it is canceled
	var afterRise []func(*harness.Node)
	finishPrevious := func(*harness.Node) {}
	stage := func(name string, leader, via *harness.Node) {
		t.Log("stage:", name)
		u.transferTo(leader)
		finishPrevious(via)
		finishPrevious = beginTasks(t, via, name+".next", old.level)
		afterRise = append(afterRise, beginTasks(t, via, name+".last", old.level))
		u.awaitBackgroundMoves()
	}
	stage("old", n2, n1)
	publishBacklog(t, u.c)
	for _, n := range u.c.Nodes {
		awaitOffloaded(t, n)
	}
	u.restart(n1, now)
	stage("old-leader", n2, n1)
	u.restart(n2, now)
	stage("new-leader", n2, n3)
	u.restart(n3, now)
	stage("held", n3, n1)

	quick := startLongMove(t, n2, "quick", 200, 20)
	slow.use(n3)
	if level, _ := u.level(n1); level != old.level {
		t.Fatalf("feature level = %d, want %d because feature_level_max is set", level, old.level)
	}
	u.holdLevel(0)
	u.awaitLevel(currentLevel)
	atRise := slow.awaitLongMove("running", 1)
	slow.awaitLongMove("running", atRise+2)
	quick.awaitLongMove("done", quick.count)
	finishPrevious(n2)
	u.awaitBackgroundMoves()

	// The killed nodes rebuild their state from what both levels wrote.
	for _, n := range u.c.Nodes {
		n.Kill()
		check(t, n.Start())
		check(t, u.c.AwaitReady(within(t, 60*time.Second)))
	}
	for i, finish := range afterRise {
		finish(u.c.Nodes[i%len(u.c.Nodes)])
	}
	quick.use(n1)
	quick.undo()
	quick.wantAllHome()
	slow.use(n2)
	slow.cancelAndUndo()
	slow.wantAllHome()
	for _, n := range u.c.Nodes {
		wantBacklog(t, n)
	}
}

// transferTo makes n the leader.
func (u *upgrade) transferTo(n *harness.Node) {
	u.t.Helper()
	ctx := within(u.t, 60*time.Second)
	check(u.t, harness.Poll(ctx, func() error {
		if leader, err := u.c.AwaitLeader(ctx); err != nil || leader == n {
			return err
		}
		return fmt.Errorf("%s is not the leader yet; the leadership transfer returned %v", n.Name, n.Post(ctx, "/api/cluster/transfer-leader", map[string]string{"to": n.Name}))
	}))
}

// awaitBackgroundMoves waits until the workloads have begun more background moves, and the digests
// agree.
func (u *upgrade) awaitBackgroundMoves() {
	u.t.Helper()
	known := map[string]bool{}
	count := func() int {
		var moves []move
		_, text := request(u.t, u.c.Nodes[0], http.MethodGet, "/api/moves/%2F", "")
		check(u.t, json.Unmarshal([]byte(text), &moves))
		for _, m := range moves {
			known[m.Name] = true
		}
		return len(known)
	}
	want := count() + 4
	check(u.t, harness.Poll(within(u.t, 90*time.Second), func() error {
		if got := count(); got < want {
			return fmt.Errorf("there were %d background moves, want %d", got, want)
		}
		return nil
	}))
	check(u.t, u.c.AwaitEqualDigests(within(u.t, 60*time.Second)))
}

// startLongMove publishes jobs and starts a background move of rate jobs per second.
func startLongMove(t *testing.T, n *harness.Node, name string, count, rate int) *jobs {
	j := newJobs(t, n, name, count)
	j.publish("", amqp.Publishing{})
	j.call(http.MethodPost, fmt.Sprintf("%s&to=%s&background=true&rate=%d", j.operation(j.home, "move"), j.other, rate), new(move))
	return j
}

// awaitLongMove waits until the last move is in the given state and has moved the given minimum of
// messages.
func (j *jobs) awaitLongMove(state string, least int) (moved int) {
	j.t.Helper()
	var m move
	check(j.t, harness.Poll(within(j.t, 60*time.Second), func() error {
		if j.call(http.MethodGet, j.lastMove(), &m); m.State != state || m.Moved < least || m.Left > 0 {
			return fmt.Errorf("move = %+v, want state %s with at least %d moved and none left", m, state, least)
		}
		return nil
	}))
	return m.Moved
}

// cancelAndUndo cancels the last move and undoes the part that has been done.
func (j *jobs) cancelAndUndo() {
	j.t.Helper()
	var m move
	j.call(http.MethodDelete, j.lastMove(), &m)
	j.await(j.other, m.Moved)
	j.await(j.home, j.count-m.Moved)
	if returned := j.moveSome(j.lastMove() + "/undo?"); returned != m.Moved {
		j.t.Errorf("the undo returned %d of %d messages", returned, m.Moved)
	}
}
