package broker

import (
	"maps"
	"testing"
	"time"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
)

// TestTallies checks that any node reports the empty gets and the traffic of all nodes, that closed
// connections keep counting, and that deleted queues are forgotten.
func TestTallies(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *memCluster) {
		asked := c.nodes[0].node
		nodes := []string{c.nodes[0].id, c.nodes[1].id, c.nodes[2].id}
		var sessions []*Session
		for _, m := range c.nodes[1:] {
			traffic := new(Traffic)
			traffic.ReceivedBytes.Add(100)
			traffic.SentBytes.Add(10)
			s, err := m.node.OpenSession(t.Context(), SessionSpec{VHost: "/", User: "guest", Traffic: traffic}, &recorder{})
			must(t, err)
			must(t, s.Submit(t.Context(), (&command.DeclareQueue{Ref: ref(s), Name: "q", Durable: true}).Append((&command.OpenChannel{Ref: ref(s)}).Append(nil))))
			findsEmpty(t, s, &command.Get{Ref: ref(s), Queue: "q"})
			sessions = append(sessions, s)
		}
		sessions[0].Close(t.Context())
		var queue, vhost uint64
		c.nodes[1].node.View(func(s *fsm.State) { queue, vhost = s.QueueSerial("/", "q"), s.VHostSerial("/") })

		time.Sleep(ratesInterval + time.Millisecond)
		got := asked.Tallies(t.Context(), nodes)
		if got[queue].GetsEmpty.Total != 2 || got[vhost].GetsEmpty.Total != 2 || got[vhost].ReceivedBytes.Total != 200 || got[vhost].SentBytes.Total != 20 {
			t.Errorf("tallies are %+v for the queue and %+v for the virtual host; want 2 empty gets each, 200 bytes received and 20 sent", got[queue], got[vhost])
		}
		time.Sleep(ratesInterval / 2)
		findsEmpty(t, sessions[1], &command.Get{Ref: ref(sessions[1]), Queue: "q"})
		time.Sleep(ratesInterval)
		if got, want := asked.Tallies(t.Context(), nodes)[queue].GetsEmpty, (Rated{3, 1 / ratesInterval.Seconds()}); got != want {
			t.Errorf("GetsEmpty = %+v, want %+v", got, want)
		}

		must(t, sessions[1].Submit(t.Context(), (&command.DeleteQueue{Ref: ref(sessions[1]), Name: "q"}).Append(nil)))
		time.Sleep(2 * ratesInterval)
		if got := asked.Tallies(t.Context(), nodes); len(got) != 1 {
			t.Errorf("Tallies() after the queue was deleted = %+v, want only the virtual host's entry", got)
		}
	})
}

func TestTalliesKeepStreamReadsInEncoding(t *testing.T) {
	want := Tallies{7: {GetsEmpty: Rated{1, 0.5}, StreamDelivered: Rated{30, 2}, StreamAcked: Rated{20, 1}}, 8: {SentBytes: Rated{Total: 9}}}
	if got, err := decodeTallies(want.encode()); err != nil || !maps.Equal(got, want) {
		t.Errorf("the decoded tallies are %v (%v), want %v", got, err, want)
	}
}
