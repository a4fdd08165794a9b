package monitoring

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"slices"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/browser"
	"github.com/triagemq/triagemq/testing/harness"
	"github.com/triagemq/triagemq/testing/servers"
)

// incidents lists every problem of the scene, with a part of its summary that does not change.
var incidents = []struct{ code, object, text string }{
	{"no_consumer", "abandoned", "queue abandoned has no consumers"},
	{"stuck", "stuck", "queue stuck is stalled"},
	{"not_advancing", "starved", "queue starved is not advancing"},
	{"key_blocked", "hung-key", "key acct-17 of queue hung-key has been blocked"},
	{"key_blocked", "failing-key", "key acct-17 of queue failing-key has been blocked"},
	{"failing", "failing-key", "queue failing-key is retrying 1 failed job"},
	{"limit_too_low", "throttled", "queue throttled gets messages faster than its rate limit"},
	{"stream_behind", "events", "consumer name slow of stream events is falling behind"},
	{"stream_stalled", "expiring", "consumer name hung of stream expiring has been stalled at offset 0"},
	{"stream_at_risk", "expiring", "consumer name hung of stream expiring will lose messages"},
	{"never_deleted", "undeleted", "messages of queue undeleted are received but never deleted"},
	{"schedule_no_target", "misdirected", "the next run of schedule misdirected will fail"},
}

// TestIncidentsAreReportedEverywhere checks that the API, doctor, the web UI and Prometheus report
// each incident, and none of the healthy objects beside them. The forecasts for disks, quotas and
// streams without retention need a minute of growth, so only package findings tests them.
func TestIncidentsAreReportedEverywhere(t *testing.T) {
	chromium := servers.Chromium(t)
	n := harness.StartConfig(t, harness.Config{Nodes: 1, SQS: true}).Nodes[0]
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	startScene(t, n)
	server := prometheus{t: t, addr: servers.Prometheus(t, map[string][]byte{
		"prometheus.yml": configuration(t, "prometheus.yml", n.HTTP),
		"alerts.yml":     withoutDelays(read(t, "alerts.yml")),
	})}
	var want []string
	for _, incident := range incidents {
		want = append(want, incident.code+" "+incident.object)
	}
	slices.Sort(want)

	awaitProblems(ctx, t, "the API", want, func() ([]byte, error) { return problemsOfAPI(ctx, n) })
	awaitProblems(ctx, t, "doctor", want, func() ([]byte, error) { return problemsOfDoctor(ctx, t, n) })
	awaitOverview(ctx, t, chromium, n)
	server.awaitAlerts(ctx, want...)
	server.await(ctx, `ALERTS{severity="page", code="stream_at_risk", part="hung"}`, func(n int) bool { return n == 1 })
}

// awaitProblems waits until list returns exactly the wanted problems, as a JSON array.
func awaitProblems(ctx context.Context, t *testing.T, source string, want []string, list func() ([]byte, error)) {
	t.Helper()
	err := harness.Poll(ctx, func() error {
		text, err := list()
		if err != nil {
			return err
		}
		var found []struct{ Code, Severity, Name, Queue, Schedule string }
		err = json.Unmarshal(text, &found)
		if err != nil {
			return err
		}
		var got []string
		for _, f := range found {
			if source == "doctor" && f.Queue+f.Schedule != f.Name {
				return fmt.Errorf("the older fields of %+v name another object", f)
			}
			if f.Severity != "info" {
				got = append(got, f.Code+" "+f.Name)
			}
		}
		slices.Sort(got)
		if !slices.Equal(got, want) {
			return fmt.Errorf("got %q, want %q", got, want)
		}
		return nil
	})
	if err != nil {
		t.Fatalf("waiting for the problems that %s reports: %v", source, err)
	}
}

func problemsOfAPI(ctx context.Context, n *harness.Node) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.HTTP+"/api/findings", nil)
	if err != nil {
		return nil, err
	}
	request.SetBasicAuth("guest", "guest")
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	return io.ReadAll(response.Body)
}

func problemsOfDoctor(ctx context.Context, t *testing.T, n *harness.Node) ([]byte, error) {
	const unhealthy = 4
	printed, err := exec.CommandContext(ctx, harness.Binary(t), "doctor", "--json", "--url", "http://"+n.HTTP).Output()
	var exited *exec.ExitError
	if !errors.As(err, &exited) || exited.ExitCode() != unhealthy {
		return nil, fmt.Errorf("doctor ended with %v, want exit code %d", err, unhealthy)
	}
	return printed, nil
}

// awaitOverview waits until the Overview shows each incident, and no finding of a healthy object.
func awaitOverview(ctx context.Context, t *testing.T, chromium string, n *harness.Node) {
	t.Helper()
	b, err := browser.Open(chromium)
	check(t, err)
	defer b.Close()
	tab, err := b.Open(ctx, "http://"+n.HTTP)
	check(t, err)
	check(t, tab.SignIn(ctx, "guest", "guest"))
	for _, incident := range incidents {
		const expandFolds = `document.querySelectorAll('.fold > [aria-expanded=false]').forEach(b => b.click())`
		const hasText = `[...document.querySelectorAll('.findings [data-code=%s]')].some(f => f.checkVisibility() && f.textContent.includes(%q))`
		check(t, tab.Await(ctx, expandFolds+", "+fmt.Sprintf(hasText, incident.code, incident.text)))
	}
	const problems = `[...document.querySelectorAll('.findings > :not(.info)')]`
	check(t, tab.Await(ctx, problems+`.every(f => !f.textContent.includes('healthy'))`))
	for _, complaint := range tab.Complaints() {
		t.Errorf("browser error: %s", complaint)
	}
}
