package node

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
)

// TestProbesBetweenTwoNodes follows the management port through a restart within the process.
func TestProbesBetweenTwoNodes(t *testing.T) {
	t.Parallel()
	const free = "127.0.0.1:0"
	cfg := Default()
	cfg.DataDir, cfg.LogLevel, cfg.DiskFreeLow, cfg.CheapDefaultPass = t.TempDir(), "error", 0, true
	cfg.AMQPAddr, cfg.HTTPAddr, cfg.PeerAddr, cfg.GossipAddr = free, free, free, free
	cfg.Probes = new(Probes)
	defer cfg.Probes.Close()
	first, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	expect := func(path string, status int, text string) {
		t.Helper()
		resp, err := client.Get("http://" + first.HTTPAddr() + path)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		if body, _ := io.ReadAll(resp.Body); resp.StatusCode != status || !strings.Contains(string(body), text) {
			t.Errorf("GET %s = %d %s, want %d with %q", path, resp.StatusCode, body, status, text)
		}
	}

	cfg.Probes.Answer(cfg, hclog.NewNullLogger())
	if err := first.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	expect("/healthz", http.StatusOK, `"ok"`)
	expect("/readyz", http.StatusServiceUnavailable, `"starting":true`)
	expect("/readyz?standby=ok", http.StatusServiceUnavailable, "restarting")
	expect("/api/standby", http.StatusServiceUnavailable, `"error":"unavailable"`)

	second, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer second.Close(t.Context())
	for range 20 { // Two servers on one socket would share the requests.
		expect("/metrics", http.StatusOK, "triagemq_")
	}
}
