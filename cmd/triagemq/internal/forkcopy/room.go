package forkcopy

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/url"
	"slices"

	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/importer"
	"github.com/triagemq/triagemq/fsm"
)

// The broker can accept a publish and still drop a message. A full queue or key drops its oldest
// one, and an exchange drops a message that has no route. A transfer checks for these cases first.

var (
	errMissing = &refusal{"it does not exist in the new cluster; declare it there"}
	errFull    = &refusal{"the queue is at its length limit; consume from it or raise the limit"}
	errKeyFull = &refusal{"a key is at its length limit; consume from the queue or raise key-max-length"}
)

// keysRememberedMax limits room.byKey.
const keysRememberedMax = 1 << 16

// room is what the destination's length limits allow after the batch.
type room struct {
	importer.Room
	byKey map[string]int // the keys that have been measured
}

// reserve makes sure that the destination exists and has room for one more message.
func (t *transfer) reserve(ctx context.Context, m *message) error {
	fits := func() bool { return t.room.Messages > 0 && t.room.Bytes >= len(m.body) }
	// In a dry run, the room does not shrink, so it is measured only once.
	if !fits() && (!t.dryRun || t.row.wanted == 1) {
		if err := t.flush(); err != nil {
			return err
		}
		if err := t.measureRoom(ctx); err != nil {
			return err
		}
	}
	if !fits() {
		return errFull
	}
	t.room.Messages--
	t.room.Bytes -= len(m.body)
	return t.reserveInKey(ctx, m.key)
}

func (t *transfer) measureRoom(ctx context.Context) error {
	vhost, name := t.src.object.VHost, t.src.object.Name
	t.room = room{Room: importer.Room{Messages: math.MaxInt, Bytes: math.MaxInt}, byKey: map[string]int{}}
	if exchange, ok := t.src.delayedExchange(); ok {
		return t.checkBindings(ctx, exchange)
	}
	measured, err := t.destination.Room(ctx, vhost, name)
	switch {
	case !errors.Is(err, importer.ErrNoQueue):
		t.room.Room = measured
		return err
	case name != fsm.DeadQueue:
		return errMissing
	case t.dryRun:
		return nil
	}
	return t.vhost.journal.withChannel(createDeadQueue)
}

// reserveInKey makes sure that a key has room for one more message.
func (t *transfer) reserveInKey(ctx context.Context, key string) error {
	if t.room.KeyLimit == 0 {
		return nil
	}
	left, measured := t.room.byKey[key]
	if left <= 0 && !(measured && t.dryRun) {
		if measured || len(t.room.byKey) >= keysRememberedMax {
			// The new cluster counts only the messages that it has received.
			if err := t.flush(); err != nil {
				return err
			}
			clear(t.room.byKey)
		}
		ready, err := t.countReady(ctx, key)
		if err != nil {
			return err
		}
		left = t.room.KeyLimit - ready
	}
	if left <= 0 {
		return errKeyFull
	}
	t.room.byKey[key] = left - 1
	return nil
}

func (t *transfer) countReady(ctx context.Context, key string) (int, error) {
	var keys struct{ Items []struct{ Ready int } }
	path := api.Path("queues", t.src.object.VHost, t.src.object.Name, "keys")
	err := t.api.Get(ctx, path+"?key="+url.QueryEscape(key), &keys)
	if len(keys.Items) == 0 {
		return 0, err
	}
	return keys.Items[0].Ready, err
}

// checkBindings makes sure that a delayed exchange exists, with the bindings that it had.
func (t *transfer) checkBindings(ctx context.Context, exchange string) error {
	type binding struct {
		Destination string
		Key         string `json:"routing_key"`
	}
	var bindings []binding
	vhost := t.src.object.VHost
	err := t.api.Get(ctx, api.Path("exchanges", vhost, exchange), new(struct{}))
	if err == nil {
		err = t.api.Get(ctx, api.Path("exchanges", vhost, exchange, "bindings", "source"), &bindings)
	}
	if isNotFound(err) {
		return errMissing
	}
	if err != nil {
		return err
	}
	for _, b := range t.old.State.BindingsFrom(vhost, exchange) {
		if !slices.Contains(bindings, binding{b.Destination, b.Key}) {
			return &refusal{fmt.Sprintf("the new cluster lacks its binding to %s with the key %q; add that binding",
				b.Destination, b.Key)}
		}
	}
	return nil
}
