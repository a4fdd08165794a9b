package http

import (
	"slices"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
)

// An import saves one entry at a time, and operator policies come before policies. An operator
// policy that shortens queues would then drop messages before the file's policy could set
// reject-publish or a dead-letter exchange. Such an entry therefore waits until the bindings are
// in place. Until then, its queues keep the limits that they had.

// deferIfShortening puts off an entry of the section "parameters" if it is a valid operator policy
// that can make a queue drop its oldest messages. It reports whether it has done so.
func (in *importer) deferIfShortening(vhost string, item fields) bool {
	// A check has no messages to lose.
	if in.plan != nil || item["component"] != componentOperatorPolicy {
		return false
	}
	name, _ := item.shortString("name")
	value, _ := item.object("value")
	next, err := in.parsePolicy(vhost, name, true, value)
	if err != nil {
		return false // The caller reports the error.
	}
	// If the file has the policy twice, the later entry replaces the earlier one.
	in.deferredPolicies = slices.DeleteFunc(in.deferredPolicies, func(p deferredPolicy) bool {
		return p.vhost == vhost && p.name == name
	})
	var stored fsm.PolicyView
	in.view(func(s *fsm.State) { stored, _ = s.Policy(vhost, name, true) })
	if !shortensQueues(&stored, next) {
		return false
	}
	in.deferredPolicies = append(in.deferredPolicies, deferredPolicy{vhost, name, item})
	return true
}

// deferredPolicy is an entry of the section "parameters" that waits for saveDeferredPolicies.
type deferredPolicy struct {
	vhost, name string
	item        fields
}

// shortensQueues reports whether a policy gives some queue a length limit that it did not give
// before, without also making the queue reject publishes. stored is zero for a new policy.
func shortensQueues(stored *fsm.PolicyView, next *command.PutPolicy) bool {
	definition := decodedTable(next.Definition)
	overflow, _ := definition.Get("overflow")
	if overflow != nil && overflow != "drop-head" {
		return false
	}
	var before content.Table
	if stored.Pattern == next.Pattern {
		before = decodedTable(stored.Definition)
	}
	return lowersLimit(before, definition, "max-length") || lowersLimit(before, definition, "max-length-bytes")
}

func lowersLimit(before, after content.Table, key string) bool {
	oldValue, _ := before.Get(key)
	newValue, _ := after.Get(key)
	oldLimit, hadLimit := content.Integer(oldValue)
	newLimit, hasLimit := content.Integer(newValue)
	return hasLimit && (!hadLimit || newLimit < oldLimit)
}

func (in *importer) saveDeferredPolicies() error {
	for _, p := range in.deferredPolicies {
		err := in.handlers.parameters.saveComponentParameter(in.request, p.vhost, p.item)
		err = in.recordRefusal("parameter '"+p.name+"'"+in.vhostSuffix(p.item), err)
		if err != nil {
			return err
		}
	}
	return nil
}
