package chaos

import (
	"encoding/json"
	"testing"

	"github.com/triagemq/triagemq/testing/harness"
)

func TestMayReachLevel(t *testing.T) {
	for text, want := range map[string]bool{
		`{"feature_level":1,"nodes":[{"feature_level_supported":4},{"feature_level_supported":4}]}`: true,
		`{"feature_level":1,"nodes":[{"feature_level_supported":4},{"feature_level_supported":0}]}`: true,
		`{"feature_level":3,"nodes":[{"feature_level_supported":4},{"feature_level_supported":3}]}`: false,
	} {
		var status harness.Status
		if err := json.Unmarshal([]byte(text), &status); err != nil {
			t.Fatal(err)
		}
		if got := mayReachLevel(status, 4); got != want {
			t.Errorf("mayReachLevel(%s, 4) = %v, want %v", text, got, want)
		}
	}
}
