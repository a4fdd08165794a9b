// Package largealloc finds the code that allocates large objects. Tests use it to check that large
// messages are copied with package piecewise.
package largealloc

import (
	"runtime"
	"strings"
)

// MinBytes is the size from which an object counts as large. The heap profile misses only 2 % of
// the objects of this size, and hardly any that are larger.
const MinBytes = 2 << 20

// Stacks calls f, and returns the call stacks on which any goroutine has allocated large objects
// meanwhile. Each stack lists its functions from the innermost one, separated by spaces.
func Stacks(f func()) (stacks []string) {
	before := counts()
	f()
	for stack, count := range counts() {
		if count > before[stack] {
			stacks = append(stacks, stack)
		}
	}
	return stacks
}

// counts returns the number of large objects in the heap profile, by call stack.
func counts() map[string]int64 {
	// The profile can lag by two collections.
	runtime.GC()
	runtime.GC()
	var records []runtime.MemProfileRecord
	n, complete := 0, false
	for !complete {
		records = make([]runtime.MemProfileRecord, 2*n)
		n, complete = runtime.MemProfile(records, true)
	}
	byStack := map[string]int64{}
	for _, r := range records[:n] {
		if r.AllocObjects > 0 && r.AllocBytes/r.AllocObjects >= MinBytes {
			byStack[functions(r.Stack())] += r.AllocObjects
		}
	}
	return byStack
}

func functions(stack []uintptr) string {
	var names []string
	frames := runtime.CallersFrames(stack)
	for more := true; more; {
		var frame runtime.Frame
		frame, more = frames.Next()
		names = append(names, frame.Function[strings.LastIndex(frame.Function, "/")+1:])
	}
	return strings.Join(names, " ")
}
