package fsm

import (
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
)

// These methods add keys and delivery limits to a history. They combine with every emphasis, and
// are drawn at every feature level, because the levels below 4 must ignore or refuse them alike on
// all replicas. In a history without usesKeys they draw nothing.

// withScheduling adds valid settings for keys and limits to a table, with the given prefix.
func (g *entryGenerator) withScheduling(t content.Table, prefix string) content.Table {
	if !g.usesKeys || g.chance("no scheduling", 20) {
		return t
	}
	add := func(name string, percent int, values ...any) bool {
		added := g.chance(name, percent)
		if added {
			t = t.With(prefix+name, oneOf(g, values))
		}
		return added
	}
	add("concurrency", 20, int32(1), int32(2), int32(4))
	if add("rate", 20, "1/s", "3/1s", "100/1s") {
		add("burst", 50, int32(2), int32(5))
	}
	// A policy may rely on the queue's own key-from.
	if !add("key-from", 80, "header:k", "header:k", "header:k", "header:h", "routing-key") && prefix != "" {
		return t
	}
	add("key-ordered", 30, true)
	add("key-concurrency", 30, int32(1), int32(2))
	if add("key-rate", 35, "1/s", "2/1s", "50/1s", "1/1m") {
		add("key-burst", 50, int32(2), int32(3))
	}
	if add("key-max-length", 35, int32(1), int32(2)) {
		add("overflow", 50, "reject-publish", "reject-publish-dlx")
	}
	add("key-rules", 35, g.keyRules())
	return t
}

func (g *entryGenerator) keyRules() content.Table {
	var rules content.Table
	for range g.n("rules", 1, 3) {
		rules = rules.With(oneOf(g, []string{"a", "b", "7"}), oneOf(g, []content.Table{
			table("weight", int32(3)), table("concurrency", int32(0)), table("concurrency", int32(2)), table("rate", "1/s", "burst", int32(2)),
		}))
	}
	return rules
}

// addKey gives most messages a key, and some a weight.
func (g *entryGenerator) addKey(p *content.Properties) {
	if !g.usesKeys || g.chance("no key", 15) {
		return
	}
	p.Has |= content.HasHeaders
	p.Headers = p.Headers.With("k", oneOf(g, []any{"a", "a", "a", "b", "b", "c", "7", int32(7), true}))
	if g.flag("weight") {
		p.Headers = p.Headers.With(headerKeyWeight, oneOf(g, []any{int32(2), "5", int64(5000), int32(-1)}))
	}
}

// keyProperties returns encoded properties that have at most a key and a weight.
func (g *entryGenerator) keyProperties() []byte {
	var p content.Properties
	g.addKey(&p)
	return p.Append(nil)
}

// schedulingPolicy sets or removes a policy that changes the keys and limits of existing queues.
func (g *entryGenerator) schedulingPolicy() command.Command {
	ref, operator := command.Ref{Incarnation: 1}, g.flag("operator")
	if g.chance("remove", 20) {
		return &command.DeletePolicy{Ref: ref, VHost: "/", Name: "keys", Operator: operator}
	}
	return &command.PutPolicy{
		Ref: ref, VHost: "/", Name: "keys", Operator: operator, Pattern: oneOf(g, []string{"", "^a"}), ApplyTo: "queues", Priority: 2,
		Definition: g.withScheduling(nil, "").Append(nil),
	}
}
