//go:build !unix

package descriptor

import "net"

// Limit returns a fixed value on systems that have no file descriptor limit to query.
func Limit() int { return 1 << 16 }

func numberOf(net.Conn) (number int, ok bool) { return 0, false }
