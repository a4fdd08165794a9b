package cli

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/fsm"
)

// warnOfStreamPolicy warns of a policy for streams that has a key which only queues support. As in
// RabbitMQ, the cluster accepts such a policy, but applies none of its keys.
func (in *Invocation) warnOfStreamPolicy(p policyBody) {
	var definition map[string]json.RawMessage
	if json.Unmarshal(p.Definition, &definition) != nil || p.ApplyTo != "streams" && definition["max-age"] == nil {
		return
	}
	if keys := slices.DeleteFunc(slices.Sorted(maps.Keys(definition)), fsm.IsStreamPolicyKey); len(keys) > 0 {
		in.warn("the policy has no effect on streams, because they do not support " + strings.Join(keys, " or "))
	}
}
