package cli

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/client/clienttest"
	"github.com/triagemq/triagemq/cmd/internal/exit"
)

const (
	traceID     = "4bf92f3577b34da6a3ce929d0e0e4736"
	traceParent = "00-" + traceID + "-00f067aa0ba902b7-01"
)

// publishWith runs the publish command with environment variables.
func publishWith(t *testing.T, b *clienttest.Broker, env map[string]string, input, args string) (code int, stderr string) {
	var errs strings.Builder
	code = Main(Command{Name: "triagemq", Commands: []Command{Publish()}}, Invocation{
		Context: t.Context(), Args: strings.Fields("publish " + args), Stdin: strings.NewReader(input), Stdout: io.Discard, Stderr: &errs,
		Getenv: func(name string) string { return map[string]string{"TRIAGEMQ_URL": b.HTTP}[name] + env[name] },
	})
	return code, errs.String()
}

func TestTraceContextGoesFromPublishToExec(t *testing.T) {
	b, _ := brokerWith(t, "q")
	for _, name := range []string{"TRACEPARENT", "TRACESTATE", "BAGGAGE"} {
		t.Setenv(name, "of the worker")
	}
	traced := map[string]string{"TRACEPARENT": traceParent, "TRACESTATE": "a=1", "BAGGAGE": "b=2"}
	for _, c := range []struct {
		env                         map[string]string
		input, flags, want, warning string
	}{
		{traced, "x", "", traceParent + " a=1 b=2", ""},
		{traced, "x", "--header baggage=own", traceParent + " a=1 own", ""},
		{traced, `{"payload":"x","properties":{"headers":{"traceparent":"own"}}}`, "--json", "own unset unset", ""},
		{nil, "x", "", "unset unset unset", ""},
		{map[string]string{"TRACEPARENT": "x", "TRACESTATE": "a=1"}, "x", "", "unset unset unset", "TRACEPARENT is ignored"},
	} {
		code, stderr := publishWith(t, b, c.env, c.input, "q "+c.flags)
		if code != exit.OK || !strings.Contains(stderr, c.warning) || c.warning == "" && stderr != "" {
			t.Fatalf("publish %s with %v: exit code %d, stderr %q; want the warning %q", c.flags, c.env, code, stderr, c.warning)
		}
		var out strings.Builder
		runAt(t, b, nil, &out, "consume", "q", "--count", "1", "--exec", "echo ${TRACEPARENT-unset} ${TRACESTATE-unset} ${BAGGAGE-unset}")
		if got := strings.TrimSpace(out.String()); got != c.want {
			t.Errorf("publish %s with %v: the command has the context %q, want %q", c.flags, c.env, got, c.want)
		}
	}
}

func TestPublishHintsAtWhole(t *testing.T) {
	b, _ := brokerWith(t, "q")
	const indented = "{\n  \"a\": 1\n}\n"
	for _, c := range []struct {
		input, flags string
		want         bool
	}{
		{indented, "--message-id a", true},
		{"[\n1\n]", "--content-type application/json", true},
		{indented, "--message-id a --whole", false},
		{indented, "", false},
		{"{}\n{\n", "--message-id a", false},
	} {
		code, stderr := publishWith(t, b, nil, c.input, "q "+c.flags)
		if code != exit.OK || strings.Contains(stderr, "use --whole") != c.want {
			t.Errorf("publish %s of %q: exit code %d, stderr %q; want a hint: %t", c.flags, c.input, code, stderr, c.want)
		}
	}
}

