package offline

import (
	"io"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/skip"
	"github.com/triagemq/triagemq/fsm/command"
)

func TestReplaysHonorSkips(t *testing.T) {
	bad := command.AppendEntry(nil, 1, [][]byte{{255}}) // The item does not decode.
	folder := oldLog{first: 1, terms: []uint64{1, 1, 1}, commands: map[uint64][]byte{2: bad}}.write(t)
	replay := func(requested skip.List) (errs []error) {
		old, err := loadOldFolder(t.Context(), folder, replicated.Fork{Index: 1, Term: 1}, requested, io.Discard)
		if err == nil {
			old.close()
		}
		plan := must(skip.Load(folder.Path, requested))(t)
		return []error{err, newSalvager(t.TempDir(), plan, io.Discard).Apply(2, 1, bad)}
	}
	for _, err := range replay(nil) {
		if err == nil || !strings.Contains(err.Error(), "again with --skip-entry 2:0") {
			t.Errorf("error without a skip = %v, want the advice to skip the entry", err)
		}
	}
	requested := skip.List{{Index: 2}}
	errs := replay(requested)
	plan := must(skip.Load(folder.Path, requested))(t)
	errs = append(errs, plan.RecordSkip(2))
	for i, err := range append(errs, replay(nil)...) {
		if err != nil {
			t.Errorf("step %d with a requested or stored skip: %v", i, err)
		}
	}
}
