package fsm

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
)

// TestUnknownLevelPanics checks that Apply rejects an unknown feature level even if the entry was
// not checked before.
func TestUnknownLevelPanics(t *testing.T) {
	defer func() {
		if p := recover(); p == nil || !strings.Contains(fmt.Sprint(p), "run the newer version again") {
			t.Errorf("panic = %v, want advice to run the newer version again", p)
		}
	}()
	New(Options{}).Apply(1, command.AppendEntry(nil, 0, [][]byte{command.AppendFeatureLevel(nil, feature.LevelMax+1)}))
}

// TestSnapshotOfAHigherLevel checks that Restore reports the unknown level before it reads anything
// that the level might have changed.
func TestSnapshotOfAHigherLevel(t *testing.T) {
	s := New(Options{})
	s.env.Level = feature.LevelMax + 1
	sn := s.Freeze()
	var b bytes.Buffer
	if _, err := sn.WriteTo(&b); err != nil {
		t.Fatal(err)
	}
	whole := b.Bytes()
	// Truncating the snapshot must not change the error, because Restore stops before the messages.
	for _, end := range []int{len(whole), len(whole) - 10} {
		_, err := Restore(Options{}, bytes.NewReader(whole[:end]))
		var level *feature.LevelError
		if !errors.As(err, &level) || level.Level != feature.LevelMax+1 {
			t.Errorf("error for %d of %d bytes = %v, want a LevelError for LevelMax+1", end, len(whole), err)
		}
	}
}

// TestLevelAllowed checks how the values of LevelHoldParameter cap the feature level. An invalid
// value caps it at level 1.
func TestLevelAllowed(t *testing.T) {
	s := New(Options{})
	if got := s.LevelAllowed(); got != LevelUnheld {
		t.Errorf("LevelAllowed() without the parameter = %d, want LevelUnheld", got)
	}
	for value, want := range map[string]uint32{"1": 1, " 7\n": 7, "0": 1, "true": 1, `"7"`: 1, "-1": 1, "4294967296": 1, "": 1} {
		s.parameters.Put(&command.PutParameter{Name: LevelHoldParameter, Value: []byte(value)})
		if got := s.LevelAllowed(); got != want {
			t.Errorf("LevelAllowed() with the parameter %q = %d, want %d", value, got, want)
		}
	}
}