func TestStackTraceAndTraceIDOfAFailedCommand(t *testing.T) {
	b, c := brokerWith(t, "emails")
	s := &jobScene{deadScene{t, b.HTTP}, c}
	s.expect("job keep --for 1d --bodies", exit.OK, ``)
	s.call("PUT", "policies/%2F/once", `{"pattern":"^emails$","definition":{"delivery-limit":0}}`)
	publishWith(t, b, map[string]string{"TRACEPARENT": traceParent}, "bad\ngood\n", "emails --correlation-id both")
	runAt(t, b, nil, io.Discard, "consume", "emails", "--count", "1", "--prefetch", "1", "--exec",
		`grep -q good || { printf 'in main\n\tin \033[2Jsend\nboom\n' >&2; exit 1; }`)

	const stackTrace = ` *\| in main\n *\|     in \\u001b\[2Jsend\n *\| boom\n`
	s.expect("job find "+traceParent, exit.OK, `Trace ID +`+traceID+`\n.*\| boom \(exit status 1\)\n`+stackTrace+`.*: succeeded\n`)
	s.expect("job find both --json", exit.OK, `"error": "boom \(exit status 1\)",\s+"stack_trace": "in main\\n`)
	s.expect("dead list", exit.OK, `delivery_limit +boom \(exit status 1\) +\d`)
	s.expect("dead show", exit.OK, `Trace ID +`+traceID+`\n.*Stack trace of the last error\n`+stackTrace)
	if list := s.expect("job list --json", exit.OK, `.*"error": "boom.*`)[0]; strings.Contains(list, "in main") {
		t.Errorf("a list has a stack trace: %s", list)
	}
	for _, action := range []string{"cancel", "replay", "run-now"} {
		s.expect("job "+action+" "+traceID+" --yes", exit.Refused, `names a trace`)
	}
	s.expect("dead list", exit.OK, `1 +emails`)

	publishWith(t, b, nil, "x", "emails --message-id long")
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	err := c.Consume(ctx, "emails", func(_ context.Context, d *client.Delivery) error {
		stop()
		d.SetResult(strings.Repeat("line\n", 4000))
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	const longResult = `(.*)The rest of the text is missing`
	found := s.expect("job find long", exit.OK, longResult+`.*triagemq (job show \S+)`)
	shown := s.expect(found[2], exit.OK, `\nResult\n`+longResult)
	for _, result := range []string{found[1], shown[1]} {
		if lines := strings.Count(result, "| line\n"); lines < 3000 {
			t.Errorf("the output has only %d lines of the result", lines)
		}
	}
	if list := s.expect("job list --json --limit 1", exit.OK, `.*"result_cut": true.*`)[0]; len(list) > 8000 {
		t.Errorf("a list of one job has %d bytes", len(list))
	}
}

func TestOverviewsShowOnlyTheSummaryOfAnError(t *testing.T) {
	b, c := brokerWith(t, "emails")
	s := &jobScene{deadScene{t, b.HTTP}, c}
	s.attempt("later", client.RetryAfter(time.Hour, errors.New("boom\nin main")))
	for _, command := range []string{"queue list", "queue show emails"} {
		var out strings.Builder
		runAt(t, b, nil, &out, strings.Fields(command)...)
		if !strings.Contains(out.String(), "boom\n") || strings.Contains(out.String(), "in main") {
			t.Errorf("%s does not print just the summary of the error:\n%s", command, &out)
		}
	}
}

func TestFindShortensALongResult(t *testing.T) {
	b, c := brokerWith(t, "emails")
	s := &jobScene{deadScene{t, b.HTTP}, c}
	s.expect("job keep --for 1d", exit.OK, ``)
	publishWith(t, b, nil, "x", "emails --message-id long")
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	err := c.Consume(ctx, "emails", func(_ context.Context, d *client.Delivery) error {
		stop()
		d.SetResult(strings.Repeat("é", 4000) + "end")
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	s.expect("job find long", exit.OK, `\| é{500}…\n +\(Long lines are shortened. Add --json`)
	s.expect("job find long --json", exit.OK, `éend`)
}

func TestPublishWithJobKeys(t *testing.T) {
	b, c := brokerWith(t, "q")
	for _, step := range []struct {
		input, flags string
		code         int
		stderr       string
		ready        int
	}{
		{"a\nb\n", "--idempotency-key k", exit.OK, "", 2},
		{"a\nb\nc\n", "--idempotency-key k", exit.OK, "", 3},
		{"a\n", "--unique-key u", exit.OK, "", 4},
		{"a\n", "--unique-key u", exit.OK, "", 4},
		{"a\nb\n", "--unique-key v", exit.Usage, "take one message", 5},
		{"a\nb\n", "--debounce-id d --debounce-for 1h", exit.Usage, "take one message", 5},
		{"a\n", "--debounce-id d", exit.Usage, "must be used together", 5},
		{"a\n", "--debounce-id d --debounce-for 1h --unique-key w", exit.Usage, "only one of", 5},
		{"a\n", "--idempotency-key " + strings.Repeat("k", 241), exit.Usage, "at most 240 bytes", 5},
	} {
		code, stderr := publishWith(t, b, nil, step.input, "q "+step.flags)
		if code != step.code || !strings.Contains(stderr, step.stderr) {
			t.Errorf("publish %s: exit code %d, stderr %q; want %d and %q", step.flags, code, stderr, step.code, step.stderr)
		}
		if got := readyCount(t, c, "q"); got != step.ready {
			t.Fatalf("after publish %s, %d messages are ready, want %d", step.flags, got, step.ready)
		}
	}
}
