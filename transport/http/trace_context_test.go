package http

import (
	"fmt"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/content"
)

const (
	testTraceID     = "4bf92f3577b34da6a3ce929d0e0e4736"
	testTraceParent = "00-" + testTraceID + "-00f067aa0ba902b7-01"
)

func TestIsTraceParent(t *testing.T) {
	for text, want := range map[string]bool{
		testTraceParent:                                           true,
		"01" + testTraceParent[2:] + "-more":                      true,
		"01" + testTraceParent[2:] + "more":                       false,
		testTraceParent + "-more":                                 false,
		"ff" + testTraceParent[2:]:                                false,
		strings.ToUpper(testTraceParent):                          false,
		testTraceParent[:54]:                                      false,
		"00-" + testTraceID + "-0000000000000000-01":              false,
		"00-00000000000000000000000000000000-00f067aa0ba902b7-01": false,
	} {
		if got := isTraceParent(text); got != want {
			t.Errorf("isTraceParent(%q) = %t, want %t", text, got, want)
		}
	}
}

func TestMessagesInheritTheTraceContext(t *testing.T) {
	s, _ := startNode(t)
	s.declareQueue(t, "q", "")
	all := []string{"traceparent", testTraceParent, "tracestate", "a=1", "tracestate", "b=2", "baggage", "user=7"}
	parent := `"traceparent":"` + testTraceParent + `"`
	for _, c := range []struct {
		request   []string
		own, want string
	}{
		{all, `{}`, `{` + parent + `,"tracestate":"a=1,b=2","baggage":"user=7"}`},
		{all, `{"traceparent":"own"}`, `{"traceparent":"own","baggage":"user=7"}`},
		{all, `{"tracestate":"own","baggage":"own"}`, `{` + parent + `,"tracestate":"own","baggage":"own"}`},
		{[]string{"traceparent", "invalid", "tracestate", "a=1", "baggage", "user=7"}, `{}`, `{"baggage":"user=7"}`},
		{[]string{"traceparent", testTraceParent, "traceparent", testTraceParent}, `{"h":1}`, `{"h":1}`},
		{[]string{"baggage", strings.Repeat("x", traceHeaderBytesMax+1)}, `{"h":1}`, `{"h":1}`},
	} {
		client := guestWith(s, c.request...)
		client.want(t, "POST", enqueuePath, jobText("q", `"headers":`+c.own), 201, "")
		expectJSON(t, s.lastProperties(t, "q")["headers"], c.want)
		client.want(t, "POST", defaultPublishPath, publishBody("q", `{"headers":`+c.own+`}`, "m", "string"), 200, "true")
		expectJSON(t, s.lastProperties(t, "q")["headers"], c.want)
	}
	guestWith(s, all[:2]...).want(t, "POST", defaultPublishPath, publishBody("q", `{}`, "m", "string"), 200, "true")
	expectJSON(t, s.lastProperties(t, "q")["headers"], `{`+parent+`}`)
}

func TestTraceContextLeavesAFullMessageAlone(t *testing.T) {
	var many content.Table
	for i := range content.EntriesMax {
		many = append(many, content.Field{Name: fmt.Sprint(i)})
	}
	large := content.Table{{Name: "h", Value: strings.Repeat("x", propertiesBytesMax-20)}}
	for _, headers := range []content.Table{many, large} {
		p := content.Properties{Has: content.HasHeaders, Headers: headers}
		traceContext{parent: testTraceParent}.addTo(&p)
		if _, err := encodePropertiesOfAnyUser(&p, 0); err != nil {
			t.Errorf("a message with %d headers is refused: %s", len(headers), toAPIError(err).text())
		}
	}
}
