package http

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	nethttp "net/http"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/backup"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
)

func TestBackupIsForAdministrators(t *testing.T) {
	s, _ := startNode(t)
	s.runSteps(t, []step{{"PUT", "users/m", `{"password":"p","tags":"monitoring"}`, 201, ""}, {"PUT", "queues/%2F/kept", `{"durable":true}`, 201, ""}})
	if got := s.callAs("m", "p", "GET", "backup", ""); got.Code != nethttp.StatusUnauthorized {
		t.Errorf("GET backup as a monitoring user = %d, want 401", got.Code)
	}
	got := s.call("GET", "backup", "")
	if got.Code != nethttp.StatusOK || got.Header().Get("Content-Type") != "application/octet-stream" {
		t.Fatalf("GET backup = %d with headers %v, want 200 and application/octet-stream", got.Code, got.Header())
	}
	r, err := backup.NewReader(got.Body)
	if err != nil {
		t.Fatal(err)
	}
	state, err := fsm.Restore(fsm.Options{Check: true}, r)
	if err != nil {
		t.Fatal(err)
	}
	if _, found := state.Queue("/", "kept"); !found {
		t.Error("the backup lacks the queue named kept")
	}
	if _, err := io.Copy(io.Discard, r); err != nil {
		t.Error(err)
	}
}

// laggingBackupBroker is a node that cannot catch up with a leader.
type laggingBackupBroker struct{ *broker.Node }

func (laggingBackupBroker) OpenBackup(context.Context) (*broker.Backup, error) {
	return nil, broker.ErrBackupMayBeStale
}

func TestStaleBackupMustBeAllowed(t *testing.T) {
	_, n := startNode(t)
	s := New(Default(), laggingBackupBroker{n})
	s.runSteps(t, []step{{"GET", "backup", "", 503, `"error":"may_be_stale"`}})
	if got := s.call("GET", "backup?allow_stale=true", ""); got.Code != nethttp.StatusOK {
		t.Errorf("GET backup?allow_stale=true = %d %s, want 200", got.Code, got.Body)
	}
}

// TestAbandonedBackup checks that a client that disconnects during a backup frees its slot, and
// that a running backup does not block Close.
func TestAbandonedBackup(t *testing.T) {
	s, n := startNode(t)
	// The backup must be larger than the socket buffers.
	body := make([]byte, 8<<20)
	s.runSteps(t, []step{{"PUT", "queues/%2F/q", `{"durable":true}`, 201, ""}})
	c := openTestSession(t, n, broker.SessionSpec{VHost: "/", User: "guest"})
	for i := range uint64(3) {
		c.mustDo(func(ref command.Ref) command.Command {
			return &command.Publish{Ref: ref, Confirm: i + 1, RoutingKey: []byte("q"), Properties: []byte{0, 0}, Body: body}
		})
	}
	s.runSteps(t, []step{{"GET", "queues/%2F/q", "", 200, `"message_bytes":25165824,`}})
	addr, err := s.Open("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	url := "http://guest:guest@" + addr.String() + "/api/backup"
	for range 5 { // more than the limit on concurrent backups
		startBackup(t, url)()
	}
	hangUp := startBackup(t, url) // still running when the server closes
	defer hangUp()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if err := s.Close(ctx); err != nil && !errors.Is(err, context.DeadlineExceeded) {
		t.Error(err)
	}
}

// startBackup requests a backup until the request is accepted, and reads the first bytes.
func startBackup(t *testing.T, url string) (hangUp func()) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	client := nethttp.Client{Transport: &nethttp.Transport{DisableKeepAlives: true, DialContext: (&net.Dialer{}).DialContext}}
	for {
		req, err := nethttp.NewRequestWithContext(ctx, "GET", url, nil)
		if err != nil {
			t.Fatal(err)
		}
		resp, err := client.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		// The server has not noticed the earlier disconnects yet.
		if resp.StatusCode != nethttp.StatusOK {
			resp.Body.Close()
			continue
		}
		head := make([]byte, 100)
		if _, err := io.ReadFull(resp.Body, head); err != nil || !bytes.HasPrefix(head, []byte("TMQB")) {
			t.Fatalf("start of the backup = %q, %v, want the prefix TMQB", head, err)
		}
		return func() {
			cancel()
			resp.Body.Close()
		}
	}
}
