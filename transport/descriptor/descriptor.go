// Package descriptor keeps the clients of all ports together from using up the process's file
// descriptors. The node exits if it cannot open the next file of its log.
//
// The kernel gives a new socket the lowest free number. Refusing the sockets that get one of the
// highest numbers therefore reserves those for files and peers, without counting connections.
//
// The package has no state. Start reading at Admits.
package descriptor

import "net"

// Use says who a connection is for.
type Use int

const (
	// Messaging is for applications. It leaves some descriptors to Management, so that an operator
	// can still reach a node that refuses applications.
	Messaging Use = iota
	// Management is for the management API, health checks and metrics.
	Management
)

const (
	// The node reserves 1/reserveDivisor of its descriptors, but at most reserveMax.
	reserveDivisor = 8
	reserveMax     = 1024
	// Only Management may use the descriptors below the reserve, 1/managementDivisor as many.
	managementDivisor = 4
)

// Admits reports whether the node can afford to keep a socket that it has just accepted.
func Admits(socket net.Conn, use Use) bool {
	number, ok := numberOf(socket)
	return !ok || number < ceiling(Limit(), use)
}

// ceiling returns the lowest descriptor number that a client's socket must not have.
func ceiling(limit int, use Use) int {
	reserve := min(limit/reserveDivisor, reserveMax)
	if use == Messaging {
		reserve += reserve / managementDivisor
	}
	return limit - reserve
}
