package system

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/testing/harness"
)

// TestObjectCommands creates, lists and deletes each kind of object with the CLI, including names
// that need escaping. Each step gives the expected exit code, a part of the expected output and the
// command line.
func TestObjectCommands(t *testing.T) {
	t.Parallel() // mostly waits
	c := harness.Start(t, 1)
	password, definitions := filepath.Join(t.TempDir(), "password"), filepath.Join(t.TempDir(), "definitions.json")
	check(t, os.WriteFile(password, []byte("s3cret\r\n"), 0o600))
	url := "--url=http://" + c.Nodes[0].HTTP
	for _, step := range []struct {
		code     int
		contains string
		line     string
	}{
		{0, "Created user ann.", "user set ann --tags administrator --new-password-file " + password},
		{0, "Created virtual host eu/ü.", "vhost add eu/ü"},
		{0, "Set permissions for user ann in virtual host eu/ü.", "permission set ann --vhost eu/ü"},
		{0, ".*", "permission list --user ann --password s3cret"},
		{3, "Login failed", "user list --user ann --password wrong"},
		{0, "Created queue jobs.", "queue add jobs --vhost eu/ü --type quorum"},
		{0, "Created exchange orders.", "exchange add orders --vhost eu/ü --type topic"},
		{0, "Bound queue jobs to exchange orders.", "binding add orders jobs --vhost eu/ü --key a.#"},
		{0, "a.#", "binding list --vhost eu/ü"},
		{0, "Deleted the binding", "binding delete orders jobs --vhost eu/ü --key a.#"},
		{3, "the binding does not exist", "binding delete orders jobs --vhost eu/ü --key a.#"},
		{0, "Set policy short.", `policy set short --vhost eu/ü --pattern ^tmp --definition {"message-ttl":1000}`},
		{0, `{"message-ttl":1000}`, "policy list"},
		{3, "nonsense", `policy set bad --pattern ^tmp --definition {"nonsense":1}`},
		{0, "Paused queue jobs.", "queue pause jobs --vhost eu/ü"},
		{0, "  paused\n", "queue list"},
		{0, "Resumed queue jobs.", "queue resume jobs --vhost eu/ü"},
		{0, "Deleted queue jobs.", "queue delete jobs --vhost eu/ü"},
		{3, `queue "jobs" does not exist`, "queue delete jobs --vhost eu/ü"},
		{0, "QUEUE", "consumer list"},
		{0, "NAME", "connection list"},
		{0, "Deleted virtual host eu/ü.", "vhost delete eu/ü"},
		{0, "Deleted user ann.", "user delete ann"},
		{0, "guest", "user list"},
	} {
		triagemq(t, step.code, step.contains, append(strings.Fields(step.line), url)...)
	}
	exported, _ := command(t, "definitions", "export", url)
	check(t, os.WriteFile(definitions, []byte(exported), 0o600))
	triagemq(t, 0, "Imported definitions from", "definitions", "import", definitions, url)
}
