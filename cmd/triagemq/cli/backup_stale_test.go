package cli

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker/backup"
	"github.com/triagemq/triagemq/cmd/internal/exit"
)

// TestStaleBackupMustBeAskedFor uses a node that sends a stale backup unasked, as earlier versions
// do.
func TestStaleBackupMustBeAskedFor(t *testing.T) {
	noon := time.Date(2020, 1, 1, 12, 0, 0, 0, time.UTC)
	for gaps, header := range map[string]backup.Header{
		"only its last snapshot":        {Index: 7},
		"log has no later entries":      {Index: 7, MayBeStale: true, StateTime: noon},
		"also has the entries up to 9,": {Index: 7, MayBeStale: true, StateTime: noon, LastLogIndex: 9},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("X-Triagemq-May-Be-Stale", "true")
			if out, err := backup.NewWriter(w, header); err == nil {
				_ = out.Close() // The command may have hung up.
			}
		}))
		defer server.Close()
		file := filepath.Join(t.TempDir(), "b.tmq")
		expectRun(t, server.URL, "backup --to "+file, exit.Failed, "may lack confirmed messages", "--allow-stale")
		if _, err := os.Stat(file); err == nil {
			t.Error("the refused backup has left a file")
		}
		expectRun(t, server.URL, "backup --allow-stale --to "+file, exit.OK, "may be out of date", gaps)
		if header.MayBeStale {
			expectRun(t, server.URL, "backup verify "+file, exit.OK, "after log entry 7", "2020-01-01T12:00:00Z", gaps)
		}
	}
}
