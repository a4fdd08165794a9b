package text

import "testing"

func TestShellWord(t *testing.T) {
	for value, want := range map[string]string{
		"jobs.eu-1/é": "jobs.eu-1/é",
		"":            "''",
		"two words":   "'two words'",
		"$HOME":       "'$HOME'",
		"it's":        `'it'\''s'`,
		"-x":          "'-x'",
		"a\n'b":       `$'a\x0a\x27b'`,
		"a\xff":       `$'a\xff'`,
	} {
		if got := ShellWord(value); got != want {
			t.Errorf("ShellWord(%q) = %s, want %s", value, got, want)
		}
	}
}
