package text

import "testing"

func TestCut(t *testing.T) {
	for raw, want := range map[string]string{
		"12345678":   "12345678",
		"123456789":  "12345…",
		"1234€€":     "1234…",
		"a\xff\xffb": "a?b",
	} {
		if got := Cut(raw, 8); got != want {
			t.Errorf("Cut(%q, 8) = %q, want %q", raw, got, want)
		}
	}
}
