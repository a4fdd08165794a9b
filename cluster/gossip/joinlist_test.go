package gossip

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/triagemq/triagemq/testing/faketime"
)

func TestJoinListResolvesAnew(t *testing.T) {
	t.Parallel()
	j := newJoinList([]string{"10.0.0.9:7946", "nodes.test:7946", "[::1]:1"})
	answers := [][]string{{"10.0.0.1", "10.0.0.2"}, {"10.0.0.3"}}
	j.lookup = func(_ context.Context, network, host string) (out []netip.Addr, err error) {
		if network != "ip4" || host != "nodes.test" {
			t.Errorf("asked for %s %s", network, host)
		}
		if len(answers) == 0 {
			return nil, errors.New("no such host")
		}
		for _, a := range answers[0] {
			out = append(out, netip.MustParseAddr(a))
		}
		answers = answers[1:]
		return out, nil
	}
	for _, want := range [][]string{
		{"10.0.0.9:7946", "10.0.0.1:7946", "10.0.0.2:7946", "[::1]:1"},
		{"10.0.0.9:7946", "10.0.0.3:7946", "[::1]:1"},
	} {
		if got, failed := j.addresses(t.Context(), "10.0.0.1:7946"); !slices.Equal(got, want) || len(failed) > 0 {
			t.Errorf("%v %v, want %v", got, failed, want)
		}
	}
	if got, failed := j.addresses(t.Context(), "10.0.0.1:7946"); len(got) != 2 || failed["nodes.test:7946"] == nil {
		t.Errorf("%v %v: the name does not resolve any more", got, failed)
	}
}

func TestJoinListAsksABalancerRarely(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		j := newJoinList(nil)
		if !j.due("10.0.0.7:7946", false) {
			t.Error("not asked at first")
		}
		j.answered("10.0.0.7:7946")
		if j.due("10.0.0.7:7946", false) {
			t.Error("asked again at once")
		}
		if !j.due("10.0.0.7:7946", true) {
			t.Error("it is a member's by now, and that is not heard of")
		}
		time.Sleep(strangeAgain)
		if !j.due("10.0.0.7:7946", false) {
			t.Error("never asked again")
		}
	})
}

// TestNamesOfThoseHeardOf: whoever was found by a name is not dialled again.
func TestNamesOfThoseHeardOf(t *testing.T) {
	t.Parallel()
	var join []string
	var nodes []*Members
	for _, server := range []string{"a", "b"} {
		m, err := Open(Config{Addr: "127.0.0.1:0", AdvertiseHost: "localhost", Join: join, Logger: hclog.NewNullLogger()}, Meta{Server: server, Name: server})
		if err != nil {
			t.Fatal(err)
		}
		defer m.Close()
		_, port, _ := net.SplitHostPort(m.addr)
		join, nodes = []string{net.JoinHostPort("localhost", port)}, append(nodes, m)
	}
	second := nodes[1]
	if addrs, failed := second.missing(t.Context()); len(addrs) != 1 || len(failed) > 0 {
		t.Fatalf("to be dialled at first: %v, %v", addrs, failed)
	}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		second.Run(ctx)
	}()
	<-second.changed
	cancel()
	<-ended
	if addrs, failed := second.missing(t.Context()); len(addrs)+len(failed) > 0 {
		t.Errorf("still to be dialled: %v, %v", addrs, failed)
	}
}
