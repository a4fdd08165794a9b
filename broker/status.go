package broker

import (
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"github.com/triagemq/triagemq/broker/findings/health"
	"github.com/triagemq/triagemq/broker/internal/clock"
	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/broker/zonedata"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/feature"
)

// statusReply is the answer to requestStatus. It adds the inputs that the caller needs to compare
// nodes.
type statusReply struct {
	NodeStatus
	WallMillis int64 `json:"wall_ms,omitempty"`
	// HeardMillis is the time since the last contact with each server. Only the leader sets it.
	HeardMillis map[string]int64 `json:"heard_ms,omitempty"`
	// Lags holds the lag of each standby. Only the leader sets it.
	Lags map[string]StandbyLag `json:"lags,omitempty"`
	// Clock describes the cluster's clock. Only the leader sets it.
	Clock ClockStatus `json:"clock,omitzero"`
}

// status returns the parts of this node's NodeStatus that it can determine alone.
func (r *statusReporter) status() NodeStatus {
	trouble := r.link.log.Trouble()
	s := NodeStatus{
		ID:              r.cfg.Name,
		State:           "candidate",
		AMQP:            r.cfg.AMQPAddr,
		AMQPS:           r.cfg.AMQPSAddr,
		HTTP:            r.cfg.HTTPAddr,
		HTTPS:           r.cfg.HTTPSAddr,
		SQS:             r.sqsAddrs().Plain,
		SQSTLS:          r.sqsAddrs().TLS,
		Kafka:           r.kafkaAddrs().Plain,
		KafkaTLS:        r.kafkaAddrs().TLS,
		Peer:            r.cfg.PeerAddr,
		Server:          r.link.self,
		Alarms:          r.alarms.Local().Names(),
		AlarmDetails:    r.monitor.Details(),
		AppliedIndex:    r.applied.get(),
		Version:         r.cfg.Version,
		ZoneData:        r.zoneData(),
		Supported:       feature.LevelMax,
		DamagedMessages: r.scrubber.unrepairedTotal.Load(),
		DamagedSegments: r.replica.streams.Damaged(),
		ClaimedBy:       trouble.ClaimedBy,
		NoRoom:          trouble.NoRoom,
		Clones:          trouble.Clones,
		RepairMode:      r.cfg.RepairMode,
	}
	s.LeaderContactMillis, s.PeerCertificateExpired = r.leaderContactMillis(), trouble.CertificateExpired
	if r.cfg.HTTPLocal {
		s.HTTP = ""
	}
	switch leadership, _ := r.link.log.Leadership(); {
	case leadership.Self:
		s.State = "leader"
	case leadership.Node != "":
		s.State = "follower"
	}
	r.replica.view(func(st *fsm.State) {
		index, hash := st.Marked()
		s.Digest = DigestStatus{Index: index, Hash: hex.EncodeToString(hash[:])}
		s.FeatureLevel = st.FeatureLevel()
	})
	return s
}

// zoneData describes this node's time zone data. It returns the zero value if Config.ZoneData is
// nil.
func (r *statusReporter) zoneData() zonedata.Status {
	if r.cfg.ZoneData == nil {
		return zonedata.Status{}
	}
	return r.cfg.ZoneData()
}

// statusReply returns this node's answer to requestStatus.
func (r *statusReporter) statusReply() statusReply {
	reply := statusReply{NodeStatus: r.status(), WallMillis: r.cfg.Clock.Now().UnixMilli()}
	if reply.State != "leader" {
		return reply
	}
	reply.Lags, reply.Clock = r.standbyLags(), r.clock()
	reply.HeardMillis = map[string]int64{}
	for _, m := range r.link.log.Members() {
		if at := r.link.log.LastHeard(m.Node); !at.IsZero() {
			reply.HeardMillis[m.Node] = time.Since(at).Milliseconds()
		}
	}
	return reply
}

// ClusterStatus fetches the status of all members in parallel and assesses the cluster's health. A
// member that does not answer within 500 ms is reported as unreachable.
func (n *Node) ClusterStatus(ctx context.Context) ClusterStatus { return n.reporter.clusterStatus(ctx) }

