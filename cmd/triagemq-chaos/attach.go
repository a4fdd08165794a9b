package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/testing/chaos/history"
	"github.com/triagemq/triagemq/testing/chaos/nemesis"
	"github.com/triagemq/triagemq/testing/chaos/workload"
	"github.com/triagemq/triagemq/testing/harness"
)

// remoteCluster is the address and login of an existing cluster that this program did not start.
type remoteCluster struct{ host, login, virtualHost string }

// parseClusterURL parses --url. Its errors do not quote the value, which may contain a password.
func parseClusterURL(address string) (c remoteCluster, err error) {
	u, err := url.Parse(address)
	if err != nil || u.Scheme != "http" || u.Host == "" {
		return c, exit.UsageErrorf("--url: want http://user:password@host:port/VIRTUALHOST, with special characters percent-encoded")
	}
	if u.RawQuery != "" || u.Fragment != "" {
		return c, exit.UsageErrorf("--url: the URL must end with the virtual host, without a query or fragment")
	}
	vhost := strings.TrimPrefix(u.EscapedPath(), "/")
	if strings.Contains(vhost, "/") {
		return c, exit.UsageErrorf("--url: the path %q is not a virtual host; write a slash in a virtual host's name as %%2F", u.EscapedPath())
	}
	c = remoteCluster{host: u.Host, login: "guest:guest"}
	if password, _ := u.User.Password(); u.User != nil {
		c.login = u.User.Username() + ":" + password
	}
	c.virtualHost, err = url.PathUnescape(vhost)
	return c, err
}

// parseRemote parses --url if it is set, and rejects the flags that apply only to nodes that this
// program starts.
func (o *runFlags) parseRemote(fs *flag.FlagSet) (err error) {
	if o.url == "" {
		return nil
	}
	localOnly := []string{
		"nodes", "binary", "earlier", "network", "disks", "clocks", "memory", "memory-max", "memory-limit",
		"standby", "site-delay", "disaster",
	}
	for _, name := range localOnly {
		if f := fs.Lookup(name); f.Value.String() != f.DefValue {
			return exit.UsageErrorf("--%s cannot be used with --url: it applies only to nodes that triagemq-chaos starts", name)
		}
	}
	o.memoryMax = 0 // the memory of remote nodes cannot be measured
	o.remote, err = parseClusterURL(o.url)
	return err
}

// attach discovers all nodes of the cluster through the one in the URL.
func (c remoteCluster) attach(ctx context.Context) (*nemesis.Arena, error) {
	a, err := nemesis.Discover(ctx, &harness.Node{Name: c.host, HTTP: c.host, Login: c.login, VirtualHost: c.virtualHost})
	if err != nil {
		return nil, fmt.Errorf("--url: %w", err)
	}
	return a, nil
}

// checkUnusedTimeout limits the requests of checkUnused.
const checkUnusedTimeout = 30 * time.Second

// checkUnused returns an error if the workloads would delete a queue that is in use.
func checkUnused(ctx context.Context, a *nemesis.Arena, kinds []history.Kind) error {
	ctx, cancel := context.WithTimeout(ctx, checkUnusedTimeout)
	defer cancel()
	var nodes []workload.Node
	for _, n := range a.Cluster.Nodes {
		nodes = append(nodes, workload.Node{Name: n.Name, URL: n.URL()})
	}
	err := workload.LookForOthers(ctx, nodes, kinds)
	if errors.Is(err, workload.ErrOccupied) {
		return exit.UsageErrorf("--url: %w; create a separate virtual host for the run and add it to the end of the URL", err)
	}
	if err != nil {
		return fmt.Errorf("--url: %w", err)
	}
	return nil
}
