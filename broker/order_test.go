package broker

import (
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/triagemq/triagemq/fsm/command"
)

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return c == nil
	}
}

// TestBarrier checks that a barrier never opens before the commands submitted ahead of it have been
// applied, and that it opens even though other lanes stay full.
func TestBarrier(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p := openPipeline(Default())
		p.attach(deadStream{})
		type waiter struct {
			done      <-chan struct{}
			submitted [3]int
		}
		var (
			lanes     [3]lane
			submitted [3]int
			cutBy     = [][3]int{{}} // bytes of each lane in the batches up to a number
			waiters   []waiter
		)
		submit := func(i, bodyBytes int) {
			one := publishOf("", uint32(i+1), bodyBytes)
			if ok, _, _ := p.offer(&lanes[i], one); ok {
				submitted[i] += len(one)
			}
		}
		cut := func(*rapid.T) {
			if _, b, _ := p.take(deadStream{}); b != nil {
				p.sent(b)
				cutBy = append(cutBy, [3]int{submitted[0] - lanes[0].waiting(), submitted[1] - lanes[1].waiting(), submitted[2] - lanes[2].waiting()})
			}
		}
		apply := func(*rapid.T) { p.batchApplied(min(p.applied+1, p.next-1)) }
		t.Repeat(map[string]func(*rapid.T){
			"submit": func(t *rapid.T) {
				submit(rapid.IntRange(0, 2).Draw(t, "lane"), rapid.SampledFrom([]int{10, 20 << 10, 300 << 10}).Draw(t, "size"))
			},
			"cut": cut, "apply": apply,
			"barrier": func(*rapid.T) { waiters = append(waiters, waiter{p.barrier(), submitted}) },
			"": func(t *rapid.T) {
				for _, w := range waiters {
					for i, applied := range cutBy[p.applied] {
						if isClosed(w.done) && applied < w.submitted[i] {
							t.Fatalf("a barrier opened with %d of %d bytes of lane %d applied", applied, w.submitted[i], i)
						}
					}
				}
			},
		})
		for round := 0; len(waiters) > 0; round++ {
			if round == 200 {
				t.Fatal("a barrier stays closed while a publisher keeps its lane full")
			}
			submit(0, 200<<10)
			submit(0, 200<<10)
			cut(t)
			apply(t)
			for len(waiters) > 0 && isClosed(waiters[0].done) {
				waiters = waiters[1:]
			}
		}
	})
}

func TestBarrierOpensWhenCommandsAreDropped(t *testing.T) {
	p := openPipeline(Default())
	p.attach(deadStream{})
	var first, second lane
	offer(t, p, &first, publishOf("", 1, 10))
	done := p.barrier()
	if p.overLane(&first); !isClosed(done) {
		t.Error("a barrier waits for a session that has ended")
	}
	offer(t, p, &second, publishOf("", 2, 10))
	p.take(deadStream{})
	done = p.barrier()
	if p.end(); !isClosed(done) {
		t.Error("a barrier waits for a boot that has ended")
	}
}

// inOrderTest runs f with two sessions of one node and an empty queue.
func inOrderTest(t *testing.T, f func(t *testing.T, c *memCluster, publisher, reader *Session)) {
	inCluster(t, 3, func(t *testing.T, c *memCluster) {
		publisher, _ := session(t, c.nodes[1].node)
		reader, _ := session(t, c.nodes[1].node)
		must(t, reader.Submit(t.Context(), (&command.DeclareQueue{Ref: ref(reader), Name: "q", Durable: true}).Append(nil)))
		must(t, reader.AwaitApplied(t.Context()))
		f(t, c, publisher, reader)
	})
}

// findsEmpty probes a command and reports whether it was answered as for an empty queue.
func findsEmpty(t *testing.T, s *Session, c command.Command) bool {
	reply, answered, err := s.Probe(t.Context(), c.Append(nil))
	if err != nil {
		t.Error(err)
	}
	return answered && reply.Count == 0
}

func TestProbeWaitsForOtherConnections(t *testing.T) {
	for name, build := range map[string]func(command.Ref) command.Command{
		"get": func(ref command.Ref) command.Command { return &command.Get{Ref: ref, Queue: "q"} },
		"passive": func(ref command.Ref) command.Command {
			return &command.DeclareQueue{Ref: ref, Name: "q", Passive: true}
		},
	} {
		t.Run(name, func(t *testing.T) {
			inOrderTest(t, func(t *testing.T, _ *memCluster, publisher, reader *Session) {
				publisher.BeginInput()
				publisher.PauseInput() // the publish is in a socket that is read later
				empty := make(chan bool, 1)
				go func() { empty <- findsEmpty(t, reader, build(ref(reader))) }()
				synctest.Wait()
				publisher.BeginInput()
				synctest.Wait()
				publish(t, publisher, 0)
				began := time.Now()
				publisher.PauseInput()
				if <-empty {
					t.Error("it overtook the publish")
				}
				if time.Since(began) >= earlierBound {
					t.Error("it waited for input that came after it")
				}
			})
		})
	}
}

func TestGetWaitsForOthersWithinBounds(t *testing.T) {
	inOrderTest(t, func(t *testing.T, c *memCluster, publisher, reader *Session) {
		expect := func(when string, empty bool, wait time.Duration) {
			t.Helper()
			began := time.Now() // fake time: it passes only while everything is blocked
			if got := findsEmpty(t, reader, &command.Get{Ref: ref(reader), Queue: "q"}); got != empty || time.Since(began) != wait {
				t.Errorf("%s: empty is %v after %v, want %v after %v", when, got, time.Since(began), empty, wait)
			}
		}
		publisher.BeginInput()
		expect("behind a reader that is stuck", true, earlierBound)

		c.nodes[1].node.flow.undecidedAt(1 << 60)
		released := make(chan error)
		go func() { released <- publisher.AwaitPublish(t.Context()) }()
		expect("behind a publisher that an alarm blocks", true, 0)
		c.nodes[1].node.flow.agreedAt(1<<60 + 1)
		must(t, <-released)

		publish(t, publisher, 0)
		must(t, publisher.AwaitApplied(t.Context()))
		publisher.BeginInput()
		expect("with a message in the queue", false, 0)
	})
}
