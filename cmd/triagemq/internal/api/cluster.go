package api

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cmd/internal/exit"
)

// ClusterStatus is the response of GET /api/cluster. The fields that an older node omits are zero.
type ClusterStatus struct {
	broker.ClusterStatus
	// Quorum hides the embedded field, so that GetCluster can tell that an older node omitted it.
	Quorum *broker.QuorumStatus `json:"quorum"`
	// Raw is the whole response, for --json output.
	Raw json.RawMessage `json:"-"`
}

// Warning is a problem that a node has found in the cluster.
type Warning = broker.Warning

// These are the codes of the warnings that only a client can give.
const (
	WarnNoAnswer   broker.WarningCode = "no_answer"   // a node's management port does not respond
	WarnOldVersion broker.WarningCode = "old_version" // the node does not report the cluster's health
	WarnNotFenced  broker.WarningCode = "not_fenced"  // a superseded node has not heard of the promotion
)

// Member is one node of a cluster.
type Member = broker.NodeStatus

// ClusterTimeout limits GetCluster. The node itself waits up to half a second for peers that are
// down. The limit includes selecting a node, so the caller has a result within two seconds.
const ClusterTimeout = 1900 * time.Millisecond

// GetCluster fetches the status of the cluster from the selected node.
func GetCluster(ctx context.Context, c *Client) (ClusterStatus, error) {
	if c.Session != nil {
		// A refresh can take longer than ClusterTimeout. If it fails, the request reports that.
		_, _ = c.Session.Token(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, ClusterTimeout)
	defer cancel()
	var status ClusterStatus
	if err := c.Get(ctx, "/api/cluster", &status.Raw); err != nil {
		return status, err
	}
	if err := json.Unmarshal(status.Raw, &status); err != nil {
		return status, fmt.Errorf("%s/api/cluster: unexpected response: %w", c.baseURL, err)
	}
	c.addMembers(status.Nodes)
	if status.Quorum == nil {
		status.Quorum = &broker.QuorumStatus{}
		status.Warnings = []Warning{{
			Code: WarnOldVersion, Text: "the node that responded runs an earlier version, which does not report the cluster's health", Means: "it is unknown whether messages are safe", Do: "use --url to contact another node",
		}}
	}
	return status, nil
}

// CheckAvailable returns an error if the cluster has no leader and cannot elect one, because it
// lacks a quorum or is still starting. It returns nil during an election, because a node holds
// requests until the election ends.
func (s *ClusterStatus) CheckAvailable() error {
	if s.Leader != "" {
		return nil
	}
	for _, w := range s.Warnings {
		switch w.Code {
		case broker.WarnNoQuorum:
			return &exit.Error{Code: exit.Failed, Err: &ResponseError{Name: "not_now", Reason: "no leader: " + w.Text + ". If the missing nodes are permanently lost, see \"triagemq recover --help\""}}
		case broker.WarnStarting, broker.WarnFenced, broker.WarnSuperseded, broker.WarnStandbyNoContact:
			return &exit.Error{Code: exit.Failed, Err: &ResponseError{Name: "not_now", Reason: "no leader: " + w.Text}}
		}
	}
	return nil
}

// CheckServesClients is like CheckAvailable, but also returns an error if every node that can be
// reached is in repair mode.
func (s *ClusterStatus) CheckServesClients() error {
	isInRepair := slices.ContainsFunc(s.Nodes, func(m Member) bool { return m.RepairMode })
	mayServe := slices.ContainsFunc(s.Nodes, func(m Member) bool { return !m.RepairMode && m.State != "unreachable" })
	if isInRepair && !mayServe {
		return &exit.Error{Code: exit.Failed, Err: &ResponseError{Name: "repair_mode", Reason: broker.ErrRepairMode.Error()}}
	}
	return s.CheckAvailable()
}

// NoSuchNodeError returns the refusal for a name that belongs to no member.
func (s *ClusterStatus) NoSuchNodeError(name string) error {
	return Refusal("no_such_node", "node %q does not exist; the members are %s", name, s.Names())
}

// Role returns a member's role: "leader", "voter", "standby", "spare", or "non-voter" for a node
// that is about to get a vote.
func (s *ClusterStatus) Role(m *Member) string {
	switch {
	case m.State == "leader":
		return "leader"
	case m.IsStandby():
		return "standby"
	case m.Role == broker.RoleSpare && s.Quorum.Voters >= s.VotersMax:
		return "spare"
	case m.Voter:
		return "voter"
	}
	return "non-voter"
}

// State returns a member's state. A standby never stands for election, so it is not a candidate.
func State(m *Member) string {
	if m.IsStandby() && m.State == "candidate" {
		return "no leader"
	}
	return m.State
}

// HasSites reports whether any member names a site.
func (s *ClusterStatus) HasSites() bool {
	return slices.ContainsFunc(s.Nodes, func(m Member) bool { return m.Site != "" && m.Site != replicated.DefaultSite })
}

// Find returns the members whose node name or server ID is name.
func (s *ClusterStatus) Find(name string) (found []Member) {
	for _, m := range s.Nodes {
		if m.ID == name || m.Server == name {
			found = append(found, m)
		}
	}
	return found
}

// Names returns the members' names as a comma-separated list, or "none".
func (s *ClusterStatus) Names() string {
	var names []string
	for _, m := range s.Nodes {
		names = append(names, m.ID)
	}
	return cmp.Or(strings.Join(names, ", "), "none")
}

// OtherURLs returns the URLs at which c may contact the reachable members, except for the member
// with the given server ID.
func (s *ClusterStatus) OtherURLs(c *Client, server string) (urls []string) {
	for _, m := range s.Nodes {
		if url := c.MemberURL(&m); m.Server != server && url != "" && m.State != "unreachable" {
			urls = append(urls, url)
		}
	}
	return urls
}

// HasServer reports whether a member has the given server ID.
func (s *ClusterStatus) HasServer(server string) bool {
	return slices.ContainsFunc(s.Nodes, func(m Member) bool { return m.Server == server })
}
