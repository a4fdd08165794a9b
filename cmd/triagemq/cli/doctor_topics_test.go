package cli

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

func TestDoctorReportsInvalidFilterPolicies(t *testing.T) {
	node := serveHTTP(t, func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.EscapedPath() {
		case "/api/exchanges":
			fmt.Fprint(w, `[{"vhost":"/","name":"billing","type":"x-sns-topic"},{"vhost":"/","name":"h","type":"headers"}]`)
		case "/api/bindings/%2F":
			fmt.Fprint(w, `[{"source":"billing","destination":"broken","arguments":{"FilterPolicy":"{\"a\":\"b\"}"}},
				{"source":"billing","destination":"valid","arguments":{"FilterPolicy":"{\"a\":[\"b\"]}"}},
				{"source":"h","destination":"unrelated","arguments":{"FilterPolicy":"{"}}]`)
		case "/api/queues", "/api/schedules", "/api/vhosts":
			fmt.Fprint(w, "[]")
		default:
			fmt.Fprint(w, `{"asked":"n1","leader":"n1","feature_level":4,"quorum":{"voters":1},"nodes":[{"id":"n1"}]}`)
		}
	})
	_, printed := runWithoutEnv(t, "doctor", "--json", "--url", node)
	if got := strings.Count(printed, "invalid_filter"); got != 1 {
		t.Errorf("doctor reported %d invalid filters, want 1: %s", got, printed)
	}
	if want := "queue broken to SNS topic billing"; !strings.Contains(printed, want) {
		t.Errorf("doctor printed %s, want %q in it", printed, want)
	}
}
