package jobs

import (
	"errors"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
)

func TestTheRecordIDsOfAnOldClusterFindNothing(t *testing.T) {
	r := newReplica(t)
	r.runMany(0, 3)
	newest := func() RecordID { return r.Finished(t.Context(), asAdmin, Filter{}, 1).Jobs[0].End.Record }
	old := newest()
	r.applyItems(command.AppendFeatureLevel(nil, feature.Level6), command.AppendSeed(nil, command.Seed{1, 2}))
	if got := newest(); got != old {
		t.Errorf("an upgrade changed the ID of a record from %v to %v", old, got)
	}
	r.state.RenewIdentifiers(r.state.Applied()+1, command.Seed{3, 4})
	if _, _, err := r.Message(t.Context(), asAdmin, old); !errors.Is(err, ErrNoRecord) {
		t.Errorf("Message() with the old ID: error = %v, want ErrNoRecord", err)
	}
	if end, _, err := r.Message(t.Context(), asAdmin, newest()); err != nil || end.MessageID != jobID(2) {
		t.Errorf("Message() with the new ID = %+v, %v; want the last job", end, err)
	}
	page, err := r.Events(t.Context(), asAdmin, old, 10)
	if err != nil || !page.Missed || len(page.Events) != 3 {
		t.Fatalf("Events() from the old position = %+v, %v; want all events, and Missed", page, err)
	}
	if page, err = r.Events(t.Context(), asAdmin, page.Next, 10); err != nil || page.Missed || len(page.Events) > 0 {
		t.Errorf("Events() from the end = %+v, %v; want an empty page", page, err)
	}
}
