package http

import (
	"context"
	"encoding/base64"
	"fmt"
	"time"
	"unicode/utf8"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/store"
	"github.com/triagemq/triagemq/transport/http/schema"
)

var (
	keyOrderParam = enumParam("sort", "ready", "unacked")
	keyLimitParam = intParam("limit", 20, 1, 1000)
	// An empty value selects the empty key, so it must not count as a missing parameter.
	keyTextParam = nonEmpty(textParam("key", filterTextBytesMax))
)

// keyCensusTimeout leaves time for several million keys on a busy node.
const keyCensusTimeout = 20 * time.Second

// listKeys responds with the busiest keys of a queue, or with the one that the request names. Keys
// come from the contents of messages, so the user needs read permission.
func (h *queueHandlers) listKeys(r *request) (response, error) {
	queue, err := r.readableQueue()
	if err != nil {
		return response{}, err
	}
	keys, err := h.findKeys(r, queue)
	if err != nil {
		return response{}, err
	}
	items := make([]schema.Key, len(keys))
	for i := range keys {
		items[i] = keyOf(&keys[i])
	}
	totals := r.keyTotals(queue)
	return ok(objectOf(schema.Keys{KeyFrom: totals.From, Total: totals.Count, Reindexing: totals.Reindexing, Items: items}))
}

func (h *queueHandlers) findKeys(r *request, queue fsm.ObjectName) ([]fsm.KeyView, error) {
	if keyTextParam.isSet(r) {
		return h.broker.Keys(queue, []store.KeyID{store.KeyOf([]byte(keyTextParam.get(r)))}), nil
	}
	ctx, cancel := context.WithTimeout(r.ctx(), keyCensusTimeout)
	defer cancel()
	keys, err := h.broker.BusiestKeys(ctx, fsm.KeyCensus{Queue: queue, ByUnacked: keyOrderParam.get(r) == "unacked", Limit: keyLimitParam.get(r)})
	if err != nil {
		return nil, unavailable("the queue has too many keys to rank in time; try again later, or ask for one key with key=TEXT")
	}
	return keys, nil
}

func (r *request) keyTotals(queue fsm.ObjectName) (totals fsm.KeyTotals) {
	r.view(func(s *fsm.State) { totals = s.KeyTotals(queue) })
	return totals
}

// checkKeyFilter refuses the filter "key" for a queue without keys, where it would match nothing.
func (r *request) checkKeyFilter(queue fsm.ObjectName) error {
	if filterParam.get(r).Key != nil && r.keyTotals(queue).From == "" {
		return badRequest(fmt.Sprintf("key: queue '%s' has no keys; use the filter header=NAME=VALUE or routing_key instead", queue.Name))
	}
	return nil
}

func keyOf(k *fsm.KeyView) schema.Key {
	out := schema.Key{
		KeyText: keyTextOf(k.Text, k.Truncated), Ready: k.Ready, Unacked: k.Unacked, Retrying: k.Retrying,
		Weight: int(k.Weight), Rate: k.Rate, WaitingFor: string(k.WaitingFor), NextDeliveryAt: timeOrNil(k.NextDeliveryMillis),
	}
	if k.Concurrency >= 0 {
		out.Concurrency = new(int(k.Concurrency))
	}
	return out
}

// messageKeyFields returns the fields for a message's key, or nil if its queue has no keys.
func messageKeyFields(m *fsm.MessageView) object {
	key, ok := m.Key()
	if !ok {
		return nil
	}
	o := objectOf(keyTextOf(key[:min(len(key), fsm.KeyTextBytesMax)], len(key) > fsm.KeyTextBytesMax))
	if m.IsOrdered() {
		o = append(o, field{"edit_keeps_place", m.CanKeepPlace()})
	}
	return o
}

// keyTextOf copies the text of a key, in base64 if it is not UTF-8.
func keyTextOf(text []byte, truncated bool) schema.KeyText {
	whole := text
	// A cut may have split the last character.
	for truncated && len(text)-len(whole) < utf8.UTFMax-1 && !utf8.Valid(whole) {
		whole = whole[:len(whole)-1]
	}
	if !utf8.Valid(whole) {
		return schema.KeyText{Key: base64.StdEncoding.EncodeToString(text), KeyEncoding: "base64", KeyTruncated: truncated}
	}
	return schema.KeyText{Key: string(whole), KeyTruncated: truncated}
}
