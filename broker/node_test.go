package broker

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/testing/faketime"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// recorder is a Handler that records its calls.
type recorder struct {
	mu      sync.Mutex
	effects []fsm.Effect
	flushes int
	ended   string
	blocked []string
}

func (r *recorder) Effect(e *fsm.Effect) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.effects = append(r.effects, *e)
}

func (r *recorder) Flush() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.flushes++
}

func (r *recorder) End(code fsm.Code, text string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ended != "" || code != fsm.Forced {
		panic("End was called twice, or with a code other than Forced")
	}
	r.ended = text
}

func (r *recorder) Blocked(reason string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.blocked = append(r.blocked, reason)
}

func (r *recorder) blockedReasons() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.blocked)
}

func (r *recorder) endText() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.ended
}

// count returns the number of recorded effects of a kind. If encoded is not 0, it counts only the
// effects of that kind of command.
func (r *recorder) count(kind fsm.EffectKind, encoded command.Kind) (n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range r.effects {
		if e.Kind == kind && (encoded == 0 || e.Command == encoded) {
			n++
		}
	}
	return n
}

// inCluster runs f in fake time with a cluster whose log advances automatically and whose first
// node is the leader.
func inCluster(t *testing.T, nodes int, f func(t *testing.T, c *memCluster)) {
	inClusterOf(t, nodes, memConfig, f)
}

// inClusterOf is like inCluster, but takes each node's configuration from cfg.
func inClusterOf(t *testing.T, nodes int, cfg func(int) Config, f func(t *testing.T, c *memCluster)) {
	faketime.Test(t, func(t *testing.T) {
		c := newMemCluster(t, nodes, cfg)
		defer c.close()
		defer c.runInBackground()()
		synctest.Wait()
		c.step.Lock()
		c.elect(0, 0)
		c.step.Unlock()
		time.Sleep(5 * time.Second)
		f(t, c)
	})
}

// openSession opens a session with channel 1, and returns it with the recorder of its effects.
func openSession(t *testing.T, n *Node) (*Session, *recorder) {
	t.Helper()
	d := &recorder{}
	s, err := n.OpenSession(t.Context(), SessionSpec{VHost: "/", User: "guest", Name: "test"}, d)
	must(t, err)
	must(t, s.Submit(t.Context(), (&command.OpenChannel{Ref: ref(s)}).Append(nil)))
	return s, d
}

// ref returns the reference to the channel that openSession opened.
func ref(s *Session) command.Ref { return command.Ref{Conn: s.Conn(), Channel: 1, Incarnation: 1} }

// publish submits a message for the queue "q". confirm is its confirm number, or 0 for no confirm.
func publish(t *testing.T, s *Session, confirm uint64) {
	t.Helper()
	p := command.Publish{Ref: ref(s), RoutingKey: []byte("q"), Properties: []byte{0, 0}, Confirm: confirm, Body: []byte("hello")}
	must(t, s.Submit(t.Context(), p.Append(nil)))
}

func (c *memCluster) logLen() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.log)
}

// loseLeader deposes the leader of a cluster whose log advances automatically.
func (c *memCluster) loseLeader() {
	c.step.Lock()
	defer c.step.Unlock()
	c.depose(0)
}

// electAfter makes the first node the leader after a delay.
func (c *memCluster) electAfter(delay time.Duration) {
	time.AfterFunc(delay, func() {
		c.step.Lock()
		defer c.step.Unlock()
		c.elect(0, 0)
	})
}

