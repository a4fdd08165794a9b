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

// script is a history written by hand, an event or two a line:
//
//	publish 7 priority=3          an operation of process 1: invoke and ok
//	2: ack 7 a info               process 2: invoke and info
//	publish 7 -/ok                only its end; invoke/- only its beginning
//	deliver 7 a again             from queue a, with the redelivered flag
//	wait 3s                       a line takes a millisecond otherwise
//
// It tells two stories that differ in little: lines that begin with a minus are in the bad one alone, those with a plus in the good one. Where it does not say what is left in the queues,
// nothing is.
type script struct {
	header history.Header
	events []history.Event
	now    time.Duration
}

// story is one of the two that a text tells of a workload, "queue a b": its kind and its queues.
func story(t *testing.T, workload, text string, tells byte) *script {
	t.Helper()
	words := strings.Fields(workload)
	s := &script{header: history.Header{
		Nodes:     []string{"n1", "n2", "n3"},
		Workloads: []history.Workload{{Name: "work", Kind: history.Kind(words[0]), Queues: words[1:]}},
	}}
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line == "" || strings.ContainsRune("+-", rune(line[0])) && line[0] != tells {
			continue
		}
		if err := s.tell(strings.Fields(strings.TrimLeft(line, "+-"))); err != nil {
			t.Fatalf("%s: %v", line, err)
		}
	}
	if !strings.Contains(text, "left") {
		for _, q := range words[1:] {
			s.add(history.Event{Process: 1, F: "left", Type: history.OK, Workload: "work", Value: history.Value{Queue: q}})
		}
	}
	return s
}

// judge has all checkers judge a story.
func (s *script) judge() map[string]Result {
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

func (s *script) tell(words []string) error {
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
	if slices.Contains([]string{"consume", "deliver", "left", "phase", "digest", "memory", "late", "found", "census", "oom"}, e.F) {
		types = types[1:]
	}
	if slices.Contains([]string{"phase", "strike", "heal", "digest", "memory", "late"}, e.F) {
		e.Process, e.Workload = 0, ""
	}
	if e.F == "operate" {
		e.Value.Operation, words = &history.Operation{Action: history.Action(words[1])}, words[1:]
	}
	for _, word := range words[1:] {
		if said := typesOf(word); said != nil {
			types = said
		} else if err := s.describe(&e, word); err != nil {
			return err
		}
	}
	for _, e.Type = range types {
		s.add(e)
	}
	return nil
}

// typesOf reads "fail" as invoke and fail, and "-/fail" as the second alone.
func typesOf(word string) []history.Type {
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

// describe puts a word where it belongs.
func (s *script) describe(e *history.Event, word string) (err error) {
	v := &e.Value
	key, value, _ := strings.Cut(word, "=")
	number, notNumber := strconv.ParseInt(value, 10, 64)
	switch key {
	case "again":
		v.Redelivered = true
	case "corrupt":
		v.Corrupt = true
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
	case "count":
		v.Count, err = number, notNumber
	case "spares":
		v.Fault.Spares = true
	case "node":
		e.Node = value
	case "hold":
		v.Fault.HoldMillis, err = number, notNumber
	default:
		return s.name(e, word)
	}
	return err
}

// name reads a word without a key.
func (s *script) name(e *history.Event, word string) error {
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

// String is for failed tests.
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
