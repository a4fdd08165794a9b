package cli

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
)

// jobScene runs commands against a broker with the queue emails.
type jobScene struct {
	deadScene
	client *client.Client
}

func newJobScene(t *testing.T) *jobScene {
	b, c := brokerWith(t, "emails")
	return &jobScene{deadScene{t, b.HTTP}, c}
}

// attempt publishes a job, and lets a worker end its first attempt with the given outcome.
func (s *jobScene) attempt(id string, outcome error) {
	s.t.Helper()
	err := s.client.Publish(s.t.Context(), client.Message{Key: "emails", ID: id, Type: "welcome", Body: []byte("body of " + id)})
	if err != nil {
		s.t.Fatal(err)
	}
	s.work(outcome)
}

// work lets a worker end the attempt of the next job with the given outcome.
func (s *jobScene) work(outcome error) {
	s.t.Helper()
	ctx, stop := context.WithCancel(s.t.Context())
	defer stop()
	err := s.client.Consume(ctx, "emails", func(context.Context, *client.Delivery) error {
		stop()
		return outcome
	})
	if err != nil {
		s.t.Fatal(err)
	}
}

// follow runs the command that "job find" suggests for a purpose.
func (s *jobScene) follow(id, purpose, pattern string) {
	s.t.Helper()
	command := s.expect("job find "+id, exit.OK, purpose+`:\n +triagemq ([^\n]+)`)[1]
	s.expect(command, exit.OK, pattern)
}

func TestJobKeep(t *testing.T) {
	s := newJobScene(t)
	s.call("PUT", "vhosts/empty", `{}`)
	s.call("PUT", "permissions/empty/guest", `{"configure":".*","write":".*","read":".*"}`)
	s.expect("job find one -p empty", exit.Refused, `run: triagemq job keep --for 7d --vhost empty\n$`)
	s.expect("job keep", exit.OK, `^Finished jobs +not kept\n.*run: triagemq job keep --for 7d\n$`)
	s.expect("job keep --for 7d", exit.OK, `kept for 7d\nBodies +not kept\nSize +0 B of at most 2 GiB\n$`)
	s.expect("job keep --bodies", exit.OK, `kept for 7d\nBodies +kept\n`)
	s.expect("job keep --max-size 5MiB", exit.OK, `kept for 7d\nBodies +kept\nSize +0 B of at most 5 MiB\n$`)
	s.expect("job keep --for 36h", exit.OK, `kept for 36h\nBodies +kept\nSize +0 B of at most 5 MiB\n$`)
	s.expect("job keep --max-size 5", exit.Refused, `at least 1 MiB`)
	s.expect("job keep --for 7", exit.Usage, `expected a duration`)
	s.expect("job keep --off --for 1h", exit.Usage, `cannot be used together`)
	s.expect("job keep --vhost none", exit.Refused, `virtual host .none. does not exist`)

	s.call("PUT", "policies/%2F/quiet", `{"pattern":"^logs$","definition":{"keep-jobs-for":0}}`)
	s.call("PUT", "policies/%2F/other", `{"pattern":"^x$","definition":{"max-length":1}}`)
	s.call("PUT", "vhost-limits/%2F/max-bytes", `{"value":4194304}`)
	s.expect("job keep", exit.OK, `2 MiB, which is half of the quota max-bytes\nPolicy +quiet \(pattern \^logs\$\): jobs are not kept\n$`)
	s.expect("job keep --json", exit.OK, `"keep_millis": 129600000.*"name": "quiet"`)

	s.attempt("one", nil)
	s.expect("job keep --off", exit.OK, `not kept\nBodies +kept\n.*Oldest record .*run: triagemq job forget\n$`)
	s.expect("job forget", exit.OK, `^Deleted the job records of virtual host / \(\d+ B\)\.\n$`)
	s.expect("job find one", exit.Unhealthy, `There are no records.*not kept for queue emails.*run: triagemq job keep --for 7d\n$`)
}

