package loss

import "github.com/triagemq/triagemq/fsm"

// namesMax is the number of missing names that a series counts at a time.
const namesMax = 4

// NameCount counts the losses for a name that did not exist. Messages is a lower bound.
type NameCount struct {
	Name     string
	Messages int64
}

// MissingName returns the queue, topic or exchange that did not exist at the last loss. ok is false
// if the series has another cause.
func (s *Series) MissingName() (name string, ok bool) {
	switch s.Cause {
	case fsm.LossNoQueue, fsm.LossNoTopic:
		return s.RoutingKey, true
	case fsm.LossNoExchange:
		return s.Exchange, true
	}
	return "", false
}

// nameCounts counts the losses of a few names, the latest first. A new name replaces the oldest of
// those with the fewest losses, so that no number of rare names can push out a frequent one.
type nameCounts [namesMax]NameCount

// add counts losses, and returns the new count of their name.
func (counts *nameCounts) add(name string, messages int64) NameCount {
	replaced := 0
	for i, n := range counts {
		if n.Name == name {
			replaced, messages = i, messages+n.Messages
			break
		}
		if n.Messages <= counts[replaced].Messages {
			replaced = i
		}
	}
	copy(counts[1:], counts[:replaced])
	counts[0] = NameCount{name, messages}
	return counts[0]
}

// keepLarger replaces n if the other one has more losses.
func (n *NameCount) keepLarger(other NameCount) {
	if other.Messages > n.Messages {
		*n = other
	}
}
