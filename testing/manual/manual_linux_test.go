package manual

import (
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// password is the value of $PASSWORD on the pages that are not guides.
const password = "a password of tests"

// TestPages runs the pages that are not guides. They share one node, and each gets an empty virtual
// host.
func TestPages(t *testing.T) {
	top, all, env := t, pages(t), append(environment(t), "PASSWORD="+password)
	for _, page := range slices.Sorted(maps.Keys(all)) {
		if slices.Contains(guides, page) || testedElsewhere[page] != "" {
			continue
		}
		if !slices.ContainsFunc(all[page], block.runnable) {
			continue
		}
		t.Run(page, func(t *testing.T) {
			started := startNodeIfNeeded(t, top, env)
			s := &session{t: t, dir: t.TempDir(), env: env}
			if started {
				s.command(createUsers, nil)
			}
			s.command(resetVhost, nil)
			follow(s, page, all[page])
		})
	}
}

func TestStandbyDrill(t *testing.T) {
	follow(&session{t: t, dir: t.TempDir(), env: environment(t), exact: true}, drillPage, pages(t)[drillPage])
}

// startNodeIfNeeded starts a single node that runs until owner ends, unless a node is running.
func startNodeIfNeeded(t, owner *testing.T, env []string) (started bool) {
	conn, err := net.Dial("tcp", "127.0.0.1:5672")
	if err == nil {
		conn.Close()
		return false
	}
	s := &session{t: t, owner: owner, dir: owner.TempDir(), env: env}
	ready := "Connect any AMQP 0-9-1 client to any node. Ctrl-C stops the cluster."
	s.command("triagemq dev --nodes 1 --sqs-port 9324 --kafka-port 9092", []string{ready})
	return true
}

// follow creates the prerequisites of a page, and runs its code blocks.
func follow(s *session, page string, blocks []block) {
	needPrograms(s.t, blocks)
	setup := pageSetups[page]
	if setup != nil {
		setup(s)
	}
	for _, b := range blocks {
		if b.runnable() {
			s.t.Logf("%s:%d", page, b.line)
			s.block(b)
		}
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
		"PATH="+filepath.Join(os.Getenv(sandboxVariable), "bin")+":"+os.Getenv("PATH"), "PYTHONUNBUFFERED=1",
		"GIT_CONFIG_COUNT=2", "GIT_CONFIG_KEY_0=url.file://"+root+".insteadOf", "GIT_CONFIG_VALUE_0=https://"+address, "GIT_CONFIG_KEY_1=safe.directory", "GIT_CONFIG_VALUE_1=*",
		"GOPRIVATE="+address, "GONOSUMDB=*", "GOPROXY=file://"+filepath.Join(strings.TrimSpace(string(cache)), "cache", "download"), "GOWORK=off",
		"AWS_EC2_METADATA_DISABLED=true", "AWS_CONFIG_FILE="+os.DevNull, "AWS_SHARED_CREDENTIALS_FILE="+os.DevNull, "AWS_PAGER=",
		// The commands must not find the developer's own sign-in for the default address.
		"XDG_CONFIG_HOME="+filepath.Join(os.Getenv(sandboxVariable), "config"),
	)
}
