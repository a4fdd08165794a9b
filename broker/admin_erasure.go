package broker

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
)

// ErasureParameterPrefix starts the names of the global parameters that coordinate erasures.
const ErasureParameterPrefix = "triagemq.erasure."

const (
	erasureRequestedParameter = ErasureParameterPrefix + "requested" // an erasureMark
	erasureCompletedParameter = ErasureParameterPrefix + "completed" // an erasureMark
	erasureMaxAgeParameter    = ErasureParameterPrefix + "max_age"   // milliseconds
)

// These limit the maximum age of removed messages. Each erasure rewrites the whole backlog.
const (
	erasureMaxAgeMin = time.Hour
	erasureMaxAgeMax = 3650 * 24 * time.Hour
)

// erasureMark stands for the messages that were removed up to a log entry.
type erasureMark struct {
	Cluster  string `json:"cluster"`
	Index    uint64 `json:"index"`
	AtMillis int64  `json:"at_ms"` // when the erasure was requested
}

// erasureRecords is the replicated state of erasures.
type erasureRecords struct {
	requested, completed erasureMark
	maxAgeMillis         int64 // 0 if there is no limit
}

func (r erasureRecords) isPending() bool { return r.requested.Index > r.completed.Index }

// in returns the records as they apply to a cluster. Indexes from before a restore, a recovery or a
// promotion mean nothing in its log. Any erasure satisfies a request that was pending then.
func (r erasureRecords) in(cluster string) erasureRecords {
	if r.requested.Cluster != cluster {
		wasCompleted := r.completed.Cluster == r.requested.Cluster && !r.isPending()
		r.requested.Index = min(r.requested.Index, 1)
		if wasCompleted {
			r.requested.Index = 0
		}
	}
	if r.completed.Cluster != cluster {
		r.completed.Index = 0
	}
	return r
}

func (n *Node) erasureRecords() (r erasureRecords) {
	n.replica.view(func(s *fsm.State) {
		read := func(name string, into any) {
			if p, found := s.Parameter("", "", name); found {
				_ = json.Unmarshal(p.Value, into) // An invalid value counts as none.
			}
		}
		read(erasureRequestedParameter, &r.requested)
		read(erasureCompletedParameter, &r.completed)
		read(erasureMaxAgeParameter, &r.maxAgeMillis)
	})
	if r.requested == (erasureMark{}) {
		return r
	}
	return r.in(n.log.Cluster())
}

func (n *Node) putErasureRecord(ctx context.Context, name string, value any) error {
	encoded, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return n.administer(ctx, nil, func(ref command.Ref) command.Command {
		return &command.PutParameter{Ref: ref, Name: name, Value: encoded}
	})
}

// BeginErasure makes every member erase from its disk the messages that were removed before the
// call. They are gone once ErasureStatus.CompletedIndex has reached the result.
func (n *Node) BeginErasure(ctx context.Context) (index uint64, err error) {
	if !n.isAttached() {
		return 0, ErrStarting
	}
	if n.cfg.RepairMode {
		return 0, fmt.Errorf("%w: an erasure cannot run in repair mode", ErrInvalid)
	}
	// This node has applied all earlier removals once it has applied an entry of its own.
	if err := n.addEmptyEntry(ctx); err != nil {
		return 0, err
	}
	mark := erasureMark{Cluster: n.log.Cluster()}
	n.replica.view(func(s *fsm.State) { mark.Index, mark.AtMillis = s.Applied(), s.NowMillis() })
	return mark.Index, n.putErasureRecord(ctx, erasureRequestedParameter, mark)
}

// CheckErasureMaxAge returns an error unless SetErasureMaxAge accepts a number of milliseconds.
func CheckErasureMaxAge(millis int64) error {
	if millis != 0 && (millis < erasureMaxAgeMin.Milliseconds() || millis > erasureMaxAgeMax.Milliseconds()) {
		return fmt.Errorf("the maximum age must be from 1 hour to %.0f days, or 0 for none", erasureMaxAgeMax.Hours()/24)
	}
	return nil
}

