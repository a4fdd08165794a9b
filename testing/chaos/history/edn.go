package history

import (
	"bufio"
	"encoding/json"
	"io"
	"strconv"
)

// WriteEDN writes what is left of a history as Jepsen has it, an operation a line:
//
//	{:index 0, :time 1834, :type :invoke, :process 4, :f :enqueue, :value ["work" 1], :node "n1", :producer 1}
//
// For its queue checkers a publish is an :enqueue and a delivery a :dequeue, and their values are workload and id: messages of all workloads differ, and a fan-out dequeues each several
// times. What came without being asked for gets an invocation before it. As a process may see deliveries while it does something else, process 3 becomes two: 6 for what it did, 7
// for what it saw. Faults are the :nemesis's, and what the harness saw is the :harness's; as Jepsen wants it of both, all is :info.
func WriteEDN(w io.Writer, r *Reader) error {
	to := &edn{Writer: bufio.NewWriterSize(w, 1<<20)}
	for e := range r.Events() {
		if isAlone(e) {
			asked := *e
			asked.Type, asked.Value = Invoke, Value{}
			to.write(&asked, true)
		}
		to.write(e, isAlone(e))
	}
	if err := to.Flush(); err != nil {
		return err
	}
	return r.Err()
}

// isAlone tells whether an event ends no operation.
func isAlone(e *Event) bool {
	switch e.F {
	case "consume", "deliver", "left", "phase", "leader", "digest", "memory", "late", "found", "census", "oom":
		return true
	}
	return false
}

// edn writes operations. Its errors come out of Flush.
type edn struct {
	*bufio.Writer
	index int64
}

func (w *edn) write(e *Event, alone bool) {
	process := strconv.Itoa(2 * e.Process)
	kind := e.Type
	switch {
	case e.F == "strike" || e.F == "heal":
		process, kind = ":nemesis", Info
	case e.Process == 0:
		process, kind = ":harness", Info
	case alone:
		process = strconv.Itoa(2*e.Process + 1)
	}
	w.words("{:index ", strconv.FormatInt(w.index, 10), ", :time ", strconv.FormatInt(e.Time, 10), ", :type :", string(kind), ", :process ", process, ", :f :", jepsens(e.F), ", :value ", e.edn())
	w.index++
	w.also("node", e.Node)
	w.also("queue", e.Value.Queue)
	w.also("reason", e.Value.Reason)
	w.also("error", e.Error)
	if e.Value.Producer > 0 {
		w.words(", :producer ", strconv.Itoa(e.Value.Producer), ", :priority ", strconv.Itoa(int(e.Value.Priority)))
	}
	if e.Value.Token > 0 {
		w.words(", :token ", strconv.FormatInt(e.Value.Token, 10))
	}
	if e.Value.Redelivered {
		w.words(", :redelivered true")
	}
	w.words("}\n")
}

func (w *edn) words(all ...string) {
	for _, word := range all {
		_, _ = w.WriteString(word) // Flush tells
	}
}

func (w *edn) also(key, text string) {
	if text != "" {
		w.words(", :", key, " ", quote(text))
	}
}

// jepsens is what Jepsen's checkers call an f.
func jepsens(f string) string {
	switch f {
	case "publish", "fill":
		return "enqueue"
	case "deliver":
		return "dequeue"
	}
	return f
}

// edn is the value: nil where an invocation has none.
func (e *Event) edn() string {
	v := &e.Value
	switch {
	case v.ID != 0:
		return "[" + quote(e.Workload) + " " + strconv.FormatUint(v.ID, 10) + "]"
	case v.Key != "" && e.F == "look" && e.Type == OK:
		return "[" + quote(v.Key) + " " + strconv.FormatBool(v.Present) + "]"
	case v.Key != "":
		return "[" + quote(v.Key) + " nil]"
	case v.Operation != nil:
		return quote(v.Operation.String())
	case v.Phase != "":
		return quote(v.Phase)
	case v.Fault != nil:
		return "[" + strconv.Itoa(v.Fault.Number) + " " + quote(v.Fault.Kind) + "]"
	case v.Digest != "":
		return "[" + strconv.FormatInt(v.Count, 10) + " " + quote(v.Digest) + "]"
	case e.Type != Invoke && (e.F == "left" || e.F == "leader" || e.F == "memory" || e.F == "late" || e.F == "census"):
		return strconv.FormatInt(v.Count, 10)
	}
	return "nil"
}

// quote writes a string. EDN reads what JSON escapes.
func quote(s string) string {
	text, _ := json.Marshal(s) // a string has no error
	return string(text)
}
