package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/client/clienttest"
	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
)

// runSized runs a command against a URL as if on a terminal of the given width. 0 means a pipe.
func runSized(t *testing.T, url string, width int, args ...string) result {
	root := Command{Name: "triagemq", Commands: append(Objects(), Queue(), Publish(), Message(), Top(), Status(), Ping(), Node())}
	var out, errs strings.Builder
	code := Main(root, Invocation{
		Context: t.Context(), Args: args, Stdin: strings.NewReader("1\n2\n3\n"), Stdout: output.WithWidth(&out, width), Stderr: &errs,
		Getenv: func(name string) string { return map[string]string{"TRIAGEMQ_URL": url}[name] },
	})
	return result{code, out.String(), errs.String()}
}

// mustRun is like runSized for a command that has to succeed, and returns its output.
func mustRun(t *testing.T, b *clienttest.Broker, width int, args ...string) string {
	t.Helper()
	got := runSized(t, b.HTTP, width, args...)
	if got.code != exit.OK {
		t.Fatalf("%q: %+v", args, got)
	}
	return got.stdout
}

// expectOutput checks that the texts occur in order. Runs of white space count as one space.
func expectOutput(t *testing.T, got string, want ...string) {
	t.Helper()
	rest := strings.Join(strings.Fields(got), " ")
	for _, text := range want {
		var found bool
		if _, rest, found = strings.Cut(rest, text); !found {
			t.Errorf("the output lacks %q, or has it too early:\n%s", text, got)
			return
		}
	}
}

// awaitOutput repeats a command until its output has the text. A node caches some counts briefly.
func awaitOutput(t *testing.T, b *clienttest.Broker, text string, args ...string) {
	t.Helper()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for deadline := time.Now().Add(time.Minute); ; <-tick.C {
		got := runSized(t, b.HTTP, 0, args...).stdout
		if strings.Contains(strings.Join(strings.Fields(got), " "), text) {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("%q does not print %q:\n%s", args, text, got)
		}
	}
}

func TestQueuesInTroubleComeFirst(t *testing.T) {
	b, c := brokerWith(t, "emails", "idle", "unattended")
	mustRun(t, b, 0, "queue", "add", "delay", "--arguments", `{"x-message-ttl":3600000,"x-dead-letter-exchange":"","x-dead-letter-routing-key":"emails"}`)
	mustRun(t, b, 0, "policy", "set", "impatient", "--pattern", "^unattended$", "--definition", `{"late-after":1}`)
	mustRun(t, b, 0, "publish", "delay")
	mustRun(t, b, 0, "publish", "unattended")
	down := errors.New("the mail server is down")
	for _, failure := range []error{client.Reject(down), client.RetryAfter(time.Hour, down)} {
		err := c.Publish(t.Context(), client.Message{Key: "emails"})
		ctx, stop := context.WithCancel(t.Context())
		if err == nil {
			err = c.Consume(ctx, "emails", func(context.Context, *client.Delivery) error { stop(); return failure })
		}
		if stop(); err != nil {
			t.Fatal(err)
		}
	}
	awaitOutput(t, b, "emails / 0 0 1 3 1", "queue", "list")
	awaitOutput(t, b, "3 ready, 0 unacked, 1 retrying, 3 scheduled, 1 dead", "status")
	awaitOutput(t, b, "queue unattended has no consumers", "status")
	awaitOutput(t, b, "queue emails dead-lettered 1 message", "status")
	expectOutput(t, mustRun(t, b, 0, "top"), "Problems: 3, starting with: queue emails is retrying 1 failed job")
	expectOutput(t, mustRun(t, b, 0, "queue", "list"), "one job failing, dead letters; last error", "no consumers")
	expectOutput(t, mustRun(t, b, 0, "queue", "show", "unattended"), "Status no consumers", "Problem: queue unattended")
	for _, command := range []string{"queue list", "top", "status", "queue show emails"} {
		got := mustRun(t, b, 80, strings.Fields(command)...)
		for line := range strings.SplitSeq(got, "\n") {
			isCommand := strings.HasPrefix(strings.TrimSpace(line), "triagemq ") // It must stay on one line.
			if utf8.RuneCountInString(line) > 80 && !isCommand {
				t.Errorf("%s: this line is wider than the terminal: %s", command, line)
			}
		}
		switch command {
		case "queue show emails":
			expectOutput(t, got, down.Error(), "Retrying 1 Scheduled 3 (3 in delay) Dead 1", "dead list --died-in emails")
		case "status":
			expectOutput(t, got, "emails 0 0 1 3 1", down.Error(), "unattended 3")
			if strings.Contains(got, "delay") || strings.Contains(got, "triagemq.dead") {
				t.Errorf("status reports a healthy queue:\n%s", got)
			}
		default:
			expectOutput(t, got, "READY UNACKED RETRYING SCHEDULED DEAD CONSUMERS", "emails 0 0 1 3 1", down.Error(), "unattended 3", "idle", "delay 0", "holds 3 messages")
		}
	}
	expectOutput(t, mustRun(t, b, 0, "queue", "list", "--sort", "name"), "delay", "emails", "idle", "triagemq.dead / 0 0 0 0 1", "unattended")
	expectOutput(t, mustRun(t, b, 0, "queue", "list", "--json", "--limit", "1"), `"name": "delay"`)
}

