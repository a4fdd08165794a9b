package checker

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// script is a history that a test builds from text. Each line adds one or two events:
//
//	publish 7 priority=3   invoke and ok, by process 1
//	2: ack 7 a info        invoke and info, by process 2
//	publish 7 -/ok         only the completion; "invoke/-" is only the invocation
//	deliver 7 a again      a delivery from queue a, with the redelivered flag
//	wait 3s                advances the time; otherwise each event takes 1 ms
//	strike 1 node=n1       injects fault 1 into n1; "heal 1" ends it
//	strike 1 hold=2000     a fault that is planned to last 2000 ms
//	strike 1 spares        a fault during which the other nodes must keep confirming
//	late count=250         the machine stalled the test harness for 250 ms
//	left a count=2         queue a still has two messages after the drain
//	look x there           a lookup that finds the key x; without "there", it is missing
//	schedule key=s runs=2  a node reports two runs of the schedule s
//
// Package history describes all events. As in Jepsen, an operation completes with ok, with fail if
// it had no effect, or with info if its outcome is indeterminate.
//
// One text can describe two similar histories. Lines that start with a minus belong only to the bad
// history, and lines that start with a plus only to the good one. If the text does not contain the
// word "left", all queues are empty at the end.
type script struct {
	header history.Header
	events []history.Event
	now    time.Duration
}

// parseScript parses text into a script. workload gives the kind and the queues, as in "queue a b".
// variant is '-' for the bad history, '+' for the good one, or 0 for neither.
func parseScript(t *testing.T, workload, text string, variant byte) *script {
	t.Helper()
	words := strings.Fields(workload)
	s := &script{header: history.Header{
		Nodes:     []string{"n1", "n2", "n3"},
		Workloads: []history.Workload{{Name: "work", Kind: history.Kind(words[0]), Queues: words[1:]}},
	}}
	addSettings(&s.header.Workloads[0], text)
	addStreams(&s.header)
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line == "" || strings.ContainsRune("+-", rune(line[0])) && line[0] != variant {
			continue
		}
		if err := s.parseLine(strings.Fields(strings.TrimLeft(line, "+-"))); err != nil {
			t.Fatalf("parseLine(%q) failed: %v", line, err)
		}
	}
	if !strings.Contains(text, "left") {
		for _, q := range words[1:] {
			s.add(history.Event{Process: 1, F: "left", Type: history.OK, Workload: "work", Value: history.Value{Queue: q}})
		}
	}
	return s
}

// check runs all checkers on the script, and returns their results by checker name.
func (s *script) check() map[string]Result {
	results := map[string]Result{}
	checkers := For(&s.header)
	for i := range s.events {
		for _, c := range checkers {
			c.Observe(&s.events[i])
		}
	}
	for _, c := range checkers {
		r := c.Finish()
		results[r.Checker] = r
	}
	return results
}

func (s *script) add(e history.Event) {
	s.now += time.Millisecond
	e.Index, e.Time = uint64(len(s.events)+1), int64(s.now)
	s.events = append(s.events, e)
}

func (s *script) parseLine(words []string) error {
	e := history.Event{Process: 1, Workload: "work"}
	if number, ok := strings.CutSuffix(words[0], ":"); ok {
		process, err := strconv.Atoi(number)
		if err != nil {
			return err
		}
		e.Process, words = process, words[1:]
	}
	e.F = words[0]
	if e.F == "wait" {
		d, err := time.ParseDuration(words[1])
		s.now += d
		return err
	}
	types := []history.Type{history.Invoke, history.OK}
	observations := []string{
		"consume", "deliver", "left", "phase", "digest", "memory", "late", "found", "census", "oom", "schedule",
		"read", "done", "again", "end", "lag", "record", "search", "exported", "assign", "commit",
		"settled", "reconnected",
	}
	if slices.Contains(observations, e.F) {
		types = types[1:]
	}
	ofHarness := []string{
		"phase", "strike", "heal", "digest", "memory", "late",
		"switch", "settled", "sync", "promote", "reconnected", "restart", "rejoin",
	}
	if slices.Contains(ofHarness, e.F) {
		e.Process, e.Workload = 0, ""
	}
	if e.F == "schedule" {
		e.Value.Schedule = &history.ScheduleStatus{}
	}
	if e.F == "search" {
		e.Value.Search = &history.Search{}
	}
	if e.F == "operate" {
		e.Value.Operation, words = &history.Operation{Action: history.Action(words[1])}, words[1:]
	}
	for _, word := range words[1:] {
		if parsed := parseTypes(word); parsed != nil {
			types = parsed
		} else if err := s.parseArgument(&e, word); err != nil {
			return err
		}
	}
	for _, e.Type = range types {
		s.add(e)
	}
	return nil
}

