package client

import (
	"errors"
	"log/slog"
	"testing"
	"time"
)

func TestUnknownJobSnoozesAndThenFails(t *testing.T) {
	p := dispatcher{log: slog.New(slog.DiscardHandler)}
	var total time.Duration
	for requeues := range unknownJobSnoozesMax {
		err := p.dispatch(t.Context(), &Delivery{Message: Message{Type: "new"}, Failures: requeues})
		v, ok := errors.AsType[*dispositionError](err)
		if !ok || !v.snooze || v.pause < 500*time.Millisecond {
			t.Fatalf("after %d requeues, dispatch returned %#v, want a snooze with a pause", requeues, err)
		}
		total += v.pause
	}
	if total < 16*time.Hour || total > 34*time.Hour {
		t.Errorf("the job waits for %v, want about a day", total)
	}
	err := p.dispatch(t.Context(), &Delivery{Message: Message{Type: "new"}, Failures: unknownJobSnoozesMax})
	if _, special := errors.AsType[*dispositionError](err); special || err == nil {
		t.Errorf("after the last snooze, dispatch returned %#v, want an ordinary error", err)
	}
}