func TestJobFindSuggestsCommandsThatWork(t *testing.T) {
	s := newJobScene(t)
	s.expect("job keep --for 1d --bodies", exit.OK, ``)
	s.attempt("done", nil)
	s.attempt("later", client.RetryAfter(time.Hour, errors.New("first line\nsecond line")))
	s.attempt("broken", client.Reject(errors.New("no such user")))

	s.expect("job find done", exit.OK, `^Job done in queue emails: succeeded\n  Type +welcome\n  \d{4}-[^\n]+ Entered queue emails`)
	s.expect("job find later", exit.OK, `: retrying\n.* \| first line\n +\| second line\n  Now +The job is waiting`)
	s.expect("job find none", exit.Refused, `^Found no job with the ID none\.\nThe records of finished jobs go back to \d{4}-`)
	s.expect("job find none --json", exit.Refused, `^\{\n  "jobs": \[\],.*\}\n$`)
	s.expect("job list", exit.OK, `broken +welcome +dead-lettered +1 +\S+ +no such user\n.* done +welcome +succeeded`)
	s.expect("job list --failed", exit.OK, `^FINISHED[^\n]+\n[^\n]+broken[^\n]+\n$`)
	s.expect("job list --queue email", exit.Refused, `did you mean "emails"`)
	s.expect("job types", exit.OK, `\nemails +welcome +3 +2 +66.7% `)

	s.follow("done", "To see its message", `^Queue +emails\n.*body of done\n$`)
	s.follow("later", "To see its message", `body of later\n$`)
	s.follow("later", "To run it now", `^Ended the wait of job later in queue emails\.\n$`)
	s.follow("later", "To cancel it", `^Canceled job later in queue emails\.\n$`)
	s.follow("broken", "To replay it", `^Replayed job broken from queue triagemq.dead\.\nTo undo: triagemq message undo \w+\n$`)
	s.follow("done", "To run it again", `^Published the job to queue emails again`)
	s.expect("job find done", exit.OK, `emails: succeeded\n.*\n\nJob done in queue emails: ready\n`)

	s.call("DELETE", "queues/%2F/emails/contents", "")
	s.expect("job find none", exit.Refused, `no records of their own:\n  \d{4}-[^\n]+ A purge of queue emails`)
}

func TestJobExportContinues(t *testing.T) {
	s := newJobScene(t)
	s.expect("job keep --for 1d", exit.OK, ``)
	empty := s.expect("job export", exit.OK, `^Exported 0 events. To continue from here, use --from (\S+)\n$`)[1]
	s.attempt("one", nil)
	next := s.expect("job export --from "+empty, exit.OK, `^\{[^\n]+"one"[^\n]+\}\nExported 1 event\..*--from (\S+)\n$`)[1]
	s.attempt("two", nil)
	s.expect("job export --from "+next, exit.OK, `^\{[^\n]+"two"[^\n]+\}\nExported 1 event\.`)
	s.expect("job export --from yesterday", exit.Usage, `expected a position`)
}

func TestCommandsPointToJobFind(t *testing.T) {
	s := newJobScene(t)
	s.expect("message list --message-id order-7", exit.Usage, `run: triagemq job find order-7\n$`)
	s.expect("message delete --message-id -7 --vhost shop", exit.Usage, `run: triagemq job find --vhost shop -- '-7'\n$`)
	s.expect("message show emails order-7", exit.Refused, `run: triagemq job find order-7\n$`)
	s.expect("message show emails 1-1", exit.Refused, `run: triagemq job find 1-1\n$`)
	s.expect("job show order-7", exit.Usage, `run: triagemq job find order-7\n$`)
	s.expect("message cancel order-7", exit.Refused, `no move .* To cancel a job, run: triagemq job cancel order-7\n$`)
	s.expect("jobs retry order-7", exit.Usage, `Run "triagemq job find ID"`)
	s.expect("find order-7", exit.Usage, `did you mean job find`)
}

func TestJobCommandsOnAnOlderNode(t *testing.T) {
	old := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, `{"error":"Object Not Found","reason":"Not Found"}`, http.StatusNotFound)
	}))
	defer old.Close()
	s := &deadScene{t, old.URL}
	for _, command := range []string{"find x", "list", "types", "show 1.1", "run-again 1.1", "keep", "export", "forget",
		"list --state running", "cancel x", "run-now x", "replay x"} {
		s.expect("job "+command, exit.Refused, `older version`)
	}
}

func TestRunAgainWithAnUnknownOutcome(t *testing.T) {
	for reason, code := range map[string]int{"the outcome is unknown": exit.Unknown, "this node is low on memory": exit.Failed} {
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			http.Error(w, `{"error":"unavailable","reason":"`+reason+`"}`, http.StatusServiceUnavailable)
		}))
		(&deadScene{t, node.URL}).expect("job run-again 1.1", code, reason)
		node.Close()
	}
}

// TestLongReportCannotForgeAStep checks a text that counts on the terminal to start a new line.
func TestLongReportCannotForgeAStep(t *testing.T) {
	const width = 60
	var out strings.Builder
	printWorkerText(output.WithWidth(&out, width), strings.Repeat(" ", jobLabelWidth), strings.Repeat("\u2800", width)+"2030-01-01 00:00:00 The worker acknowledged the job.", "", false)
	for line := range strings.Lines(out.String()) {
		if len([]rune(line)) > width+1 {
			t.Errorf("the line %q is wider than the terminal", line)
		}
		if !strings.HasPrefix(strings.TrimSpace(line), "| ") {
			t.Errorf("the line %q has no margin", line)
		}
	}
}
