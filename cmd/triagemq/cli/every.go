package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
)

// A cluster is healthy by the word of one of its nodes, while another that clients reach is none of its nodes any more. So status asks all that it was given.

// opinion is what one of the nodes that were not chosen answered.
type opinion struct {
	url    string
	answer clusterAnswer
	err    error
}

// askEvery is the answer of the chosen node with the warnings that the others that were named give cause for.
func askEvery(ctx context.Context, c *Client) (clusterAnswer, error) {
	if err := c.choose(ctx); err != nil {
		return clusterAnswer{}, err
	}
	others := slices.DeleteFunc(slices.Clone(c.urls), func(url string) bool { return url == c.chosen })
	opinions := make([]opinion, len(others))
	var asked sync.WaitGroup
	for i, url := range others {
		asked.Go(func() {
			answer, err := askCluster(ctx, c.elsewhere([]string{url}))
			opinions[i] = opinion{url, answer, err}
		})
	}
	a, err := askCluster(ctx, c)
	asked.Wait()
	if err != nil {
		return a, err
	}
	return a, a.hear(opinions)
}

// hear adds warnings to an answer.
func (a *clusterAnswer) hear(opinions []opinion) error {
	before := len(a.Warnings)
	for _, o := range opinions {
		for _, w := range a.objections(o) {
			if !slices.ContainsFunc(a.Warnings, func(x warning) bool { return x.Code == w.Code && x.Node == w.Node }) {
				a.Warnings = append(a.Warnings, w)
			}
		}
	}
	if len(a.Warnings) == before {
		return nil
	}
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(a.raw, &fields); err != nil {
		return err
	}
	warnings, err := json.Marshal(a.Warnings)
	if err != nil {
		return err
	}
	fields["warnings"] = warnings
	a.raw, err = json.Marshal(fields)
	return err
}

// objections are the warnings that follow from one answer.
func (a *clusterAnswer) objections(o opinion) []warning {
	switch {
	case o.err != nil && a.isUnreachable(o.url):
		return nil // said already
	case o.err != nil:
		return []warning{{
			Code: "no_answer", Node: o.url, Text: fmt.Sprintf("%s does not answer: %v", o.url, o.err),
			Means: "clients of this node may not be served; the cluster has all messages", Do: "look whether its process runs and its HTTP port is open to this machine",
		}}
	case len(a.Nodes) > 0 && len(o.answer.Nodes) > 0 && !slices.ContainsFunc(o.answer.Nodes, func(m memberAnswer) bool { return a.has(m.Server) }):
		return []warning{{
			Code: "other_cluster", Node: o.url, Text: fmt.Sprintf("%s (%s) is not in the cluster of %s", o.url, o.answer.Asked, a.Asked),
			Means: "clients that it serves see other queues and messages", Do: "check the address; where the node has lost its disk, stop it, move its data folder away and start it with --join",
		}}
	}
	return o.answer.Warnings
}

// isUnreachable tells whether a door is that of a member which does not answer the chosen node either.
func (a *clusterAnswer) isUnreachable(url string) bool {
	return slices.ContainsFunc(a.Nodes, func(m memberAnswer) bool { return m.State == "unreachable" && "http://"+m.HTTP == url })
}
