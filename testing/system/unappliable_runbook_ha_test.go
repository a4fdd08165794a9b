//go:build ha

package system

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/harness"
)

// TestHARunbookForABugInApply follows "Skip a log entry that cannot be applied" in repair.md on
// three nodes. The bug stays in the binary, and every other confirmed message must survive.
func TestHARunbookForABugInApply(t *testing.T) {
	buggy := must(poisonEntryBug.Build(t.Context(), t.TempDir()))(t)

	t.Run("a client's command", func(t *testing.T) {
		r := startRepair(t, buggy)
		r.publish("poison", "")
		r.publish("harmless", "")
		r.rejectPoison()
		first := r.awaitAdvice("from connection")

		// A skip alone does not help, because the worker rejects the message again.
		r.start(first, false)
		r.rejectPoison()
		second := r.awaitAdvice("from connection")
		r.start(second, true)
		listing := r.run("triagemq message list QUEUE", "QUEUE", "work")
		r.run("triagemq message delete QUEUE --id ID --forever", "QUEUE", "work", "ID", messageID.FindString(listing))
		r.finish()

		// The skips are stored, so a version with the fix does not apply those entries either.
		r.stop()
		for _, n := range r.Nodes {
			n.Use(harness.Binary(t))
		}
		r.finish()
	})

	t.Run("a timer", func(t *testing.T) {
		r := startRepair(t, buggy)
		for _, name := range []string{"purged", "purged-with-undo", "deleted"} {
			check(t, harness.Declare(r.Nodes[0], name, nil))
			publishNumbered(t, r.Nodes[0], name, 0, 12_000) // more than one entry can remove
		}
		// This publisher puts further entries behind the one that fails.
		awaitConfirms := r.publishUntilFailure()
		r.publish("harmless", "")
		r.publish("poison", "1000")
		confirmed := awaitConfirms()
		skip := r.awaitAdvice("in queue 'work' in vhost '/'")

		r.start(skip, true)
		r.checkRepairMode()
		r.run("triagemq message delete QUEUE --id ID --forever", "QUEUE", "work", "ID", r.failedMessage())
		r.run("triagemq queue purge QUEUE --forever", "QUEUE", "purged")
		r.run("triagemq queue purge QUEUE", "QUEUE", "purged-with-undo")
		r.run("triagemq queue delete QUEUE", "QUEUE", "deleted")
		r.finish()
		r.expectLength("purged", 0)
		r.expectLength("purged-with-undo", 0)
		if got := must(harness.QueueLength(r.Nodes[0], "busy"))(t); got < confirmed {
			t.Errorf("%d of %d confirmed messages are left", got, confirmed)
		}

		// A node with an empty directory replays the whole log.
		late := r.Nodes[2]
		late.Kill()
		check(t, late.ForgetDisk())
		t.Setenv("TRIAGEMQ_SKIP_ENTRY", skip)
		check(t, late.Start())
		check(t, r.AwaitReady(within(t, time.Minute)))
		check(t, r.AwaitEqualDigests(within(t, time.Minute)))
	})

	t.Run("recover", func(t *testing.T) {
		r := startRepair(t, buggy)
		r.publish("poison", "1000")
		skip := r.awaitAdvice("in queue 'work'")
		survivor := r.Nodes[0]
		args := []string{"recover", "--data-dir", survivor.DataDir, "--yes-i-may-lose-data"}
		if out, err := r.runBuggy(args...); err == nil || !strings.Contains(out, "again with --skip-entry "+skip+".") {
			t.Fatalf("recover without a skip: %v, want the advice to skip %s:\n%s", err, skip, out)
		}
		published, _, _ := strings.Cut(r.failedMessage(), "-") // the entry that has the poison
		if out, err := r.runBuggy(append(args, "--skip-entry", published)...); err == nil || !strings.Contains(out, "has already applied that entry") {
			t.Fatalf("recover with a mistyped skip: %v, want a refusal:\n%s", err, out)
		}
		if out, err := r.runBuggy(append(args, "--skip-entry", skip)...); err != nil {
			t.Fatalf("recover with the skip: %v\n%s", err, out)
		}
		r.Nodes = r.Nodes[:1]
		r.start("", true)
		r.run("triagemq queue purge QUEUE --forever", "QUEUE", "work")
		r.stop()
		r.start("", false)
		drainNumbered(t, survivor, "jobs", repairMessages)
	})
}

