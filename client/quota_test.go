package client_test

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/client/clienttest"
)

func expectQuotaRefusal(t *testing.T, err error) {
	t.Helper()
	expectError(t, err, client.ErrQuotaExceeded, client.ErrRefused)
	var refusal *client.Refusal
	if !errors.As(err, &refusal) {
		t.Fatalf("got error %v, want a *Refusal", err)
	}
	if !strings.Contains(refusal.Reason, "max-messages is 1") {
		t.Errorf("the reason is %q, want it to name the quota", refusal.Reason)
	}
}

func TestStorageQuota(t *testing.T) {
	b := clienttest.Start(t)
	c := connect(t, b)
	declare(t, c, client.Topology{Queues: []client.Queue{{Name: "q"}}})
	manage(t, b, http.MethodPut, "vhost-limits/%2F/max-messages", `{"value":1}`)
	publish(t, c, client.Message{Key: "q", Body: []byte("first")})
	refused := client.Message{Key: "q", Body: []byte("refused")}
	expectQuotaRefusal(t, c.Publish(t.Context(), refused))
	expectQuotaRefusal(t, c.Tx(t.Context(), func(tx *client.Tx) error { return tx.Publish(t.Context(), refused) }))

	manage(t, b, http.MethodDelete, "vhost-limits/%2F/max-messages", "")
	publish(t, c, client.Message{Key: "q", Body: []byte("second")})
	expectBodies(t, c, "q", "first", "second")
}

func TestOnlyAQuotaIsErrQuotaExceeded(t *testing.T) {
	c := connect(t, clienttest.Start(t))
	err := c.Publish(t.Context(), client.Message{Exchange: "a - quota exceeded: b"})
	expectError(t, err, client.ErrRefused)
	if errors.Is(err, client.ErrQuotaExceeded) {
		t.Errorf("the error for a missing exchange, %v, matches ErrQuotaExceeded", err)
	}
}

func TestConsumersDrainWhileThePublishRateBlocks(t *testing.T) {
	b := clienttest.Start(t)
	c := connect(t, b)
	declare(t, c, client.Topology{Queues: []client.Queue{{Name: "q"}}})
	publish(t, c, client.Message{Key: "q", Body: []byte("first")})
	manage(t, b, http.MethodPut, "vhost-limits/%2F/max-publish-rate", `{"value":0}`)
	receipt, err := c.Send(context.Background(), client.Message{Key: "q", Body: []byte("second")})
	if err != nil {
		t.Fatal(err)
	}
	eventually(t, "the API to show the blocked connection", func() bool {
		list := manage(t, b, http.MethodGet, "connections?columns=state,state_reason", "")
		return strings.Contains(string(list), `"state":"blocked","state_reason":"quota exceeded: `)
	})
	if d := clienttest.Next(t, c, "q"); string(d.Body) != "first" {
		t.Errorf("received %q, want the first message", d.Body)
	}
	manage(t, b, http.MethodPut, "vhost-limits/%2F/max-publish-rate", `{"value":1000}`)
	if err := receipt.Wait(t.Context()); err != nil {
		t.Fatal(err)
	}
	expectBodies(t, c, "q", "second")
}