// TestNodeAnswersBeforeItRuns covers the time in which a node loads its data. Its management port
// is already open then.
func TestNodeAnswersBeforeItRuns(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		n, err := New(memConfig(0))
		must(t, err)
		defer n.Close()
		ctx := t.Context()
		errorOf := func(_ any, err error) error { return err }
		for name, err := range map[string]error{
			"PlanPromotion":    errorOf(n.PlanPromotion(ctx, false)),
			"Promote":          errorOf(n.Promote(ctx, true)),
			"SetFence":         errorOf(n.SetFence(ctx, true)),
			"Rejoin":           errorOf(n.Rejoin(ctx)),
			"AbandonAndRejoin": errorOf(n.AbandonAndRejoin(ctx)),
			"SetLayout":        n.SetLayout(ctx, replicated.Layout{}),
			"Ready":            n.Ready(),
		} {
			if !errors.Is(err, ErrStarting) {
				t.Errorf("%s() = %v, want ErrStarting", name, err)
			}
		}
		if problems := n.StandbyStatus(ctx).Problems; len(problems) != 1 || problems[0].Code != WarnStarting {
			t.Errorf("the problems are %+v, want only that the node is starting", problems)
		}
		if all := n.Details(ctx); len(all) != 1 || all[0].Name != "n1" {
			t.Errorf("Details() = %+v, want only this node", all)
		}
		_, answered := n.Receivers(ctx, threeNodes, 1)
		for fact, holds := range map[string]bool{
			"knows no lags":              len(n.Lags()) == 0,
			"has heard no leader":        n.LeaderContact().IsZero(),
			"uses its own clock":         n.ClusterTime().Equal(time.Now()),
			"has the time of its state":  n.ClusterMillis() == 0,
			"lists no Kafka brokers":     len(n.KafkaNodes(ctx)) == 0,
			"asks no node for receivers": len(answered) == 0,
			"asks no node for segments":  len(segmentPeers{&n.attachment}.Nodes()) == 0,
		} {
			if !holds {
				t.Errorf("want a node that %s", fact)
			}
		}
	})
}

func TestNodeIsNotReadyDuringAnElection(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, c *memCluster) {
		c.loseLeader()
		if err := c.nodes[0].node.Ready(); !errors.Is(err, errNoLeader) {
			t.Errorf("Ready() = %v, want errNoLeader", err)
		}
	})
}

func TestOperate(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *memCluster) {
		n := c.nodes[1].node
		create := func(ref command.Ref) command.Command { return &command.PutVHost{Ref: ref, Name: "v"} }
		if _, err := n.Operate(t.Context(), create); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if got := c.nodes[2].node.Counts().VHosts; got != 2 {
			t.Errorf("another node counts %d virtual hosts, want 2", got)
		}
		missing := func(ref command.Ref) command.Command { return &command.DeleteVHost{Ref: ref, Name: "missing"} }
		var refusal *Refusal
		if _, err := n.Operate(t.Context(), missing); !errors.As(err, &refusal) || refusal.Code != fsm.NotFound {
			t.Errorf("Operate(delete a missing virtual host) = %v, want a NotFound refusal", err)
		}
		c.step.Lock()
		c.depose(0)
		c.step.Unlock()
		done := make(chan error)
		go func() {
			_, err := n.Operate(t.Context(), missing)
			done <- err
		}()
		if err := <-done; !errors.Is(err, ErrOutcomeUnknown) {
			t.Errorf("Operate() without a leader = %v, want ErrOutcomeUnknown", err)
		}
	})
}

// TestIdle checks that an idle cluster writes no entries and disconnects no clients.
func TestIdle(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *memCluster) {
		_, d := openSession(t, c.nodes[1].node)
		time.Sleep(10 * time.Second)
		before := c.logLen()
		time.Sleep(20 * time.Minute)
		if after := c.logLen(); after != before {
			t.Errorf("an idle cluster wrote %d log entries in 20 minutes, want 0", after-before)
		}
		if d.endText() != "" {
			t.Errorf("the client was disconnected: %s", d.endText())
		}
	})
}

// origins returns the nodes that n's state has registered as sources of commands.
func origins(n *Node) (out []fsm.OriginInfo) {
	n.View(func(s *fsm.State) { out = s.Origins() })
	return out
}

func TestConfigValidate(t *testing.T) {
	cfg := Default()
	must(t, cfg.Validate())
	err := (&Config{}).Validate()
	if err == nil || strings.Count(err.Error(), "\n") < 5 {
		t.Errorf("Validate() of an empty Config = %v, want at least 6 errors", err)
	}
}
