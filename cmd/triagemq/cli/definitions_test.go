package cli

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/triagemq/triagemq/client/clienttest"
	"github.com/triagemq/triagemq/cmd/internal/exit"
)

func TestFaultyDefinitionsChangeNothing(t *testing.T) {
	file := filepath.Join(t.TempDir(), "definitions.json")
	const definitions = `{"queues": [{"vhost": "/", "name": "reports", "arguments": {"x-max-length": 5.0}}],
		"schedules": [{"vhost": "/", "name": "nightly", "cron": "@daily", "routing_key": "reports"}]}`
	if err := os.WriteFile(file, []byte(definitions), 0o600); err != nil {
		t.Fatal(err)
	}
	command := "definitions import " + file
	runSteps(t,
		step{command + " --dry-run", exit.Refused, "create schedule 'nightly' in vhost '/' refuse queue 'reports'"},
		step{command + " --dry-run --partial", exit.Refused, "1 to create, 0 to change, 0 unchanged, 1 refused."},
		step{command, exit.Refused, "nothing was imported, because 1 of 2 definitions were refused"},
		step{"schedule show nightly", exit.Refused, "does not exist"},
		step{command + " --partial", exit.Refused, "its runs will fail until queue 'reports' is created"},
		step{"schedule show nightly", exit.OK, "nightly"},
	)
}

// TestDryRunOnAnOlderNode simulates a node that imports whatever is posted to its definitions.
func TestDryRunOnAnOlderNode(t *testing.T) {
	var imports atomic.Int32
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasPrefix(r.URL.Path+"/", "/api/definitions/") {
			http.Error(w, `{"error":"Object Not Found","reason":"Not Found"}`, http.StatusNotFound)
			return
		}
		imports.Add(1)
		w.WriteHeader(http.StatusNoContent)
	}))
	defer node.Close()
	for _, c := range []struct {
		flags, stderr string
		code          int
		imports       int32
	}{
		{"--dry-run", "too old for a dry run", exit.Refused, 0},
		{"", "too old to check the file first", exit.OK, 1},
	} {
		args := strings.Fields("definitions import - " + c.flags)
		code, stderr := runAt(t, &clienttest.Broker{HTTP: node.URL}, strings.NewReader("{}"), &strings.Builder{}, args...)
		if code != c.code || !strings.Contains(stderr, c.stderr) {
			t.Errorf("%q: exit code %d, stderr %q; want %d and %q", args, code, stderr, c.code, c.stderr)
		}
		if got := imports.Load(); got != c.imports {
			t.Errorf("%q: the node imported %d files, want %d", args, got, c.imports)
		}
	}
}
