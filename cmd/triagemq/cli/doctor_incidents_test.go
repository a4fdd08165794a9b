package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
	"github.com/triagemq/triagemq/testing/harness"
)

// runWithoutEnv runs a command line with an empty environment and a terminal of 60 columns.
func runWithoutEnv(t *testing.T, args ...string) (code int, printed string) {
	t.Helper()
	var out strings.Builder
	root := Command{Name: "triagemq", Commands: append(Objects(), Doctor(), Queue(), Message(), Dead(), Schedule())}
	code = Main(root, Invocation{Context: t.Context(), Args: args, Stdin: strings.NewReader(""), Stdout: output.WithWidth(&out, 60), Stderr: &out, Getenv: func(string) string { return "" }})
	return code, out.String()
}

func TestDoctorDiagnosesQueues(t *testing.T) {
	const (
		acks    = `"message_stats":{"ack_details":{"rate":10}}`
		waiting = `"messages_ready":900,"oldest_message_age":20`
		held    = `{"held_for":40,"consumer_tag":"w1","properties":[]}`
	)
	for _, c := range []struct {
		name, queue, unacked string
		problems             int
		want                 []string
	}{
		{"dependency down", `"messages_retrying":50,"last_error":"smtp down","backlog":"slow",` + waiting, "", 1, []string{"retrying 50 failed jobs; last error: smtp down", "is probably down", "message list q --state retrying"}},
		{"poison job", `"messages_retrying":1,"last_error":"bad locale",` + acks, "", 1, []string{"retrying 1 failed job; last error: bad locale", "poison message"}},
		{"some jobs fail", `"messages_retrying":9,` + acks, "", 1, []string{"other jobs succeed"}},
		{"retry queue", `"messages_retrying":9,"waiting_in":[{"queue":"later","state":"scheduled","messages":99},{"queue":"q.retry","state":"retrying","messages":9}]`, "", 1, []string{"message list q.retry"}},
		{"redeliveries", `"backlog":"failing",` + waiting, "", 1, []string{"q is failing", "--failures 1"}},
		{"stuck worker", `"backlog":"stuck","consumers":1,"messages_unacknowledged":1,` + waiting, held, 1, []string{"q is stalled", "w1 has held a message for 40s", "consumer release q w1"}},
		{"stuck worker that holds everything", `"backlog":"stuck","consumers":1,"messages_unacknowledged":50`, `{"held_for":1,"consumer_tag":"w2"},` + held, 1, []string{"q is stalled", "consumer release q w1"}},
		{"stuck worker and no read permission", `"backlog":"stuck","consumers":1,` + waiting, "", 1, []string{"q is stalled"}},
		{"slow jobs", `"backlog":"stuck","consumers":1,` + waiting, `{"held_for":7}`, 1, []string{"not shrinking"}},
		{"no worker", `"backlog":"no_consumer",` + waiting, "", 1, []string{"q has no consumers"}},
		{"no worker for retries", `"backlog":"no_consumer","messages_retrying":2,` + waiting, "", 2, []string{"q has no consumers", "retrying 2"}},
		{"spike", `"backlog":"catching_up","messages_ready_details":{"rate":-10},` + waiting, "", 1, []string{"working off a spike", "about 1m30s"}},
		{"overload", `"backlog":"slow","messages_ready_details":{"rate":10},` + waiting, "", 1, []string{"q is growing"}},
		{"paused", `"backlog":"paused","paused":true`, "", 1, []string{"queue resume q"}},
		{"long job", `"backlog":"stuck","consumers":1,"messages_unacknowledged":1`, held, 0, []string{"Note:", "normal for long jobs"}},
		{"delay queue", `"backlog":"scheduled",` + waiting, "", 0, nil},
		{"dead-letter queue", `"backlog":"kept",` + waiting, "", 0, nil},
		{"scheduled jobs", `"messages_scheduled":15`, "", 0, nil},
		{"polling worker with a long job", `"backlog":"no_consumer","messages_unacknowledged":1,` + waiting, `{"held_for":40}`, 1, []string{"workers poll with basic.get"}},
		{"nearly caught up", `"backlog":"catching_up","messages_ready_details":{"rate":-500},` + waiting, "", 0, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			node := serveHTTP(t, func(w http.ResponseWriter, r *http.Request) {
				switch r.URL.EscapedPath() {
				case "/api/queues":
					fmt.Fprintf(w, `[{"vhost":"/","name":"q","messages_retrying":0,%s}]`, c.queue)
				case "/api/queues/%2F/q/messages":
					if c.unacked == "" {
						w.WriteHeader(http.StatusUnauthorized)
					}
					fmt.Fprintf(w, `{"messages":[%s]}`, c.unacked)
				case "/api/vhosts":
					fmt.Fprint(w, "[]")
				default:
					fmt.Fprint(w, `{"asked":"n1","leader":"n1","quorum":{"voters":1},"warnings":[],"nodes":[{"id":"n1"}]}`)
				}
			})
			code, printed := runWithoutEnv(t, "doctor", "--url", node)
			if got := strings.Count(printed, "Problem:"); got != c.problems || (code == exit.OK) != (got == 0) {
				t.Errorf("doctor found %d problems and exited with %d, want %d problems:\n%s", got, code, c.problems, printed)
			}
			if c.want == nil {
				c.want = []string{"No problems found."}
			}
			for _, want := range c.want {
				if !strings.Contains(strings.Join(strings.Fields(printed), " "), want) {
					t.Errorf("the output lacks %q:\n%s", want, printed)
				}
			}
			for line := range strings.Lines(printed) {
				if len(line) > 60+1 && !strings.HasPrefix(strings.TrimSpace(line), "triagemq ") || strings.Contains(line, "queue delete") {
					t.Errorf("line %q is wider than the terminal, or suggests deleting the queue", line)
				}
			}
		})
	}
}

