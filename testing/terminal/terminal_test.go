package terminal

import (
	"os"
	"testing"
)

// TestFollow: pages that are right, and those that a reader would stumble over.
func TestFollow(t *testing.T) {
	for name, c := range map[string]struct {
		page  string
		right bool
	}{
		"output":                {"```console\n$ echo a; echo b\na\nb\n```", true},
		"another output":        {"```console\n$ echo a; echo b\na\n```", false},
		"anything":              {"```console\n$ echo a; echo b; echo took 3 s\n…\ntook … s\n```", true},
		"another order":         {"```console\n$ echo a; echo b\nb\na\n```", false},
		"in any order":          {"```console in any order\n$ echo a; echo b\nb\na\n```", true},
		"a failure":             {"```console\n$ false\n```", false},
		"two terminals":         {"```console\n$ trap 'exit 130' INT; mkfifo p; echo ready; cat p; while :; do sleep 0.1; done\nready\nhello\n^C\n```\n```console\n$ echo hello >p\n```", true},
		"it ends too early":     {"```console\n$ echo ready\nready\nhello\n^C\n```", false},
		"it fails after Ctrl-C": {"```console\n$ trap 'echo sorry; exit 130' INT; echo ready; while :; do sleep 0.1; done\nready\n^C\n```", false},
	} {
		if err := Follow(t.Context(), c.page, t.TempDir(), os.Environ()); (err == nil) != c.right {
			t.Errorf("%s: %v", name, err)
		}
	}
}
