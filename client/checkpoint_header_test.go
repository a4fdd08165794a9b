package client

import "testing"

func TestCheckpointIsAStringOnlyIfItIsText(t *testing.T) {
	for value, want := range map[string]bool{`{"done":["é"]}`: true, "\xff": false} {
		if _, got := checkpointHeader([]byte(value)).Value.(string); got != want {
			t.Errorf("the header for %q is a string: %v, want %v", value, got, want)
		}
	}
}
