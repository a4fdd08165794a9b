package cli

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/cmd/internal/exit"
)

func TestEveryChangeOfSettingsWarnsOfALoss(t *testing.T) {
	b, c := brokerWith(t, "q")
	publishNumbers(t, c, "q", 9)
	file := filepath.Join(t.TempDir(), "definitions.json")
	const definitions = `{"policies":[{"vhost":"/","name":"p","pattern":"q","definition":{"max-length":5}}]}`
	if err := os.WriteFile(file, []byte(definitions), 0o600); err != nil {
		t.Fatal(err)
	}
	master, program := openPTY(t)
	for _, c := range []struct {
		line, answer, warning string
		code, ready           int
	}{
		{"queue set q --max-length 1 --dry-run", "", "drop 8 of the 9", exit.OK, 9},
		{"queue set q --max-length 9 --dry-run", "", "", exit.OK, 9},
		{"queue set missing --max-length 1 --dry-run", "", "", exit.Refused, 9},
		{`policy set p --pattern q --definition {"max-lenght":1} --dry-run`, "", "", exit.Refused, 9},
		{"policy set p --pattern q --max-length 9", "", "", exit.OK, 9},
		{"policy set p --pattern q --max-length 8 --dry-run", "", "drop 1 of the 9", exit.OK, 9},
		{"policy set p --pattern q --max-length 8", "n\n", "drop 1 of the 9", exit.Failed, 9},
		{"policy set p --pattern q --max-length 8", "y\n", "drop 1 of the 9", exit.OK, 8},
		{"operator-policy set o --pattern q --max-length 7 --yes", "", "drop 1 of the 8", exit.OK, 7},
		{"policy set low --pattern q --priority -1 --max-length 1", "", "", exit.OK, 7},
		{"policy delete p", "n\n", "drop 6 of the 7", exit.Failed, 7},
		{"definitions import " + file + " --dry-run", "", "drop 2 of the 7", exit.OK, 7},
		{"definitions import " + file, "n\n", "drop 2 of the 7", exit.Failed, 7},
		{"definitions import " + file + " --partial", "n\n", "drop 2 of the 7", exit.Failed, 7},
		{"definitions import " + file, "y\n", "drop 2 of the 7", exit.OK, 5},
		{"definitions import " + file, "", "", exit.OK, 5},
		{"definitions import " + file + " --partial", "", "", exit.OK, 5},
		{"queue set q --message-ttl 1m", "", "", exit.OK, 5},
		{"retries enable --min-delay 2m", "n\n", "expire before it is retried", exit.Failed, 5},
		{"retries enable --min-delay 2m --yes", "", "expire before it is retried", exit.OK, 5},
	} {
		fmt.Fprint(master, c.answer)
		code, stderr := runAt(t, b, program, io.Discard, strings.Fields(c.line)...)
		if code != c.code || strings.Contains(stderr, "Continue?") != (c.answer != "") {
			t.Errorf("%s: exit code %d, want %d; output: %s", c.line, code, c.code, stderr)
		}
		if warnings := strings.Count(stderr, "Warning:"); warnings != min(len(c.warning), 1) || !strings.Contains(stderr, c.warning) {
			t.Errorf("%s printed %q, want the warning %q once", c.line, stderr, c.warning)
		}
		expectLines(t, b, "queue show q", exit.OK, fmt.Sprint("Ready ", c.ready))
	}
}
