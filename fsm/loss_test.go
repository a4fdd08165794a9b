package fsm

import "testing"

func TestGeneratedNames(t *testing.T) {
	for name, want := range map[string]bool{
		"amq.gen-abc": true, "3f2504e0-4f89-11d3-9a0c-0305e82c3301": true, "emails": false, "": false,
		"3f2504e0-4f89-11d3-9a0c-0305e82c330g": false, "3f2504e0a4f89-11d3-9a0c-0305e82c3301": false,
	} {
		if got := isGeneratedName([]byte(name)); got != want {
			t.Errorf("isGeneratedName(%q) = %v, want %v", name, got, want)
		}
	}
}
