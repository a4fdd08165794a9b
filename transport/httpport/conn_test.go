package httpport

import (
	"net"
	"testing"

	"github.com/triagemq/triagemq/transport/descriptor"
)

func TestEvictIdleSparesTrustedAndBusyConnections(t *testing.T) {
	socket, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	listener := limitedListener{socket, newConnSet(10, 10), descriptor.Management}
	accept := func() *Conn {
		client, err := net.Dial("tcp", socket.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { client.Close() })
		c, err := listener.Accept()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		return c.(*Conn)
	}
	trusted, uploading, idle := accept(), accept(), accept()
	trusted.Trust()
	uploading.SetState(Unverified)
	for range 3 {
		listener.set.evictIdle()
	}
	if open := listener.set.conns; !open[trusted] || !open[uploading] || open[idle] {
		t.Errorf("open: trusted %v, uploading %v, idle %v; want only the idle one closed", open[trusted], open[uploading], open[idle])
	}
}
