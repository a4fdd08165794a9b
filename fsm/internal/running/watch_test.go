package running

import (
	"slices"
	"testing"

	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/store"
)

func TestWatchedJobsAreLimited(t *testing.T) {
	table := NewTable(&kernel.Env{}, nil)
	shared := IDHash{0xff, 0xff, 0xff}
	for delivery := range uint64(watchedPerIDMax + 1) {
		table.Watch("/", 20-delivery, store.Entry(20-delivery), shared)
	}
	if got, want := table.Watched("/", shared), []store.Entry{13, 14, 15, 16, 17, 18, 19, 20}; !slices.Equal(got, want) {
		t.Errorf("Watched() = %v, want %v", got, want)
	}
	for i := range uint64(WatchedMax) {
		table.Watch("/", 100+i, 1, IDHash{1, byte(i), byte(i >> 8)})
	}
	table.Watch("other", 1, 1, shared)
	if got := len(table.Objects()); got != WatchedMax+1 {
		t.Errorf("the table has %d jobs, want the limit of one virtual host and a job of another", got)
	}
	table.DropVHost("/")
	if table.HasWatched("/") || !table.HasWatched("other") {
		t.Error("dropping a virtual host must remove exactly its jobs")
	}
}
