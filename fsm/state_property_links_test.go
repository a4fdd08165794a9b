package fsm

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/batch"
	"github.com/triagemq/triagemq/fsm/store"
	"github.com/triagemq/triagemq/testing/seeds"
)

// linkSeeds can be raised for a longer run:
//
//	go test ./fsm -run WithLinks -link-seeds 3000
var linkSeeds = flag.Uint64("link-seeds", 16, "the number of random histories with batches and debounced jobs")

func newLinkGenerator(t fataler, seed uint64) *entryGenerator {
	g := newEntryGenerator(t, rand.NewPCG(seed, 6))
	g.usesBatches, g.levelMin, g.levelMax = true, feature.Level6, feature.Level6
	return g
}

func TestReplicasAgreeOnHistoriesWithLinks(t *testing.T) {
	t.Parallel()
	for seed := range seeds.Range(t, *linkSeeds/8) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { compareOnHistory(newLinkGenerator(t, seed), 40) })
	}
}

// The invariants must hold after every entry, and after a salvage that has lost any one page.
func TestSalvageOfHistoriesWithLinksOverSeeds(t *testing.T) {
	t.Parallel()
	for seed := range seeds.Range(t, seeds.Count(t, 3, *linkSeeds, "link-seeds")) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			g := newLinkGenerator(t, seed)
			g.state = New(Options{Check: true})
			g.state.limits = g.limits()
			history := historyReporter{t: t}
			defer history.explainPanic()
			for index := uint64(1); index <= 60; index++ {
				entry, text := g.entry()
				history.lines = append(history.lines, fmt.Sprintf("%d: %s", index, text))
				g.state.Apply(index, entry)
				if index%30 == 0 {
					salvageEachPage(&history, g.state, func(s *State) { checkBatchesEnd(&history, s) })
				}
			}
		})
	}
}

func TestSalvageDoesNotRunACompletionJobThatHasLostItsLink(t *testing.T) {
	for level, want := range map[uint32]string{feature.Level5: "q", feature.Level6: DeadQueue} {
		d := newDriver(t)
		d.applyItems(command.AppendFeatureLevel(nil, level))
		d.declare("q", nil)
		job := publishWithHeaders("q", table(content.HeaderAfterBatch, "b"))
		job.Body = []byte("done")
		d.apply(publishWithHeaders("q", table(content.HeaderBatch, "b")), job)
		var salvaged *State
		salvageEachPage(t, d.state, func(s *State) { salvaged = s }) // The page of entries is the last.
		d.state = salvaged
		if got := d.bodies(want); !strings.Contains(got, "done") || d.queue("q").Ready == 0 {
			t.Errorf("at level %d, queue %s has %q, want the completion job there, and the member in q", level, want, got)
		}
	}
}

// salvageEachPage calls f with the state that a salvage leaves, for each page that can be corrupt.
// The salvage also drops the messages whose body starts with "a".
func salvageEachPage(t fataler, s *State, f func(salvaged *State)) {
	var disk memoryFiles
	sn := s.Freeze()
	snapshot, blocks := disk.save(t, sn), sn.RecordBlocks()
	s.Thaw(sn)
	for _, b := range blocks {
		disk.files[b.File][b.Offset] ^= 1
		salvaged, _, err := Salvage(Options{}, disk.files, snapshot)
		if err != nil {
			t.Fatalf("Salvage: %v", err)
		}
		salvaged.Refound(s.applied + 1)
		salvaged.DropDamaged([]byte("a"), func(LostMessage, []byte) {})
		if err := salvaged.Check(); err != nil {
			t.Fatalf("after a salvage without %+v: %v", b, err)
		}
		f(salvaged)
		disk.files[b.File][b.Offset] ^= 1
	}
}

// checkBatchesEnd lets the longest timeout pass. No job may then be waiting for a batch or for a
// successor.
func checkBatchesEnd(t fataler, s *State) {
	s.options.Check = true
	nowMillis := s.env.NowMillis + BatchTimeoutMillisMax + batch.KeepMillis
	var waiting []store.Info
	for range 10 {
		nowMillis += 60_000
		s.Apply(s.applied+1, command.AppendEntry(nil, nowMillis, [][]byte{command.AppendTick(nil)}))
		waiting = nil
		s.store.EachLinked(func(e store.Entry, l store.Link) {
			// A debounced job that has expired may be waiting for room in its dead-letter queue.
			if info := s.store.Info(e); link(l)&linkCompletes != 0 || link(l)&linkDebounced != 0 && info.Delay.Postponed == 0 {
				waiting = append(waiting, info)
			}
		})
		if len(waiting) == 0 {
			return
		}
	}
	t.Fatalf("these jobs are still waiting after the longest timeout: %+v", waiting)
}
