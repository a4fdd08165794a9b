package broker

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/triagemq/triagemq/broker/backlog"
	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/testing/faketime"
)

func TestErasureRecordsOfAnotherCluster(t *testing.T) {
	mark := func(cluster string, index uint64) erasureMark { return erasureMark{Cluster: cluster, Index: index} }
	for name, c := range map[string]struct {
		requested, completed         erasureMark
		wantRequested, wantCompleted uint64
	}{
		"own":                        {mark("new", 9), mark("new", 5), 9, 5},
		"completed before a restore": {mark("old", 900), mark("old", 900), 0, 0},
		"pending at a restore":       {mark("old", 900), mark("old", 500), 1, 0},
		"pending at two restores":    {mark("old", 900), mark("older", 950), 1, 0},
		"completed after a restore":  {mark("old", 900), mark("new", 5), 1, 5},
		"requested after a restore":  {mark("new", 9), mark("old", 900), 9, 0},
	} {
		got := erasureRecords{requested: c.requested, completed: c.completed}.in("new")
		if got.requested.Index != c.wantRequested || got.completed.Index != c.wantCompleted {
			t.Errorf("%s: got %+v, want the indexes %d and %d", name, got, c.wantRequested, c.wantCompleted)
		}
	}
}

func TestErasureIsDue(t *testing.T) {
	r := erasureRecords{requested: erasureMark{AtMillis: 1000}, maxAgeMillis: 200}
	for now, want := range map[int64]bool{1000: false, 1099: false, 1100: true, 901: false, 900: true} {
		if got := r.isDue(now); got != want {
			t.Errorf("isDue(%d) = %t, want %t", now, got, want)
		}
	}
}

func TestCheckErasureMaxAge(t *testing.T) {
	least, most := erasureMaxAgeMin.Milliseconds(), erasureMaxAgeMax.Milliseconds()
	for millis, want := range map[int64]bool{0: true, least: true, most: true, -1: false, least - 1: false, most + 1: false} {
		if err := CheckErasureMaxAge(millis); (err == nil) != want {
			t.Errorf("CheckErasureMaxAge(%d) = %v", millis, err)
		}
	}
}

// TestErasureEndsWithTheState checks that a node that gets the files of another is no longer done.
func TestErasureEndsWithTheState(t *testing.T) {
	var r replica
	r.erasure.finish(7, 0)
	if index, _ := r.erased(); index != 7 {
		t.Errorf("erased() = %d, want 7", index)
	}
	r.replaced.Add(1)
	if index, _ := r.erased(); index != 0 {
		t.Errorf("after a restore, erased() = %d, want 0", index)
	}
}

// TestIndexAfterRemovals purges more messages than one entry removes.
func TestIndexAfterRemovals(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		n := &Node{replica: &replica{state: fsm.New(fsm.Options{}), files: new(backlog.Files)}}
		apply := func(items ...[]byte) {
			index := n.applied.get() + 1
			n.replica.apply(index, command.AppendEntry(nil, 1, items))
			n.applied.advance(index)
		}
		origin, channel := command.Origin{Node: "n1", Boot: 1}, command.Ref{Conn: 1, Channel: 1, Incarnation: 1}
		batch := (&command.OpenSession{Ref: command.Ref{Conn: 1}, VHost: "/"}).Append(nil)
		batch = (&command.OpenChannel{Ref: channel}).Append(batch)
		batch = (&command.DeclareQueue{Ref: channel, Name: "q", Durable: true}).Append(batch)
		publish := command.Publish{Ref: channel, RoutingKey: []byte("q"), Properties: new(content.Properties).Append(nil)}
		for range 35_000 {
			batch = publish.Append(batch)
		}
		apply(command.AppendOriginOpen(nil, origin), command.AppendBatch(nil, origin, 1, batch))
		apply(command.AppendBatch(nil, origin, 2, (&command.PurgeQueue{Ref: channel, Name: "q"}).Append(nil)))
		if _, err := n.indexAfterRemovals(t.Context(), 2); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("without further entries, the error is %v, want a timeout", err)
		}

		result := make(chan uint64, 1)
		go func() {
			index, _ := n.indexAfterRemovals(t.Context(), 2) // The index is 0 after an error.
			result <- index
		}()
		for synctest.Wait(); n.replica.state.Stats().Entries > 0; synctest.Wait() {
			apply(command.AppendTick(nil))
		}
		if got, want := <-result, n.applied.get(); got != want {
			t.Errorf("indexAfterRemovals() = %d, but the purge ends at %d", got, want)
		}
	})
}

