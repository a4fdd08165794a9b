package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/triagemq/triagemq/cmd/triagemq/cli"
	"github.com/triagemq/triagemq/testing/chaos/history"
	"github.com/triagemq/triagemq/testing/chaos/nemesis"
	"github.com/triagemq/triagemq/testing/chaos/workload"
	"github.com/triagemq/triagemq/testing/harness"
)

// site is where a cluster is that others run.
type site struct{ host, login, virtualHost string }

// parseSite reads --url. Its errors do not quote the value, which may have a password.
func parseSite(address string) (s site, err error) {
	u, err := url.Parse(address)
	if err != nil || u.Scheme != "http" || u.Host == "" {
		return s, cli.UsageErrorf("--url: want http://user:password@host:port/VIRTUALHOST; special characters in it are percent-encoded")
	}
	if u.RawQuery != "" || u.Fragment != "" {
		return s, cli.UsageErrorf("--url: nothing may follow the virtual host")
	}
	vhost := strings.TrimPrefix(u.EscapedPath(), "/")
	if strings.Contains(vhost, "/") {
		return s, cli.UsageErrorf("--url: the path %q names no virtual host: one with a slash in its name has %%2F there", u.EscapedPath())
	}
	s = site{host: u.Host, login: "guest:guest"}
	if password, _ := u.User.Password(); u.User != nil {
		s.login = u.User.Username() + ":" + password
	}
	s.virtualHost, err = url.PathUnescape(vhost)
	return s, err
}

// takeSite reads --url, and refuses what could only be done to nodes that this program starts.
func (o *runFlags) takeSite(fs *flag.FlagSet) (err error) {
	if o.url == "" {
		return nil
	}
	for _, name := range []string{"nodes", "binary", "earlier", "network", "disks", "clocks", "memory", "memory-max", "memory-limit"} {
		if f := fs.Lookup(name); f.Value.String() != f.DefValue {
			return cli.UsageErrorf("--%s is for nodes that this program starts, not for those of --url", name)
		}
	}
	o.memoryMax = 0 // nobody can measure it
	o.site, err = parseSite(o.url)
	return err
}

// attach finds the nodes of a cluster that others run: it asks one of them.
func (s site) attach(ctx context.Context) (*nemesis.Arena, error) {
	a, err := nemesis.Discover(ctx, &harness.Node{Name: s.host, HTTP: s.host, Login: s.login, VirtualHost: s.virtualHost})
	if err != nil {
		return nil, fmt.Errorf("--url: %w", err)
	}
	return a, nil
}

// visitBound is how long a cluster may take to say what it has.
const visitBound = 30 * time.Second

// spare refuses to begin where the workloads would delete what somebody uses.
func spare(ctx context.Context, a *nemesis.Arena, kinds []history.Kind) error {
	ctx, cancel := context.WithTimeout(ctx, visitBound)
	defer cancel()
	var nodes []workload.Node
	for _, n := range a.Cluster.Nodes {
		nodes = append(nodes, workload.Node{Name: n.Name, URL: n.URL()})
	}
	err := workload.LookForOthers(ctx, nodes, kinds)
	if errors.Is(err, workload.ErrOccupied) {
		return cli.UsageErrorf("--url: %w; give the run a virtual host of its own, and name it at the end of the URL", err)
	}
	if err != nil {
		return fmt.Errorf("--url: %w", err)
	}
	return nil
}