// parseTypes parses "fail" as invoke and fail, and "-/fail" as only fail. It returns nil for a word
// that names no event type.
func parseTypes(word string) []history.Type {
	ends := []string{"ok", "fail", "info"}
	end := strings.TrimPrefix(word, "-/")
	switch {
	case word == "invoke/-":
		return []history.Type{history.Invoke}
	case slices.Contains(ends, word):
		return []history.Type{history.Invoke, history.Type(word)}
	case slices.Contains(ends, end):
		return []history.Type{history.Type(end)}
	}
	return nil
}

// parseArgument stores one word of a script line in e.
func (s *script) parseArgument(e *history.Event, word string) (err error) {
	v := &e.Value
	key, value, _ := strings.Cut(word, "=")
	number, notNumber := strconv.ParseInt(value, 10, 64)
	switch key {
	case "again":
		v.Redelivered = true
	case "corrupt":
		v.Corrupt = true
	case "retrying":
		v.Retrying = true
	case "revision":
		v.Revision, err = int(number), notNumber
	case "ordered":
		v.OrderedKey = value
	case "message":
		v.Operation.ID, err = uint64(number), notNumber
	case "from":
		v.Operation.From = value
	case "to":
		v.Operation.To = value
	case "name":
		v.Operation.Name = value
	case "group":
		if v.Key = value; v.Operation != nil {
			v.Operation.Group = value
		}
	case "key":
		v.Key = value
	case "due":
		v.DueMillis, err = number, notNumber
	case "runs":
		v.Schedule.Runs, err = number, notNumber
	case "missed":
		v.Schedule.Missed, err = number, notNumber
	case "last":
		v.Schedule.LastDueMillis, err = number, notNumber
	case "at":
		v.Schedule.LastAtMillis, err = number, notNumber
	case "paused":
		v.Schedule.Paused = true
	case "there":
		v.Present = true
	case "reason":
		v.Reason = value
	case "hash":
		v.Digest = value
	case "priority":
		v.Priority, err = uint8(number), notNumber
	case "producer":
		v.Producer, err = int(number), notNumber
	case "token":
		v.Token, err = number, notNumber
	case "delay":
		v.DelayMillis, err = number, notNumber
	case "expiry":
		v.ExpiryMillis, err = number, notNumber
	case "lease":
		v.LeaseMillis, err = number, notNumber
	case "count":
		v.Count, err = number, notNumber
	case "offset":
		v.Offset, err = uint64(number), notNumber
	case "tx":
		v.Transaction, err = uint64(number), notNumber
	case "source":
		v.Source, err = uint64(number), notNumber
	case "tombstone":
		v.Tombstone = true
	case "stable":
		v.Consumer = history.LagOfStableOffset
	case "batch":
		v.Batch, err = uint64(number), notNumber
	case "completes":
		v.Completes = true
	case "outcome":
		v.BatchEnd, err = parseBatchEnd(value)
	case "start":
		v.Start = value
	case "consumer":
		v.Consumer = value
	case "text":
		v.Text = value
	case "failure":
		v.Failed = true
	case "checksum":
		v.Checksum = value
	case "event":
		addJobEvent(v, value)
	case "job":
		addFoundJob(v, value)
	case "spares":
		v.Fault.Spares = true
	case "standby":
		v.Fault.Standby = true
	case "node":
		e.Node = value
	case "hold":
		v.Fault.HoldMillis, err = number, notNumber
	default:
		return s.parsePositional(e, word)
	}
	return err
}

// parsePositional stores a word without a key in e. Its meaning depends on e.F.
func (s *script) parsePositional(e *history.Event, word string) error {
	number, notNumber := strconv.ParseUint(word, 10, 64)
	switch e.F {
	case "create", "remove", "look":
		e.Value.Key = word
	case "phase":
		e.Value.Phase = word
	case "digest", "memory", "oom":
		e.Node = word
	case "strike", "heal":
		e.Value.Fault = &history.Fault{Number: int(number), Kind: "kill"}
		return notNumber
	default:
		if notNumber != nil {
			e.Value.Queue = word
			return nil
		}
		e.Value.ID = number
		if e.F == "publish" {
			e.Value.Producer = 1
		}
	}
	return nil
}

// String returns the events as JSON lines, for failure messages.
func (s *script) String() string {
	var text strings.Builder
	to := json.NewEncoder(&text)
	for _, e := range s.events {
		if err := to.Encode(e); err != nil {
			return err.Error()
		}
	}
	return text.String()
}
