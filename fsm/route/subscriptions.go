package route

import "github.com/triagemq/triagemq/fsm/content"

// subscriptions holds the bindings of an SNS topic, and matches none of them. Only the SNS front
// end can evaluate their filter policies, so it names the destinations of each message itself.
type subscriptions struct{ bindings }

func (m *subscriptions) Bind(key string, args content.Table, dest Dest) bool {
	return m.add(newBinding(key, args, dest))
}

func (m *subscriptions) Unbind(key string, args content.Table, dest Dest) bool {
	return m.remove(newBinding(key, args, dest))
}

func (m *subscriptions) Match(_ string, _ func() content.Table, out []Dest) ([]Dest, int) {
	return out[:0], 0
}
