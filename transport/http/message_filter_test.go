package http

import (
	"errors"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/triagemq/triagemq/broker/browse"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/store"
)

func TestInvalidFiltersDeleteNothing(t *testing.T) {
	s, _ := startNode(t)
	s.fillQueue(t, "q", "job")
	long := func(n int) string { return strings.Repeat("x", n+1) }
	for query, reason := range map[string]string{
		"reason=rejcted":                    "expected one of rejected, delivery_limit, expired, maxlen",
		"id=0-0":                            "expected a message ID",
		"body=" + long(4096):                "at most 4096 bytes",
		"header=a%3D" + long(4096):          "at most 4096 bytes",
		"header=" + long(255) + "%3D1":      "at most 255 bytes",
		"routing_key=" + long(255):          "at most 255 bytes",
		"failure=" + long(1024):             "at most 1024 bytes",
		"failure_is=" + long(1024):          "at most 1024 bytes",
		strings.Repeat("header=a%3D1&", 33): "at most 32 headers",
		"after=" + encodeCursor(map[string]any{"Section": 9, "Message": map[string]int{"Section": 9}}): "after must be",
	} {
		s.runStepsAs(t, "guest",
			step{"GET", "queues/%2F/q/messages?" + query, "", 400, reason},
			step{"POST", "queues/%2F/q/messages/delete?" + query, "", 400, reason},
		)
	}
	s.runStepsAs(t, "guest", step{"POST", "moves/%2F/" + long(255) + "/undo?background=true", "", 400, "255 bytes"})
	s.expectPayloads(t, "q", "job")
}

// FuzzFilter checks that a query is either refused with a short reason, or yields a filter that is
// within the limits, can be applied to a message, and is unchanged by encoding it for the log and
// decoding it.
func FuzzFilter(f *testing.F) {
	properties := content.Properties{Has: content.HasHeaders, Headers: content.Table{{Name: "a", Value: int64(1)}, {Name: "b", Value: "text"}}}
	m := fsm.MessageView{Content: store.Content{Properties: properties.Append(nil), Body: []byte("body")}}
	undo := route{method: "POST"}.withOnlyParams(moveParams...)
	f.Fuzz(func(t *testing.T, raw string) {
		query, _ := url.ParseQuery(raw)
		_, _ = parsePosition(query.Get("after"))
		params, err := undo.parseQuery(raw)
		filter := filterParam.get(&request{params: params})
		if err != nil {
			var refusal *apiError
			if !errors.As(err, &refusal) || refusal.status != 400 || len(refusal.reason.(string)) > 500 {
				t.Fatalf("error = %#v, want status 400 and a reason of at most 500 bytes", err)
			}
			return
		}
		if len(filter.Headers) > filterHeadersMax || len(filter.Body) > filterTextBytesMax || !slices.Contains(append(browse.Reasons(), ""), filter.Death.Reason) {
			t.Fatalf("accepted the filter %+v, which exceeds a limit or has an unknown reason", filter)
		}
		applied := filter // Matches fills a cache in the filter, which is not encoded.
		applied.Matches(&m, 1)
		for _, values := range query {
			if slices.ContainsFunc(values, func(v string) bool { return !utf8.ValidString(v) }) {
				return // A background move rejects invalid UTF-8, so this filter is never encoded.
			}
		}
		encoded := (&browse.Plan{Filter: filter}).Encode()
		if plan, err := browse.DecodePlan(encoded); err != nil || !reflect.DeepEqual(plan.Filter, filter) {
			t.Fatalf("the filter %+v was encoded as %s and decoded as %+v (error: %v), want it unchanged", filter, encoded, plan.Filter, err)
		}
	})
}
