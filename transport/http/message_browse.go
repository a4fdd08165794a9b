package http

import (
	"context"
	"fmt"
	"math"
	nethttp "net/http"
	"slices"
	"time"

	"github.com/triagemq/triagemq/broker/browse"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/piecewise"
	"github.com/triagemq/triagemq/fsm/store"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// This file implements browsing, which shows messages without consuming them. Browsing reads this
// node's replica and writes nothing to the log.

// messageBackend is the part of the broker that messageHandlers uses.
type messageBackend interface {
	publishAdmitter
	QueueNames(vhost string) []fsm.ObjectName
	QueueDetails(names []fsm.ObjectName) []fsm.QueueDetail
	QueuesToSearchForDead(diedIn string) []fsm.ObjectName
	WalkMessages(ctx context.Context, queue fsm.ObjectName, from fsm.MessagePosition, f func(m *fsm.MessageView) bool) (next fsm.MessagePosition, ok bool)
	SweepMessages(ctx context.Context, queue fsm.ObjectName, sweep fsm.MessageSweep, f func(m *fsm.MessageView) bool) (atEnd, ok bool)
}

// messageHandlers serves /api/dead-letters and the routes that browse, publish, get and edit
// messages.
type messageHandlers struct {
	broker messageBackend
}

// browseTimeout limits one scan of a queue. The next request continues where the scan stopped.
const browseTimeout = 5 * time.Second

var (
	pageLimitParam = intParam("limit", 50, 1, 1000)
	truncateParam  = intParam("truncate", 1000, 0, math.MaxInt32) // bytes per body
	orderParam     = enumParam("order", "delivery", "newest")
	queueParam     = textParam("queue", queueNameBytesMax)

	// positionParam is a cursor, whose type depends on the order.
	positionParam = &param[string]{name: "after", decode: func(text string) (string, error) {
		return text, decodeCursor(text, &struct{}{})
	}}
)

// queueNameBytesMax allows for the prefix that names the messages of a delayed exchange.
const queueNameBytesMax = len(fsm.DelayedPrefix) + command.ShortStringBytesMax

// listMessages responds with one page of the messages that match a filter, and the cursor of the
// next page.
func (h *messageHandlers) listMessages(r *request) (response, error) {
	queue, err := r.readableQueue()
	if err != nil {
		return response{}, err
	}
	filter, limit, truncate := filterParam.get(r), pageLimitParam.get(r), truncateParam.get(r)
	if orderParam.get(r) == "newest" {
		return h.listNewest(r, queue, &filter, limit, truncate)
	}
	return h.listInDeliveryOrder(r, queue, &filter, limit, truncate)
}

// listNewest responds with one page of the matching messages, newest first. It has to scan the
// whole queue, but reads the contents of messages outside the page only if the filter needs them.
func (h *messageHandlers) listNewest(r *request, queue fsm.ObjectName, filter *browse.Filter, limit, truncate int) (response, error) {
	var before store.ID // the last message of the previous page
	if err := decodeCursor(positionParam.get(r), &before); err != nil {
		return response{}, err
	}
	// One extra message shows whether there is another page.
	newest, scanned := browse.Newest{Most: limit + 1}, 0
	atEnd, exists := h.sweepQueue(r, queue, fsm.MessageSweep{}, func(nowMillis int64, m *fsm.MessageView) bool {
		scanned++
		if (before == store.ID{} || m.ID.Less(before)) && filter.Matches(m, nowMillis) {
			newest.Add(m)
		}
		return true
	})
	if !exists {
		return response{}, notFound()
	}
	if !atEnd {
		return response{}, unavailable("the queue has too many messages to sort in time; try again without order=newest")
	}
	var page object
	err := r.withResponseMemory(func(mem *responseMemory) error {
		messages, next := r.messagesAt(queue, newest.Places(), mem, limit, truncate)
		page = object{{"messages", messages}, {"looked_at", scanned}, {"next", next}}
		return nil
	})
	if err != nil {
		return response{}, err
	}
	return ok(messageStream{page})
}

// messagesAt returns one page of the messages at the given positions, and the cursor of the next
// page. It skips messages that have left the queue since the scan.
func (r *request) messagesAt(queue fsm.ObjectName, places []browse.Place, mem *responseMemory, limit, truncate int) (messages []object, next any) {
	for i, place := range places {
		if i == limit || mem.pageIsFull() || mem.wantedBytes > 0 {
			return messages, encodeCursor(places[i-1].ID)
		}
		r.view(func(s *fsm.State) {
			if m, ok := s.MessageAt(queue, place.ID, place.Entry); ok && mem.tryReserve(browsedMessageBytes(&m, truncate)) {
				messages = append(messages, browsedMessage(&m, time.Now().UnixMilli(), truncate))
			}
		})
	}
	return messages, nil
}

// getMessage responds with one message, including its whole body.
func (h *messageHandlers) getMessage(r *request) (response, error) {
	var found object
	err := h.copyMessage(r, func(nowMillis int64, m *fsm.MessageView) {
		fields := queuedJobFields(m, r.server.cfg.TraceURL)
		found = append(browsedMessage(m, nowMillis, len(m.Body)), fields...)
	})
	if err != nil {
		return response{}, err
	}
	return r.respondMessage(found)
}

// respondMessage responds with the columns that the request selects from one message.
func (r *request) respondMessage(found object) (response, error) {
	for i := range found {
		// Evaluate lazy fields now, because the columns parameter can select parts of them.
		if value, ok := found[i].value.(lazyValue); ok {
			found[i].value = value()
		}
	}
	resp, err := r.respondObject(found)
	resp.body = messageStream{resp.body}
	return resp, err
}

// getMessageBody responds with the raw body of a message.
func (h *messageHandlers) getMessageBody(r *request) (response, error) {
	var body []byte
	err := h.copyMessage(r, func(_ int64, m *fsm.MessageView) { body = piecewise.Clone(m.Body) })
	if err != nil {
		return response{}, err
	}
	return downloadBody(r.pathArgs["id"], body)
}

// downloadBody responds with headers that make browsers download a body and never render it.
func downloadBody(id string, body []byte) (response, error) {
	return response{raw: func(w nethttp.ResponseWriter) {
		header := w.Header()
		header.Set("Content-Type", "application/octet-stream")
		header.Set("Content-Disposition", `attachment; filename="message-`+id+`"`)
		header.Set("X-Content-Type-Options", "nosniff")
		header.Set("Cache-Control", "no-store")
		_, _ = w.Write(body) // An error means that the client has gone.
	}}, nil
}

// copyMessage is like visitMessage, but first reserves the memory for f to copy the whole message.
func (h *messageHandlers) copyMessage(r *request, f func(nowMillis int64, m *fsm.MessageView)) error {
	return r.withResponseMemory(func(mem *responseMemory) error {
		return h.visitMessage(r, func(nowMillis int64, m *fsm.MessageView) {
			if mem.tryReserve(browsedMessageBytes(m, len(m.Body))) {
				f(nowMillis, m)
			}
		})
	})
}

// visitMessage calls f with the message that the path names. f runs under the state's lock.
func (h *messageHandlers) visitMessage(r *request, f func(nowMillis int64, m *fsm.MessageView)) error {
	queue, err := r.readableQueue()
	if err != nil {
		return err
	}
	id, err := parseMessageID(r.pathArgs["id"])
	if err != nil {
		return badRequest(err.Error())
	}
	err = messageNotFound(r.pathArgs["id"], queue.Name)
	r.view(func(s *fsm.State) {
		m, found := s.FindMessage(queue, id)
		if !found {
			return
		}
		if err = checkNotCorrupt(&m); err == nil {
			f(time.Now().UnixMilli(), &m)
		}
	})
	return err
}

const textCorrupt = "the message is corrupt on this node; try another node"

// checkNotCorrupt returns an error if the message's content is corrupt and must not be shown.
func checkNotCorrupt(m *fsm.MessageView) error {
	if m.IsDamaged() {
		return unavailable(textCorrupt)
	}
	return nil
}

// listDeadLetters groups dead letters by the queue where they failed and by the reason. It covers
// one queue, one virtual host or all visible virtual hosts.
//
// Messages that were deleted or replaced by an edited copy have been dealt with, so
// fsm.DeletedQueue is included only if the request names it.
func (h *messageHandlers) listDeadLetters(r *request) (response, error) {
	if err := r.refuseStream(queueParam.get(r), adviceBrowse); err != nil {
		return response{}, err
	}
	filter, nowMillis := filterParam.get(r), time.Now().UnixMilli()
	var groups browse.Groups
	var unfinished, unreadable []schema.SkippedQueue
	ctx, cancel := context.WithTimeout(r.ctx(), browseTimeout)
	defer cancel()
	for _, queue := range h.queuesToSearch(r) {
		if r.readDenied(queue) != "" {
			if len(unreadable) < unreadableListedMax {
				unreadable = append(unreadable, schema.SkippedQueue{VHost: queue.VHost, Queue: queue.Name})
			}
			continue
		}
		atEnd, exists := h.broker.SweepMessages(ctx, queue, fsm.MessageSweep{}, func(m *fsm.MessageView) bool {
			if m.IsReplayable() && filter.Matches(m, nowMillis) {
				groups.Add(queue, m)
			}
			return true
		})
		if exists && !atEnd {
			unfinished = append(unfinished, schema.SkippedQueue{VHost: queue.VHost, Queue: queue.Name})
		}
	}
	found := []schema.DeadGroup{}
	for _, g := range groups.All() {
		found = append(found, schema.DeadGroup{
			VHost: g.In.VHost, Queue: g.In.Name, DiedIn: g.Queue, Reason: g.Reason, Failure: g.Failure, Count: g.Count,
			First: time.UnixMilli(g.FirstMillis).UTC(), Last: time.UnixMilli(g.LastMillis).UTC(),
			Example: g.Example.Text(),
		})
	}
	return ok(objectOf(schema.DeadLetters{
		Groups: found, Complete: len(unfinished) == 0, Unfinished: unfinished, Unreadable: unreadable,
	}))
}

// unreadableListedMax limits the queues that a search names as skipped for lack of read permission.
const unreadableListedMax = 100

// queuesToSearch returns the queues in which a request looks for dead letters.
func (h *messageHandlers) queuesToSearch(r *request) (queues []fsm.ObjectName) {
	vhosts := r.visibleVHosts()
	if vhost, scoped := r.pathArgs["vhost"]; scoped {
		vhosts = []string{vhost}
	}
	if only := queueParam.get(r); only != "" {
		for _, vhost := range vhosts {
			queues = append(queues, fsm.ObjectName{VHost: vhost, Name: only})
		}
		return queues
	}
	visible := map[string]bool{}
	for _, vhost := range vhosts {
		visible[vhost] = true
	}
	return slices.DeleteFunc(h.broker.QueuesToSearchForDead(filterParam.get(r).Death.Queue), func(q fsm.ObjectName) bool { return !visible[q.VHost] })
}

// scanQueue calls f for the messages of a queue until f returns false or browseTimeout has passed.
// It returns the position at which to continue, and whether the queue exists.
func (h *messageHandlers) scanQueue(r *request, queue fsm.ObjectName, from fsm.MessagePosition, f func(nowMillis int64, m *fsm.MessageView) bool) (next fsm.MessagePosition, exists bool) {
	ctx, cancel := context.WithTimeout(r.ctx(), browseTimeout)
	defer cancel()
	now := time.Now().UnixMilli()
	return h.broker.WalkMessages(ctx, queue, from, func(m *fsm.MessageView) bool { return f(now, m) })
}

// sweepQueue is like scanQueue for a search that must not miss a message. It reports whether it has
// reached the end.
func (h *messageHandlers) sweepQueue(r *request, queue fsm.ObjectName, sweep fsm.MessageSweep, f func(nowMillis int64, m *fsm.MessageView) bool) (atEnd, exists bool) {
	ctx, cancel := context.WithTimeout(r.ctx(), browseTimeout)
	defer cancel()
	now := time.Now().UnixMilli()
	return h.broker.SweepMessages(ctx, queue, sweep, func(m *fsm.MessageView) bool { return f(now, m) })
}

// readableQueue returns the queue in the path, or an error if it does not exist or the user may not
// read it. A name with fsm.DelayedPrefix selects the messages of a delayed exchange.
func (r *request) readableQueue() (fsm.ObjectName, error) {
	var name fsm.ObjectName
	var exists bool
	r.view(func(s *fsm.State) { name, exists = s.Source(r.vhost(), r.pathArgs["queue"]) })
	if !exists {
		return name, r.explainMissingQueue(name.Name)
	}
	if refused := r.readDenied(name); refused != "" {
		return name, notAuthorized(refused)
	}
	if err := r.refuseStream(name.Name, adviceBrowse); err != nil {
		return name, err
	}
	if target := filterParam.get(r).BoundFor; target != "" {
		if _, exists := r.lookupQueue(target); !exists {
			return name, r.explainMissingQueue(target)
		}
	}
	return name, r.checkKeyFilter(name)
}

// explainMissingQueue returns the error for a queue that does not exist, with the name that the
// user probably meant.
func (r *request) explainMissingQueue(name string) *apiError {
	missing := queueNotFound(fsm.ObjectName{VHost: r.vhost(), Name: name})
	var queues []fsm.ObjectName
	r.view(func(s *fsm.State) {
		if delayed, exists := s.Source(r.vhost(), fsm.DelayedPrefix+name); exists {
			missing.reason = fmt.Sprintf("%v; the delayed messages of the exchange with that name are in '%s'", missing.reason, delayed.Name)
		} else {
			queues = s.QueueNames(r.vhost(), nil)
		}
	})
	similar := ""
	for _, q := range queues {
		// Comparing the lengths first saves most of the work.
		if max(len(q.Name)-len(name), len(name)-len(q.Name)) <= 2 && (similar == "" || q.Name < similar) && resembles(name, q.Name) {
			similar = q.Name
		}
	}
	if similar != "" {
		missing.reason = fmt.Sprintf("%v; did you mean '%s'?", missing.reason, similar)
	}
	return missing
}

func (r *request) lookupQueue(name string) (queue fsm.ObjectName, exists bool) {
	q, exists := r.viewQueue(name)
	return fsm.ObjectName{VHost: r.vhost(), Name: name, Serial: q.Serial}, exists
}

// viewQueue returns a queue or a stream of the virtual host in the path.
func (r *request) viewQueue(name string) (q fsm.QueueView, exists bool) {
	r.view(func(s *fsm.State) { q, exists = s.Queue(r.vhost(), name) })
	return q, exists
}

func messageNotFound(id, queue string) *apiError {
	return &apiError{status: nethttp.StatusNotFound, code: "not_found", reason: fmt.Sprintf("no message %s in queue '%s'; it has been removed, or was moved and has a new ID", id, queue)}
}

func queueNotFound(name fsm.ObjectName) *apiError {
	return &apiError{status: nethttp.StatusNotFound, code: "not_found", reason: fmt.Sprintf("no queue '%s' in vhost '%s'", name.Name, name.VHost)}
}

// readDenied returns the reason why the user may not read a queue, or "" if they may.
func (r *request) readDenied(queue fsm.ObjectName) (reason string) {
	r.view(func(s *fsm.State) { reason = s.ReadRefused(r.principal(queue.VHost), queue.Name) })
	return reason
}

// browsedMessageBytes estimates the memory that the result of browsedMessage takes.
func browsedMessageBytes(m *fsm.MessageView, truncate int) int {
	return min(truncate, len(m.Body)) + len(m.Properties) + messageOverheadBytes + len(m.Attempts().Failures)*failureBytes
}

// failureBytes estimates the memory that one element of a message's errors takes.
const failureBytes = 256

// browsedMessage copies a message and its state for a messageStream. Ages are in seconds. m.Held
// means that the message is unacked, and the field "way" is a dead letter's x-death history.
func browsedMessage(m *fsm.MessageView, nowMillis int64, truncate int) object {
	size, damaged := len(m.Body), m.IsDamaged()
	if damaged {
		m.Content, m.DeadLetter, m.Failure = store.Content{Properties: []byte{0, 0}}, false, textCorrupt
	}
	body, properties := newPayload(m.Body, truncate, false).clone(), slices.Clone(m.Properties)
	o := object{
		{"id", m.ID.Text()}, {"state", string(browse.StateOf(m))}, {"age", ageOrNil(nowMillis, m.SinceMillis)}, {"priority", int(m.Priority)}, {"redelivered", m.Redelivered},
		{"deliveries", int(m.Acquired)}, {"failures", int(m.Failures)}, {"failure", fsm.ErrorSummary(browse.FailureOf(m))}, {"exchange", string(m.Exchange)}, {"routing_key", string(m.RoutingKey)},
		{"properties", lazyValue(func() any { return propertiesJSON(properties, 0) })},
		{"payload_bytes", size}, {"payload", body}, {"payload_encoding", body.encoding()},
	}
	if !damaged {
		o = append(o, messageKeyFields(m)...)
	}
	if expiryMillis := m.ExpiryMillis(); expiryMillis > 0 {
		o = append(o, field{"expires", timeJSON(expiryMillis)})
	}
	if m.Delayed && !browse.IsPostponed(m) {
		o = append(o, field{"due", timeJSON(m.Delay.DueMillis)})
	}
	if m.Held {
		o = append(o, field{"held_for", ageOrNil(nowMillis, m.Hold.SinceMillis)}, field{"consumer_tag", m.Consumer}, field{"consumer_id", orNull(consumerID(m.Hold.Consumer))})
	}
	if m.IsReplayable() {
		o = append(o, field{"way", lazyValue(func() any { return deathHistoryJSON(properties) })})
	}
	return append(o, jobFields(m)...)
}

// boundForMax limits the destinations that are listed for a waiting job.
const boundForMax = 10

// jobFields returns the fields that describe a message as a job: its state and its attempts.
func jobFields(m *fsm.MessageView) object {
	state, attempts := browse.JobStateOf(m), m.Attempts()
	failures := []object{}
	for _, f := range attempts.Failures {
		var at any
		if f.AtMillis > 0 {
			at = timeJSON(f.AtMillis)
		}
		failures = append(failures, object{{"attempt", f.Attempt}, {"time", at}, {"error", f.Reason}})
	}
	o := object{
		{"queue", m.Queue}, {"job_state", string(state)}, {"attempts", attempts.Count}, {"attempts_exact", attempts.Exact},
		{"errors", failures}, {"errors_complete", attempts.Complete},
	}
	if boundFor := m.BoundFor(boundForMax); len(boundFor) > 0 {
		o = append(o, field{"bound_for", boundFor})
	}
	if state == browse.JobPostponed {
		o = append(o, field{"postponed_reason", m.PostponedReason()})
	}
	if b, _ := m.Batch(); b != nil {
		o = append(o, field{"batch", b.Name})
	}
	if b := m.AwaitedBatch(); b != nil {
		o = append(o, field{"awaited_batch", b.Name})
	}
	if m.IsDebounced() {
		o = append(o, field{"debounced", true})
	}
	if m.IsDead() {
		o = append(o, field{"died_in", m.Home()}, field{"reason", m.DeathReason()})
	}
	return o
}

// ageOrNil returns the seconds since sinceMillis, or nil if that time is unknown (zero).
func ageOrNil(nowMillis, sinceMillis int64) any {
	if sinceMillis == 0 {
		return nil
	}
	return float64(max(nowMillis-sinceMillis, 0)) / 1000
}

func timeJSON(millis int64) string { return time.UnixMilli(millis).UTC().Format(time.RFC3339) }

// deathHistoryJSON lists the entries of a dead letter's x-death header, oldest first.
func deathHistoryJSON(properties []byte) []object {
	history := []object{}
	p, err := content.DecodeProperties(properties)
	if err != nil {
		return history // unreachable: properties are validated on publish
	}
	v, _ := p.Headers.Get("x-death")
	deaths, _ := v.(content.Array)
	for _, v := range slices.Backward(deaths) {
		death, _ := v.(content.Table)
		queue, _ := death.Get("queue")
		reason, _ := death.Get("reason")
		count, _ := death.Get("count")
		at, _ := death.Get("time")
		seconds, _ := at.(content.Timestamp)
		history = append(history, object{{"queue", queue}, {"reason", reason}, {"count", count}, {"last", timeJSON(int64(seconds) * 1000)}})
	}
	return history
}
