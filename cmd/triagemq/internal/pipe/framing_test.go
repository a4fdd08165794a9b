package pipe

import (
	"strings"
	"testing"

	"github.com/triagemq/triagemq/client"
)

func TestJSONShowsBatchAndDebounceHeaders(t *testing.T) {
	f := Framing{JSON: true}
	for want, d := range map[string]*client.Delivery{
		`"properties":{}`:                    {},
		`"headers":{"x-batch":"import"}`:     {Batch: "import"},
		`"headers":{"x-debounce-id":"page"}`: {DebounceID: "page"},
		`"headers":{"a":1,"x-batch":"import","x-debounce-id":"page"}`: {
			Message: client.Message{Headers: client.Headers{"a": 1}}, Batch: "import", DebounceID: "page",
		},
	} {
		got, err := f.encode(d, false)
		if err != nil || !strings.Contains(string(got), want) {
			t.Errorf("encode() = %s, %v, want it to contain %s", got, err, want)
		}
	}
}
