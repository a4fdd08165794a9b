package nemesis

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/triagemq/triagemq/testing/chaos/disk"
	"github.com/triagemq/triagemq/testing/harness"
)

// ArenaConfig configures the cluster under test and the resources that faults can manipulate.
type ArenaConfig struct {
	Binary string   // path of the triagemq binary
	Dir    string   // directory for data, logs and helper files
	Nodes  int      // 1 to 9
	Args   []string // additional flags for every node

	// Standbys is the number of further nodes in a standby site. SiteDelay delays the link to that
	// site in each direction, and needs Network.
	Standbys  int
	SiteDelay time.Duration

	// Earlier is the path of an earlier version of triagemq. All nodes start with it, and the fault
	// "upgrade" replaces it with Binary. If it is empty, that fault is not available.
	Earlier string

	// Network gives each node its own network namespace. It needs root.
	Network bool
	// Disks gives each node its own disk of this kind, which needs root. If it is empty, the nodes
	// use ordinary directories.
	Disks disk.Kind
	// Clocks gives each node its own wall clock. It needs Linux on amd64.
	Clocks bool
	// Memory puts each node in its own cgroup. It needs root.
	Memory bool

	// MemoryLimitBytes limits the memory of each node, and implies Memory. 0 means no limit.
	MemoryLimitBytes int64

	// LowPriority runs the nodes at a lower CPU priority than this process.
	LowPriority bool

	// Skewed is the path of the command testing/skew/skewed, which Clocks needs. If it is empty,
	// the command is built, which needs Go and the source of this module.
	Skewed string
}

// OpenArena starts a cluster and waits until it is ready. The caller must call Close.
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
	c := harness.Config{Binary: cfg.Binary, Dir: cfg.Dir, Nodes: cfg.Nodes, Standbys: cfg.Standbys, Args: cfg.Args}
	if cfg.Earlier != "" {
		c.Binary, a.upgradeBinary = cfg.Earlier, cfg.Binary
	}
	c.SQS = hasFlag(ctx, c.Binary, "sqs-addr") && hasFlag(ctx, cfg.Binary, "sqs-addr")
	c.Kafka = hasFlag(ctx, c.Binary, "kafka-addr") && hasFlag(ctx, cfg.Binary, "kafka-addr")
	for k := range cfg.Nodes + cfg.Standbys {
		c.Hosts = append(c.Hosts, harness.Host{IP: "127.0.0.1", DataDir: filepath.Join(cfg.Dir, nodeName(k), "data")})
	}
	for _, part := range []struct {
		wanted bool
		equip  func(ArenaConfig, *harness.Config) error
	}{
		// The order matters, because each part wraps the command line of the earlier parts.
		{cfg.Disks != "", a.openDisks}, {cfg.Clocks, a.openClocks}, {cfg.Network, a.openNetwork}, {cfg.Memory || cfg.MemoryLimitBytes > 0, a.openGroups},
	} {
		if part.wanted {
			if err := part.equip(cfg, &c); err != nil {
				return err
			}
		}
	}
	if cfg.LowPriority {
		for k := range c.Hosts {
			c.Hosts[k].Run = slices.Concat(harness.LowPriority(), c.Hosts[k].Run)
		}
	}
	if cfg.SiteDelay > 0 {
		if err := a.Network.UseReno(); err != nil {
			return err
		}
	}
	var err error
	if a.Cluster, err = harness.Open(c); err != nil {
		return err
	}
	a.onClose(func() error { a.Cluster.Close(); return nil })
	if cfg.SiteDelay > 0 {
		if err := a.link().Delay(harness.Latency{Least: cfg.SiteDelay}); err != nil {
			return err
		}
	}
	return a.awaitReady(ctx)
}

// hasFlag reports whether the server of a binary has a flag, which earlier versions would reject.
func hasFlag(ctx context.Context, binary, flag string) bool {
	// If the binary cannot run at all, starting the nodes reports that.
	help, _ := exec.CommandContext(ctx, binary, "server", "--help").CombinedOutput()
	return bytes.Contains(help, []byte("-"+flag))
}

// nodeName returns the name that package harness gives to the node on host k.
func nodeName(k int) string { return fmt.Sprintf("n%d", k+1) }

func (a *Arena) onClose(f func() error) { a.closers = append(a.closers, f) }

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
		a.onClose(d.Close)
		a.Disks[nodeName(k)] = d
		c.Hosts[k].DataDir = d.Path()
	}
	return nil
}

func (a *Arena) openNetwork(_ ArenaConfig, c *harness.Config) (err error) {
	if a.Network, err = harness.OpenNetwork(len(c.Hosts)); err != nil {
		return err
	}
	a.onClose(a.Network.Close)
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
		a.onClose(g.Close)
		a.groups[nodeName(k)] = &memoryGroup{Cgroup: g, limitBytes: limitBytes}
		c.Hosts[k].Run = slices.Concat(g.Host().Run, c.Hosts[k].Run)
	}
	return nil
}
