package browse

import (
	"slices"
	"testing"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/store"
)

func TestNewestKeepsAMessageOnce(t *testing.T) {
	newest := Newest{Most: 2}
	for _, index := range []uint64{3, 1, 3, 2, 3} {
		newest.Add(&fsm.MessageView{Info: store.Info{ID: idAt(index)}})
	}
	if got, want := newest.Places(), []Place{{ID: idAt(3)}, {ID: idAt(2)}}; !slices.Equal(got, want) {
		t.Errorf("Places() = %v, want %v", got, want)
	}
}
