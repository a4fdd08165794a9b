package cli

import (
	"encoding/json"
	"testing"

	"github.com/triagemq/triagemq/cmd/internal/exit"
)

// Operators compare this time with the one that restore --only-vhost prints.
func TestShowPrintsTheTimeOfALock(t *testing.T) {
	runSteps(t,
		step{"vhost show /", exit.OK, "Locked false Messages"},
		step{"vhost lock /", exit.OK, ""},
		step{"vhost show /", exit.OK, "Locked since 2"},
	)
	var o apiObject
	if err := json.Unmarshal([]byte(`{"locked_at":1000000000999}`), &o); err != nil {
		t.Fatal(err)
	}
	if got, want := o.exactCell("locked_at"), "2001-09-09T01:46:40Z"; got != want {
		t.Errorf("exactCell() = %q, want %q", got, want)
	}
}
