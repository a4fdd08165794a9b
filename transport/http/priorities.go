package http

import (
	"maps"
	"slices"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// listPriorities responds with the number of ready messages and the age of the oldest one for each
// priority in a queue, highest priority first. Unacked (m.Held) and delayed messages are not ready.
func (h *messageHandlers) listPriorities(r *request) (response, error) {
	queue, err := r.readableQueue()
	if err != nil {
		return response{}, err
	}
	type level struct {
		ready       int
		sinceMillis int64 // enqueue time of the oldest message
	}
	levels, now := map[uint8]level{}, int64(0)
	next, exists := h.scanQueue(r, queue, fsm.MessagePosition{}, func(nowMillis int64, m *fsm.MessageView) bool {
		if !m.Held && !m.Delayed {
			l, known := levels[m.Priority]
			if !known || m.SinceMillis < l.sinceMillis {
				l.sinceMillis = m.SinceMillis
			}
			l.ready++
			levels[m.Priority] = l
		}
		now = nowMillis
		return true
	})
	if !exists {
		return response{}, notFound()
	}
	found := []schema.Priority{}
	for _, priority := range slices.Backward(slices.Sorted(maps.Keys(levels))) {
		l := levels[priority]
		found = append(found, schema.Priority{Priority: int(priority), MessagesReady: l.ready, OldestMessageAge: ageOrNil(now, l.sinceMillis)})
	}
	return ok(objectOf(schema.Priorities{Priorities: found, Complete: next.AtEnd()}))
}