func TestLongQueueLists(t *testing.T) {
	b, _ := brokerWith(t, "Jobs.a", "jobs.b", "other")
	for limit, want := range map[string]int{"1": 1, "500": 2, "501": 2, "0": 2} {
		var queues []queueInfo
		if err := json.Unmarshal([]byte(mustRun(t, b, 0, "queue", "list", "jobs", "--json", "--limit", limit)), &queues); err != nil || len(queues) != want {
			t.Errorf("--limit %s lists %d queues (error: %v), want %d", limit, len(queues), err, want)
		}
	}
	expectOutput(t, mustRun(t, b, 0, "queue", "list", "none", "--json", "--limit", "0"), "[]")
}

func TestPurgeAndDeleteReportTheirEffect(t *testing.T) {
	b, c := brokerWith(t, "q")
	mustRun(t, b, 0, "publish", "q")
	expectOutput(t, mustRun(t, b, 0, "queue", "purge", "q", "--dry-run"), "3 messages")
	got := mustRun(t, b, 0, "queue", "purge", "q")
	expectOutput(t, got, "Deleted 3 messages.", "triagemq message undo", "for ten minutes")
	if n := readyCount(t, c, "q"); n != 0 {
		t.Errorf("%d messages remain after the purge", n)
	}
	_, undo, _ := strings.Cut(got, "To undo: triagemq ")
	mustRun(t, b, 0, strings.Fields(undo)[:3]...)
	expectOutput(t, mustRun(t, b, 0, "queue", "purge", "q", "--forever"), "Deleted 3 messages.", "cannot be undone")
	mustRun(t, b, 0, "publish", "q")
	mustRun(t, b, 0, "queue", "purge", "q")
	expectOutput(t, mustRun(t, b, 0, "queue", "purge", deletedQueue), "Deleted 3 messages.", "cannot be undone")
	mustRun(t, b, 0, "publish", "q")
	if got := runSized(t, b.HTTP, 0, "queue", "delete", "q", "--if-empty"); got.code != exit.Refused {
		t.Errorf("queue delete --if-empty = %+v, want a refusal", got)
	}
	expectOutput(t, mustRun(t, b, 0, "queue", "delete", "q"), "Deleted queue q. It held 3 messages.")
}

func TestQueueListOfAnOlderNode(t *testing.T) {
	old := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `{"filtered_count":1,"items":[{"name":%q,"vhost":"/","messages_delayed":4,"backlog":"retrying",
			"backlog_reason":"4 failed; last error: down"}]}`, r.URL.Query().Get("sort"))
	}))
	defer old.Close()
	expectOutput(t, runSized(t, old.URL, 0, "queue", "list").stdout, "oldest_message_age / 0 0 4 - - 0", "4 failed; last error: down")
	expectOutput(t, runSized(t, old.URL, 0, "queue", "list", "--sort", "dead").stderr, "older version")
}
