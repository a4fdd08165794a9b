package offline

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/client/clienttest"
	"github.com/triagemq/triagemq/cluster/inspect"
	"github.com/triagemq/triagemq/cmd/triagemq/cli"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/forkcopy"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/importer"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/skip"
	"github.com/triagemq/triagemq/testing/harness"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func must[T any](value T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		check(t, err)
		return value
	}
}

// testSite is a broker of one node that runs in the test's process.
type testSite struct {
	t      *testing.T
	ctx    context.Context
	dir    string
	broker *clienttest.Broker // nil while it is stopped
	conn   *amqp.Connection
	fork   replicated.Fork // set if it was forked from another site
}

func newTestSite(t *testing.T) *testSite {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	s := &testSite{t: t, ctx: ctx, dir: t.TempDir()}
	t.Cleanup(cancel)
	t.Cleanup(s.stop)
	return s
}

func (s *testSite) dataDir() string { return filepath.Join(s.dir, "triagemq") }

func (s *testSite) start() *testSite {
	s.broker = must(clienttest.Open(s.dir))(s.t)
	check(s.t, harness.Poll(s.ctx, func() (err error) {
		s.conn, err = amqp.Dial(s.broker.URL)
		return err
	}))
	return s
}

func (s *testSite) stop() {
	if s.broker != nil {
		_ = s.conn.Close()
		http.DefaultClient.CloseIdleConnections()
		check(s.t, s.broker.Close())
		s.broker = nil
	}
}

func (s *testSite) channel() *amqp.Channel { return must(s.conn.Channel())(s.t) }

// split returns a stopped site that has exactly the log that s has now.
func (s *testSite) split() *testSite {
	s.stop()
	twin := newTestSite(s.t)
	check(s.t, os.CopyFS(twin.dir, os.DirFS(s.dir)))
	folder := must(inspect.ReadFolder(s.dataDir(), false))(s.t)
	twin.fork = replicated.Fork{Cluster: folder.Cluster, Index: folder.Last.Index, Term: folder.Last.Term}
	old := must(loadOldSite(s.ctx, s.dataDir(), twin.fork, nil, io.Discard))(s.t)
	twin.fork.ClockMillis = old.State.NowMillis()
	old.close()
	s.start()
	return twin
}

// call sends a request to the management API. It ignores that a GET finds nothing.
func (s *testSite) call(method, path, body string, reply any) {
	s.t.Helper()
	request := must(http.NewRequestWithContext(s.ctx, method, s.broker.HTTP+"/api/"+path, strings.NewReader(body)))(s.t)
	request.SetBasicAuth("guest", "guest")
	request.Header.Set("Content-Type", "application/json")
	response := must(http.DefaultClient.Do(request))(s.t)
	defer response.Body.Close()
	text := must(io.ReadAll(response.Body))(s.t)
	switch {
	case response.StatusCode == http.StatusNotFound && method == http.MethodGet:
	case response.StatusCode >= 300:
		s.t.Fatalf("%s %s: %s %s", method, path, response.Status, text)
	case reply != nil:
		check(s.t, json.Unmarshal(text, reply))
	}
}

// listedMessage is a message as the management API lists it.
type listedMessage struct {
	ID, Payload string
	Properties  struct {
		Headers struct {
			Job   int                     `json:"x-test-job"`
			Moved []struct{ Name string } `json:"x-moved"`
		}
	}
}

func (m *listedMessage) job() int { return m.Properties.Headers.Job }

func (s *testSite) list(queue, filters string) []listedMessage {
	var page struct{ Messages []listedMessage }
	s.call(http.MethodGet, "queues/%2F/"+queue+"/messages?limit=1000"+filters, "", &page)
	return page.Messages
}

// loader loads the state of an old site.
type loader func(ctx context.Context, dir string, fork replicated.Fork, _ skip.List, warnings io.Writer) (*oldSite, error)

// loadCompacted loads an old site from its last snapshot, as if it had no earlier one.
func loadCompacted(ctx context.Context, dir string, fork replicated.Fork, _ skip.List, warnings io.Writer) (*oldSite, error) {
	folder, err := inspect.ReadFolder(dir, false)
	if err != nil {
		return nil, err
	}
	folder.Snapshots, folder.Log.First = folder.Snapshots[:1], max(folder.Log.First, 2)
	return loadOldFolder(ctx, &folder, fork, nil, warnings)
}

func (s *testSite) takeSnapshot() { s.call(http.MethodGet, "backup", "", nil) }

// copyFrom copies the messages of an old site, and returns the exit code and the output.
func (s *testSite) copyFrom(from *testSite, load loader) (code int, output string) {
	command := cli.Command{Name: "copy", Run: func(in *cli.Invocation) error {
		fs := in.Flags()
		openTarget := in.ImportTargetFlags(fs)
		if _, err := in.Parse(fs, 0, 0); err != nil {
			return err
		}
		old := must(load(s.ctx, from.dataDir(), s.fork, nil, in.Stderr))(s.t)
		defer old.close()
		check(s.t, old.endsEarly)
		target := must(openTarget())(s.t)
		destination := must(importer.OpenDestination(s.ctx, target))(s.t)
		defer destination.Close()
		return forkcopy.Run(s.ctx, forkcopy.Config{
			Old: &old.Old, Fork: s.fork, Cluster: s.fork.Cluster, Target: target, Destination: destination,
		})
	}}
	var out strings.Builder
	code = cli.Main(cli.Command{Name: "triagemq", Commands: []cli.Command{command}}, cli.Invocation{
		Context: s.ctx, Args: []string{"copy", "--url", s.broker.HTTP}, Stdout: &out, Stderr: &out,
		Getenv: func(string) string { return "" },
	})
	return code, strings.Join(strings.Fields(out.String()), " ")
}

func (s *testSite) expectCopy(from *testSite, load loader, wantCode int, texts ...string) {
	s.t.Helper()
	code, output := s.copyFrom(from, load)
	if code != wantCode {
		s.t.Errorf("the copy exited with %d, want %d: %s", code, wantCode, output)
	}
	for _, text := range texts {
		if !strings.Contains(output, text) {
			s.t.Errorf("the output lacks %q: %s", text, output)
		}
	}
}
