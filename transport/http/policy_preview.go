package http

import (
	"math"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// A preview says which other policies a policy would displace. It is a request of its own, because
// RabbitMQ's clients expect the response to a PUT to have no body.

var (
	previewPatternParam  = textParam("pattern", command.PatternBytesMax)
	previewApplyToParam  = textParam("apply-to", command.ShortStringBytesMax)
	previewPriorityParam = intParam("priority", 0, math.MinInt, math.MaxInt)
	previewKeyFromParam  = textParam("key-from", len("header:")+command.ShortStringBytesMax)
	previewOrderedParam  = boolParam("key-ordered")

	previewParams = []parameter{
		previewPatternParam, previewApplyToParam, previewPriorityParam, previewKeyFromParam, previewOrderedParam,
	}
)

func (h *policyHandlers) previewPolicy(r *request) (response, error) {
	return h.previewPolicyOf(r, false)
}

func (h *policyHandlers) previewOperatorPolicy(r *request) (response, error) {
	return h.previewPolicyOf(r, true)
}

func (h *policyHandlers) previewPolicyOf(r *request, operator bool) (response, error) {
	var scope fsm.PolicyScope
	r.view(func(s *fsm.State) { scope = s.PolicyScope(r.vhost(), operator) })
	c := &command.PutPolicy{
		Name: r.pathArgs["policy"], Pattern: previewPatternParam.get(r), ApplyTo: previewApplyToParam.get(r),
		Priority: int64(previewPriorityParam.get(r)),
	}
	p, err := scope.Preview(c.Name, c.Pattern, c.ApplyTo, c.Priority)
	if err != nil {
		return response{}, badRequest(err.Error())
	}
	cost, err := scope.KeyCost(c, previewKeyFromParam.get(r), previewOrderedParam.get(r))
	if err != nil {
		return response{}, badRequest(err.Error())
	}
	return ok(objectOf(schema.PolicyPreview{
		AppliesTo: policyCountsOf(p.Applies), Displaces: rivalsOf(p.Displaces), LosesTo: rivalsOf(p.LosesTo),
		Leaves: policyCountsOf(p.Leaves), KeyMemory: keyMemoryOf(cost, h.nodes.nodeDetails(r.ctx())),
	}))
}

// keyMemoryOf compares the cost of a policy's keys with the memory that the tightest node has
// left below its watermark. Every node builds the same indexes.
func keyMemoryOf(cost fsm.KeyCost, nodes []broker.NodeDetails) schema.KeyMemory {
	out := schema.KeyMemory{Estimate: "upper_bound", Queues: cost.Queues, Messages: int(cost.Messages), Bytes: cost.BytesMax}
	tightest, freeBytes := "", int64(math.MaxInt64)
	for _, n := range nodes {
		free := max(n.MemLimit-n.MemUsed, 0)
		if n.Running && n.MemUsed >= 0 && free < freeBytes {
			tightest, freeBytes = n.Name, free
		}
	}
	if tightest != "" {
		out.Node, out.FreeBytes, out.ExceedsFree = tightest, &freeBytes, new(cost.BytesMax > freeBytes)
	}
	return out
}

func policyCountsOf(c fsm.PolicyCounts) schema.PolicyCounts {
	return schema.PolicyCounts{Queues: c.Queues, Exchanges: c.Exchanges}
}

func rivalsOf(rivals []fsm.PolicyRival) []schema.PolicyRival {
	items := []schema.PolicyRival{}
	for _, rival := range rivals {
		items = append(items, schema.PolicyRival{Policy: policyOf(&rival.Policy), PolicyCounts: policyCountsOf(rival.PolicyCounts)})
	}
	return items
}
