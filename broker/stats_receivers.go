package broker

import (
	"cmp"
	"container/list"
	"context"
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/triagemq/triagemq/fsm"
)

// Clients that call Receive have no session and no consumer in the replicated state. Each node
// therefore remembers its own recent ones in memory, and reports them when another node asks.

// requestReceivers is followed by the serial of a queue in decimal. The answer is a JSON list of
// ReceiverActivity.
const requestReceivers = "receivers "

const (
	// receiverMemory is how long a node remembers a client after its last request.
	receiverMemory = time.Hour
	// At either of these limits, a node forgets the client that has been silent for the longest
	// time. The second amounts to about 6 MiB.
	receiversPerQueueMax = 200
	receiversMax         = 20_000
)

// ReceiverID identifies a client of Receive. It has no port, because a client spreads its requests
// over many connections.
type ReceiverID struct{ User, AccessKey, Host string }

// ReceiverActivity describes what one client has recently done with a queue.
type ReceiverActivity struct {
	ReceiverID
	Nodes []string `json:"-"` // the server IDs of the nodes that have served the client

	// Agent and VisibilityMillis are those of the last receive.
	Agent            string
	VisibilityMillis uint32

	SinceMillis       int64 // when the counts began
	LastReceiveMillis int64 // when a receive last began or ended; 0 if the client only deletes
	LastMessageMillis int64 // when a receive last returned a message, or 0

	Waiting  int   // long polls in progress
	Receives int64 // calls, including those in progress
	Messages int64 // returned by those calls
	Deleted  int64
}

// add adds the activity of the same client on another node.
func (a *ReceiverActivity) add(more *ReceiverActivity) {
	if more.LastReceiveMillis > a.LastReceiveMillis {
		a.LastReceiveMillis = more.LastReceiveMillis
		a.Agent, a.VisibilityMillis = more.Agent, more.VisibilityMillis
	}
	a.SinceMillis = min(a.SinceMillis, more.SinceMillis)
	a.LastMessageMillis = max(a.LastMessageMillis, more.LastMessageMillis)
	a.Waiting += more.Waiting
	a.Receives += more.Receives
	a.Messages += more.Messages
	a.Deleted += more.Deleted
}

// Receivers fetches the recent receivers of the queue with the given serial from the given nodes,
// by server ID. The result has one element for each client, sorted by user and host. answered lacks
// the nodes that run an earlier version or do not answer within 500 ms.
func (n *Node) Receivers(ctx context.Context, nodes []string, queue uint64) (_ []ReceiverActivity, answered []string) {
	own := func() []ReceiverActivity { return n.receiver.recent.of(queue) }
	request := requestReceivers + strconv.FormatUint(queue, 10)
	asked := n.withoutStandbys(nodes)
	answers := callEach(ctx, &n.attachment, asked, request, own, decodeReceivers)
	var all []ReceiverActivity
	positions := map[ReceiverID]int{}
	for _, node := range nodes {
		answer, ok := answers[node]
		if ok || !slices.Contains(asked, node) { // A standby is known to have no receivers.
			answered = append(answered, node)
		}
		for _, a := range answer {
			i, known := positions[a.ReceiverID]
			if known {
				all[i].add(&a)
			} else {
				i = len(all)
				positions[a.ReceiverID] = i
				all = append(all, a)
			}
			all[i].Nodes = append(all[i].Nodes, node)
		}
	}
	slices.SortFunc(all, func(a, b ReceiverActivity) int {
		return cmp.Or(cmp.Compare(a.User, b.User), cmp.Compare(a.Host, b.Host), cmp.Compare(a.AccessKey, b.AccessKey))
	})
	return all, answered
}

func (n *Node) answerReceivers(serial []byte) ([]byte, error) {
	queue, err := strconv.ParseUint(string(serial), 10, 64)
	if err != nil {
		return nil, err
	}
	return json.Marshal(n.receiver.recent.of(queue))
}

func decodeReceivers(b []byte) (all []ReceiverActivity, err error) {
	err = json.Unmarshal(b, &all)
	return all, err
}

// CountDeletes records that a client has deleted messages from a queue.
func (n *Node) CountDeletes(vhost, queue string, id ReceiverID, messages int) {
	var serial uint64
	who := Principal{VHost: vhost, User: id.User}
	n.replica.view(func(s *fsm.State) { serial = s.ReceiveView(who, queue, "").Queue })
	if serial == 0 { // The queue has been deleted since.
		return
	}
	t := n.receiver.recent
	t.mu.Lock()
	defer t.mu.Unlock()
	t.touch(serial, id).Deleted += int64(messages)
}

