package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/triagemq/triagemq/testing/harness"
)

// startProfiles has each node profile itself for the measurement's duration, if the flags ask for it. wait returns once the files are written.
func startProfiles(ctx context.Context, c *harness.Cluster, o options) (wait func() error) {
	if o.profiles == "" {
		return func() error { return nil }
	}
	var all sync.WaitGroup
	errs := make([]error, len(c.Nodes))
	for i, n := range c.Nodes {
		all.Go(func() { errs[i] = writeProfile(ctx, n, o.duration, o.profiles) })
	}
	return func() error {
		all.Wait()
		return errors.Join(errs...)
	}
}

func writeProfile(ctx context.Context, n *harness.Node, length time.Duration, dir string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, fmt.Sprintf("http://%s/debug/pprof/profile?seconds=%d", n.HTTP, max(1, length/time.Second)), nil)
	if err != nil {
		return err
	}
	req.SetBasicAuth("guest", "guest")
	r, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer r.Body.Close()
	profile, err := io.ReadAll(r.Body)
	if err != nil {
		return err
	}
	if r.StatusCode != http.StatusOK {
		return fmt.Errorf("the profile of %s: %s: %s", n.Name, r.Status, profile)
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, n.Name+".prof"), profile, 0o644)
}
