package node

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/testing/logged"
	"github.com/triagemq/triagemq/transport/http"
)

// TestFaultyDefinitions checks that a node with invalid definitions fails before it touches its
// data, and reports the location of the error.
func TestFaultyDefinitions(t *testing.T) {
	for text, want := range map[string]string{
		"{\n\"queues\": [}": "2.json: not_json: line 2, column 12: ",
		`{"exchanges":[{"name":"x","vhost":"/","type":"nope"},{"name":"y"}]}`: "2.json: 2 of 2 definitions were refused: exchange 'y': \"vhost\" is missing; exchange 'x' in vhost '/': unknown exchange type 'nope'",
	} {
		cfg := Default()
		cfg.DataDir, cfg.LogLevel, cfg.LoadDefinitions = filepath.Join(t.TempDir(), "data"), "error", t.TempDir()
		cfg.AMQPAddr, cfg.HTTPAddr, cfg.PeerAddr, cfg.GossipAddr = "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0"
		write(t, filepath.Join(cfg.LoadDefinitions, "1.json"), `{"queues":[{"name":"q","vhost":"/"}]}`)
		write(t, filepath.Join(cfg.LoadDefinitions, "2.json"), text)
		n, err := Open(cfg)
		if err == nil {
			n.Close(t.Context())
			t.Fatalf("Open succeeded with the invalid definitions %s", text)
		}
		if !errors.Is(err, ErrConfig) || !strings.Contains(err.Error(), "--load-definitions "+cfg.LoadDefinitions) || !strings.Contains(err.Error(), want) {
			t.Errorf("Open returned %v, want ErrConfig with the flag and %s", err, want)
		}
		if _, err := os.Stat(cfg.DataDir); !os.IsNotExist(err) {
			t.Errorf("the data directory was created: %v", err)
		}
	}
}

// TestDefinitionFiles checks that a directory is read in name order, without the dot files of
// editors and Kubernetes.
func TestDefinitionFiles(t *testing.T) {
	c := Default()
	c.LoadDefinitions = t.TempDir()
	for _, name := range []string{"b.json", "a.json", ".a.json.swp", "..data/a.json"} {
		path := filepath.Join(c.LoadDefinitions, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		write(t, path, "{}")
	}
	d, err := c.readDefinitions()
	if err != nil || len(d.files) != 2 || d.files[0].Name != "a.json" || d.files[1].Name != "b.json" {
		t.Errorf("readDefinitions() = %+v, %v, want the files a.json and b.json", d, err)
	}
}

// TestDefinitionsWaitForAnUnlock loads files into a cluster whose only virtual host is locked, as
// after restore --only-vhost. The node serves clients by then, so a refusal must not stop it.
func TestDefinitionsWaitForAnUnlock(t *testing.T) {
	t.Parallel()
	running := openInSite(t, "east", func(*Config) {})
	awaitNode(t, running, "the node was ready", backupNode{running}.IsReady)
	setLock := func(unlock bool) {
		t.Helper()
		_, err := running.broker.Operate(t.Context(), func(ref command.Ref) command.Command {
			return &command.LockVHost{Ref: ref, Name: "/", Unlock: unlock}
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	setLock(false)

	var log logged.Lines
	n := &Node{cfg: running.cfg, broker: running.broker, http: running.http, log: log.Logger("node")}
	n.definitions = &definitions{loaded: make(chan struct{}), files: []http.Definitions{
		{Name: "1.json", Text: []byte(`{"vhosts":[{"name":"new"}]}`)},
		{Name: "2.json", Text: []byte(`{"queues":[{"name":"q","vhost":"missing"}]}`)},
	}}
	result := make(chan error, 1)
	go func() { result <- n.loadDefinitions(t.Context()) }()
	awaitNode(t, running, "clients were admitted", n.definitions.admitsClients)
	setLock(true)
	if err := <-result; err != nil {
		t.Errorf("loadDefinitions() = %v, want nil", err)
	}
	if _, exists := n.broker.VHost("new"); !exists {
		t.Error("the first file was not loaded after the unlock")
	}
	for _, want := range []string{"all virtual hosts are locked", "that the cluster has refused"} {
		if got := log.Count(want); got != 1 {
			t.Errorf("%q was logged %d times, want once", want, got)
		}
	}
}
