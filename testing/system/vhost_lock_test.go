package system

import (
	"io"
	"log/slog"
	"net"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/testing/harness"
)

// TestMoveUnderLoad follows docs/operations/several-clusters.md while the Go client publishes. No
// publish may fail, and the new cluster must have every message.
func TestMoveUnderLoad(t *testing.T) {
	t.Parallel()
	old, ctx := harness.Start(t, 3), within(t, 3*time.Minute)
	check(t, harness.Declare(old.Nodes[0], "jobs", nil))
	name := startAlias(t, old.Nodes[0].AMQP)
	sdk := must(client.Open(ctx, client.Config{
		Endpoints: []string{"amqp://guest:guest@" + name.listener.Addr().String()},
		Reconnect: client.Backoff{Min: 10 * time.Millisecond, Max: 200 * time.Millisecond},
		Logger:    slog.New(slog.DiscardHandler),
	}))(t)
	defer sdk.Close(ctx)

	var sent atomic.Int64
	var stop atomic.Bool
	var publishers sync.WaitGroup
	defer publishers.Wait()
	defer stop.Store(true)
	busy := make(chan struct{})
	for range 8 {
		publishers.Go(func() {
			for !stop.Load() {
				number := sent.Add(1)
				if number == 200 {
					close(busy)
				}
				err := sdk.Publish(ctx, client.Message{Key: "jobs", Body: strconv.AppendInt(nil, number, 10)})
				if err != nil {
					t.Errorf("publishing message %d: %v", number, err)
					return
				}
			}
		})
	}
	select {
	case <-busy:
	case <-ctx.Done():
		t.Fatal("the publishers have not started")
	}

	// Each step uses another node, so that the lock cannot rely on its own.
	dir := t.TempDir()
	file := filepath.Join(dir, "move.tmq")
	triagemq(t, 0, "Locked", "vhost", "lock", "/", "--url", "http://"+old.Nodes[1].HTTP)
	triagemq(t, 0, "", "backup", "--to", file, "--url", "http://"+old.Nodes[2].HTTP)
	triagemq(t, 0, "Restored", "restore", "--from", file, "--only-vhost", "/", "--data-dir", filepath.Join(dir, "n1"), "--node-id", "n1")
	moved := must(harness.Open(harness.Config{Binary: harness.Binary(t), Dir: dir, Nodes: 1}))(t)
	t.Cleanup(moved.Close)
	check(t, moved.AwaitReady(ctx))
	name.target.Store(moved.Nodes[0].AMQP)
	triagemq(t, 0, "Unlocked", "vhost", "unlock", "/", "--url", "http://"+moved.Nodes[0].HTTP)
	stop.Store(true)
	publishers.Wait()

	ch := channel(t, moved.Nodes[0])
	queued := must(ch.QueueDeclarePassive("jobs", true, false, false, false, nil))(t).Messages
	deliveries := must(ch.Consume("jobs", "", true, false, false, false, nil))(t)
	distinct := map[string]bool{}
	for range queued {
		distinct[string(nextDelivery(t, deliveries).Body)] = true
	}
	if want := int(sent.Load()); queued != want || len(distinct) != want {
		t.Errorf("the new cluster has %d messages, of which %d are distinct, want %d", queued, len(distinct), want)
	}
}

// alias stands for a DNS name. It forwards each new connection to its current target.
type alias struct {
	listener net.Listener
	target   atomic.Value // a string with the host and the port
}

func startAlias(t *testing.T, target string) *alias {
	a := &alias{listener: must(net.Listen("tcp", "127.0.0.1:0"))(t)}
	a.target.Store(target)
	t.Cleanup(func() { a.listener.Close() })
	go func() {
		for {
			conn, err := a.listener.Accept()
			if err != nil {
				return
			}
			go a.forward(conn)
		}
	}()
	return a
}

func (a *alias) forward(conn net.Conn) {
	defer conn.Close()
	node, err := net.Dial("tcp", a.target.Load().(string))
	if err != nil {
		return
	}
	go func() {
		defer node.Close()
		_, _ = io.Copy(node, conn)
	}()
	_, _ = io.Copy(conn, node)
}
