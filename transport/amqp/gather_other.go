//go:build !linux

package amqp

import "net"

// Elsewhere every write of a client wakes its reader.
func detachable(socket net.Conn) net.Conn { return socket }
func detach(net.Conn)                     {}
func setWaking(net.Conn, int) bool        { return false }
func readNow(net.Conn, []byte) int        { return 0 }
