package monitoring

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/harness"
)

var update = flag.Bool("update", false, "rewrite docs/reference/metrics.md")

const (
	referenceFile = "../../docs/reference/metrics.md"
	regenerate    = "go test ./testing/monitoring -run TestMetricsReference -update"
)

// TestMetricsReference generates the reference of the metrics from the scrapes of a cluster that
// uses every feature. It fails if the page is stale, if the source names a metric that the cluster
// does not report, or if a metric belongs under no heading.
func TestMetricsReference(t *testing.T) {
	source := readSource(t)
	c := startClusterWithEveryFeature(t)
	page, err := renderReference(awaitCatalog(t, c, source))
	check(t, err)

	if *update {
		check(t, os.MkdirAll(filepath.Dir(referenceFile), 0o755))
		check(t, os.WriteFile(referenceFile, []byte(page), 0o644))
	}
	stored, err := os.ReadFile(referenceFile)
	check(t, err)
	if string(stored) != page {
		t.Errorf("%s is stale; run %s\n%s%s", referenceFile, regenerate,
			linesOnlyIn(string(stored), page, "-"), linesOnlyIn(page, string(stored), "+"))
	}
}

// awaitCatalog scrapes until the cluster reports every metric of the source. A metric that appears
// during a round is missing from the earlier scrapes of that round, so two rounds must agree.
func awaitCatalog(t *testing.T, c *harness.Cluster, source sourceNames) (found catalog) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	err := harness.Poll(ctx, func() error {
		// The deadline must not interrupt a round, or its error would hide what is missing.
		latest, err := scrapeCluster(t.Context(), c, source.families)
		if err != nil {
			return err
		}
		previous := found
		found = latest
		if !reflect.DeepEqual(latest, previous) {
			return errors.New("the set of metrics is still changing")
		}
		return source.checkReported(latest)
	})
	check(t, err)
	return found
}

// linesOnlyIn returns the lines of text that other lacks, each after a mark.
func linesOnlyIn(text, other, mark string) string {
	known := slices.Collect(strings.Lines(other))
	var only strings.Builder
	for line := range strings.Lines(text) {
		if !slices.Contains(known, line) {
			fmt.Fprint(&only, mark, " ", line)
		}
	}
	return only.String()
}

func TestReferenceNoticesForgottenMetrics(t *testing.T) {
	found := catalog{{name: "rabbitmq_queue_messages", labels: "rabbitmq_node, vhost"}: {}}
	for name, isReported := range map[string]bool{
		"rabbitmq_queue_messages": true, "queue_messages": true, "rabbitmq_queue_": true, "rabbitmq_node": true,
		"rabbitmq_queue": false, "queue_bytes": false, "rabbitmq_channel_": false, "triagemq_new": false,
	} {
		err := sourceNames{metrics: []string{name}}.checkReported(found)
		if isReported && err != nil {
			t.Errorf("%s is reported, but the check says: %v", name, err)
		}
		if !isReported {
			expectError(t, err, "no node reports "+name)
		}
	}
}

func TestReferenceRefusesWhatItCannotDescribe(t *testing.T) {
	known := metric{name: "triagemq_jobs", kind: "gauge", help: "Jobs."}
	summary := []string{summaryPath, perObjectPath}
	for reason, found := range map[string]catalog{
		"belongs under no heading": {{name: "triagemq_new", help: "New."}: {roles: leader, sources: summary}},
		"has no help text":         {{name: known.name}: {roles: leader, sources: summary}},
		"unusual set of nodes":     {known: {roles: follower, sources: summary}},
		"no known family":          {known: {roles: leader, sources: []string{perObjectPath}}},
		"is missing from":          {known: {roles: leader, sources: []string{"queue_metrics"}}},
	} {
		_, err := renderReference(found)
		expectError(t, err, reason)
	}
}

func expectError(t *testing.T, err error, reason string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), reason) {
		t.Errorf("the error is %v, want one that says %q", err, reason)
	}
}