const repairMessages = 100

var (
	messageID  = regexp.MustCompile(`\b\d+-\d+\b`)
	skipAdvice = regexp.MustCompile(`start ALL nodes with --skip-entry (\S+) --repair-mode`)
)

// repair is a cluster that runs poisonEntryBug. Its queue "jobs" has repairMessages messages.
type repair struct {
	*harness.Cluster
	t        *testing.T
	binary   string
	lastLine string // with which a node has exited
}

func startRepair(t *testing.T, binary string) *repair {
	r := &repair{Cluster: harness.StartBinary(t, binary, 3), t: t, binary: binary}
	publishNumbered(t, r.Nodes[0], "jobs", 0, repairMessages)
	check(t, harness.Declare(r.Nodes[0], "work", amqp.Table{"x-dead-letter-exchange": "amq.fanout"}))
	return r
}

// publish adds a message to the queue "work". One that expires may stop the nodes before its
// confirm arrives.
func (r *repair) publish(body, expiration string) {
	ch := channel(r.t, r.Nodes[1])
	check(r.t, ch.Confirm(false))
	p := amqp.Publishing{Body: []byte(body), Expiration: expiration}
	confirm := must(ch.PublishWithDeferredConfirm("", "work", false, false, p))(r.t)
	if !must(confirm.WaitContext(within(r.t, time.Minute)))(r.t) && expiration == "" {
		r.t.Fatal("a publish was nacked")
	}
}

func (r *repair) rejectPoison() {
	d, _, err := channel(r.t, r.Nodes[2]).Get("work", false)
	check(r.t, err)
	if string(d.Body) != "poison" {
		r.t.Fatalf("the first message is %q, want the poison", d.Body)
	}
	check(r.t, d.Reject(false))
}

// publishUntilFailure fills the queue "busy" in the background. Its result waits until the
// connection has closed, and returns the number of confirms.
func (r *repair) publishUntilFailure() (wait func() int) {
	check(r.t, harness.Declare(r.Nodes[1], "busy", nil))
	ch := channel(r.t, r.Nodes[1])
	check(r.t, ch.Confirm(false))
	window := make(chan *amqp.DeferredConfirmation, 200)
	go func() {
		defer close(window)
		for {
			confirm, err := ch.PublishWithDeferredConfirm("", "busy", false, false, amqp.Publishing{Body: []byte("m")})
			if err != nil {
				return
			}
			window <- confirm
		}
	}()
	total := make(chan int, 1)
	go func() {
		confirmed := 0
		for confirm := range window {
			if confirm.Wait() {
				confirmed++
			}
		}
		total <- confirmed
	}()
	return func() int { return <-total }
}

// awaitAdvice restarts the nodes as systemd would, until each has exited with advice as the very
// last line of its output. That line must name the cause. It returns the value for --skip-entry,
// and leaves the nodes stopped.
func (r *repair) awaitAdvice(cause string) (skip string) {
	advice := map[*harness.Node]string{}
	check(r.t, harness.Poll(within(r.t, 90*time.Second), func() error {
		for _, n := range r.Nodes {
			if n.Running() {
				continue
			}
			lines := strings.Split(strings.TrimSpace(string(must(os.ReadFile(n.LogFile()))(r.t))), "\n")
			last := lines[len(lines)-1]
			match := skipAdvice.FindStringSubmatch(last)
			if match == nil || !strings.Contains(last, cause) {
				r.t.Fatalf("the last line of %s is %q, want advice that names %q", n.Name, last, cause)
			}
			advice[n], skip = match[1], match[1]
			r.lastLine = last
			check(r.t, n.Start())
		}
		if len(advice) < len(r.Nodes) {
			return fmt.Errorf("only %d nodes have exited", len(advice))
		}
		return nil
	}))
	r.stop()
	for n, own := range advice {
		if own != skip {
			r.t.Fatalf("%s advises to skip %s, but another node %s", n.Name, own, skip)
		}
	}
	r.t.Log(r.lastLine)
	return skip
}

