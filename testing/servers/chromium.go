package servers

import (
	"os/exec"
	"testing"
)

// Chromium returns the path of the Chromium binary, which testing/browser drives.
func Chromium(t testing.TB) (binary string) {
	t.Helper()
	return find(t, ChromiumName())
}

// ChromiumName returns the command that starts Chromium. It prefers the headless shell, which needs
// about half as much CPU time as the full browser.
func ChromiumName() string {
	const shell = "chromium-headless-shell"
	if _, err := exec.LookPath(shell); err == nil {
		return shell
	}
	return "chromium"
}
