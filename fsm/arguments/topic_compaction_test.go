package arguments

import "testing"

func TestParseRatio(t *testing.T) {
	for text, want := range map[string]int64{
		"0": 0, "1": RatioOne, "1.0": RatioOne, "0.5": 5000, ".01": 100, "0.123456": 1234, "1.0E-4": 1,
		"5e-1": 5000, "0.05e1": 5000, "1e-100": 0, "0e100": 0,
	} {
		if got, ok := parseRatio(text); !ok || got != want {
			t.Errorf("parseRatio(%q) = %d, %t, want %d", text, got, ok, want)
		}
	}
	for _, text := range []string{"", ".", "e", "1e", "-0.5", "1.01", "2", "1e100", "0.5.5", "0.00001-1", "1e-1e1"} {
		if got, ok := parseRatio(text); ok {
			t.Errorf("parseRatio(%q) = %d, want a failure", text, got)
		}
	}
}
