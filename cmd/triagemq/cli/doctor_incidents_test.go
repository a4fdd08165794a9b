package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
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
	var found []problemJSON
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
