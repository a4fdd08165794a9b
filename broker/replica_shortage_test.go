package broker

import (
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker/arena"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/store"
	"github.com/triagemq/triagemq/testing/faketime"
)

// keyPolicyEntries returns an entry that fills a queue with messages that have different routing
// keys, and one that makes those their keys.
func keyPolicyEntries(messages int) (backlog, policy []byte) {
	commands := []command.Command{
		&command.DeclareQueue{Ref: firstChannel, Name: "jobs", Durable: true},
		&command.Bind{Ref: firstChannel, Source: "amq.fanout", Destination: "jobs"},
	}
	for i := range messages {
		commands = append(commands, &command.Publish{
			Ref: firstChannel, Exchange: []byte("amq.fanout"), RoutingKey: fmt.Append(nil, i), Properties: []byte{0, 0},
		})
	}
	definition := content.Table{{Name: "key-from", Value: "routing-key"}}.Append(nil)
	put := &command.PutPolicy{VHost: "/", Name: "order", Pattern: "^jobs", ApplyTo: "queues", Definition: definition}
	batch := command.AppendBatch(nil, firstOrigin, 2, put.Append(nil))
	return firstEntry(commands...), command.AppendEntry(nil, 2000, [][]byte{batch})
}

func TestReplayWithoutMemoryNamesThePolicy(t *testing.T) {
	backlog, policy := keyPolicyEntries(3000)
	spill := arena.NewSpill(t.TempDir(), func(err error) { t.Error(err) })
	defer spill.Close()
	var reports []MemoryShortage
	cfg := Default()
	cfg.Chunks, cfg.CheckState = spill, true
	cfg.MemoryShortage = func(s MemoryShortage) { reports = append(reports, s) }
	n, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	reference := fsm.New(fsm.Options{})
	for i, entry := range [][]byte{backlog, policy} {
		if err := n.Apply(uint64(i+1), 1, entry); err != nil {
			t.Fatal(err)
		}
		reference.Apply(uint64(i+1), entry)
		spill.SetPageHeadroom(0)
	}
	if n.replica.state.Digest() != reference.Digest() {
		t.Error("the state differs from that of a replica with enough memory")
	}
	if len(reports) != 1 {
		t.Fatalf("got %d reports of a shortage, want 1", len(reports))
	}
	want := &fsm.KeyPolicyView{VHost: "/", Name: "order", Queues: []string{"jobs"}, Keys: 3000}
	if got := reports[0].Policy; !reflect.DeepEqual(got, want) {
		t.Errorf("the reported policy = %+v, want %+v", got, want)
	}
}

// shortChunks is an allocator whose count of shortages a test sets.
type shortChunks struct {
	store.HeapChunks
	shortages uint64
}

func (c *shortChunks) PageShortages() uint64 { return c.shortages }

func TestShortageIsReportedAtMostOnceAMinute(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		chunks, reports := &shortChunks{}, 0
		cfg := Default()
		cfg.Chunks = chunks
		unobserved, err := New(cfg)
		must(t, err)
		defer unobserved.Close()
		cfg.MemoryShortage = func(MemoryShortage) { reports++ }
		n, err := New(cfg)
		must(t, err)
		defer n.Close()
		cfg.Chunks = store.HeapChunks{}
		uncounted, err := New(cfg)
		must(t, err)
		defer uncounted.Close()
		tick := command.AppendEntry(nil, 1000, [][]byte{command.AppendTick(nil)})
		for i, step := range []struct {
			after       time.Duration
			shortages   uint64
			wantReports int
		}{{0, 0, 0}, {0, 1, 1}, {59 * time.Second, 2, 1}, {time.Second, 3, 2}, {time.Hour, 3, 2}} {
			time.Sleep(step.after)
			chunks.shortages = step.shortages
			for _, node := range []*Node{n, unobserved, uncounted} {
				must(t, node.Apply(uint64(i+1), 1, tick))
			}
			if reports != step.wantReports {
				t.Errorf("there are %d reports after the step %+v", reports, step)
			}
		}
	})
}
