package manual

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// password is the value of $PASSWORD in the documentation.
const password = "a password of tests"

// TestPages runs the code blocks of each page.
func TestPages(t *testing.T) {
	all := pages(t)
	for _, page := range slices.Sorted(maps.Keys(all)) {
		if testedElsewhere[page] != "" || !slices.ContainsFunc(all[page], block.runnable) {
			continue
		}
		t.Run(page, func(t *testing.T) {
			s := &session{t: t, dir: t.TempDir(), env: environment(t)}
			if page != "README.md" { // the README starts its own cluster
				s.command("triagemq dev --nodes 1 --sqs-port 9324 --data-dir "+filepath.Join(t.TempDir(), "data"), []string{"Connect any AMQP 0-9-1 client to any node. Ctrl-C stops the cluster."})
				s.command(commonSetup, nil)
			}
			if setup := pageSetups[page]; setup != nil {
				setup(s)
			}
			for _, b := range all[page] {
				if b.runnable() {
					t.Logf("%s:%d", page, b.line)
					s.block(b)
				}
			}
		})
	}
}

// environment returns the environment of a user who has installed the program. It redirects git and
// the Go module proxy to this machine.
func environment(t *testing.T) []string {
	t.Helper()
	root, err := filepath.Abs(repository)
	if err != nil {
		t.Fatal(err)
	}
	cache, err := exec.Command("go", "env", "GOMODCACHE").Output()
	if err != nil {
		t.Fatal(err)
	}
	const address = "github.com/triagemq/triagemq"
	return append(os.Environ(),
		"PATH="+filepath.Join(os.Getenv(sandboxVariable), "bin")+":"+os.Getenv("PATH"), "PASSWORD="+password,
		"GIT_CONFIG_COUNT=2", "GIT_CONFIG_KEY_0=url.file://"+root+".insteadOf", "GIT_CONFIG_VALUE_0=https://"+address, "GIT_CONFIG_KEY_1=safe.directory", "GIT_CONFIG_VALUE_1=*",
		"GOPRIVATE="+address, "GONOSUMDB=*", "GOPROXY=file://"+filepath.Join(strings.TrimSpace(string(cache)), "cache", "download"), "GOWORK=off",
		"AWS_EC2_METADATA_DISABLED=true", "AWS_CONFIG_FILE="+os.DevNull, "AWS_SHARED_CREDENTIALS_FILE="+os.DevNull, "AWS_PAGER=",
	)
}
