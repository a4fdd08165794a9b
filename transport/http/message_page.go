package http

import (
	"cmp"
	"slices"
	"time"

	"github.com/triagemq/triagemq/broker/browse"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/store"
)

// listInDeliveryOrder responds with one page of the matching messages, in the order of a walk.
func (h *messageHandlers) listInDeliveryOrder(r *request, queue fsm.ObjectName, filter *browse.Filter, limit, truncate int) (response, error) {
	from, err := parsePosition(positionParam.get(r))
	if err != nil {
		return response{}, err
	}
	var body object
	err = r.withResponseMemory(func(mem *responseMemory) error {
		page := messagePage{
			filter: filter, limit: limit, truncate: truncate, mem: mem,
			nowMillis: time.Now().UnixMilli(), ids: map[store.ID]bool{},
		}
		next, err := h.fillPage(r, queue, from, &page)
		body = object{{"messages", page.objects()}, {"looked_at", page.scanned}, {"next", nextCursor(next)}}
		return err
	})
	if err != nil {
		return response{}, err
	}
	return ok(messageStream{body})
}

// fillPage adds the messages after from to a page, and returns the position of the next page.
//
// A walk misses a message that becomes due or is requeued in a part of the queue that it has
// finished. If the page is the whole result, a sweep therefore looks for such messages. That is not
// possible if an earlier page had messages, because the node does not remember which ones.
func (h *messageHandlers) fillPage(r *request, queue fsm.ObjectName, from pagePosition, page *messagePage) (next pagePosition, err error) {
	var startIndex uint64
	r.view(func(s *fsm.State) { startIndex = s.Applied() })
	end, exists := h.scanQueue(r, queue, from.MessagePosition, func(_ int64, m *fsm.MessageView) bool {
		page.scanned++
		return !page.lacks(m) || page.add(m) && !page.isFull()
	})
	if !exists {
		return next, notFound()
	}
	next = pagePosition{MessagePosition: end, NoneListed: from.NoneListed && len(page.messages) == 0}
	// A filter by state needs no sweep, because the walk finds every message that keeps its state.
	if !end.AtEnd() || !from.NoneListed || page.filter.SelectsState() {
		return next, nil
	}
	if !h.addMissed(r, queue, startIndex, page) {
		// The result needs several pages. An empty page leads the client back to the start.
		page.messages = nil
		return pagePosition{}, nil
	}
	return next, nil
}

// addMissed adds the messages that were in the queue at a log index and are not on the page. It
// reports whether the page had room for them. If its time runs out, the page keeps what it has.
func (h *messageHandlers) addMissed(r *request, queue fsm.ObjectName, index uint64, page *messagePage) (hadRoom bool) {
	hadRoom = true
	walked := len(page.messages)
	h.sweepQueue(r, queue, fsm.MessageSweep{SkipsFresh: true}, func(_ int64, m *fsm.MessageView) bool {
		if m.ID.Index <= index && page.lacks(m) {
			hadRoom = !page.isFull() && page.add(m)
		}
		return hadRoom
	})
	if len(page.messages) > walked {
		slices.SortStableFunc(page.messages, compareListed)
	}
	return hadRoom
}

// messagePage collects the messages of one response.
type messagePage struct {
	filter          *browse.Filter
	limit, truncate int
	mem             *responseMemory
	nowMillis       int64

	scanned  int
	messages []listedMessage
	// ids has the IDs on the page. A walk can meet a message again after it has been delivered.
	ids map[store.ID]bool
}

// listedMessage is a message on a page, with the fields that determine its position.
type listedMessage struct {
	id       store.ID
	state    browse.State
	priority uint8
	fields   object
}

// lacks reports whether a message belongs on the page and has not been added.
func (p *messagePage) lacks(m *fsm.MessageView) bool {
	return !p.ids[m.ID] && p.filter.Matches(m, p.nowMillis)
}

// add adds a message, and reports whether there was memory for it.
func (p *messagePage) add(m *fsm.MessageView) bool {
	if !p.mem.tryReserve(browsedMessageBytes(m, p.truncate)) {
		return false
	}
	p.ids[m.ID] = true
	fields := browsedMessage(m, p.nowMillis, p.truncate)
	p.messages = append(p.messages, listedMessage{m.ID, browse.StateOf(m), m.Priority, fields})
	return true
}

func (p *messagePage) isFull() bool { return len(p.messages) >= p.limit || p.mem.pageIsFull() }

func (p *messagePage) objects() []object {
	objects := make([]object, len(p.messages))
	for i, m := range p.messages {
		objects[i] = m.fields
	}
	return objects
}

// compareListed puts the ready messages first, in delivery order, then the delayed ones, and then
// the unacked ones.
func compareListed(a, b listedMessage) int {
	if a.state != browse.Ready || b.state != browse.Ready {
		states := []browse.State{browse.Ready, browse.Delayed, browse.Unacked}
		return cmp.Compare(slices.Index(states, a.state), slices.Index(states, b.state))
	}
	return cmp.Or(cmp.Compare(b.priority, a.priority), a.id.Compare(b.id))
}
