package http

import (
	"bytes"
	"cmp"
	"maps"
	nethttp "net/http"
	"slices"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
)

// An import saves one policy at a time, and a mix of old and new policies can drop messages that
// both the old and the new ones would keep. No order avoids that: a limit may arrive before the
// policy that sets reject-publish, that exempts a queue, or whose dead-letter exchange is declared
// later. So the import first gives every policy that it changes an interim version, which drops
// nothing and matches all that the old or the new version matches. The real versions follow the
// bindings. In between, the policy that wins for a queue is its old one, an interim one or its new
// one.

// policyID identifies a policy or an operator policy.
type policyID struct {
	vhost, name string
	operator    bool
}

// policyChange is a valid entry that differs from the stored policy.
type policyChange struct {
	next *command.PutPolicy
	old  *fsm.PolicyView // nil for a new policy
}

// liftLimits runs before an import changes any policy.
func (in *importer) liftLimits() error {
	if in.plan != nil {
		return nil // A check has no messages, and must see the settings as they were.
	}
	if err := in.addOverridesEarly(); err != nil {
		return err
	}
	changes := in.policyChanges()
	in.interimPolicies = map[policyID]*command.PutPolicy{}
	for _, vhost := range slices.Sorted(maps.Keys(changes)) {
		if err := in.saveInterimPolicies(vhost, changes[vhost]); err != nil {
			return err
		}
	}
	return nil
}

// policyChanges returns the changes to policies of both kinds by virtual host. If the file has a
// policy twice, the last valid entry counts.
func (in *importer) policyChanges() map[string][]policyChange {
	latest := map[policyID]*command.PutPolicy{}
	for _, key := range []string{"parameters", "policies"} {
		for item := range in.doc.entries(key) {
			if p := in.validPolicy(item, key == "parameters"); p != nil {
				latest[idOfPolicy(p)] = p
			}
		}
	}
	changes := map[string][]policyChange{}
	for _, p := range slices.SortedFunc(maps.Values(latest), comparePolicies) {
		c := policyChange{next: p}
		in.view(func(s *fsm.State) {
			if old, exists := s.Policy(p.VHost, p.Name, p.Operator); exists {
				c.old = &old
			}
		})
		if !c.keepsPolicy() {
			changes[p.VHost] = append(changes[p.VHost], c)
		}
	}
	return changes
}

// validPolicy returns the policy of an entry, or nil if the entry is no policy or would be refused.
// An operator policy is an entry of the section "parameters".
func (in *importer) validPolicy(item fields, operator bool) *command.PutPolicy {
	vhost, vhostErr := in.vhostOf(item)
	name, nameErr := item.shortString("name")
	if vhostErr != nil || nameErr != nil || operator && item["component"] != componentOperatorPolicy {
		return nil
	}
	if operator {
		item, _ = item.object("value") // Without a value, parsePolicy fails.
	}
	p, err := in.parsePolicy(vhost, name, operator, item)
	if err != nil {
		return nil
	}
	if _, refusal := in.jobRecordLoss(vhost, []command.Command{p}); refusal != nil {
		return nil
	}
	return p
}

func idOfPolicy(p *command.PutPolicy) policyID { return policyID{p.VHost, p.Name, p.Operator} }

// comparePolicies puts the policies that outrank others first.
func comparePolicies(a, b *command.PutPolicy) int {
	return cmp.Or(cmp.Compare(b.Priority, a.Priority), cmp.Compare(a.Name, b.Name))
}

func (c *policyChange) keepsPolicy() bool {
	return c.old != nil && c.old.Pattern == c.next.Pattern && c.old.Priority == c.next.Priority &&
		c.old.ApplyTo == cmp.Or(c.next.ApplyTo, "all") && bytes.Equal(c.old.Definition, c.next.Definition)
}

