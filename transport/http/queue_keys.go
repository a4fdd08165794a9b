package http

import (
	"context"
	"encoding/base64"
	"fmt"
	"time"
	"unicode/utf8"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/store"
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
	items := make([]object, len(keys))
	for i := range keys {
		items[i] = keyObject(&keys[i])
	}
	totals := r.keyTotals(queue)
	return ok(object{{"key_from", orNull(totals.From)}, {"total", totals.Count}, {"reindexing", totals.Reindexing}, {"items", items}})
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

func keyObject(k *fsm.KeyView) object {
	var concurrency any
	if k.Concurrency >= 0 {
		concurrency = k.Concurrency
	}
	return append(keyFields(k.Text, k.Truncated), object{
		{"ready", k.Ready}, {"unacked", k.Unacked}, {"retrying", k.Retrying}, {"weight", k.Weight}, {"concurrency", concurrency}, {"rate", orNull(k.Rate)},
		{"waiting_for", orNull(string(k.WaitingFor))}, {"next_delivery_at", exactTimeJSON(k.NextDeliveryMillis)},
	}...)
}

// messageKeyFields returns the fields for a message's key, or nil if its queue has no keys.
func messageKeyFields(m *fsm.MessageView) object {
	key, ok := m.Key()
	if !ok {
		return nil
	}
	o := keyFields(key[:min(len(key), fsm.KeyTextBytesMax)], len(key) > fsm.KeyTextBytesMax)
	if m.IsOrdered() {
		o = append(o, field{"edit_keeps_place", m.CanKeepPlace()})
	}
	return o
}

// keyFields copies the text of a key into the field "key", in base64 if it is not UTF-8.
func keyFields(text []byte, truncated bool) object {
	whole := text
	// A cut may have split the last character.
	for truncated && len(text)-len(whole) < utf8.UTFMax-1 && !utf8.Valid(whole) {
		whole = whole[:len(whole)-1]
	}
	o := object{{"key", string(whole)}}
	if !utf8.Valid(whole) {
		o = object{{"key", base64.StdEncoding.EncodeToString(text)}, {"key_encoding", "base64"}}
	}
	if truncated {
		o = append(o, field{"key_truncated", true})
	}
	return o
}