// SetErasureMaxAge makes the leader begin an erasure whenever half of that time has passed since
// the last one. 0 stops that.
func (n *Node) SetErasureMaxAge(ctx context.Context, millis int64) error {
	if err := CheckErasureMaxAge(millis); err != nil {
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	return n.putErasureRecord(ctx, erasureMaxAgeParameter, millis)
}

// ErasureStatus describes the latest erasure. schema.ErasureStatus documents the fields.
type ErasureStatus struct {
	RequestedIndex      uint64          `json:"requested_index"`
	CompletedIndex      uint64          `json:"completed_index"`
	ErasedBeforeMillis  int64           `json:"erased_before_ms,omitempty"`
	MaxAgeMillis        int64           `json:"max_age_ms"`
	Nodes               []NodeErasure   `json:"nodes"`
	StreamsWithRemnants []ErasureStream `json:"streams_with_remnants"`
}

// NodeErasure describes one member's part of an erasure.
type NodeErasure struct {
	Name     string   `json:"name"`
	State    string   `json:"state"`
	Activity string   `json:"activity,omitempty"`
	SetAside []string `json:"set_aside,omitempty"`
}

// These are the values of NodeErasure.State.
const (
	ErasureDone        = "done"
	ErasureWorking     = "working"
	ErasureUnreachable = "unreachable"
	ErasureOldVersion  = "old_version"
)

// ErasureStream names a stream whose oldest segment has deleted messages beside others.
type ErasureStream struct {
	VHost string `json:"vhost"`
	Name  string `json:"name"`
}

// ErasureStatus asks all members how far they are.
func (n *Node) ErasureStatus(ctx context.Context) (ErasureStatus, error) {
	if !n.isAttached() {
		return ErasureStatus{}, ErrStarting
	}
	records := n.erasureRecords()
	status := ErasureStatus{
		RequestedIndex: records.requested.Index, CompletedIndex: records.completed.Index,
		ErasedBeforeMillis: records.completed.AtMillis, MaxAgeMillis: records.maxAgeMillis,
		StreamsWithRemnants: n.streamsWithRemnants(),
	}
	status.Nodes, _ = n.askAboutErasure(ctx, records)
	return status, nil
}

// streamsWithRemnants lists the streams from whose oldest segment messages have been deleted. All
// replicas must have the same bytes in a segment, so no node can erase those on its own.
func (n *Node) streamsWithRemnants() []ErasureStream {
	streams := []ErasureStream{}
	n.replica.view(func(s *fsm.State) {
		views := s.Streams()
		for i, name := range s.StreamNames() {
			if views[i].Len() > 0 && views[i].First() > views[i].FirstStored() {
				streams = append(streams, ErasureStream{VHost: name.VHost, Name: name.Name})
			}
		}
	})
	slices.SortFunc(streams, func(a, b ErasureStream) int {
		return cmp.Or(cmp.Compare(a.VHost, b.VHost), cmp.Compare(a.Name, b.Name))
	})
	return slices.Compact(streams) // The partitions of a topic have the same name.
}

// requestErasure asks a node for its erasureReply as JSON.
const requestErasure = "erasure"

type erasureReply struct {
	Index    uint64   `json:"index"` // see erasureProgress
	Activity string   `json:"activity,omitempty"`
	SetAside []string `json:"set_aside,omitempty"`
}

func (n *Node) ownErasure() (reply erasureReply) {
	log, ok := n.log.(replicated.Eraser)
	if !ok {
		return erasureReply{Activity: "this node has no data directory"}
	}
	reply.Index, reply.Activity = n.replica.erased()
	var err error
	if reply.SetAside, err = log.SetAside(); err != nil {
		return erasureReply{Activity: err.Error()}
	}
	return reply
}

// askAboutErasure returns the state of each member, and the index up to which all have erased.
func (n *Node) askAboutErasure(ctx context.Context, records erasureRecords) (nodes []NodeErasure, erased uint64) {
	members := n.log.Members()
	var servers []string
	for _, m := range members {
		servers = append(servers, m.Node)
	}
	replies := callEach(ctx, &n.attachment, servers, requestErasure, n.ownErasure,
		func(b []byte) (reply erasureReply, err error) {
			err = json.Unmarshal(b, &reply)
			return reply, err
		})
	nodes, erased = []NodeErasure{}, replies[n.self].Index
	for _, m := range members {
		reply, answered := replies[m.Node]
		node := NodeErasure{Name: m.Name, SetAside: reply.SetAside}
		switch {
		case !answered && m.FeatureLevel != 0 && m.FeatureLevel < feature.Erasure:
			node.State = ErasureOldVersion
		case !answered:
			node.State = ErasureUnreachable
		case !records.isPending() || reply.Index >= records.requested.Index:
			node.State = ErasureDone
		default:
			node.State, node.Activity = ErasureWorking, cmp.Or(reply.Activity, "waiting to begin")
		}
		nodes, erased = append(nodes, node), min(erased, reply.Index)
	}
	slices.SortFunc(nodes, func(a, b NodeErasure) int { return cmp.Compare(a.Name, b.Name) })
	return nodes, erased
}
