package jobs

import (
	"testing"

	"github.com/triagemq/triagemq/fsm/job"
)

func TestWhichEventsAreFailures(t *testing.T) {
	for name, c := range map[string]struct {
		event Event
		want  bool
	}{
		"a failed attempt": {Event{Flags: job.Failed}, true},
		"a rejection":      {Event{Reason: "rejected"}, true},
		"no retries left":  {Event{Reason: "delivery_limit"}, true},
		"an expiry":        {Event{Reason: "expired"}, false},
	} {
		if got := c.event.IsFailure(); got != c.want {
			t.Errorf("%s: IsFailure() = %v, want %v", name, got, c.want)
		}
	}
}

func TestRecordIDHasOneSpelling(t *testing.T) {
	if id, ok := ParseRecordID("7.42"); !ok || id != (RecordID{7, 42}) {
		t.Errorf(`ParseRecordID("7.42") = %v, %v`, id, ok)
	}
	for _, text := range []string{"", "7", "7.42.1", "7.42x", "07.42", " 7.42"} {
		if id, ok := ParseRecordID(text); ok {
			t.Errorf("ParseRecordID(%q) = %v, want a refusal", text, id)
		}
	}
}
