package fsm

import (
	"bytes"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
)

func TestClockLagIsInSnapshots(t *testing.T) {
	lag := command.ClockLag{Term: 7, Millis: 2900}
	s := New(Options{Check: true})
	s.Apply(1, command.AppendEntry(nil, 1000, [][]byte{command.AppendFeatureLevel(nil, 2), command.AppendFeatureLevel(nil, feature.Level3), command.AppendClockLag(nil, lag)}))
	var file bytes.Buffer
	if _, err := s.Freeze().WriteTo(&file); err != nil {
		t.Fatal(err)
	}
	restored, err := Restore(Options{Check: true}, &file)
	if err != nil {
		t.Fatal(err)
	}
	if got := restored.ClockLag(); got != lag {
		t.Errorf("restored: %+v, want %+v", got, lag)
	}
	restored.Refound(2)
	if got, want := restored.ClockLag(), (command.ClockLag{Millis: 2900}); got != want {
		t.Errorf("founded anew: %+v, want %+v", got, want)
	}
}
