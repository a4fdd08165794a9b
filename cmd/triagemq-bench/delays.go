package main

import (
	"context"

	"github.com/triagemq/triagemq/testing/bench"
	"github.com/triagemq/triagemq/testing/harness"
)

// openDelayed is like bench.Open, and adds the delays of the options to the disks or the links.
func (o options) openDelayed(ctx context.Context, cfg harness.Config) (c *harness.Cluster, stop func(), err error) {
	if o.fsyncDelay > 0 {
		for len(cfg.Hosts) < cfg.Nodes {
			cfg.Hosts = append(cfg.Hosts, harness.Host{IP: "127.0.0.1"})
		}
		for k := range cfg.Hosts {
			cfg.Hosts[k].Run = append(cfg.Hosts[k].Run, harness.SlowDisk(o.fsyncDelay)...)
		}
	}
	if o.linkDelay > 0 {
		return o.openOnSlowLink(ctx, cfg)
	}
	c, err = bench.Open(ctx, cfg)
	return c, c.Close, err
}

func (o options) openOnSlowLink(ctx context.Context, cfg harness.Config) (c *harness.Cluster, stop func(), err error) {
	cfg.Args = append(cfg.Args, "--advertise-host", "127.0.0.1", "--peer-advertise-host", harness.SlowLinkHost)
	c, err = harness.Open(cfg)
	if err != nil {
		return nil, nil, err
	}
	link, err := harness.OpenSlowLink(c.Nodes, o.linkDelay)
	if err != nil {
		c.Close()
		return nil, nil, err
	}
	stop = func() {
		c.Close()
		link.Close()
	}
	if err := c.AwaitReady(ctx); err != nil {
		stop()
		return nil, nil, err
	}
	return c, stop, nil
}
