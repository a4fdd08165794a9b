package job

import (
	"encoding/hex"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/content"
)

const (
	exampleTrace  = "4bf92f3577b34da6a3ce929d0e0e4736"
	exampleParent = "00-" + exampleTrace + "-00f067aa0ba902b7-01"
)

func TestParseTraceParent(t *testing.T) {
	replace := func(old, text string) string { return strings.Replace(exampleParent, old, text, 1) }
	for _, text := range []string{exampleParent, strings.ToUpper(exampleParent), replace("00-", "01-") + "-later"} {
		if got := ParseTraceParent([]byte(text)).String(); got != exampleTrace {
			t.Errorf("%q has the trace ID %q, want %q", text, got, exampleTrace)
		}
	}
	for _, text := range []string{
		"", exampleTrace, exampleParent[:54], exampleParent + "-later", replace("00-", "01-") + "later",
		replace("00-", "ff-"), replace("00-", "0x-"), replace("00-", "00_"), replace("6-", "6_"), replace("7-", "7_"),
		replace("4736", "473x"), replace("02b7", "02bx"), replace("-01", "-0x"),
		replace(exampleTrace, strings.Repeat("0", 32)), replace("00f067aa0ba902b7", strings.Repeat("0", 16)),
	} {
		if got := ParseTraceParent([]byte(text)).String(); got != "" {
			t.Errorf("%q has the trace ID %q, want none", text, got)
		}
	}
	for _, text := range []string{exampleTrace[:30], exampleTrace + "00"} {
		if got := ParseTraceID([]byte(text)).String(); got != "" {
			t.Errorf("%q is the trace ID %q, want none", text, got)
		}
	}
}

// The encoding is part of the format of data directories, so it must never change.
func TestTracedEventEncoding(t *testing.T) {
	const rest = "000000000000000000" + "000000000000000000000000000000"
	var decoded Event // It is reused, as it is in a search.
	for _, c := range []struct {
		name, header string
		stores       bool
		want, trace  string
	}{
		{"stored", exampleParent, true, "02020100" + exampleTrace + rest, exampleTrace},
		{"not stored", exampleParent, false, "01020100" + rest, ""},
		{"invalid", "nonsense", true, "01020100" + rest, ""},
	} {
		e := Event{Kind: KindEnd, Outcome: Acked}
		headers := content.Table{{Name: HeaderTraceParent, Value: c.header}}
		e.Scan((&content.Properties{Has: content.HasHeaders, Headers: headers}).Append(nil))
		if c.stores {
			e.StoreTrace()
		}
		encoded := e.Append(nil)
		if got := hex.EncodeToString(encoded); got != c.want {
			t.Errorf("%s: encoding = %s, want %s", c.name, got, c.want)
		}
		for size := range len(encoded) {
			if new(Event).Decode(encoded[:size:size]) == nil {
				t.Errorf("%s: the first %d bytes decode without an error", c.name, size)
			}
		}
		if err := decoded.Decode(encoded); err != nil {
			t.Fatal(err)
		}
		if got := decoded.Trace().String(); got != c.trace {
			t.Errorf("%s: the decoded trace ID is %q, want %q", c.name, got, c.trace)
		}
	}
}