// failedMessage returns the ID of the message whose timer has failed.
func (r *repair) failedMessage() string {
	_, rest, _ := strings.Cut(r.lastLine, "timer of message ")
	return messageID.FindString(rest)
}

func (r *repair) stop() {
	for _, n := range r.Nodes {
		n.Kill()
	}
}

// start starts all nodes, and waits as the runbook says.
func (r *repair) start(skip string, repairMode bool) {
	r.t.Setenv("TRIAGEMQ_SKIP_ENTRY", skip)
	r.t.Setenv("TRIAGEMQ_REPAIR_MODE", fmt.Sprint(repairMode))
	for _, n := range r.Nodes {
		check(r.t, n.Start())
	}
	if !repairMode {
		check(r.t, r.AwaitReady(within(r.t, time.Minute)))
		return
	}
	check(r.t, harness.Poll(within(r.t, time.Minute), func() error {
		if out, err := r.runBuggy("queue", "list", "--url", "http://"+r.Nodes[0].HTTP); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	}))
}

// run runs a command of the runbook, with its placeholders replaced.
func (r *repair) run(text string, replacements ...string) string {
	r.t.Helper()
	page := must(os.ReadFile("../../docs/operations/repair.md"))(r.t)
	if !strings.Contains(string(page), "`"+text) {
		r.t.Fatalf("the runbook does not have the command %q", text)
	}
	args := strings.Fields(strings.NewReplacer(replacements...).Replace(text))[1:]
	out, err := r.runBuggy(append(args, "--url", "http://"+r.Nodes[0].HTTP)...)
	if err != nil {
		r.t.Fatalf("%v: %v\n%s", args, err, out)
	}
	r.t.Logf("%v:\n%s", args, out)
	return out
}

func (r *repair) runBuggy(args ...string) (string, error) {
	out, err := exec.CommandContext(within(r.t, time.Minute), r.binary, args...).CombinedOutput()
	return string(out), err
}

// checkRepairMode checks that no node looks ready or serves clients.
func (r *repair) checkRepairMode() {
	for _, n := range r.Nodes {
		if n.Ready(r.t.Context()) == nil {
			r.t.Errorf("%s is ready in repair mode", n.Name)
		}
		if err := harness.Declare(n, "other", nil); err == nil {
			r.t.Errorf("%s serves an AMQP client in repair mode", n.Name)
		}
	}
}

// finish leaves repair mode and drops the flags. Only the poison may be gone, and timers must run.
func (r *repair) finish() {
	r.stop()
	r.start("", false)
	check(r.t, harness.Declare(r.Nodes[0], "expiring", amqp.Table{"x-message-ttl": 100}))
	check(r.t, harness.OnChannel(r.Nodes[0], func(ch *amqp.Channel) error {
		check(r.t, ch.Tx())
		check(r.t, ch.Publish("", "expiring", false, false, amqp.Publishing{}))
		return ch.TxCommit()
	}))
	check(r.t, harness.Poll(within(r.t, time.Minute), func() error {
		if must(harness.QueueLength(r.Nodes[0], "expiring"))(r.t) > 0 {
			return errors.New("a message does not expire after the repair")
		}
		return nil
	}))
	check(r.t, r.AwaitEqualDigests(within(r.t, time.Minute)))
	r.expectLength("jobs", repairMessages)
	r.expectLength("work", 1)
}

func (r *repair) expectLength(queue string, want int) {
	r.t.Helper()
	for _, n := range r.Nodes {
		if got := must(harness.QueueLength(n, queue))(r.t); got != want {
			r.t.Errorf("%s has %d messages in %s, want %d", n.Name, got, queue, want)
		}
	}
}
