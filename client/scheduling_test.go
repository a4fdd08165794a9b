package client_test

import (
	"net/http"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/client/clienttest"
)

func TestSchedulingArguments(t *testing.T) {
	b := clienttest.Start(t)
	c := connect(t, b)
	declare(t, c, client.Topology{Queues: []client.Queue{{
		Name: "q", Concurrency: 9, Rate: client.Rate{Count: 100, Per: 90 * time.Second, Burst: 5},
		Keys: &client.Keys{
			RoutingKey: true, Ordered: true, Concurrency: 2, Rate: client.Rate{Count: 3}, LengthMax: 4, Replace: true,
			Rules: map[string]client.KeyRule{
				"a": {Weight: 5, Concurrency: 1, Rate: client.Rate{Count: 1, Per: 250 * time.Millisecond, Burst: 2}},
				"b": {Paused: true},
				"c": {Rate: client.Rate{Count: 7, Per: 2 * time.Hour}},
				"d": {},
			},
		},
	}}})
	var got, want struct{ Arguments map[string]any }
	decode(t, manage(t, b, http.MethodGet, "queues/%2F/q", ""), &got)
	decode(t, []byte(`{"arguments": {"x-queue-type": "quorum", "x-concurrency": 9, "x-rate": "100/90s", "x-burst": 5, "x-key-from": "routing-key",
		"x-key-ordered": true, "x-key-concurrency": 2, "x-key-rate": "3/1s", "x-key-max-length": 4, "x-overflow": "drop-head", "x-key-rules": {
		"a": {"weight": 5, "concurrency": 1, "rate": "1/250ms", "burst": 2}, "b": {"concurrency": 0}, "c": {"rate": "7/2h"}}}}`), &want)
	if !reflect.DeepEqual(got, want) {
		t.Errorf("queue = %v, want %v", got, want)
	}

	declare(t, c, client.Topology{Queues: []client.Queue{{Name: "weighted"}}})
	publish(t, c, client.Message{Key: "weighted", KeyWeight: 5, Headers: client.Headers{"x-key-weight": 2}})
	if got := clienttest.Next(t, c, "weighted").Headers["x-key-weight"]; got != int64(5) {
		t.Errorf("header x-key-weight = %v, want 5", got)
	}
	if err := c.Publish(t.Context(), client.Message{Key: "weighted", KeyWeight: 1001}); err == nil || !strings.Contains(err.Error(), "between 1 and 1000") {
		t.Errorf("Publish() with a weight of 1001 = %v, want an error that names the range", err)
	}
}

func TestInvalidScheduling(t *testing.T) {
	b := clienttest.Start(t)
	c := connect(t, b)
	for want, q := range map[string]client.Queue{
		"only one of Keys.Header":  {Keys: &client.Keys{Header: "h", RoutingKey: true}},
		"set Keys.LengthMax":       {Keys: &client.Keys{Header: "h", Replace: true}},
		"only one of Keys.Replace": {Keys: &client.Keys{Header: "h", LengthMax: 1, Replace: true}, LengthMax: 10},
		"a valid one is Rate{":     {Rate: client.Rate{Count: 10, Per: 60}},
		`rule for key "a"`:         {Keys: &client.Keys{Header: "h", Rules: map[string]client.KeyRule{"a": {Rate: client.Rate{Burst: 2}}}}},
		"x-key-from":               {Keys: &client.Keys{Ordered: true}},
	} {
		q.Name = "q"
		if err := c.Declare(t.Context(), client.Topology{Queues: []client.Queue{q}}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Declare() = %v, want an error with %q", err, want)
		}
	}

	// A broker without keys would ignore the arguments, and deliver out of order.
	older := newProxy(t, b)
	older.Mask("triagemq.keys_and_limits")
	ordered := client.Queue{Name: "q", Keys: &client.Keys{Header: "h", Ordered: true}}
	expectError(t, open(t, client.Config{Endpoints: []string{older.URL()}}).Declare(t.Context(), client.Topology{Queues: []client.Queue{ordered}}), client.ErrRefused)
}
