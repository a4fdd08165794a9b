package backups

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/testing/harness"
	"github.com/triagemq/triagemq/testing/servers"
)

const (
	// These messages make a backup of two parts.
	messages, messageBytes = 10, 1 << 20

	killed = -1 // the exit code of a process that a signal ended

	// noSecondBackup is an interval that ends in no test run. Intervals count from the year 1, and
	// the current one lasts until 2282.
	noSecondBackup = "2500000h"
)

// TestS3 runs all tests on one server, which takes seconds to start.
func TestS3(t *testing.T) {
	endpoint := servers.S3(t)
	for name, test := range map[string]func(*site){
		"interrupted-command":  testInterruptedCommand,
		"restore":              testRestore,
		"names":                testNames,
		"interrupted-schedule": testInterruptedSchedule,
		"schedule":             testSchedule,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(newSite(t, endpoint))
		})
	}
}

func testInterruptedCommand(s *site) {
	n := s.start(harness.Config{Nodes: 1}).Nodes[0]
	s.fill(n, messages, messageBytes)
	toNode := newProxy(s.T, "http://"+n.HTTP)
	backup := func(name string, more ...string) *process {
		return s.spawn(append([]string{"backup", "--url", toNode.url, "--to", s.url + "/" + name}, more...)...)
	}
	signalAt := func(step string, signal os.Signal) *process {
		hanging, arrived := hang()
		s.proxy.inject(at(step, hanging))
		p := backup("b.tmq")
		s.await(arrived)
		s.check(p.Process.Signal(signal))
		return p
	}

	s.expect(signalAt("part 2", os.Interrupt), 1, "a signal canceled the backup")
	s.expectCounts("after Ctrl-C", 0, 0)
	s.proxy.inject(at("part 2", hangUp))
	s.expect(backup("b.tmq"), 1, "cannot write "+s.url)
	s.expectCounts("after the connection to S3 was cut", 0, 0)
	s.proxy.inject(at("complete", hangUp))
	s.expect(backup("b.tmq"), 5, "may not have been stored")
	s.expectCounts("after the last request was lost", 0, 0)
	for i, step := range []string{"begin", "part 1", "part 2", "complete"} {
		s.expect(signalAt(step, os.Kill), killed, "")
		s.expectCounts("after a kill at "+step, 0, i)
	}

	s.proxy.inject(at("part 1", once(hangUp)))
	s.expect(backup("b.tmq"), 0, s.url+"/b.tmq")
	s.expectCounts("after a part was sent again", 1, 0)
	s.expect(backup("b.tmq"), 2, "the object exists")
	s.proxy.inject(at("part 2", func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		s.put(s.prefix+"/raced.tmq", []byte("written meanwhile"))
		next.ServeHTTP(w, r)
	}))
	s.expect(backup("raced.tmq"), 1, "the object exists")
	s.proxy.inject(nil)

	toNode.inject(cutResponse(9<<20, n.Kill))
	s.expect(backup("b.tmq", "--replace"), 1, "the transfer was interrupted")
	s.expectCounts("after the node was killed", 2, 0)
	s.run(0, "b.tmq", "backup", "verify", s.url+"/b.tmq")
}

func testNames(s *site) {
	n := s.start(harness.Config{Nodes: 1}).Nodes[0]
	recipient, identity := s.newKey()
	backup := []string{"backup", "--url", "http://" + n.HTTP, "--to"}
	s.run(2, "would not be encrypted", append(backup, s.url+"/b.tmq.age")...)
	s.run(0, " yes\n", append(backup, s.url+"/folder/", "--recipient", recipient)...)
	s.run(2, "end the URL with a slash", append(backup, s.url+"/folder")...)

	exact := s.url + "/exact"
	s.run(0, " no\n", append(backup, exact)...)
	s.run(0, exact+"\n", "backup", "list", exact)
	s.run(0, "Warning: "+exact+" is not encrypted", "backup", "verify", exact, "--identity", identity)
}

