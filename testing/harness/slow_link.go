package harness

import (
	"bytes"
	"context"
	"net"
	"sync"
	"time"
)

// SlowLinkHost is the address of a SlowLink. The nodes must have it as their --peer-advertise-host.
const SlowLinkHost = "127.0.0.2"

const (
	linkChunkBytes = 256 << 10
	linkChunksMax  = 256 // in transit in one direction of a connection; the sender then waits
)

// SlowLink delays the connections between nodes on the loopback interface, but not those of their
// clients. It is a proxy in this process, so unlike Network.Delay it needs no root. Gossip
// datagrams pass without a delay.
type SlowLink struct {
	delay time.Duration // in each direction
	ctx   context.Context
	stop  context.CancelFunc
	wg    sync.WaitGroup
}

// OpenSlowLink forwards the peer and gossip ports of the nodes from SlowLinkHost.
func OpenSlowLink(nodes []*Node, delay time.Duration) (*SlowLink, error) {
	l := &SlowLink{delay: delay}
	l.ctx, l.stop = context.WithCancel(context.Background())
	for _, n := range nodes {
		if err := l.forwardNode(n); err != nil {
			l.Close()
			return nil, err
		}
	}
	return l, nil
}

// Close closes all connections, and waits for the goroutines.
func (l *SlowLink) Close() {
	l.stop()
	l.wg.Wait()
}

func (l *SlowLink) forwardNode(n *Node) error {
	for _, target := range []string{n.Peer, n.Gossip} {
		listener, err := net.Listen("tcp", onSlowLink(target))
		if err != nil {
			return err
		}
		context.AfterFunc(l.ctx, func() { listener.Close() })
		l.wg.Go(func() { l.accept(listener, target) })
	}
	target, err := net.ResolveUDPAddr("udp", n.Gossip)
	if err != nil {
		return err
	}
	socket, err := net.ListenPacket("udp", onSlowLink(n.Gossip))
	if err != nil {
		return err
	}
	context.AfterFunc(l.ctx, func() { socket.Close() })
	l.wg.Go(func() { forwardDatagrams(socket, target) })
	return nil
}

func onSlowLink(addr string) string {
	_, port, _ := net.SplitHostPort(addr) // the addresses of a node are valid
	return net.JoinHostPort(SlowLinkHost, port)
}

// forwardDatagrams needs no way back, because gossip answers to the sender's advertised address.
func forwardDatagrams(socket net.PacketConn, target net.Addr) {
	buffer := make([]byte, 64<<10)
	for {
		size, _, err := socket.ReadFrom(buffer)
		if err != nil {
			return
		}
		_, _ = socket.WriteTo(buffer[:size], target) // a datagram may be lost
	}
}

func (l *SlowLink) accept(listener net.Listener, target string) {
	for {
		from, err := listener.Accept()
		if err != nil {
			return
		}
		to, err := net.DialTimeout("tcp", target, time.Second)
		if err != nil {
			from.Close()
			continue
		}
		l.wg.Go(func() { l.relay(from, to) })
		l.wg.Go(func() { l.relay(to, from) })
	}
}

// relay copies one direction of a connection. Closing its destination ends the other direction.
func (l *SlowLink) relay(from, to net.Conn) {
	type chunk struct {
		data []byte
		due  time.Time
	}
	stop := context.AfterFunc(l.ctx, func() { from.Close() })
	defer stop()
	chunks := make(chan chunk, linkChunksMax)
	defer close(chunks)
	l.wg.Go(func() {
		defer to.Close()
		for c := range chunks {
			time.Sleep(time.Until(c.due))
			_, _ = to.Write(c.data) // after an error, the other direction's read fails too
		}
	})
	buffer := make([]byte, linkChunkBytes)
	for {
		size, err := from.Read(buffer)
		if err != nil {
			return
		}
		chunks <- chunk{bytes.Clone(buffer[:size]), time.Now().Add(l.delay)}
	}
}
