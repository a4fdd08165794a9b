package zonedata

import (
	"maps"
	"slices"
	"testing"
)

// TestBuiltInCopyIsComplete guards against a copy that was made from trimmed files. The database
// turns an obsolete name into a link instead of removing it, so the count never falls.
func TestBuiltInCopyIsComplete(t *testing.T) {
	const namesMin = 598
	names := slices.AppendSeq(slices.Clone(builtIn().zones), maps.Keys(builtIn().links))
	if len(names) < namesMin {
		t.Errorf("the built-in copy has %d names, want at least %d", len(names), namesMin)
	}
	f := New("")
	for _, name := range append(names, "US/Pacific", "Asia/Calcutta", "Europe/Kiev", "Europe/Oslo", "CET", "GMT") {
		zone, err := f.Load(name)
		if err != nil {
			t.Errorf("Load(%q): %v", name, err)
		} else if zone.String() != name {
			t.Errorf("Load(%q) returned a zone named %q", name, zone)
		}
	}
}
