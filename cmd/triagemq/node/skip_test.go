package node

import (
	"errors"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/cluster/inspect"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/skip"
	"github.com/triagemq/triagemq/fsm"
)

// A real failure needs a binary with a bug, so TestHARunbookForABugInApply covers that. This test
// skips an entry that a node is about to write.
func TestSkipIsStoredAndRepairModeRefusesClients(t *testing.T) {
	t.Parallel()
	const free = "127.0.0.1:0"
	cfg := Default()
	cfg.DataDir, cfg.LogLevel, cfg.CheapDefaultPass = filepath.Join(t.TempDir(), "data"), "error", true
	cfg.AMQPAddr, cfg.HTTPAddr, cfg.PeerAddr, cfg.GossipAddr = free, free, free, free
	cfg.RepairMode, cfg.SkipEntries = true, skip.List{{Index: 30}}
	n, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	awaitNode(t, n, "a snapshot covered the skipped entry", func() bool {
		// The call fails if its entry is the one that is skipped.
		_ = n.broker.PutUser(t.Context(), broker.UserSpec{Name: "filler"})
		folder, _ := inspect.ReadFolder(cfg.DataDir, false)
		return len(folder.Snapshots) > 0 && folder.Snapshots[0].Index >= 30
	})
	awaitNode(t, n, "the node had caught up", func() bool { return errors.Is(n.broker.Ready(), broker.ErrRepairMode) })

	client := http.Client{Timeout: time.Minute, Transport: &http.Transport{DisableKeepAlives: true}}
	expect := func(method, path, body string, status int, want string) {
		t.Helper()
		r, _ := http.NewRequestWithContext(t.Context(), method, "http://guest:guest@"+n.HTTPAddr()+path, strings.NewReader(body))
		r.Header.Set("Content-Type", "application/json")
		response, err := client.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		if got, _ := io.ReadAll(response.Body); response.StatusCode != status || !strings.Contains(string(got), want) {
			t.Errorf("%s %s = %d %s, want %d and %q", method, path, response.StatusCode, got, status, want)
		}
	}
	expect("GET", "/readyz", "", 503, "repair mode")
	expect("PUT", "/api/queues/%2F/q", `{"durable":true}`, 201, "")
	expect("POST", "/api/exchanges/%2F/amq.default/publish",
		`{"routing_key":"q","payload":"m","payload_encoding":"string","properties":{}}`, 503, "repair mode")
	if conn, err := amqp.Dial("amqp://" + n.AMQPAddr()); err == nil {
		conn.Close()
		t.Error("an AMQP client was admitted")
	}
	if n.sqsConfig().Ready() {
		t.Error("SQS clients are admitted")
	}
	if err := n.Close(t.Context()); err != nil {
		t.Fatal(err)
	}

	cfg.SkipEntries = skip.List{fsm.Skip{Index: 30, Keep: 1}}
	if _, err := Open(cfg); !errors.Is(err, ErrConfig) || !strings.Contains(err.Error(), "already skipped that entry as 30:0") {
		t.Errorf("Open() with another form of the skip = %v, want a refusal that names the stored one", err)
	}
}