func (r *statusReporter) clusterStatus(ctx context.Context) ClusterStatus {
	out := ClusterStatus{Asked: r.cfg.Name, Nodes: []NodeStatus{}}
	if !r.link.isAttached() {
		health.Assess(&out, r.cfg.Clock.Now())
		return out
	}
	leadership, _ := r.link.log.Leadership()
	members := r.link.log.Members()
	out.Term, out.SiteState = leadership.Term, r.siteState()
	replies := make([]statusReply, len(members))
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	var calls sync.WaitGroup
	for i, m := range members {
		if m.Node == leadership.Node {
			out.Leader = m.Name
		}
		calls.Go(func() { replies[i] = r.fetchStatus(ctx, m) })
	}
	calls.Wait()
	r.replica.view(func(s *fsm.State) {
		out.FeatureLevel = s.FeatureLevel()
		if allowed := s.LevelAllowed(); allowed != fsm.LevelUnheld {
			out.FeatureLevelMax = allowed
		}
	})
	addNodes(&out, replies, leadership.Node)
	slices.SortFunc(out.Nodes, func(a, b NodeStatus) int { return cmp.Or(cmp.Compare(a.ID, b.ID), cmp.Compare(a.Server, b.Server)) })
	health.Assess(&out, r.cfg.Clock.Now())
	return out
}

// fetchStatus gets one member's status and completes it with this node's membership information.
func (r *statusReporter) fetchStatus(ctx context.Context, m replicated.Member) statusReply {
	reply := statusReply{NodeStatus: NodeStatus{State: "unreachable"}}
	if m.Node == r.link.self {
		reply = r.statusReply()
	} else if answer, err := r.link.callMember(ctx, m.Node, []byte(requestStatus)); err == nil {
		if json.Unmarshal(answer, &reply) != nil {
			reply = statusReply{NodeStatus: NodeStatus{State: "unreachable"}}
		}
	}
	reply.ID, reply.Server, reply.Voter, reply.Boot = m.Name, m.Node, m.Voter, m.Boot
	reply.NotInGossip = m.NotInGossip
	reply.Version, reply.Supported = cmp.Or(reply.Version, m.Version), cmp.Or(reply.Supported, m.FeatureLevel)
	reply.AMQP, reply.AMQPS = cmp.Or(m.AMQP, reply.AMQP), cmp.Or(m.AMQPS, reply.AMQPS)
	reply.Peer = cmp.Or(m.Peer, reply.Peer)
	reply.HTTP, reply.HTTPS = cmp.Or(m.HTTP, reply.HTTP), cmp.Or(m.HTTPS, reply.HTTPS)
	layout := r.link.layout.Load()
	reply.Site, reply.Zone, reply.Role = layout.SiteOf(m.Node), m.Zone, roleOf(layout, m)
	if _, recorded := layout.Placement(m.Node); recorded && m.SiteFlag != reply.Site {
		reply.SiteFlag = m.SiteFlag
	}
	if reply.Alarms == nil {
		reply.Alarms = []string{}
	}
	return reply
}

// addNodes adds the members' replies to c.Nodes. It computes each member's lag behind the leader,
// its last contact with the leader and its clock offset.
func addNodes(c *ClusterStatus, replies []statusReply, leader string) {
	var leaderReply statusReply
	var walls []int64
	for _, r := range replies {
		if r.Server == leader {
			leaderReply = r
		}
		if r.WallMillis != 0 {
			walls = append(walls, r.WallMillis)
		}
	}
	c.Clock = leaderReply.Clock
	for _, r := range replies {
		s := r.NodeStatus
		if s.State != "unreachable" && leaderReply.AppliedIndex > s.AppliedIndex {
			s.Behind = leaderReply.AppliedIndex - s.AppliedIndex
		}
		if r.WallMillis != 0 {
			s.ClockAheadMillis = r.WallMillis - clock.Median(walls)
		}
		if millis, heard := leaderReply.HeardMillis[s.Server]; heard && s.Server != leader {
			s.LastContactMillis = &millis
		}
		if lag, isKnown := leaderReply.Lags[s.Server]; isKnown {
			s.Lag = &lag
		}
		c.Nodes = append(c.Nodes, s)
	}
}
