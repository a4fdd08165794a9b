package history

import (
	"bufio"
	"encoding/json"
	"errors"
	"io"
	"sync"
	"time"
)

// Recorder writes a history. Its methods may be called by many goroutines: the order of the lines is the order of the calls.
type Recorder struct {
	began time.Time

	mu        sync.Mutex // guards what follows
	to        *bufio.Writer
	encoder   *json.Encoder
	index     uint64
	confirmed int // publishes answered ok
	filled    int // fills answered ok
	processes int
	err       error // the first that writing had
}

// NewRecorder writes the header, whose Format and Began it sets.
func NewRecorder(w io.Writer, h Header) *Recorder {
	r := &Recorder{began: time.Now(), to: bufio.NewWriterSize(w, 1<<20)}
	r.encoder = json.NewEncoder(r.to)
	r.encoder.SetEscapeHTML(false)
	h.Format, h.Began = Format, r.began
	r.err = r.encoder.Encode(h)
	return r
}

// Since is how long the run has been going.
func (r *Recorder) Since() time.Duration { return time.Since(r.began) }

// Record writes an event, whose Index and Time it sets, and returns the time.
func (r *Recorder) Record(e Event) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.index++
	at := time.Since(r.began) // under the lock: times ascend
	e.Index, e.Time = r.index, int64(at)
	if e.F == "publish" && e.Type == OK {
		r.confirmed++
	}
	if e.F == "fill" && e.Type == OK {
		r.filled++
	}
	if err := r.encoder.Encode(&e); err != nil && r.err == nil {
		r.err = err
	}
	return at
}

// Confirmed is how many publishes were answered ok so far: the pace of the run.
func (r *Recorder) Confirmed() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.confirmed
}

// Filled is how many publishes of the kind triage were answered ok. Confirmed leaves them out.
func (r *Recorder) Filled() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.filled
}

// Flush writes what is buffered and returns the first error so far.
func (r *Recorder) Flush() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.err == nil {
		r.err = r.to.Flush()
	}
	return r.err
}

func (r *Recorder) newProcess() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.processes++
	return r.processes
}

// Process does one operation at a time. One goroutine uses it.
type Process struct {
	recorder *Recorder
	workload string
	node     string
	number   int
	open     *Event // invoked and not ended
}

// Process begins a process of a workload, whose client is connected to a node; "" where it chooses.
func (r *Recorder) Process(workload, node string) *Process {
	return &Process{recorder: r, workload: workload, node: node, number: r.newProcess()}
}

// On says that the client is connected to another node now.
func (p *Process) On(node string) { p.node = node }

// Invoke begins an operation; End ends it. It panics where the last has not ended: a history with two at a time would be judged wrongly.
func (p *Process) Invoke(f string, v Value) {
	if p.open != nil {
		panic("history: " + f + " is invoked while " + p.open.F + " goes on")
	}
	p.open = p.event(Invoke, f, v)
	p.recorder.Record(*p.open)
}

// End ends the operation that goes on. Info makes this another process from now on, as nobody knows whether the old one has stopped.
func (p *Process) End(t Type, cause error) { p.EndWith(t, p.open.Value, cause) }

// EndWith is End with another value than that of the invocation: an answer.
func (p *Process) EndWith(t Type, v Value, cause error) {
	e := p.event(t, p.open.F, v)
	if cause != nil {
		e.Error = cause.Error()
	}
	p.recorder.Record(*e)
	if p.open = nil; t == Info {
		p.number = p.recorder.newProcess()
	}
}

// Saw records what came without being asked for, as deliveries do.
func (p *Process) Saw(f string, v Value) { p.recorder.Record(*p.event(OK, f, v)) }

func (p *Process) event(t Type, f string, v Value) *Event {
	return &Event{Process: p.number, Type: t, F: f, Workload: p.workload, Node: p.node, Value: v}
}

// ErrNoHistory says that a file is something else.
var ErrNoHistory = errors.New("history: no header line of a chaos run")
