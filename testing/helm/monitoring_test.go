package helm

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/testing/servers"
)

// TestAlertRulesAreCurrent checks the chart's copy of the rules. A chart cannot read files outside
// its directory.
func TestAlertRulesAreCurrent(t *testing.T) {
	if readFile(t, chart+"/files/alerts.yml") != readFile(t, operations+"monitoring/alerts.yml") {
		t.Error("run: cp docs/operations/monitoring/alerts.yml docs/operations/helm/triagemq/files")
	}
}

// TestAlertRules evaluates the rendered rules with the names of the PodMonitor's jobs.
func TestAlertRules(t *testing.T) {
	t.Parallel()
	all := render(t, everything)
	check(t, "the jobs", column(list(all["PodMonitor/mq"], "spec.podMetricsEndpoints"), "relabelings.0.replacement"),
		"triagemq/default/mq/metrics triagemq/default/mq/metrics-queues")
	rules := canonical(t, at(all["PrometheusRule/mq"], "spec"))
	check(t, "whether a rule reads the jobs of all releases", strings.Contains(rules, "triagemq.*"), false)

	dir := t.TempDir()
	writeFile(t, dir, "rules.yml", rules)
	cases := writeFile(t, dir, "test.yml", readFile(t, "testdata/alerts_test.yml"))
	out, err := exec.CommandContext(t.Context(), servers.Promtool(t), "test", "rules", cases).CombinedOutput()
	if err != nil {
		t.Errorf("promtool test rules: %v\n%s", err, out)
	}
}

func TestPodMonitorAgreesWithScrapeConfiguration(t *testing.T) {
	t.Parallel()
	endpoint := at(render(t, everything)["PodMonitor/mq"], "spec.podMetricsEndpoints.1")
	job := at(parseYAML(t, readFile(t, operations+"monitoring/prometheus-https.yml")), "scrape_configs.1")
	check(t, "the path", str(endpoint, "path"), str(job, "metrics_path"))
	check(t, "the parameters", str(endpoint, "params"), str(job, "params"))
	check(t, "the scheme", str(endpoint, "scheme"), str(job, "scheme"))
}
