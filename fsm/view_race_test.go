//go:build race

package fsm

import (
	"reflect"
	"slices"
	"sync"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/stream"
)

// exclusiveMethods need exclusive access to the State. Every other method counts as a view,
// including any that is added later.
var exclusiveMethods = []string{"Apply", "Check", "Compact", "Digest", "Discard", "Diverge", "DropDamaged", "Freeze", "Offload", "Refound", "RefoundLayout", "RefoundOnly", "RenewIdentifiers", "ReplaceSegment", "SetLocal", "SkipFencingTokens", "TakeMoved", "Thaw"}

// TestConcurrentViewsWriteNothing uses the race detector to check that views do not write, not even
// to a cache, because they share a read lock.
func TestConcurrentViewsWriteNothing(t *testing.T) {
	d := newDriver(t)
	d.applyItems(command.AppendFeatureLevel(nil, feature.LevelMax))
	second := command.Ref{Conn: 1, Channel: 2, Incarnation: 1}
	d.declare("q", nil)
	d.apply(&command.OpenChannel{Ref: second}, &command.Bind{Ref: second, Source: "amq.topic", Destination: "q", Key: "q.#"},
		&command.PutPolicy{Ref: command.Ref{Incarnation: 1}, VHost: "/", Name: "q", Pattern: "^q", ApplyTo: "all", Definition: content.Table{{Name: "max-length", Value: int32(99)}}.Append(nil)})
	d.publishMany("q", 20)
	d.apply(&command.Consume{Ref: second, Queue: "q", Tag: "c", GrantMessages: 5, GrantBytes: 1 << 20})
	d.declare("s", streamTable())
	d.publishMany("s", 20)
	d.apply(&command.SetQos{Ref: driverChannel, Count: 1}, consumeStream("reader", stream.ArgConsumerName, "n"))
	var probes []any
	for _, ref := range []command.Ref{driverChannel, second} {
		probes = append(probes, (&command.DeclareQueue{Ref: ref, Name: "q", Durable: true}).Append(nil), (&command.Get{Ref: ref, Queue: "q"}).Append(nil),
			(&command.DeclareExchange{Ref: ref, Name: "amq.topic", Passive: true}).Append(nil), (&command.Bind{Ref: ref, Source: "amq.topic", Destination: "q", Key: "q.#"}).Append(nil))
	}
	samples := append(probes, "/", "q", "s", "amq.topic", driverOrigin.Node, true, 100, uint16(2), driverOrigin, ObjectName{VHost: "/", Name: "q"}, ObjectName{VHost: "/", Name: "s"}, SessionKey{Origin: driverOrigin, Conn: 1})
	samples = append(samples, []command.Command{
		&command.KeepJobs{VHost: "/", JobKeeping: command.JobKeeping{ForMillis: dayMillis}},
		&command.DeletePolicy{VHost: "/", Name: "q"},
	})

	state := reflect.ValueOf(d.state)
	for method, call := range state.Methods() {
		if slices.Contains(exclusiveMethods, method.Name) {
			continue
		}
		t.Run(method.Name, func(*testing.T) {
			var viewers sync.WaitGroup
			for range 2 {
				viewers.Go(func() { callWithAll(call, samples, nil) })
			}
			viewers.Wait()
		})
	}
}

// callWithAll calls f with every combination of samples and zero values for the parameters after
// the given ones. A function parameter gets a function that returns true, and a pointer parameter
// gets a pointer to a new zero value.
func callWithAll(f reflect.Value, samples []any, given []reflect.Value) {
	if len(given) == f.Type().NumIn() {
		call := f.Call
		if f.Type().IsVariadic() {
			call = f.CallSlice
		}
		call(given)
		return
	}
	next := f.Type().In(len(given))
	first := reflect.Zero(next)
	switch next.Kind() {
	case reflect.Pointer:
		first = reflect.New(next.Elem())
	case reflect.Func:
		first = reflect.MakeFunc(next, func([]reflect.Value) []reflect.Value { return []reflect.Value{reflect.ValueOf(true)} })
	}
	callWithAll(f, samples, append(given, first))
	for _, s := range samples {
		if reflect.TypeOf(s) == next {
			callWithAll(f, samples, append(given, reflect.ValueOf(s)))
		}
	}
}
