//go:build conformance

package conformance

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/triagemq/triagemq/testing/harness"
)

// rabbit-hole is the management API client on which the Terraform provider is built.
const (
	rabbitHoleModule  = "github.com/michaelklishin/rabbit-hole/v3"
	rabbitHoleVersion = "v3.2.0"
)

// needsAllNodes matches the tests that expect every node to be running. No leader is made to fail
// while they run.
const needsAllNodes = "node-is-quorum-critical|GET /nodes"

func suiteRabbitHole() Suite {
	return Suite{
		Name: "rabbit-hole", About: "The management API client's own tests",
		Timeout: 5 * time.Minute,
		Install: compileRabbitHole,
		Version: func(context.Context, *Cache) (string, error) { return rabbitHoleVersion, nil },
		Run:     runRabbitHole,
	}
}

// compileRabbitHole compiles the module's Ginkgo tests.
func compileRabbitHole(ctx context.Context, c *Cache) error {
	dir, err := copyGoModule(ctx, c, "rabbit-hole", rabbitHoleModule, rabbitHoleVersion)
	if err != nil {
		return err
	}
	return c.Command(ctx, dir, "go", "test", "-c", "-o", "rabbithole.test", ".")
}

func runRabbitHole(ctx context.Context, w *World) ([]Outcome, error) {
	if err := prepareRabbitHole(ctx); err != nil {
		return nil, err
	}
	all, err := runRabbitHoleSpecs(ctx, w, "-ginkgo.skip="+needsAllNodes)
	if err != nil {
		return nil, err
	}
	w.leaderLoss.Lock()
	defer w.leaderLoss.Unlock()
	if err := awaitRedundancy(ctx, w); err != nil {
		return nil, err
	}
	rest, err := runRabbitHoleSpecs(ctx, w, "-ginkgo.focus="+needsAllNodes)
	// Each run reports the tests of the other one as skipped.
	return slices.DeleteFunc(append(all, rest...), func(o Outcome) bool { return o.Status == Skipped }), err
}

// awaitRedundancy waits until every node reports that the cluster can lose it.
func awaitRedundancy(ctx context.Context, w *World) error {
	if w.Cluster == nil {
		return nil
	}
	return harness.Poll(ctx, func() (err error) {
		for _, n := range w.Cluster.Nodes {
			critical := n.Send(ctx, http.MethodGet, "/api/health/checks/node-is-quorum-critical", nil)
			err = errors.Join(err, critical)
		}
		return err
	})
}

// runRabbitHoleSpecs runs the tests that a flag of Ginkgo selects.
func runRabbitHoleSpecs(ctx context.Context, w *World, filter string) ([]Outcome, error) {
	report := filepath.Join(w.Dir, "rabbit-hole.json")
	defer os.Remove(report)
	cmd := w.Command(ctx, filepath.Join(w.Cache.Dir, "rabbit-hole"), "./rabbithole.test", "-test.timeout=5m", "-ginkgo.no-color", "-ginkgo.json-report="+report, filter)
	cmd.Env = append(cmd.Env, "GOMEGA_DEFAULT_EVENTUALLY_TIMEOUT=5s")
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	failed := cmd.Run()
	text, err := os.ReadFile(report)
	if err != nil {
		return nil, fmt.Errorf("%w: %v\n%s", err, failed, tail(out.String(), 30))
	}
	return parseGinkgo(text)
}

// prepareRabbitHole creates the users and virtual hosts that the tests expect.
func prepareRabbitHole(ctx context.Context) error {
	for _, put := range []struct{ path, body string }{
		{"users/policymaker", `{"password":"policymaker","tags":"policymaker"}`},
		{"permissions/%2F/policymaker", `{"configure":".*","write":".*","read":".*"}`},
		{"vhosts/rabbit%2Fhole", `{}`},
		{"permissions/rabbit%2Fhole/guest", `{"configure":".*","write":".*","read":".*"}`},
		{"cluster-name", `{"name":"rabbitmq@localhost"}`},
	} {
		url := fmt.Sprintf("http://127.0.0.1:%d/api/%s", StandardHTTPPort, put.path)
		r, err := http.NewRequestWithContext(ctx, http.MethodPut, url, strings.NewReader(put.body))
		if err != nil {
			return err
		}
		r.SetBasicAuth("guest", "guest")
		r.Header.Set("Content-Type", "application/json")
		answer, err := http.DefaultClient.Do(r)
		if err != nil {
			return err
		}
		text, _ := io.ReadAll(answer.Body)
		answer.Body.Close()
		if answer.StatusCode >= 300 {
			return fmt.Errorf("PUT %s: %s %s", put.path, answer.Status, text)
		}
	}
	http.DefaultClient.CloseIdleConnections()
	return nil
}

// parseGinkgo parses Ginkgo's JSON report.
func parseGinkgo(report []byte) ([]Outcome, error) {
	var suites []struct {
		SpecReports []struct {
			ContainerHierarchyTexts []string
			LeafNodeType            string
			LeafNodeText            string
			State                   string
			Failure                 struct{ Message string }
		}
	}
	if err := json.Unmarshal(report, &suites); err != nil {
		return nil, err
	}
	var all []Outcome
	for _, s := range suites {
		for _, spec := range s.SpecReports {
			if spec.LeafNodeType != "It" {
				continue
			}
			o := Outcome{Name: strings.Join(append(spec.ContainerHierarchyTexts, spec.LeafNodeText), ": "), Text: spec.Failure.Message}
			switch spec.State {
			case "passed":
			case "skipped", "pending":
				o.Status = Skipped
			default:
				o.Status = Failed
			}
			all = append(all, o)
		}
	}
	return all, nil
}
