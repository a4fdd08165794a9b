package amqp

import (
	"net"

	"golang.org/x/sys/unix"
)

// setWaking says how many bytes must have come before the socket counts as readable, and whether that could be said.
func setWaking(socket net.Conn, leastBytes int) bool {
	s, ok := socket.(*detachableSocket)
	return ok && s.control(func(fd int) error { return unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVLOWAT, leastBytes) }) == nil
}

// readNow and detach are for a socket on which setWaking has worked.
func readNow(socket net.Conn, b []byte) int { return socket.(*detachableSocket).readNow(b) }
func detach(socket net.Conn)                { socket.(*detachableSocket).detach() }
