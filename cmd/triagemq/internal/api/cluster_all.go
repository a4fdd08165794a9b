package api

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"

	"github.com/triagemq/triagemq/broker"
)

// nodeResponse is the result of GetCluster on one of the nodes that were not selected.
type nodeResponse struct {
	url     string
	cluster ClusterStatus
	err     error
}

// GetClusterFromAll fetches the status of the cluster from all of the client's URLs in parallel. It
// returns the status from the selected node, with added warnings based on the other responses.
//
// One node's view is not enough. It can report a healthy cluster while another node that clients
// connect to no longer belongs to that cluster.
func GetClusterFromAll(ctx context.Context, c *Client) (ClusterStatus, error) {
	if err := c.selectNode(ctx); err != nil {
		return ClusterStatus{}, err
	}
	others := slices.DeleteFunc(slices.Clone(c.URLs), func(url string) bool { return url == c.baseURL })
	responses := make([]nodeResponse, len(others))
	var wg sync.WaitGroup
	for i, url := range others {
		other := c.WithURLs([]string{url})
		wg.Go(func() {
			answer, err := GetCluster(ctx, other)
			responses[i] = nodeResponse{url, answer, err}
		})
	}
	status, err := GetCluster(ctx, c)
	wg.Wait()
	if err != nil {
		return status, err
	}
	return status, status.mergeWarnings(responses)
}

// mergeWarnings adds the warnings for the responses to Warnings and to Raw, without duplicates.
func (s *ClusterStatus) mergeWarnings(responses []nodeResponse) error {
	before := len(s.Warnings)
	for _, r := range responses {
		for _, w := range s.warningsFor(r) {
			if !slices.ContainsFunc(s.Warnings, func(x Warning) bool { return x.Code == w.Code && x.Node == w.Node }) {
				s.Warnings = append(s.Warnings, w)
			}
		}
	}
	if len(s.Warnings) == before {
		return nil
	}
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(s.Raw, &fields); err != nil {
		return err
	}
	warnings, err := json.Marshal(s.Warnings)
	if err != nil {
		return err
	}
	fields["warnings"] = warnings
	s.Raw, err = json.Marshal(fields)
	return err
}

// warningsFor returns the warnings that follow from another node's response.
func (s *ClusterStatus) warningsFor(r nodeResponse) []Warning {
	switch {
	case r.err != nil && s.isUnreachable(r.url):
		return nil // the selected node has already warned about it
	case r.err != nil:
		return []Warning{{
			Code: WarnNoAnswer, Node: r.url, Text: fmt.Sprintf("%s did not report its status: %v", r.url, r.err),
			Means: "this node may not be serving its clients, but the cluster has all messages", Do: "check that the node is running and that its management port is reachable from this machine",
		}}
	case r.cluster.Successor() != nil:
		return slices.DeleteFunc(r.cluster.Warnings, func(w Warning) bool { return w.Code != broker.WarnSuperseded })
	case len(s.Nodes) > 0 && len(r.cluster.Nodes) > 0 && !slices.ContainsFunc(r.cluster.Nodes, func(m Member) bool { return s.HasServer(m.Server) }):
		return []Warning{{
			Code: "other_cluster", Node: r.url, Text: fmt.Sprintf("%s (node %s) belongs to a different cluster than node %s", r.url, r.cluster.Asked, s.Asked),
			Means: "its clients see different queues and messages", Do: "check the address. If the node has lost its disk, stop it, move its data directory aside, and start it with --join",
		}}
	}
	return r.cluster.Warnings
}

// isUnreachable reports whether url belongs to a member that the selected node cannot reach either.
func (s *ClusterStatus) isUnreachable(url string) bool {
	return slices.ContainsFunc(s.Nodes, func(m Member) bool {
		return m.State == "unreachable" && (url == "http://"+m.HTTP || url == "https://"+m.HTTPS)
	})
}
