package broker

import (
	"context"
	"encoding/json"
	"sync"
	"sync/atomic"
	"time"

	"github.com/triagemq/triagemq/fsm"
)

// clusterEpoch holds this process's view of the cluster epoch. An epoch lasts as long as at least
// one node is running. Non-durable queues and exchanges end with it. The first leader of the next
// epoch deletes them in the first entry of its term, before any client of that epoch reaches the
// log.
//
// The log cannot distinguish a restart of all nodes at once from a rolling restart, so the leader
// asks the processes. A process that has served clients proves that an epoch is running, and after
// an ordinary leader change no one is asked. A leader that has not served clients asks the voters:
//
//   - If any of them has served clients, the epoch continues.
//   - If a majority answers and none has, a new epoch begins. The leader announces its term to a
//     majority before it writes the first entry. That entry records the term in the state, as the
//     boot number of the reserved origin fsm.RunOrigin. If the leader dies before other nodes serve
//     clients, its successor looks for that record. If the record exists, the epoch has begun.
type clusterEpoch struct {
	served atomic.Bool   // this process has been ready to serve clients
	term   atomic.Uint64 // term of the leader that announced this epoch, or 0
}

// epochReport is a node's view of the cluster epoch, as sent in its beacon (heartbeat payload). A
// beacon without one comes from a version that never deletes non-durable objects, and counts as
// Served.
type epochReport struct {
	Served bool   `json:"served"`
	Term   uint64 `json:"term"`
}

const (
	epochCallTimeout = time.Second           // for hung voters; an exited one fails immediately
	epochCallRetry   = 50 * time.Millisecond // delay before the voters are asked again
)

func (e *clusterEpoch) report() *epochReport {
	return &epochReport{Served: e.served.Load(), Term: e.term.Load()}
}

// observeTerm records the term of a leader that has announced an epoch, if it is the highest so
// far.
func (e *clusterEpoch) observeTerm(term uint64) {
	for known := e.term.Load(); term > known && !e.term.CompareAndSwap(known, term); known = e.term.Load() {
	}
}

// beginEpoch returns the encoded items that must start a term's first entry, or nil if no new epoch
// begins. It blocks until a majority of the voters has answered or ctx ends. In repair mode no
// epoch begins, because deleting the non-durable objects may be what fails.
func (n *Node) beginEpoch(ctx context.Context, term uint64) []byte {
	if n.epoch.served.Load() || n.cfg.RepairMode {
		return nil
	}
	select {
	case <-n.attached:
	case <-ctx.Done():
		return nil
	}
	beacons := n.callQuorum(ctx, []byte(requestBeacon))
	if beacons == nil || n.epochIsRunning(beacons) {
		return nil
	}
	n.epoch.observeTerm(term)
	if n.callQuorum(ctx, append([]byte(requestPushBeacon), n.Beacon()...)) == nil {
		return nil
	}
	return n.epochCleanupItems(term)
}

// epochIsRunning reports whether the voters' beacons show that a node has served clients, or that
// the announced epoch's first entry has been applied.
func (n *Node) epochIsRunning(beacons [][]byte) bool {
	var term uint64
	for _, encoded := range beacons {
		var b beacon
		if json.Unmarshal(encoded, &b) != nil || b.Epoch == nil || b.Epoch.Served {
			return true
		}
		term = max(term, b.Epoch.Term)
	}
	var began fsm.OriginInfo
	n.replica.view(func(s *fsm.State) { began, _ = s.Origin(fsm.RunOrigin) })
	return term > 0 && began.Boot >= term
}

// callQuorum sends a request to the voters until a majority has answered. This node's beacon counts
// as one of the answers. It returns nil if ctx ends first.
func (n *Node) callQuorum(ctx context.Context, request []byte) [][]byte {
	pause := time.NewTicker(epochCallRetry)
	defer pause.Stop()
	for ctx.Err() == nil {
		voters := n.voters()
		if answers := n.callVoters(ctx, voters, request); len(answers) > len(voters)/2 {
			return answers
		}
		select {
		case <-pause.C:
		case <-ctx.Done():
		}
	}
	return nil
}

func (n *Node) callVoters(ctx context.Context, voters []string, request []byte) [][]byte {
	ctx, cancel := context.WithTimeout(ctx, epochCallTimeout)
	defer cancel()
	answers := [][]byte{n.Beacon()}
	var mu sync.Mutex // guards answers
	var calls sync.WaitGroup
	for _, node := range voters {
		if node == n.self {
			continue
		}
		calls.Go(func() {
			if answer, err := n.log.Call(ctx, node, request); err == nil {
				mu.Lock()
				defer mu.Unlock()
				answers = append(answers, answer)
			}
		})
	}
	calls.Wait()
	return answers
}
