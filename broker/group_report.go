package broker

import (
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/triagemq/triagemq/fsm"
)

// While any group has members, each node tells the leader once per second which of them it has
// heard. An empty report matters too, because it shows that the node could have heard them.

const (
	// requestGroupReport is followed by the number of the report and the serials, 8 bytes each.
	requestGroupReport  = "members "
	groupReportInterval = time.Second
	groupReportChunk    = 4096 // serials per call
)

var errNotLeading = errors.New("broker: this node is not the leader")

// heardMembers is the set of the members that this node has heard since its last report.
type heardMembers struct {
	mu      sync.Mutex // a leaf
	serials map[uint64]struct{}
}

func (h *heardMembers) add(serials ...uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.serials == nil {
		h.serials = map[uint64]struct{}{}
	}
	for _, serial := range serials {
		h.serials[serial] = struct{}{}
	}
}

func (h *heardMembers) take() []uint64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	serials := slices.Collect(maps.Keys(h.serials))
	h.serials = nil
	return serials
}

// groupReportLoop sends the reports until ctx ends.
func (n *Node) groupReportLoop(ctx context.Context) {
	ticker := time.NewTicker(groupReportInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			n.reportGroupMembers(ctx)
		case <-ctx.Done():
			return
		}
	}
}

// reportGroupMembers sends one report. A node that serves no clients sends none, so that the leader
// gives its members time to move. The members of a failed report are not kept, because the leader
// restarts their timeouts when it finds that a report is missing.
func (n *Node) reportGroupMembers(ctx context.Context) {
	n.groupReports++
	serials := n.heardMembers.take()
	hasMembers := false
	n.replica.view(func(s *fsm.State) { hasMembers = s.HasGroupMembers() })
	if accepting, _ := n.Accepting(); !accepting || !hasMembers {
		return
	}
	for {
		chunk := serials[:min(len(serials), groupReportChunk)]
		serials = serials[len(chunk):]
		if err := n.sendGroupReport(ctx, groupReport{number: n.groupReports, serials: chunk}); err != nil {
			n.logger.Debug("cannot report the heartbeats of group members", "error", err)
			n.groupReports++
			return
		}
		if len(serials) == 0 {
			return
		}
	}
}

// groupReport is a report, or a part of one.
type groupReport struct {
	number  uint64 // that of the node's previous report plus 1, unless something was lost
	serials []uint64
}

func (n *Node) sendGroupReport(ctx context.Context, r groupReport) error {
	leadership, _ := n.log.Leadership()
	request := binary.BigEndian.AppendUint64([]byte(requestGroupReport), r.number)
	for _, serial := range r.serials {
		request = binary.BigEndian.AppendUint64(request, serial)
	}
	if leadership.Node == n.self {
		return n.answerGroupReport(n.self, request[len(requestGroupReport):])
	}
	ctx, cancel := context.WithTimeout(ctx, groupReportInterval)
	defer cancel()
	_, err := n.log.Call(ctx, leadership.Node, request)
	return err
}

func (n *Node) answerGroupReport(from string, encoded []byte) error {
	leader := n.leader.Load()
	switch {
	case leader == nil:
		return errNotLeading
	case len(encoded) == 0 || len(encoded)%8 != 0:
		return errors.New("broker: the report of group members is malformed")
	}
	r := groupReport{number: binary.BigEndian.Uint64(encoded)}
	for serial := range slices.Chunk(encoded[8:], 8) {
		r.serials = append(r.serials, binary.BigEndian.Uint64(serial))
	}
	leader.groupSessions.record(from, r, time.Now())
	return nil
}