func TestStreamsWithRemnants(t *testing.T) {
	n := &Node{replica: &replica{state: fsm.New(fsm.Options{}), files: new(backlog.Files)}}
	session, channel := command.Ref{Conn: 1}, command.Ref{Conn: 1, Channel: 1, Incarnation: 1}
	batch := (&command.OpenSession{Ref: session, VHost: "/"}).Append(nil)
	batch = (&command.OpenChannel{Ref: channel}).Append(batch)
	arguments := content.Table{{Name: "x-queue-type", Value: "stream"}}.Append(nil)
	for name, before := range map[string]int64{"whole": 0, "trimmed": 1, "emptied": command.EndOffset} {
		batch = (&command.DeclareQueue{Ref: channel, Name: name, Durable: true, Arguments: arguments}).Append(batch)
		publish := command.Publish{Ref: channel, RoutingKey: []byte(name), Properties: new(content.Properties).Append(nil)}
		batch = publish.Append(publish.Append(batch))
		partitions := []command.RecordsBefore{{Topic: name, Offset: before}}
		batch = (&command.DeleteRecords{Ref: session, Partitions: partitions}).Append(batch)
	}
	origin := command.Origin{Node: "n1", Boot: 1}
	n.replica.apply(1, command.AppendEntry(nil, 1, [][]byte{command.AppendFeatureLevel(nil, feature.Level6)}))
	n.replica.apply(2, command.AppendEntry(nil, 1, [][]byte{
		command.AppendOriginOpen(nil, origin), command.AppendBatch(nil, origin, 1, batch),
	}))
	if got, want := n.streamsWithRemnants(), []ErasureStream{{"/", "trimmed"}}; !slices.Equal(got, want) {
		t.Errorf("streamsWithRemnants() = %v, want %v", got, want)
	}
}

// The log of these tests is in memory, so an erasure only has to be counted.

func (m *memNode) Cluster() string                    { return "mem" }
func (m *memNode) TakeSnapshot(context.Context) error { return nil }
func (m *memNode) SetAside() ([]string, error)        { return nil, nil }

func (m *memNode) EraseHistory(ctx context.Context, e replicated.Erasure) error {
	m.erasures.Add(1)
	return e.AddEntry(ctx)
}

func erasureStates(t *testing.T, n *Node) (states []string, status ErasureStatus) {
	t.Helper()
	status, err := n.ErasureStatus(t.Context())
	must(t, err)
	for _, node := range status.Nodes {
		states = append(states, node.State)
	}
	return states, status
}

func TestErasureWaitsForAllMembers(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *memCluster) {
		n := c.nodes[1].node
		c.step.Lock()
		c.crash(2)
		c.step.Unlock()
		index, err := n.BeginErasure(t.Context())
		must(t, err)
		time.Sleep(10 * time.Second)
		states, status := erasureStates(t, n)
		if want := []string{ErasureDone, ErasureDone, ErasureUnreachable}; !slices.Equal(states, want) {
			t.Errorf("the states are %v, want %v", states, want)
		}
		if status.CompletedIndex != 0 {
			t.Errorf("the erasure is complete up to %d without a member", status.CompletedIndex)
		}
		c.step.Lock()
		c.start(2)
		c.step.Unlock()
		time.Sleep(10 * time.Second)
		if _, status := erasureStates(t, n); status.CompletedIndex < index {
			t.Errorf("the erasure is complete up to %d, want at least %d", status.CompletedIndex, index)
		}
		for i, m := range c.nodes {
			if count := m.erasures.Load(); count != 1 {
				t.Errorf("node %d has erased %d times, want once", i, count)
			}
		}
	})
}

func TestErasureMaxAge(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, c *memCluster) {
		m := c.nodes[0]
		if err := m.node.SetErasureMaxAge(t.Context(), 1); !errors.Is(err, ErrInvalid) {
			t.Errorf("SetErasureMaxAge(1) = %v, want ErrInvalid", err)
		}
		must(t, m.node.SetErasureMaxAge(t.Context(), time.Hour.Milliseconds()))
		for _, step := range []struct {
			after time.Duration
			want  int64
		}{{29 * time.Minute, 1}, {2 * time.Minute, 2}} {
			time.Sleep(step.after)
			if count := m.erasures.Load(); count != step.want {
				t.Errorf("the node has erased %d times, want %d", count, step.want)
			}
		}
	})
}
