package amqp

import (
	"net"
	"syscall"
)

// setWaking says how many bytes must have come before the socket counts as readable, and whether that could be said.
func setWaking(socket net.Conn, leastBytes int) (ok bool) {
	if raw := rawOf(socket); raw != nil {
		_ = raw.Control(func(fd uintptr) {
			ok = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVLOWAT, leastBytes) == nil
		})
	}
	return ok
}

// readNow reads what is there, however little. It leaves the end, errors and deadlines to the next Read.
func readNow(socket net.Conn, b []byte) (n int) {
	if raw := rawOf(socket); raw != nil {
		_ = raw.Read(func(fd uintptr) (done bool) {
			n, _ = syscall.Read(int(fd), b)
			return true
		})
	}
	return max(n, 0)
}

func rawOf(socket net.Conn) syscall.RawConn {
	tcp, ok := socket.(*net.TCPConn)
	if !ok {
		return nil
	}
	raw, _ := tcp.SyscallConn()
	return raw
}