func testRestore(s *site) {
	n := s.start(harness.Config{Nodes: 1}).Nodes[0]
	recipient, identity := s.newKey()
	spareRecipient, spareIdentity := s.newKey()
	_, wrongIdentity := s.newKey()
	backup := []string{"backup", "--url", "http://" + n.HTTP, "--recipient", recipient, "--recipient", spareRecipient}
	s.run(0, "-manual.tmq.age", append(backup, "--to", s.url+"/")...)
	s.fill(n, messages, messageBytes)
	s.run(0, "-manual.tmq.age", append(backup, "--to", s.url+"/", "--replace")...)
	file := filepath.Join(s.TempDir(), "b")
	s.run(0, file, append(backup, "--to", file)...)
	s.run(0, `"encrypted": true`, "backup", "verify", file, "--identity", spareIdentity, "--json")
	s.run(0, "kept", "inspect", "backup", s.url, "--identity", identity)
	keys := s.objects()
	newest := keys[len(keys)-1]
	content := s.get(newest)
	if bytes.Contains(content, body(0, 16)) {
		s.Error("the encrypted backup contains a message in clear text")
	}

	dir := s.TempDir()
	restore := []string{"restore", "--data-dir", filepath.Join(dir, "n1"), "--node-id", "n1", "--from"}
	refused := func(code int, want string, args ...string) {
		s.Helper()
		s.run(code, want, append(restore, args...)...)
		left, _ := filepath.Glob(filepath.Join(dir, "n1", "*"))
		if len(left) != 2 || path.Base(left[1]) != "refounding.json" {
			s.Fatalf("the failed restore left %q", left)
		}
	}
	refused(2, "the backup is encrypted", s.url)
	refused(1, "not encrypted to any key", s.url, "--identity", wrongIdentity)
	refused(1, "there is no backup at or below", s.url+"/none")
	flipped := bytes.Clone(content)
	flipped[len(flipped)/2] ^= 1
	for _, damaged := range [][]byte{content[:len(content)-1], flipped} {
		s.put(s.prefix+"/other/damaged.tmq.age", damaged)
		refused(1, "truncated or altered", s.url+"/other/", "--identity", identity)
		s.run(4, "corrupt", "backup", "verify", s.url+"/other/", "--identity", identity)
	}
	refused(2, "backups in 2 folders", s.url, "--identity", identity)

	folder := "s3://" + servers.S3Bucket + "/" + path.Dir(newest) + "/"
	s.proxy.inject(cutResponse(3<<20, func() {}))
	s.run(0, "10 messages", append(restore, folder, "--identity", identity)...)
	restored := s.start(harness.Config{Nodes: 1, Dir: dir})
	s.expectFilled(restored.Nodes[0], messages, messageBytes)
}

func testInterruptedSchedule(s *site) {
	s.proxy.inject(deny)
	args := []string{"--backup-to", s.url, "--backup-every", noSecondBackup}
	c := s.start(harness.Config{Nodes: 1, Args: args})
	n := c.Nodes[0]
	s.fill(n, messages, messageBytes)
	n.Kill()

	hanging, arrived := hang()
	s.proxy.inject(at("part 2", hanging))
	s.check(n.Start())
	s.await(arrived)
	n.Kill()
	s.expectCounts("after a kill", 0, 1)

	// The server now stops answering, so the node cannot abort its upload either.
	hanging, arrived = hang()
	s.proxy.inject(at("complete", func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		s.proxy.inject(hanging)
		hanging(w, r, next)
	}))
	s.check(n.Start())
	s.await(arrived)
	s.fill(n, 1, 16)
	ctx, cancel := context.WithTimeout(s.Context(), patience)
	defer cancel()
	s.check(n.Terminate(ctx))
	if code, _ := n.AwaitExit(ctx); code != 0 {
		s.Errorf("while the storage hung, the node stopped with the exit code %d", code)
	}
	s.expectCounts("after a stop", 0, 1)

	s.proxy.inject(nil)
	s.check(n.Start())
	s.awaitObjects(1)
	n.Kill()
	s.check(n.Start())
	s.check(c.AwaitReady(ctx))
	s.awaitPage(n, "/metrics", "triagemq_backup_last_size_bytes", true)
	s.expectCounts("after a success and a restart", 1, 0)
	s.run(0, "11 messages", "restore", "--from", s.url, "--data-dir", s.TempDir(), "--node-id", "n1")
}

