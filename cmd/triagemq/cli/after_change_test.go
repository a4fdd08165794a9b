package cli

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/triagemq/triagemq/cmd/internal/exit"
)

// failAfterChange starts a management API that accepts one change, and refuses all later requests.
func failAfterChange(t *testing.T) (url string) {
	var isChanged atomic.Bool
	return serveHTTP(t, func(w http.ResponseWriter, r *http.Request) {
		switch {
		case isChanged.Load():
			http.Error(w, `{"reason":"the token has expired"}`, http.StatusUnauthorized)
		case r.URL.Query().Has("dry_run"):
			fmt.Fprint(w, `{"moved":1}`)
		case r.Method != http.MethodGet:
			isChanged.Store(true)
			fmt.Fprint(w, `{"name":"m","state":"running"}`)
		case strings.Contains(r.URL.Path, "policies"):
			fmt.Fprint(w, `[]`)
		case strings.HasSuffix(r.URL.Path, "/s"):
			fmt.Fprint(w, `{"name":"s","vhost":"/","type":"stream","stream":{}}`)
		default:
			fmt.Fprint(w, `{"name":"q","vhost":"/","messages_ready":1}`)
		}
	})
}

func TestAChangeThatTookEffectDoesNotLookFailed(t *testing.T) {
	const unread = "Warning: cannot show the settings in effect: "
	for command, want := range map[string]result{
		"queue set q --max-length 5":         {code: exit.OK, stdout: "Changed queue q.", stderr: unread},
		"stream set s --partitions 2":        {code: exit.OK, stdout: "Changed stream s.", stderr: unread},
		"stream set s --partitions 2 --json": {code: exit.OK, stdout: `"name": "s"`, stderr: unread},
		"job keep --for 1h":                  {code: exit.OK, stdout: "Set the job records", stderr: unread},
		"job keep --for 1h --json":           {code: exit.OK, stdout: `"keep_millis": 3600000`, stderr: unread},
		"queue purge q":                      {code: exit.Unknown, stdout: "Started operation m.", stderr: "continues in the cluster"},
	} {
		url := failAfterChange(t)
		var stdout, stderr strings.Builder
		code := Main(Command{Name: "triagemq", Commands: []Command{Queue(), Stream(), Job()}}, Invocation{
			Context: t.Context(), Args: strings.Fields(command), Stdin: strings.NewReader(""), Stdout: &stdout, Stderr: &stderr,
			Getenv: func(name string) string { return map[string]string{"TRIAGEMQ_URL": url}[name] },
		})
		if code != want.code || !strings.Contains(stdout.String(), want.stdout) || !strings.Contains(stderr.String(), want.stderr) {
			t.Errorf("%s exits with %d and prints %q and %q, want %+v", command, code, &stdout, &stderr, want)
		}
	}
}
