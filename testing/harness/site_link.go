package harness

import (
	"errors"
	"fmt"
	"strings"
)

// Link is the connection between the two sites of a cluster that runs on a Network. Changes to it
// affect neither clients nor the traffic within a site. Its methods are safe for concurrent use.
type Link struct {
	network *Network
	ways    []Way // from each host to each host of the other site
}

// Link returns the link between the sites of a cluster that Place has put on the network.
func (w *Network) Link(c *Cluster) Link {
	l := Link{network: w}
	for from := range w.Hosts {
		for to := range w.Hosts {
			if c.cfg.siteOf(from) != c.cfg.siteOf(to) {
				l.ways = append(l.ways, Way{From: from, To: to})
			}
		}
	}
	return l
}

// Cut drops all packets between the sites until Heal is called. Calls nest, as for Mute.
func (l Link) Cut() error { return l.network.Mute(l.ways...) }

// Heal reverses one Cut.
func (l Link) Heal() error { return l.network.Unmute(l.ways...) }

// linkQueue is the netfilter queue for packets from the other site. Its rule is in the mangle
// table, so that a delayed packet still passes the rules of Filter and Delay afterward.
const linkQueue = 2

// UseReno makes new TCP connections on all hosts use loss-based congestion control, whatever the
// machine's default is. A busy machine adds jitter to Link.Delay. BBR allows only two of its
// shortest round trips in flight, so a connection could then starve.
func (w *Network) UseReno() error {
	for k := range w.Hosts {
		out, err := w.Inside(k, "sh", "-c", "echo reno >/proc/sys/net/ipv4/tcp_congestion_control").CombinedOutput()
		if err != nil {
			return fmt.Errorf("choosing TCP's congestion control: %w: %s", err, out)
		}
	}
	return nil
}

// Delay delays the packets between the sites until Undelay is called. The latency applies to each
// direction, so a round trip takes twice as long. It has the same requirements as Network.Delay.
func (l Link) Delay(latency Latency) error {
	w := l.network
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.linkDelays) > 0 {
		return errors.New("the link is delayed already")
	}
	for k := range w.Hosts {
		d, err := startDelayer(w.namespace(k), linkQueue, latency)
		if err != nil {
			return err
		}
		w.linkDelays = append(w.linkDelays, d)
		if err := w.firewall(k, "-t mangle -A", l.delayRule(k)); err != nil {
			return err
		}
	}
	return nil
}

// Undelay ends a Delay. Closing the network does so too.
func (l Link) Undelay() error {
	w := l.network
	w.mu.Lock()
	defer w.mu.Unlock()
	var errs []error
	for k, d := range w.linkDelays {
		errs = append(errs, w.firewall(k, "-t mangle -D", l.delayRule(k)), d.close())
	}
	w.linkDelays = nil
	return errors.Join(errs...)
}

// delayRule returns the rule that queues the packets that host k gets from the other site.
func (l Link) delayRule(k int) Rule {
	var sources []string
	for _, way := range l.ways {
		if way.To == k {
			sources = append(sources, l.network.Hosts[way.From].IP)
		}
	}
	return Rule(fmt.Sprintf("-s %s ", strings.Join(sources, ","))) + queueRule(linkQueue)
}
