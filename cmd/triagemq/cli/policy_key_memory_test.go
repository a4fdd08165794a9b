package cli

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/cmd/internal/exit"
)

func TestPolicyDryRunEstimatesKeyMemory(t *testing.T) {
	b, _ := brokerWith(t, "q")
	if code, stderr := runAt(t, b, strings.NewReader("job\n"), io.Discard, "publish", "q"); code != exit.OK {
		t.Fatalf("publish exited with code %d: %s", code, stderr)
	}
	expectLines(t, b, "policy set p --pattern ^q$ --key-from routing-key --dry-run", exit.OK,
		"Keys for 1 message in 1 queue need up to 170", "upper bound")
}

func TestPolicySetWarnsOfKeyMemory(t *testing.T) {
	const tight = `{"applies_to":{"queues":2},"key_memory":` +
		`{"queues":2,"messages":9,"bytes":1530,"node":"n2","free_bytes":1000,"exceeds_free":true}}`
	for _, c := range []struct {
		name, flag string
		oldNode    bool
		want       string
	}{
		{name: "dry run", flag: "--dry-run", want: "Warning: node n2 has only"},
		{name: "change", flag: "--priority=0", want: "Warning: node n2 has only"},
		{name: "node without the estimate", flag: "--dry-run", oldNode: true, want: "It would apply to 2 queues."},
	} {
		node := serveHTTP(t, func(w http.ResponseWriter, r *http.Request) {
			switch hasKeys := r.URL.Query().Has("key-from"); {
			case hasKeys && c.oldNode:
				http.Error(w, `{"error":"bad_request","reason":"unknown parameter"}`, http.StatusBadRequest)
			case hasKeys:
				fmt.Fprint(w, tight)
			default:
				fmt.Fprint(w, `{"applies_to":{"queues":2}}`)
			}
		})
		_, printed := runWithoutEnv(t, "policy", "set", "p", "--definition", `{"key-from":"routing-key"}`,
			"--pattern", "q", c.flag, "--url", node)
		if !strings.Contains(printed, c.want) {
			t.Errorf("%s: policy set printed %q, want %q in it", c.name, printed, c.want)
		}
	}
}