// receiverTable holds this node's recent receivers.
type receiverTable struct {
	clock Clock

	mu      sync.Mutex
	byQueue map[uint64][]*receiverEntry // by serial; no list is empty
	byAge   list.List                   // of *receiverEntry, the most recently active first
}

type receiverEntry struct {
	ReceiverActivity
	queue        uint64
	activeMillis int64
	place        *list.Element // in byAge
}

func newReceiverTable(clock Clock) *receiverTable {
	return &receiverTable{clock: clock, byQueue: map[uint64][]*receiverEntry{}}
}

// begin records the start of a receive. The caller must pass the result to end.
func (t *receiverTable) begin(queue uint64, user string, spec *ReceiveSpec) *receiverEntry {
	t.mu.Lock()
	defer t.mu.Unlock()
	e := t.touch(queue, ReceiverID{User: user, AccessKey: spec.AccessKey, Host: spec.Host})
	e.LastReceiveMillis, e.VisibilityMillis = e.activeMillis, spec.VisibilityMillis
	if e.Agent != spec.Agent {
		e.Agent = strings.Clone(spec.Agent) // It may be a small part of a large header.
	}
	e.Receives++
	if spec.Wait > 0 {
		e.Waiting++
	}
	return e
}

// end records the result of a receive. It has no effect if the table has dropped the entry.
func (t *receiverTable) end(e *receiverEntry, spec *ReceiveSpec, messages int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := t.clock.Now().UnixMilli()
	t.byAge.MoveToFront(e.place)
	e.activeMillis, e.LastReceiveMillis = now, now
	if spec.Wait > 0 {
		e.Waiting--
	}
	if messages > 0 {
		e.Messages += int64(messages)
		e.LastMessageMillis = now
	}
}

// of returns the receivers of a queue.
func (t *receiverTable) of(queue uint64) (all []ReceiverActivity) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.expire(t.clock.Now().UnixMilli())
	for _, e := range t.byQueue[queue] {
		all = append(all, e.ReceiverActivity)
	}
	return all
}

// touch returns the entry of a client, which it creates if necessary, and marks it as active. It is
// called with mu held, like the methods below.
func (t *receiverTable) touch(queue uint64, id ReceiverID) *receiverEntry {
	now := t.clock.Now().UnixMilli()
	t.expire(now)
	for _, e := range t.byQueue[queue] {
		if e.ReceiverID == id {
			e.activeMillis = now
			t.byAge.MoveToFront(e.place)
			return e
		}
	}
	t.makeRoom(queue)
	e := &receiverEntry{queue: queue, activeMillis: now}
	e.ReceiverID, e.SinceMillis = id, now
	e.place = t.byAge.PushFront(e)
	t.byQueue[queue] = append(t.byQueue[queue], e)
	return e
}

func (t *receiverTable) makeRoom(queue uint64) {
	switch entries := t.byQueue[queue]; {
	case len(entries) >= receiversPerQueueMax:
		// A client that waits in a long poll is silent, but it is still there.
		t.remove(slices.MinFunc(entries, func(a, b *receiverEntry) int {
			byWaiting := cmp.Compare(min(a.Waiting, 1), min(b.Waiting, 1))
			return cmp.Or(byWaiting, cmp.Compare(a.activeMillis, b.activeMillis))
		}))
	case t.byAge.Len() >= receiversMax:
		t.remove(t.oldest())
	}
}

func (t *receiverTable) expire(nowMillis int64) {
	for t.byAge.Len() > 0 && nowMillis-t.oldest().activeMillis > receiverMemory.Milliseconds() {
		t.remove(t.oldest())
	}
}

func (t *receiverTable) oldest() *receiverEntry { return t.byAge.Back().Value.(*receiverEntry) }

func (t *receiverTable) remove(e *receiverEntry) {
	t.byAge.Remove(e.place)
	rest := slices.DeleteFunc(t.byQueue[e.queue], func(other *receiverEntry) bool { return other == e })
	if len(rest) == 0 {
		delete(t.byQueue, e.queue)
		return
	}
	t.byQueue[e.queue] = rest
}
