package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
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
	ctx, cancel := context.WithTimeout(ctx, length+30*time.Second)
	defer cancel()
	var profile bytes.Buffer
	if err := download(ctx, n, fmt.Sprintf("/debug/pprof/profile?seconds=%d", max(1, length/time.Second)), &profile); err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, n.Name+".prof"), profile.Bytes(), 0o644)
}
