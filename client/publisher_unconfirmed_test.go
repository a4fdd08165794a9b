package client

import (
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// unconfirmedModel is a simple reference implementation of unconfirmedSet: a list of all messages,
// each with its state.
type unconfirmedModel struct {
	list []*modelMessage
	last uint64 // last delivery tag on the current channel
}

type modelMessage struct {
	p       *publication
	tag     uint64 // 0 while the message is waiting to be sent
	gone    bool   // settled, or withdrawn before it was sent
	givenUp bool
}

// live returns the remaining messages for which pick is true, oldest first.
func (s *unconfirmedModel) live(pick func(m *modelMessage) bool) (list []*publication) {
	for _, m := range s.list {
		if !m.gone && pick(m) {
			list = append(list, m.p)
		}
	}
	return list
}

func (s *unconfirmedModel) settle(tag uint64, multiple bool) (list []*publication) {
	for _, m := range s.list {
		if m.gone || m.tag == 0 || m.tag != tag && (!multiple || m.tag > tag) || tag > s.last {
			continue
		}
		if m.gone = true; !m.givenUp {
			list = append(list, m.p)
		}
	}
	return list
}

// lost models channelLost: sent messages wait to be sent again, unless they were withdrawn.
func (s *unconfirmedModel) lost() {
	for _, m := range s.list {
		m.gone = m.gone || m.givenUp
		m.tag = 0
	}
	s.last = 0
}

func (s *unconfirmedModel) withdraw(m *modelMessage) bool {
	if m.gone || m.givenUp {
		return false
	}
	m.givenUp, m.gone = true, m.tag == 0
	return true
}

// TestUnconfirmedSet applies random operations to an unconfirmedSet and to the model, and compares
// the results.
func TestUnconfirmedSet(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		f, s := unconfirmedSet{firstTag: 1}, unconfirmedModel{}
		t.Repeat(map[string]func(*rapid.T){
			"take": func(t *rapid.T) {
				p := &publication{message: outgoing{Body: make([]byte, rapid.IntRange(0, 9).Draw(t, "size"))}}
				f.add(p)
				s.list = append(s.list, &modelMessage{p: p})
			},
			"next": func(t *rapid.T) {
				waiting := s.live(func(m *modelMessage) bool { return m.tag == 0 })
				p := f.next()
				if len(waiting) == 0 {
					if p != nil {
						t.Fatal("next returned a message, but none is waiting")
					}
					return
				}
				if p != waiting[0] {
					t.Fatal("next() did not return the oldest waiting message")
				}
				s.last++
				s.list[slices.IndexFunc(s.list, func(m *modelMessage) bool { return m.p == p })].tag = s.last
			},
			"settle": func(t *rapid.T) {
				tag, multiple := rapid.Uint64Range(0, s.last+2).Draw(t, "tag"), rapid.Bool().Draw(t, "multiple")
				if got, want := f.settle(tag, multiple), s.settle(tag, multiple); !slices.Equal(got, want) {
					t.Fatalf("settle() returned %d messages, want the model's %d in the same order", len(got), len(want))
				}
			},
			"lost": func(*rapid.T) { f.channelLost(); s.lost() },
			"withdraw": func(t *rapid.T) {
				if len(s.list) == 0 {
					t.Skip("no message has been added yet")
				}
				m := rapid.SampledFrom(s.list).Draw(t, "message")
				if got, want := f.withdraw(m.p), s.withdraw(m); got != want {
					t.Fatalf("withdraw() = %v, want %v", got, want)
				}
			},
			"": func(t *rapid.T) {
				all, bytes := s.live(func(*modelMessage) bool { return true }), 0
				for _, p := range all {
					bytes += p.size()
				}
				if f.count != len(all) || f.bytes != bytes {
					t.Fatalf("the set counts %d messages and %d bytes, want %d and %d", f.count, f.bytes, len(all), bytes)
				}
				if sent := s.live(func(m *modelMessage) bool { return m.tag > 0 }); !slices.Equal(f.unsettled(), sent) {
					t.Fatalf("unsettled() returned %d messages, want the model's %d in the same order", len(f.unsettled()), len(sent))
				}
			},
		})
	})
}
