package disk

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/triagemq/triagemq/testing/seeds"
)

// TestDirectoryVersions compares a directory with a list that has a full copy of each version.
func TestDirectoryVersions(t *testing.T) {
	random := rand.New(rand.NewPCG(seeds.First(t, 1), 3))
	d := newDirectory()
	versions := []map[string]*inode{{}}
	for step := range uint64(4 * versionsMax) {
		removed, added := strconv.Itoa(random.IntN(20)), strconv.Itoa(random.IntN(20))
		change := entryChange{removed: nil}
		change[added] = &inode{number: step}
		d.update(change)

		next := maps.Clone(versions[len(versions)-1])
		delete(next, removed)
		next[added] = change[added]
		versions = append(versions, next)
		if len(versions) > versionsMax {
			versions = slices.Delete(versions, 1, 2)
		}
		if step == versionsMax/2 {
			d.sync()
			versions = versions[len(versions)-1:]
		}

		sameSurvival := func() survival { return newSurvival(rand.New(rand.NewPCG(step, 1))) }
		got := d.losePower(sameSurvival())
		want := versions[sameSurvival().pickVersion(len(versions))]
		if !maps.Equal(got, want) {
			t.Fatalf("step %d: entries after a power loss = %v, want %v", step, got, want)
		}
		children := d.children()
		for name, n := range got {
			if !slices.Contains(children, n) {
				t.Fatalf("step %d: a power loss restores %s, which children() omits", step, name)
			}
		}
	}
}
