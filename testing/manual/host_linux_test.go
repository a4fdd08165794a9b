//go:build root

package manual

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// hostsKey names the folder in which .ci/hosts keeps a Debian, and the programs that Debian doesn't have.
const hostsKey = "TRIAGEMQ_TEST_HOSTS"

// host is a machine with Debian and systemd, and root's terminal on it. It has the checkout, to read, in /mnt/triagemq, and its programs in /opt, which is not in the path.
type host struct {
	*typist
	name, address string
}

// hosts boots one for each name, at 10.0.0.1 and so on in a network that leads nowhere. They lose power when the test ends.
func hosts(t *testing.T, names ...string) []host {
	t.Helper()
	if os.Getenv(hostsKey) == "" {
		t.Skip("make test-install runs it")
	}
	here := &typist{t: t}
	here.command("ip link add hosts up type bridge", nil)
	t.Cleanup(func() {
		if out, err := exec.Command("ip", "link", "delete", "hosts").CombinedOutput(); err != nil {
			t.Errorf("deleting the network: %v\n%s", err, out)
		}
	})
	var all []host
	for i, name := range names {
		nspawn := boot(t, name)
		init := strings.TrimSpace(here.until(`pgrep --exact --parent "$(cat ` + quote(nspawn) + `)" systemd`))
		// Ctrl-C must not end nsenter: nobody else would wait for its child, and the host could not end.
		login := "env --ignore-signal=INT nsenter --all --target " + init + " systemd-run --quiet --pipe --uid=root --working-directory=/mnt"
		here.until(login + " true")
		here.command(fmt.Sprintf("ip link add host%s up master hosts type veth peer eth0 netns %[1]s", init), nil)
		h := host{&typist{t: t, login: strings.Fields(login)}, name, fmt.Sprintf("10.0.0.%d", i+1)}
		h.do("ip address add " + h.address + "/24 dev eth0; ip link set eth0 up; ip route add default dev eth0; PASSWORD=" + quote(password))
		all = append(all, h)
	}
	return all
}

// boot starts a host, and returns the file that will name the parent of its systemd.
func boot(t *testing.T, name string) string {
	t.Helper()
	checkout, err := filepath.Abs(repository)
	if err != nil {
		t.Fatal(err)
	}
	kept, folder := os.Getenv(hostsKey), t.TempDir()
	machine := exec.Command("unshare", "--mount", "testdata/boot", kept+"/debian", folder, "--machine="+name,
		"--bind-ro="+kept+"/tools:/usr/local", "--bind-ro="+os.Getenv(insideKey)+"/bin:/opt", "--bind-ro="+checkout+":/mnt/triagemq")
	var console strings.Builder
	machine.Stdout, machine.Stderr = &console, &console
	power, err := machine.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := machine.Start(); err != nil {
		t.Fatal(err)
	}
	context.AfterFunc(t.Context(), func() { power.Close() }) // before the cleanups: a terminal waits for what runs in it
	t.Cleanup(func() {
		if err := machine.Wait(); err != nil {
			t.Errorf("host %s: %v\n%s", name, err, &console)
		}
	})
	return filepath.Join(folder, "nspawn")
}

// do types a command that must succeed, and logs what it printed.
func (h host) do(text string) {
	h.t.Helper()
	h.command(text, nil)
	h.t.Logf("%s# %s\n%s", h.name, text, h.terminal.read().output)
}

// bringUp types a block that ends with triagemq cluster status. That may warn (exit code 4): nodes serve before they have their votes.
func (h host) bringUp(block string) {
	h.t.Helper()
	h.do(block + " || [ $? = 4 ]")
}

// start types a command that goes on, as the process $!.
func (h host) start(text string) {
	h.t.Helper()
	h.do("{ exec " + text + "\n} &>/tmp/started &")
}

// makeImage runs make image here, where Go is, with the host's podman.
func (h host) makeImage(command string) {
	h.t.Helper()
	engine := strings.Join(h.login, " ") + " --working-directory=/mnt/triagemq podman"
	(&typist{t: h.t, folder: repository, env: append(os.Environ(), "ENGINE="+engine)}).command(command, nil)
}

// until types a command again until it succeeds, and returns what it printed then.
func (y *typist) until(text string) string {
	y.t.Helper()
	again := time.NewTicker(time.Second)
	defer again.Stop()
	for end := time.Now().Add(patience); ; <-again.C {
		y.command("{ "+text+"\n} && echo -n ok || echo -n no", nil)
		output, ok := strings.CutSuffix(y.terminal.read().output, "ok")
		if ok {
			y.t.Logf("until %s\n%s", text, output)
			return output
		}
		if time.Now().After(end) {
			y.t.Fatalf("$ %s\nstill fails after %v:\n%s", text, patience, strings.TrimSuffix(output, "no"))
		}
	}
}

// healthy is a command that succeeds where triagemq, called so, has no warning and so many nodes have a vote.
func healthy(triagemq string, nodes int) string {
	return fmt.Sprintf(`%s cluster status && %[1]s cluster status | grep -q "%d of %[2]d voters"`, triagemq, nodes)
}
