package broker

import (
	"context"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/testing/faketime"
)

var threeNodes = []string{"n1-id", "n2-id", "n3-id"}

func receiversOfQ(t *testing.T, n *Node) (all []ReceiverActivity, answered []string) {
	t.Helper()
	queue := n.QueueDetails([]fsm.ObjectName{{VHost: "/", Name: "q"}})[0]
	return n.Receivers(t.Context(), threeNodes, queue.Serial)
}

func TestReceiversOfAllNodesAreReported(t *testing.T) {
	withQueue(t, func(t *testing.T, c *memCluster, n *Node) {
		asked, other := c.nodes[0].node, c.nodes[2].node
		worker := longPollOf("q")
		worker.Host, worker.Agent = "192.0.2.1", "Boto3/1"
		mustSend(t, n, "a")
		mustReceive(t, n, worker)
		other.CountDeletes("/", "q", ReceiverID{User: "guest", Host: worker.Host}, 1)

		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		idle := longPollOf("q")
		idle.Host = "192.0.2.2"
		results := startReceive(ctx, other, idle)

		all, answered := receiversOfQ(t, asked)
		if !slices.Equal(answered, threeNodes) {
			t.Errorf("the nodes %v answered, want all", answered)
		}
		if len(all) != 2 {
			t.Fatalf("the receivers are %+v, want two", all)
		}
		if !slices.Equal(all[0].Nodes, threeNodes[1:]) {
			t.Errorf("the worker has used the nodes %v, want the second and the third", all[0].Nodes)
		}
		if got := [...]int64{all[0].Receives, all[0].Messages, all[0].Deleted}; got != [...]int64{1, 1, 1} {
			t.Errorf("the worker's receives, messages and deletes are %v, want one of each", got)
		}
		if all[0].Agent != worker.Agent {
			t.Errorf("the worker's agent is %q, want %q", all[0].Agent, worker.Agent)
		}
		if all[1].Waiting != 1 {
			t.Errorf("the idle client has %d waiting polls, want 1", all[1].Waiting)
		}

		other.CountDeletes("/", "deleted", ReceiverID{User: "guest"}, 1)
		if stray, _ := asked.Receivers(ctx, threeNodes, 0); len(stray) > 0 {
			t.Errorf("deletes from a missing queue are recorded as %+v", stray)
		}

		cancel()
		finished(t, results)
		if all, _ = receiversOfQ(t, asked); all[1].Waiting != 0 {
			t.Errorf("a client that has disconnected has %d waiting polls", all[1].Waiting)
		}
	})
}

func TestReceiverTableIsBounded(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		table := newReceiverTable(Default().Clock)
		poll := func(queue, host int) {
			spec := &ReceiveSpec{Host: strconv.Itoa(host)}
			table.end(table.begin(uint64(queue), "u", spec), spec, 0)
		}
		poll(1, 0)
		poll(1, 0)
		if all := table.of(1); len(all) != 1 {
			t.Errorf("two polls of one client are recorded as %+v", all)
		}
		waiting := &ReceiveSpec{Host: "waiting", Wait: time.Second}
		entry := table.begin(0, "u", waiting)
		for host := range 2 * receiversPerQueueMax {
			poll(0, host)
		}
		all := table.of(0)
		if len(all) != receiversPerQueueMax {
			t.Errorf("a queue has %d receivers, want %d", len(all), receiversPerQueueMax)
		}
		if all[0].Host != waiting.Host {
			t.Error("the table dropped the client that was waiting")
		}

		for queue := range receiversMax + 1 {
			poll(1+queue, 0)
		}
		table.end(entry, waiting, 1) // The table has dropped this entry.
		if len(table.byQueue) != receiversMax {
			t.Errorf("the table has %d queues, want %d", len(table.byQueue), receiversMax)
		}
		if table.byAge.Len() != receiversMax {
			t.Errorf("the table has %d receivers, want %d", table.byAge.Len(), receiversMax)
		}

		time.Sleep(receiverMemory + time.Second)
		if table.of(0); len(table.byQueue) != 0 {
			t.Errorf("the table still has %d queues after an hour", len(table.byQueue))
		}
	})
}
