package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/triagemq/triagemq/testing/bench"
	"github.com/triagemq/triagemq/testing/harness"
)

const (
	standbyRoundTrip = 80 * time.Millisecond
	// standbyPatience limits each wait for the cluster.
	standbyPatience = time.Minute
)

// standby measures what a standby site costs the active one, how far it lags, and how long a
// planned switch pauses clients.
func standby(ctx context.Context, o options) error {
	parts := strings.Split(o.parts, ",")
	for _, part := range parts {
		if !slices.Contains([]string{"latency", "lag", "switch"}, part) {
			return fmt.Errorf("--parts: unknown part %q; want latency, lag or switch", part)
		}
	}
	if slices.Contains(parts, "latency") {
		// Standbys compete with the active site for this machine, so one distorts the least.
		if err := withSites(ctx, o, 1, standbyLatency); err != nil {
			return err
		}
	}
	if !slices.Contains(parts, "lag") && !slices.Contains(parts, "switch") {
		return nil
	}
	return withSites(ctx, o, 3, func(ctx context.Context, s *sites, o options) error {
		if err := s.delay(ctx); err != nil {
			return err
		}
		if slices.Contains(parts, "lag") {
			if err := standbyLag(ctx, s, o); err != nil {
				return err
			}
		}
		if slices.Contains(parts, "switch") {
			return standbySwitches(ctx, s, o)
		}
		return nil
	})
}

// sites is a cluster with two sites, each of whose nodes has its own network namespace.
type sites struct {
	*harness.Cluster
	link harness.Link
	// standbyConfig is the configuration file of the last standby.
	standbyConfig string
}

// withSites calls f with a cluster of three active nodes and some standbys.
func withSites(ctx context.Context, o options, standbys int,
	f func(context.Context, *sites, options) error,
) (err error) {
	binary, err := filepath.Abs(o.binary)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp(o.dir, "triagemq-bench-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	network, err := harness.OpenNetwork(o.nodes + standbys)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, network.Close()) }()

	s := &sites{standbyConfig: filepath.Join(dir, "standby.toml")}
	if err := os.WriteFile(s.standbyConfig, nil, 0o600); err != nil {
		return err
	}
	cfg := harness.Config{Binary: binary, Dir: dir, Standbys: standbys}
	cfg.Args = append([]string{"--log-level", o.logLevel}, strings.Fields(o.nodeFlags)...)
	cfg.ArgsOf = func(name string) []string {
		if name != fmt.Sprint("n", o.nodes+standbys) {
			return nil
		}
		return []string{"--config", s.standbyConfig}
	}
	if err := network.Place(&cfg); err != nil {
		return err
	}
	if s.Cluster, err = harness.Open(cfg); err != nil {
		return err
	}
	defer s.Close()
	s.link = network.Link(s.Cluster)
	if err := s.awaitSites(ctx, harness.East); err != nil {
		return err
	}
	if err := harness.Declare(s.Nodes[0], queue, nil); err != nil {
		return err
	}
	return f(ctx, s, o)
}

// delay delays the link and restarts the standbys, because TCP would size the windows of their
// connections for the former round trip.
func (s *sites) delay(ctx context.Context) error {
	if err := s.link.Delay(harness.Latency{Least: standbyRoundTrip / 2}); err != nil {
		return err
	}
	return s.restart(ctx, s.Site(harness.West)...)
}

// restart restarts standbys of the site West, and waits until they have caught up.
func (s *sites) restart(ctx context.Context, standbys ...*harness.Node) error {
	for _, n := range standbys {
		n.Kill()
		if err := n.Start(); err != nil {
			return err
		}
	}
	return s.awaitSites(ctx, harness.East)
}

func (s *sites) awaitSites(ctx context.Context, active string) error {
	ctx, cancel := context.WithTimeout(ctx, standbyPatience)
	defer cancel()
	return s.AwaitSites(ctx, active)
}

// memberStatus is the part of an element of /api/standby that the benchmark reads.
type memberStatus struct {
	Alarms []string `json:"alarms"`
	Lag    *struct {
		Millis int64 `json:"ms"`
		Bytes  int64 `json:"bytes"`
	} `json:"lag"`
}

// fetchMembers returns what a node reports about the members.
func fetchMembers(ctx context.Context, n *harness.Node) ([]memberStatus, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.HTTP+"/api/standby", nil)
	if err != nil {
		return nil, err
	}
	user, password, _ := strings.Cut(n.Login, ":")
	req.SetBasicAuth(user, password)
	resp, err := directTransport.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("/api/standby on %s: %s", n.Name, resp.Status)
	}
	var status struct{ Nodes []memberStatus }
	err = json.NewDecoder(resp.Body).Decode(&status)
	return status.Nodes, err
}

// directTransport ignores the environment's proxy, which cannot reach the namespaces.
var directTransport = &http.Transport{}

const lagSampleInterval = 100 * time.Millisecond

// standbyLag samples the lag of the slowest standby at a fixed message rate.
func standbyLag(ctx context.Context, s *sites, o options) error {
	active := s.Site(harness.East)
	leader, err := s.AwaitLeader(ctx, s.Site(harness.West)...)
	if err != nil {
		return err
	}
	crowd := o.newCrowd(active, queue)
	crowd.Rate = o.rate
	var m bench.Meter
	run, stop, err := bench.StartWarm(ctx, &m, crowd)
	if err != nil {
		return err
	}
	defer stop()
	var millis, bytes []int64
	sample := func() error {
		members, err := fetchMembers(run, leader)
		if err != nil {
			return err
		}
		members = slices.DeleteFunc(members, func(m memberStatus) bool { return m.Lag == nil })
		if len(members) == 0 {
			return errors.New("the leader reports no lag")
		}
		slowest := slices.MaxFunc(members, func(a, b memberStatus) int { return int(a.Lag.Millis - b.Lag.Millis) })
		millis, bytes = append(millis, slowest.Lag.Millis), append(bytes, slowest.Lag.Bytes)
		return nil
	}
	p, err := m.Measure(func() error {
		return bench.Watch(lagSampleInterval, sample, func() error { return bench.Pass(run, o.duration) })
	})
	if err != nil {
		return err
	}
	lag := bench.Sorted(millis)
	fmt.Printf("\nLag of the slowest of three standbys, with a round trip of %v "+
		"and %.0f confirmed messages of %d bytes per second\n",
		standbyRoundTrip, p.PerSecond(p.Confirmed), o.bodyBytes)
	fmt.Printf("median %d ms, maximum %d ms and %.1f MB, in %d samples\n",
		lag.Median(), lag.Max(), float64(slices.Max(bytes))/1e6, len(lag))
	return nil
}
