package nemesis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/triagemq/triagemq/testing/chaos/disk"
	"github.com/triagemq/triagemq/testing/harness"
)

// ArenaConfig says what to run, and which of its parts can be broken.
type ArenaConfig struct {
	Binary string   // path of the triagemq binary
	Dir    string   // folder for data, logs and what the means need
	Nodes  int      // 1 to 9
	Args   []string // further flags of every node

	// Earlier is the path of a program of an earlier version: all nodes begin with it, and Binary replaces it by the fault upgrade. "": there is no such fault.
	Earlier string

	Network bool      // each node in a network namespace of its own; root
	Disks   disk.Kind // each on a disk of its own, of this kind; root. "": in a folder of this machine
	Clocks  bool      // each with a wall clock of its own; Linux on amd64
	Memory  bool      // each in a control group of its own; root

	// MemoryLimitBytes limits the memory of each node, and implies Memory. 0 means no limit.
	MemoryLimitBytes int64

	// Skewed is the path of the command testing/skew/skewed, for Clocks. "": it is built, which takes Go and this module's source.
	Skewed string
}

// OpenArena starts a cluster and waits until it is ready. Close ends it.
func OpenArena(ctx context.Context, cfg ArenaConfig) (*Arena, error) {
	a := &Arena{}
	if err := a.open(ctx, cfg); err != nil {
		return nil, errors.Join(err, a.Close())
	}
	return a, nil
}

func (a *Arena) open(ctx context.Context, cfg ArenaConfig) error {
	if err := os.MkdirAll(cfg.Dir, 0o700); err != nil {
		return err
	}
	c := harness.Config{Binary: cfg.Binary, Dir: cfg.Dir, Nodes: cfg.Nodes, Args: cfg.Args}
	if cfg.Earlier != "" {
		c.Binary, a.upgrade = cfg.Earlier, cfg.Binary
	}
	for k := range cfg.Nodes {
		c.Hosts = append(c.Hosts, harness.Host{IP: "127.0.0.1", DataDir: filepath.Join(cfg.Dir, nodeName(k), "data")})
	}
	for _, part := range []struct {
		wanted bool
		equip  func(ArenaConfig, *harness.Config) error
	}{
		{cfg.Disks != "", a.openDisks}, {cfg.Clocks, a.openClocks}, {cfg.Network, a.openNetwork}, {cfg.Memory || cfg.MemoryLimitBytes > 0, a.openGroups}, // what each runs a node by runs that of those before it
	} {
		if part.wanted {
			if err := part.equip(cfg, &c); err != nil {
				return err
			}
		}
	}
	var err error
	if a.Cluster, err = harness.Open(c); err != nil {
		return err
	}
	a.atClose(func() error { a.Cluster.Close(); return nil })
	return a.awaitReady(ctx)
}

// nodeName is how the harness names the node on host k.
func nodeName(k int) string { return fmt.Sprintf("n%d", k+1) }

func (a *Arena) atClose(f func() error) { a.closers = append(a.closers, f) }

func (a *Arena) openDisks(cfg ArenaConfig, c *harness.Config) error {
	a.Disks = map[string]*disk.Disk{}
	for k := range c.Hosts {
		dir := filepath.Join(c.Dir, nodeName(k))
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return err
		}
		d, err := disk.Open(cfg.Disks, dir, disk.SizeDefault)
		if err != nil {
			return err
		}
		a.atClose(d.Close)
		a.Disks[nodeName(k)] = d
		c.Hosts[k].DataDir = d.Path()
	}
	return nil
}

func (a *Arena) openNetwork(_ ArenaConfig, c *harness.Config) (err error) {
	if a.Network, err = harness.OpenNetwork(c.Nodes); err != nil {
		return err
	}
	a.atClose(a.Network.Close)
	return a.Network.Place(c)
}

// noLimit is more memory than any machine has.
const noLimit = 1 << 50

func (a *Arena) openGroups(cfg ArenaConfig, c *harness.Config) error {
	a.groups, a.memoryLimitBytes = map[string]*memoryGroup{}, cfg.MemoryLimitBytes
	limitBytes := cmp.Or(cfg.MemoryLimitBytes, noLimit)
	for k := range c.Hosts {
		g, err := harness.OpenCgroup(nodeName(k), limitBytes)
		if err != nil {
			return err
		}
		a.atClose(g.Close)
		a.groups[nodeName(k)] = &memoryGroup{Cgroup: g, limitBytes: limitBytes}
		c.Hosts[k].Run = slices.Concat(g.Host().Run, c.Hosts[k].Run)
	}
	return nil
}
