//go:build root

package harness

import (
	"errors"
	"net"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"
)

// reachable reports whether host from can reach host to. It connects to a closed port, so a refusal
// counts as a response.
func reachable(w *Network, from, to int) bool {
	out, _ := w.Inside(from, "timeout", "1", "bash", "-c", "</dev/tcp/"+w.Hosts[to].IP+"/9").CombinedOutput()
	return strings.Contains(string(out), "refused")
}

// probe connects from this process to a closed port of host k, and returns the round-trip time. ok
// is false if there was no response within a second.
func probe(w *Network, k int) (took time.Duration, ok bool) {
	began := time.Now()
	_, err := net.DialTimeout("tcp", w.Hosts[k].IP+":9", time.Second)
	return time.Since(began), errors.Is(err, syscall.ECONNREFUSED)
}

// TestRootNetwork injects each fault into a network of two hosts, checks its effect, and heals it.
func TestRootNetwork(t *testing.T) {
	if _, err := exec.LookPath("iptables"); err != nil {
		t.Skip(err)
	}
	w := NewNetwork(t, 2)
	there, back := Way{From: 0, To: 1}, Way{From: 1, To: 0}
	const late = 300 * time.Millisecond
	for _, fault := range []struct {
		name       string
		begin, end func() error
		// here is whether this process still reaches host 0, and hosts is whether host 1 does. slow
		// is whether the round trip is delayed.
		here, hosts bool
		slow        bool
	}{
		{"none", func() error { return nil }, func() error { return nil }, true, true, false},
		{"cut", func() error { return w.Cut(0) }, func() error { return w.Plug(0) }, false, false, false},
		{"mute 0 to 1", func() error { return w.Mute(there) }, func() error { return w.Unmute(there) }, true, false, false},
		{"mute 1 to 0", func() error { return w.Mute(back) }, func() error { return w.Unmute(back) }, true, false, false},
		{"packet loss", func() error { return w.Filter(0, Lose(99)) }, func() error { return w.Unfilter(0, Lose(99)) }, false, false, false},
		{"delay", func() error { return w.Delay(0, Latency{Least: late}) }, func() error { return w.Undelay(0) }, true, true, true},
	} {
		if err := fault.begin(); err != nil {
			t.Errorf("injecting fault %q failed: %v", fault.name, err)
			continue
		}
		took, here := probe(w, 0)
		if hosts := reachable(w, 1, 0); here != fault.here || hosts != fault.hosts || here && (took >= late) != fault.slow {
			t.Errorf("fault %q: reachable from this process = %v after %v, from the other host = %v; want %v, %v and slow = %v", fault.name, here, took, hosts, fault.here, fault.hosts, fault.slow)
		}
		if err := fault.end(); err != nil {
			t.Errorf("healing fault %q failed: %v", fault.name, err)
		}
		if _, here := probe(w, 0); !here || !reachable(w, 1, 0) {
			t.Errorf("host 0 is still unreachable after fault %q was healed", fault.name)
		}
	}
}

// TestRootLink checks that faults of the link affect only the traffic between the sites.
func TestRootLink(t *testing.T) {
	if _, err := exec.LookPath("iptables"); err != nil {
		t.Skip(err)
	}
	w := NewNetwork(t, 3)
	link := w.Link(&Cluster{cfg: Config{Nodes: 2, Standbys: 1}})
	for _, fault := range []struct {
		name       string
		begin, end func() error
	}{
		{"cut", link.Cut, link.Heal},
		// A probe gives up after a second, which is less than this round trip.
		{"delay", func() error { return link.Delay(Latency{Least: 600 * time.Millisecond}) }, link.Undelay},
	} {
		if err := fault.begin(); err != nil {
			t.Fatalf("injecting fault %q failed: %v", fault.name, err)
		}
		if reachable(w, 0, 2) {
			t.Errorf("fault %q does not affect the link", fault.name)
		}
		if !reachable(w, 0, 1) {
			t.Errorf("fault %q affects the traffic within a site", fault.name)
		}
		if _, ok := probe(w, 2); !ok {
			t.Errorf("fault %q affects clients", fault.name)
		}
		if err := fault.end(); err != nil {
			t.Fatalf("healing fault %q failed: %v", fault.name, err)
		}
		if !reachable(w, 2, 0) {
			t.Errorf("the link is still broken after fault %q was healed", fault.name)
		}
	}
}

// TestRootMuteTwice checks that a link that was muted twice opens only with the second Unmute.
func TestRootMuteTwice(t *testing.T) {
	w := NewNetwork(t, 2)
	way := Way{From: 0, To: 1}
	if err := errors.Join(w.Mute(way), w.Mute(way), w.Unmute(way)); err != nil || reachable(w, 0, 1) {
		t.Errorf("the link is open after only one Unmute: %v", err)
	}
	if err := w.Unmute(way); err != nil || !reachable(w, 0, 1) {
		t.Errorf("the link is still closed after the second Unmute: %v", err)
	}
}
