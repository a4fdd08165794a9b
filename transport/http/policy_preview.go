package http

import (
	"math"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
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
	return ok(object{
		{"applies_to", policyCountFields(p.Applies)},
		{"displaces", rivalObjects(p.Displaces)},
		{"loses_to", rivalObjects(p.LosesTo)},
		{"leaves", policyCountFields(p.Leaves)},
		{"key_memory", keyMemoryFields(cost, h.nodes.nodeDetails(r.ctx()))},
	})
}

// keyMemoryFields compares the cost of a policy's keys with the memory that the tightest node has
// left below its watermark. Every node builds the same indexes.
func keyMemoryFields(cost fsm.KeyCost, nodes []broker.NodeDetails) object {
	fields := object{
		{"estimate", "upper_bound"}, {"queues", cost.Queues}, {"messages", cost.Messages}, {"bytes", cost.BytesMax},
	}
	tightest, freeBytes := "", int64(math.MaxInt64)
	for _, n := range nodes {
		free := max(n.MemLimit-n.MemUsed, 0)
		if n.Running && n.MemUsed >= 0 && free < freeBytes {
			tightest, freeBytes = n.Name, free
		}
	}
	if tightest == "" {
		return fields
	}
	return append(fields, object{
		{"node", tightest}, {"free_bytes", freeBytes}, {"exceeds_free", cost.BytesMax > freeBytes},
	}...)
}

func policyCountFields(c fsm.PolicyCounts) object {
	return object{{"queues", c.Queues}, {"exchanges", c.Exchanges}}
}

func rivalObjects(rivals []fsm.PolicyRival) []object {
	items := []object{}
	for _, rival := range rivals {
		items = append(items, append(policyObject(&rival.Policy), policyCountFields(rival.PolicyCounts)...))
	}
	return items
}
