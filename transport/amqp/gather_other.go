//go:build !linux

package amqp

import "net"

// Elsewhere every write of a client wakes its reader.
func setWaking(net.Conn, int) bool { return false }
func readNow(net.Conn, []byte) int { return 0 }
