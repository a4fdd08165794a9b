package conformance

import (
	"context"
	"errors"
	"testing"
)

func TestPrepareInstallsOnlyAnAvailableSuite(t *testing.T) {
	errMissing, errInstalled := errors.New("the jars are missing"), errors.New("Install was called")
	for name, c := range map[string]struct {
		available func() error
		want      error
	}{
		"no condition": {nil, errInstalled},
		"available":    {func() error { return nil }, errInstalled},
		"missing":      {func() error { return errMissing }, errMissing},
	} {
		s := Suite{Available: c.available, Install: func(context.Context, *Cache) error { return errInstalled }}
		if err := new(Cache).Prepare(t.Context(), s); !errors.Is(err, c.want) {
			t.Errorf("%s: Prepare returned %v, want %v", name, err, c.want)
		}
	}
}
