package library

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/harness"
)

// patience limits each wait. It is generous, so that the scenarios pass on an overloaded machine.
const patience = 90 * time.Second

// driver is a running driver. Only its test's goroutine may call its methods.
type driver struct {
	t       *testing.T
	cmd     *exec.Cmd
	input   *json.Encoder
	lastRef int
	exited  chan struct{} // closed when the process has exited

	mu     sync.Mutex // guards events
	events []Event    // the events that the test has not taken yet
	wake   chan struct{}
}

// start starts a driver, and kills it when the test ends.
func (l language) start(t *testing.T, urls ...string) *driver {
	t.Helper()
	command := l.command(t)
	logPath := filepath.Join(t.TempDir(), "driver.log")
	logFile := must(os.Create(logPath))(t)
	defer logFile.Close()
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Env, cmd.Stderr = append(os.Environ(), "TRIAGEMQ_AMQP="+strings.Join(urls, ",")), logFile
	input, output := must(cmd.StdinPipe())(t), must(cmd.StdoutPipe())(t)
	check(t, cmd.Start())
	d := &driver{t: t, cmd: cmd, input: json.NewEncoder(input), exited: make(chan struct{}), wake: make(chan struct{}, 1)}
	go func() {
		defer close(d.exited)
		d.read(output)
		_ = cmd.Wait() // Most drivers are killed.
	}()
	t.Cleanup(func() {
		d.kill()
		if t.Failed() {
			text, _ := os.ReadFile(logPath)
			t.Logf("the end of the log of a %s driver:\n%s", l.name, text[max(len(text)-4000, 0):])
		}
	})
	return d
}

func (d *driver) read(output io.Reader) {
	for lines := bufio.NewScanner(output); lines.Scan(); {
		var e Event
		if err := json.Unmarshal(lines.Bytes(), &e); err != nil {
			d.t.Errorf("the driver wrote %q: %v", lines.Text(), err)
			continue
		}
		d.mu.Lock()
		d.events = append(d.events, e)
		d.mu.Unlock()
		select {
		case d.wake <- struct{}{}:
		default:
		}
	}
}

func (d *driver) kill() {
	_ = d.cmd.Process.Kill() // It may have exited already.
	<-d.exited
}

func (d *driver) terminate() { check(d.t, d.cmd.Process.Signal(syscall.SIGTERM)) }

// send sends a request, and returns its ref.
func (d *driver) send(r Request) (ref int) {
	d.t.Helper()
	d.lastRef++
	r.Ref, r.TimeoutMillis = d.lastRef, cmp.Or(r.TimeoutMillis, patience.Milliseconds())
	if r.Args == nil {
		r.Args = map[string]json.RawMessage{}
	}
	check(d.t, d.input.Encode(r))
	return r.Ref
}

// take removes and returns the first event that matches, if there is one.
func (d *driver) take(matches func(Event) bool) (_ Event, found bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	i := slices.IndexFunc(d.events, matches)
	if i < 0 {
		return Event{}, false
	}
	e := d.events[i]
	d.events = slices.Delete(d.events, i, i+1)
	return e, true
}

// await waits for an event that matches, and takes it.
func (d *driver) await(what string, matches func(Event) bool) Event {
	d.t.Helper()
	timeout := time.After(patience)
	for hasExited := false; ; {
		if e, found := d.take(matches); found {
			return e
		}
		if hasExited {
			d.t.Fatalf("the driver exited before %s", what)
		}
		select {
		case <-d.wake:
		case <-d.exited:
			hasExited = true
		case <-timeout:
			d.t.Fatalf("timed out waiting for %s", what)
		}
	}
}

// answer waits for the event that answers a request.
func (d *driver) answer(ref int) Event {
	d.t.Helper()
	return d.await(fmt.Sprint("the answer to request ", ref), func(e Event) bool { return e.Ref == ref })
}

// expectOutcome waits for the reply to a request, and checks its outcome.
func (d *driver) expectOutcome(ref int, want ...Outcome) Event {
	d.t.Helper()
	reply := d.answer(ref)
	if !slices.Contains(want, reply.Outcome) {
		d.t.Fatalf("the reply is %+v, want the outcome %s", reply, want)
	}
	if (reply.Outcome == Confirmed) != (reply.Error == "") {
		d.t.Fatalf("the reply is %+v, but only a failure has an error", reply)
	}
	return reply
}

// enqueue stores a job, and returns its ID.
func (d *driver) enqueue(r Request) (id string) {
	d.t.Helper()
	id = d.expectOutcome(d.send(r), Confirmed).ID
	if id == "" {
		d.t.Fatal("the job has no ID")
	}
	return id
}

// work starts a worker, and returns the ref of its event stopped.
func (d *driver) work(queue string, types ...string) (ref int) {
	d.t.Helper()
	return d.send(Request{Op: "work", Queue: queue, Types: types})
}

// jobEvent waits for an event about a job.
func (d *driver) jobEvent(event, id string) Event {
	d.t.Helper()
	return d.await(fmt.Sprintf("the event %s of job %s", event, id), func(e Event) bool { return e.Event == event && e.ID == id })
}

func (d *driver) expectStart(id string, attempt int) {
	d.t.Helper()
	expectEqual(d.t, "the attempt", d.jobEvent("started", id).Attempt, attempt)
}

func (d *driver) expectWait(id, at string) {
	d.t.Helper()
	expectEqual(d.t, "the place where the job waits", d.jobEvent("waiting", id).At, at)
}

func (d *driver) release(id string) { d.send(Request{Op: "release", ID: id}) }

// pass checks that a job waits at these places in turn, and releases it from each.
func (d *driver) pass(id string, places ...string) {
	d.t.Helper()
	for _, at := range places {
		d.expectWait(id, at)
		d.release(id)
	}
}

// expectNoStart checks that no handler has started, other than those that the test has seen.
func (d *driver) expectNoStart() {
	d.t.Helper()
	if e, found := d.take(func(e Event) bool { return e.Event == "started" }); found {
		d.t.Errorf("a handler has started unexpectedly: %+v", e)
	}
}

// newJob returns the request that enqueues a job. Its arguments are a JSON object.
func newJob(queue, name, args string) Request {
	r := Request{Op: "enqueue", Queue: queue, Type: name}
	if err := json.Unmarshal([]byte(args), &r.Args); err != nil {
		panic(err)
	}
	return r
}

// newEcho returns the request that enqueues the job echo with a number.
func newEcho(queue string, value int, options Options) Request {
	r := newJob(queue, "echo", fmt.Sprintf(`{"value":%d}`, value))
	r.Options = options
	return r
}

// within returns the context for one wait.
func within(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	return ctx
}

// eventually waits until condition returns nil.
func eventually(t *testing.T, condition func() error) {
	t.Helper()
	check(t, harness.Poll(within(t), condition))
}

// must unwraps a value and an error, as in must(f())(t).
func must[T any](v T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		check(t, err)
		return v
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func expectEqual[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("%s is %v, want %v", what, got, want)
	}
}
