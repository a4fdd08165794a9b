package client_test

import (
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/client/clienttest"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/transport/wire"
)

// listen serves connections until the test ends, and returns the address.
func listen(t *testing.T, serve func(net.Conn)) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var all sync.WaitGroup
	all.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			all.Go(func() {
				defer conn.Close()
				serve(conn)
			})
		}
	})
	t.Cleanup(func() {
		_ = listener.Close()
		all.Wait()
	})
	return listener.Addr().String()
}

// forward connects a client to an address until either side closes its connection.
func forward(conn net.Conn, addr string) {
	server, err := net.Dial("tcp", addr)
	if err != nil {
		return
	}
	var back sync.WaitGroup
	back.Go(func() {
		_, _ = io.Copy(conn, server)
		_ = conn.Close()
	})
	_, _ = io.Copy(server, conn)
	_ = server.Close()
	back.Wait()
}

// greet sends connection.start with the given server properties, and waits for the answer.
func greet(conn net.Conn, properties content.Table) {
	_, _ = io.ReadFull(conn, make([]byte, len(wire.ProtocolHeader)))
	start := &wire.ConnectionStart{ServerProperties: properties.Append(nil), Mechanisms: []byte("PLAIN")}
	_, _ = conn.Write(wire.AppendMethod(nil, 0, start))
	_, _ = conn.Read(make([]byte, 4096))
}

func TestASilentSiteDoesNotHideAPromotion(t *testing.T) {
	broker := newProxy(t, clienttest.Start(t)).listener.Addr().String()
	lost := listen(t, func(conn net.Conn) { _, _ = io.Copy(io.Discard, conn) })
	var dials atomic.Int64
	standby := listen(t, func(conn net.Conn) {
		if dials.Add(1) <= 3 {
			greet(conn, content.Table{{Name: "inactive", Value: true}})
		} else {
			forward(conn, broker)
		}
	})
	open(t, client.Config{Endpoints: []string{lost, standby}, DialTimeout: time.Hour})
}

func TestASupersededClusterIsAbandoned(t *testing.T) {
	b := clienttest.Start(t)
	connect(t, b) // The broker has its ID once it accepts clients.
	var status struct{ Cluster string }
	decode(t, manage(t, b, http.MethodGet, "standby", ""), &status)
	broker := newProxy(t, b).listener.Addr().String()
	var promoted atomic.Bool
	var dials atomic.Int64
	firstEnded := make(chan struct{})
	old := listen(t, func(conn net.Conn) {
		select {
		case <-firstEnded:
			forward(conn, broker)
		default:
			// Further connections fail, so that the client also dials the other site.
			if dials.Add(1) == 1 {
				forward(conn, broker)
				close(firstEnded)
			}
		}
	})
	successor := listen(t, func(conn net.Conn) {
		if promoted.Load() {
			greet(conn, content.Table{{Name: "supersedes", Value: content.Array{status.Cluster}}})
		}
	})
	c := open(t, client.Config{Endpoints: []string{old, successor}})
	promoted.Store(true)
	if _, err := c.Publisher(client.PublisherConfig{}); err != nil { // It opens a second connection.
		t.Fatal(err)
	}
	receive(t, "the client to close its connection to the old cluster", firstEnded)
	eventually(t, "the client to reject a new connection to the old cluster", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
		defer cancel()
		err := c.Ping(ctx)
		if err == nil {
			t.Fatal("Ping() succeeded on the superseded cluster")
		}
		return strings.Contains(err.Error(), old+": this node's cluster has been superseded")
	})
}
