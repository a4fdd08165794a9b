// Package ports reserves loopback ports for tests that restart a server at the same address.
package ports

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
)

// The ports are below Linux's ephemeral range (32768 and up), so no outgoing connection or listener
// on port 0 gets one by chance. A port is reserved by listening on a second port, its guard. The
// kernel releases the guard when the process exits for any reason.
const (
	first     = 10000
	portCount = 10000 // a port's guard is port + portCount

	blockedByBrowsers = 10080 // Chromium answers with ERR_UNSAFE_PORT
	defaultHTTP       = 15672 // "triagemq dev" serves HTTP on one port per node, from this one.
	devNodesMax       = 18
)

// FirstUnused is the first port above those that Take uses. The fixed ports of a test must not be
// lower, because Take could use them for a lease or its guard.
const FirstUnused = first + 2*portCount

// Lease is a set of reserved ports.
type Lease struct {
	Ports  []int
	guards []net.Listener
}

// Take reserves ports that are free for both TCP and UDP. Until Close is called, no other Take in
// any process returns them.
func Take(count int) (*Lease, error) {
	l := &Lease{}
	for range 100 + 100*count {
		if len(l.Ports) == count {
			return l, nil
		}
		port := first + rand.IntN(portCount)
		guard, err := net.Listen("tcp", address(port+portCount))
		if err != nil {
			continue
		}
		if isExcluded(port) || !free(port) {
			guard.Close()
			continue
		}
		l.Ports, l.guards = append(l.Ports, port), append(l.guards, guard)
	}
	l.Close()
	return nil, errors.New("too few free ports")
}

// Close releases the ports.
func (l *Lease) Close() {
	for _, g := range l.guards {
		g.Close()
	}
	l.guards = nil
}

func isExcluded(port int) bool {
	return port == blockedByBrowsers || port >= defaultHTTP && port < defaultHTTP+devNodesMax
}

func free(port int) bool {
	l, err := net.Listen("tcp", address(port))
	if err != nil {
		return false
	}
	defer l.Close()
	p, err := net.ListenPacket("udp", address(port))
	if err != nil {
		return false
	}
	p.Close()
	return true
}

func address(port int) string { return fmt.Sprintf("127.0.0.1:%d", port) }
