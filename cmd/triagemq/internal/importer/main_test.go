package importer_test

import (
	"io"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/client/clienttest"
	"github.com/triagemq/triagemq/cmd/triagemq/cli"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// result is the exit code and output of a command.
type result struct {
	code           int
	stdout, stderr string
}

// runAt runs a command line against a broker.
func runAt(t *testing.T, b *clienttest.Broker, stdout io.Writer, args ...string) (code int, stderr string) {
	t.Helper()
	root := cli.Command{Name: "triagemq", Commands: append(cli.Objects(), cli.ImportFrom(), cli.Queue(), cli.Stream())}
	env := map[string]string{"TRIAGEMQ_URL": b.HTTP}
	var errs strings.Builder
	code = cli.Main(root, cli.Invocation{
		Context: t.Context(), Args: args, Stdout: stdout, Stderr: &errs,
		Getenv: func(name string) string { return env[name] },
	})
	return code, errs.String()
}

// brokerWith starts a broker that has these queues.
func brokerWith(t *testing.T, queues ...string) (*clienttest.Broker, *client.Client) {
	t.Helper()
	b := clienttest.Start(t)
	c := b.Client(t)
	for _, name := range queues {
		if err := c.Declare(t.Context(), client.Topology{Queues: []client.Queue{{Name: name}}}); err != nil {
			t.Fatal(err)
		}
	}
	return b, c
}

// readyCount returns the number of ready messages in a queue.
func readyCount(t *testing.T, c *client.Client, queue string) int {
	t.Helper()
	s, err := c.QueueState(t.Context(), queue)
	if err != nil {
		t.Fatal(err)
	}
	return s.Ready
}