// TestDoctorCommandsCanBePasted passes each suggested command through a shell and runs it.
func TestDoctorCommandsCanBePasted(t *testing.T) {
	const vhost, paused, failing = "team's $HOME", "-on hold", "e-mails (eu) `x`"
	const lastError, rejection = "smtp down", `template "welcome"  has no locale 'xx' in $LANG`
	b, _ := brokerWith(t)
	for _, args := range [][]string{{"vhost", "add", vhost}, {"permission", "set", "guest", "--vhost", vhost}} {
		if code, stderr := runAt(t, b, nil, io.Discard, args...); code != exit.OK {
			t.Fatalf("%v: %s", args, stderr)
		}
	}
	inVHost := *b
	inVHost.URL = strings.TrimSuffix(b.URL, "/") + "/" + url.PathEscape(vhost)
	c := inVHost.Client(t)
	if err := c.Declare(t.Context(), client.Topology{Queues: []client.Queue{{Name: paused}, {Name: "-parked"}, {Name: failing, DeadLetterKey: "-parked"}}}); err != nil {
		t.Fatal(err)
	}
	if code, stderr := runAt(t, b, nil, io.Discard, "queue", "pause", "--vhost", vhost, "--", paused); code != exit.OK {
		t.Fatal(stderr)
	}
	publishNumbers(t, c, failing, 2)
	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	var consumer sync.WaitGroup
	defer consumer.Wait()
	defer stop()
	consumer.Go(func() {
		_ = c.Consume(ctx, failing, func(_ context.Context, d *client.Delivery) error {
			if string(d.Body) == "0" {
				return client.Reject(errors.New(rejection))
			}
			return client.RetryAfter(time.Hour, errors.New(lastError))
		})
	})
	var found []finding
	err := harness.Poll(ctx, func() error {
		_, printed := runWithoutEnv(t, "doctor", "--json", "--url", b.HTTP)
		if found = nil; json.Unmarshal([]byte(printed), &found) != nil || len(found) != 3 || !strings.Contains(printed, "is retrying") {
			return fmt.Errorf("want dead letters, a retrying job and a paused queue: %s", printed)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	stop()
	consumer.Wait()

	_, printed := runWithoutEnv(t, "doctor", "--url", b.HTTP)
	var results string
	for line := range strings.Lines(printed) {
		command, ok := strings.CutPrefix(strings.TrimSpace(line), "triagemq ")
		if !ok {
			continue
		}
		words, err := exec.CommandContext(t.Context(), "sh", "-c", `printf '%s\0' `+command).Output()
		if err != nil {
			t.Fatalf("the shell cannot parse %s: %v", line, err)
		}
		code, result := runWithoutEnv(t, strings.Split(strings.TrimSuffix(string(words), "\x00"), "\x00")...)
		if code != exit.OK {
			t.Errorf("%s exited with %d: %s", line, code, result)
		}
		results += result
	}
	for _, want := range []string{"Replayed 1 message", "Resumed", lastError} {
		if !strings.Contains(strings.Join(strings.Fields(results), " "), want) {
			t.Errorf("doctor printed:\n%s\nIts commands printed:\n%s\nwant %q", printed, results, want)
		}
	}
}

func TestDoctorRepeatsConnectionFlagsButNoPassword(t *testing.T) {
	env := func(name string) string {
		return map[string]string{"TRIAGEMQ_URL": "http://env:1", "TRIAGEMQ_USER": "bob"}[name]
	}
	got := []string{
		connectionFlags(&api.Options{URLs: "http://env:1", User: "bob", Password: "secret"}, env),
		connectionFlags(&api.Options{URLs: "https://ann:secret@a:1, https://b:1", User: "ann", PasswordFile: "my file", CAFile: "ca.pem"}, env),
	}
	if want := []string{"", " --url https://ann@a:1,https://b:1 --user ann --password-file 'my file' --ca-file ca.pem"}; !slices.Equal(got, want) {
		t.Errorf("connectionFlags() = %q, want %q", got, want)
	}
}
