package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/triagemq/triagemq/cmd/internal/exit"
)

func TestJobKeepReportsWhatTheNodeWouldDelete(t *testing.T) {
	s := newJobScene(t)
	s.expect("job keep --for 7d", exit.OK, ``)
	s.call("PUT", "policies/%2F/short", `{"pattern":"^logs$","definition":{"keep-jobs-for":1}}`)
	s.attempt("one", nil)
	s.expect("job keep --off --dry-run", exit.OK, `^Dry run: .*deletes no existing job records`)
	s.expect("job keep --off", exit.OK, `^Set the job records.*Earlier records +kept for up to 7d`)
	s.expect("job find one", exit.OK, `succeeded`)
	s.expect("job keep --for 1h", exit.OK, `^Set the job records.*run: triagemq job keep --shorten-existing\n$`)
	s.expect("job keep --shorten-existing --dry-run --json", exit.OK, `"deletes": true.*"shortened_to_millis": 3600000`)
	s.expect("job keep --shorten-existing", exit.OK, `^Warning: .*from up to 7 days to 1 hour.*\nSet the job records`)
	s.expect("job keep --shorten-existing --dry-run", exit.OK, `deletes no existing job records`)
	s.expect("job keep --max-size 5 --dry-run", exit.Refused, `at least 1 MiB`)
	s.expect("job keep --dry-run", exit.Usage, `needs a change`)
}

func TestChangesThatCanDeleteJobRecordsAskTheNode(t *testing.T) {
	const records = `{"vhost":"/","keep_millis":1000,"events":1}`
	for name, c := range map[string]struct {
		records       string // empty if the broker has no job records
		status        int
		reply, output string
		changes       int32
	}{
		"loss":                       {records, 200, `{"job_records":{"deletes":true,"warning":"All gone."}}`, "Warning: All gone.", 1},
		"no loss":                    {records, 200, `{"job_records":{}}`, "", 1},
		"older node":                 {records, 400, `{"reason":"dry_run: this request has no dry run"}`, "Warning: The node runs an older version", 1},
		"failure":                    {records, 500, `{"reason":"broken"}`, "broken", 0},
		"only messages":              {`{"vhost":"/"}`, 200, `{"job_records":{}}`, "", 1},
		"older node without records": {`{"vhost":"/"}`, 400, `{"reason":"dry_run: this request has no dry run"}`, "", 1},
		"no records":                 {`{"vhost":"/"}`, 500, `{"reason":"asked"}`, "", 1},
		"no such API":                {"", 500, `{"reason":"asked"}`, "", 1},
	} {
		commands := []string{"policy set p --pattern x --keep-jobs-for 1s", "policy delete p", "quota / max-bytes 1MiB"}
		if c.records != "" {
			commands = append(commands, "job keep --max-size 0")
		}
		if name == "no records" {
			commands = commands[2:] // A policy can also remove messages, so its commands always ask.
		}
		for _, command := range commands {
			var changes atomic.Int32
			node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				switch {
				case r.URL.Query().Has("dry_run"):
					http.Error(w, c.reply, c.status)
				case r.Method != http.MethodGet:
					changes.Add(1)
				case strings.Contains(r.URL.Path, "job-records") && c.records != "":
					fmt.Fprint(w, c.records)
				case strings.HasSuffix(r.URL.Path, "policies//"):
					fmt.Fprint(w, "[]")
				default:
					http.Error(w, `{"reason":"Not Found"}`, http.StatusNotFound)
				}
			}))
			var stdout, stderr strings.Builder
			Main(Command{Name: "triagemq", Commands: []Command{Job(), policyCommand(), {Name: "quota", Args: "VHOST QUOTA VALUE", Run: setQuota}}}, Invocation{
				Context: t.Context(), Args: strings.Fields(command), Stdin: strings.NewReader(""), Stdout: &stdout, Stderr: &stderr,
				Getenv: func(name string) string { return map[string]string{"TRIAGEMQ_URL": node.URL}[name] },
			})
			node.Close()
			if got := stderr.String(); !strings.Contains(got, c.output) || c.output == "" && got != "" {
				t.Errorf("%s, %s: standard error = %q, want %q", name, command, got, c.output)
			}
			if changes.Load() != c.changes {
				t.Errorf("%s, %s: the node got %d changes, want %d", name, command, changes.Load(), c.changes)
			}
		}
	}
}
