package cli

import (
	"io"
	"strings"
	"testing"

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
