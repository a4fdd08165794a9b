package main

import (
	"os"
	"strings"
	"testing"
)

func TestStreamPlanRejectsBadFlags(t *testing.T) {
	for _, args := range []string{"-body 7", "-large -1", "-readers 0", "-duration 10ms", "-brokers redis", "extra"} {
		if _, err := parseStreamPlan(strings.Fields(args)); err == nil {
			t.Errorf("parseStreamPlan(%q) succeeded, want an error", args)
		}
	}
}

func TestStreamReport(t *testing.T) {
	r := streamResults{
		columns:     []streamColumn{{"A", map[measure][]float64{appendRate: {3000, 1000, 1500}}}, {"B", nil}},
		largeStream: &largeResults{empty: memoryUse{10, 30}, filled: memoryUse{25, 50}},
	}
	for _, want := range []string{"| Appends confirmed per second | 1,500 (1,000 to 3,000) | n/a |", "| 25 (+15); RSS 50 (+20) |"} {
		if got := r.report(); !strings.Contains(got, want) {
			t.Errorf("the report does not contain %q:\n%s", want, got)
		}
	}
}

func TestPageHasStreamMarker(t *testing.T) {
	if text, err := os.ReadFile("../../docs/benchmarks.md"); err != nil || !strings.Contains(string(text), beginStreams) {
		t.Errorf("docs/benchmarks.md does not contain %q (error: %v)", beginStreams, err)
	}
}
