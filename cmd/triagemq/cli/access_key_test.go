package cli

import (
	"regexp"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/cmd/internal/exit"
)

func TestAccessKeyLifecycle(t *testing.T) {
	b, _ := brokerWith(t)
	run := func(line string, wantCode int) (stdout, stderr string) {
		t.Helper()
		var out strings.Builder
		code, stderr := runAt(t, b, strings.NewReader(""), &out, strings.Fields(line)...)
		if code != wantCode {
			t.Fatalf("%s: exit code %d, want %d: %s", line, code, wantCode, stderr)
		}
		return out.String(), stderr
	}
	out, _ := run("access-key create guest --description billing", exit.OK)
	key := regexp.MustCompile(`^AWS_ACCESS_KEY_ID=(\w{20})\nAWS_SECRET_ACCESS_KEY=(\w{40})\n$`).FindStringSubmatch(out)
	if key == nil {
		t.Fatalf("create printed %q, want only the two variables", out)
	}
	id, secret := key[1], key[2]
	for _, line := range []string{"access-key list", "access-key list guest --json"} {
		if out, _ := run(line, exit.OK); !strings.Contains(out, id) || !strings.Contains(out, "billing") || strings.Contains(out, secret) {
			t.Errorf("%s printed %q, want the key without its secret", line, out)
		}
	}
	_, stderr := run("access-key revoke "+secret, exit.Refused)
	if strings.Contains(stderr, secret) {
		t.Errorf("a secret that was given as an ID was printed: %s", stderr)
	}
	run("access-key revoke "+id, exit.OK)
	if out, _ := run("access-key list --json", exit.OK); strings.TrimSpace(out) != "[]" {
		t.Errorf("after the revocation, the list is %s", out)
	}
}

func TestAccessKeyMistakes(t *testing.T) {
	runSteps(t,
		step{"access-key create ann", exit.Refused, "user 'ann' not found"},
		step{"access-key create guest --vhost shop", exit.Refused, `virtual host "shop" does not exist`},
		step{"user set ann --new-password-file -", exit.OK, ""},
		step{"access-key add ann", exit.OK, "has no permissions in virtual host /"},
		step{"access-key list guest --json", exit.OK, "[]"},
		step{"access-key delete guest", exit.Refused, "built in"},
	)
}