var writtenLine = regexp.MustCompile(`scheduled backup written: to=(\S+)`)

func testSchedule(s *site) {
	recipient, identity := s.newKey()
	stranger := s.prefix + "/" + strings.Repeat("f", 32) + "/20000101T000000Z.tmq"
	s.put(stranger, []byte("another cluster's"))
	s.proxy.inject(deny)
	args := []string{"--backup-to", s.url, "--backup-every", "1s", "--backup-keep", "2", "--backup-recipient", recipient}
	c := s.start(harness.Config{Nodes: 3, Args: args})
	for _, n := range c.Nodes {
		s.awaitPage(n, "/api/findings?code=backup_failed", "Access Denied", true)
	}
	s.eventually(func() error { // The command gives up on a slow node.
		return s.spawn("doctor", "--url", "http://"+c.Nodes[0].HTTP).endsWith(4, "the scheduled backup failed")
	})
	s.eventually(func() error {
		leader, err := c.AwaitLeader(s.Context())
		if err == nil && !strings.Contains(s.fetch(leader, "/metrics/detailed?family=findings"), `code="backup_failed"`) {
			return fmt.Errorf("the leader's metrics lack the finding")
		}
		return err
	})

	s.fill(c.Nodes[0], 3, 16)
	s.proxy.inject(nil)
	written := func() (urls []string) {
		for _, n := range c.Nodes {
			log, err := os.ReadFile(n.LogFile())
			s.check(err)
			if bytes.Contains(log, []byte(servers.S3SecretKey)) {
				s.Fatalf("the log of %s contains the secret key", n.Name)
			}
			for _, match := range writtenLine.FindAllSubmatch(log, -1) {
				urls = append(urls, string(match[1]))
			}
		}
		slices.Sort(urls)
		return urls
	}
	awaitMore := func(count int) {
		want := len(written()) + count
		s.eventually(func() error {
			if got := written(); len(got) < want {
				return fmt.Errorf("the nodes wrote %q, want %d backups", got, want)
			}
			return nil
		})
	}
	awaitMore(3)
	for _, n := range c.Nodes {
		s.awaitPage(n, "/api/findings", "backup_", false)
		s.awaitPage(n, "/metrics", "triagemq_backup_last_duration_seconds", true)
	}
	leader, err := c.AwaitLeader(s.Context())
	s.check(err)
	leader.Kill()
	awaitMore(2)

	// Let no further backup begin, so that the last one finishes its cleanup.
	s.proxy.inject(at("begin", deny))
	s.awaitPage(c.Others(leader)[0], "/api/findings?code=backup_failed", "Access Denied", true)
	urls := written()
	if len(slices.Compact(slices.Clone(urls))) != len(urls) {
		s.Errorf("a backup was written twice: %q", urls)
	}
	var kept []listed
	s.eventually(func() error {
		kept = slices.DeleteFunc(s.list(), func(b listed) bool { return strings.HasSuffix(b.URL, stranger) })
		if len(kept) != 2 {
			return fmt.Errorf("the cluster kept %+v, want 2 backups", kept)
		}
		return nil
	})
	if !slices.Contains(s.objects(), stranger) {
		s.Error("the backup of another cluster was deleted")
	}
	s.run(0, "3 messages", "restore", "--from", kept[1].URL, "--identity", identity,
		"--data-dir", s.TempDir(), "--node-id", "n1")
}