// saveInterimPolicies does nothing unless the virtual host has queues, and policies with limits.
func (in *importer) saveInterimPolicies(vhost string, changes []policyChange) error {
	var stored []fsm.PolicyView
	var counts fsm.VHostCounts
	in.view(func(s *fsm.State) {
		stored = append(s.Policies(vhost, false), s.Policies(vhost, true)...)
		counts, _ = s.VHostCounts(vhost)
	})
	var settings content.Table // of all old and new policies
	for _, p := range stored {
		settings = append(settings, decodedTable(p.Definition)...)
	}
	for _, c := range changes {
		settings = append(settings, decodedTable(c.next.Definition)...)
	}
	if counts.Queues == 0 || !slices.ContainsFunc(settings, isLimit) {
		return nil
	}
	mustReject := slices.ContainsFunc(settings, isRejection)
	for _, c := range changes {
		in.limitsLifted = true
		err := in.submitPolicy(c.interim(mustReject))
		if err == nil {
			in.interimPolicies[idOfPolicy(c.next)] = c.next
		} else if toAPIError(err).status >= nethttp.StatusInternalServerError {
			return err
		}
	}
	return nil
}

func isLimit(f content.Field) bool { return f.Name == "max-age" || slices.Contains(lengthKeys, f.Name) }

func isRejection(f content.Field) bool { return f.Name == "overflow" && f.Value != "drop-head" }

// liftedAge is a retention that no stream reaches.
const liftedAge = "100Y"

// interim returns the new policy without its limits, for all objects of both versions. mustReject
// is set if a queue may be above a limit that it has from elsewhere.
func (c *policyChange) interim(mustReject bool) *command.PutPolicy {
	p := *c.next
	definition := decodedTable(p.Definition)
	// The limits get high values, because a topic without any would fall back to its own.
	for i, f := range definition {
		switch f.Name {
		case "max-length", "max-length-bytes":
			definition[i].Value, _ = liftedLimit.Int64()
		case "max-age":
			definition[i].Value = liftedAge
		}
	}
	// A policy with the key "overflow" would no longer apply to streams.
	keepsStreams := c.old != nil && suitsStreams(c.old.Definition) && suitsStreams(p.Definition)
	if mustReject && !keepsStreams && !slices.ContainsFunc(definition, isRejection) {
		definition = definition.With("overflow", "reject-publish")
	}
	p.Definition = definition.Append(nil)
	if c.old == nil {
		return &p
	}
	p.Priority = max(p.Priority, c.old.Priority)
	if c.old.Pattern != p.Pattern {
		p.Pattern = "(?:" + c.old.Pattern + ")|(?:" + p.Pattern + ")"
	}
	if len(p.Pattern) > command.PatternBytesMax {
		p.Pattern = c.next.Pattern
	}
	if c.old.ApplyTo != p.ApplyTo {
		p.ApplyTo = "all"
	}
	return &p
}

func suitsStreams(definition []byte) bool {
	return !slices.ContainsFunc(decodedTable(definition), func(f content.Field) bool { return !fsm.IsStreamPolicyKey(f.Name) })
}

// hasInterimPolicy reports whether an entry must wait for saveDeferredPolicies.
func (in *importer) hasInterimPolicy(item fields, operator bool) bool {
	if len(in.interimPolicies) == 0 {
		return false
	}
	p := in.validPolicy(item, operator)
	return p != nil && in.interimPolicies[idOfPolicy(p)] != nil
}

// saveDeferredPolicies replaces the interim policies with the real ones.
func (in *importer) saveDeferredPolicies() error {
	for _, p := range slices.SortedFunc(maps.Values(in.interimPolicies), comparePolicies) {
		name := "policy '" + p.Name + "' in vhost '" + p.VHost + "'"
		if err := in.recordRefusal(name, in.submitPolicy(p)); err != nil {
			return err
		}
	}
	return nil
}

// noteLimitsRestored runs after the last section that restores limits.
func (in *importer) noteLimitsRestored() error {
	in.limitsLifted = false
	return nil
}

// textLimitsLifted ends the error of an import that stopped between liftLimits and
// noteLimitsRestored.
const textLimitsLifted = "the import has lifted the length limits of some queues, " +
	"and they stay lifted until the import is repeated"
