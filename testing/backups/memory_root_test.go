//go:build root

package backups

import (
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/harness"
	"github.com/triagemq/triagemq/testing/servers"
)

// TestRootBackupLargerThanMemory takes a scheduled and a manual backup of 1 GiB, and restores one.
// The node and the commands are limited to 512 MiB each.
func TestRootBackupLargerThanMemory(t *testing.T) {
	const count, sizeBytes, limitBytes = 4096, 256 << 10, 512 << 20
	s := newSite(t, servers.S3(t))
	recipient, identity := s.newKey()
	ofNode, ofCommands := harness.NewCgroup(t, "backup", limitBytes), harness.NewCgroup(t, "backup-cli", limitBytes)
	hosts := []harness.Host{s.onHost(ofNode.Host())}
	n := s.start(harness.Config{Nodes: 1, Hosts: hosts}).Nodes[0]
	s.fill(n, count, sizeBytes)

	// The schedule starts only now. If its backups failed until the queue was full, the delay
	// before the next attempt would grow with the time that filling takes.
	s.check(n.Terminate(t.Context()))
	n.AddArgs("--backup-to", s.url, "--backup-every", noSecondBackup, "--backup-recipient", recipient)
	s.check(n.Start())
	stop := watchMemory(t, "the node during the scheduled backup", n.PID())
	s.eventually(func() error { return n.Ready(t.Context()) })
	s.awaitPage(n, "/metrics", "triagemq_backup_last_size_bytes", true)
	stop()
	run := func(want string, args ...string) {
		p := s.spawnOn(ofCommands.Host(), args...)
		defer watchMemory(t, "triagemq "+args[0], p.Process.Pid)()
		s.expect(p, 0, want)
	}
	stop = watchMemory(t, "the node during the manual backup", n.PID())
	run("-manual", "backup", "--to", s.url+"/", "--recipient", recipient, "--url", "http://"+n.HTTP)
	stop()
	n.Kill()
	backups := s.list()
	for _, b := range backups {
		t.Logf("%s has %d MiB", b.URL, b.SizeBytes>>20)
	}

	dir := t.TempDir()
	run("4096 messages", "restore", "--from", backups[0].URL, "--identity", identity,
		"--data-dir", filepath.Join(dir, "n1"), "--node-id", "n1")
	s.expectFilled(s.start(harness.Config{Nodes: 1, Hosts: hosts, Dir: dir}).Nodes[0], count, sizeBytes)
	for _, group := range []*harness.Cgroup{ofNode, ofCommands} {
		if kills, err := group.Kills(); kills != 0 || err != nil {
			t.Errorf("the kernel killed %d processes for lack of memory (error: %v)", kills, err)
		}
	}
}

// watchMemory samples the resident memory of a process, and logs its peak when stop is called.
func watchMemory(t *testing.T, what string, pid int) (stop func()) {
	firstBytes, _ := harness.ResidentBytes(pid)
	var peakBytes int64
	var sampling sync.WaitGroup
	done, samples := make(chan struct{}), time.NewTicker(20*time.Millisecond)
	sampling.Go(func() {
		for {
			select {
			case <-samples.C:
				now, _ := harness.ResidentBytes(pid) // 0 after the process has exited
				peakBytes = max(peakBytes, now)
			case <-done:
				return
			}
		}
	})
	return func() {
		close(done)
		sampling.Wait()
		samples.Stop()
		t.Logf("%s: %d MiB at first, and at most %d MiB", what, firstBytes>>20, peakBytes>>20)
	}
}
