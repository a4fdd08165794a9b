package http

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	nethttp "net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/triagemq/triagemq/broker/browse"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/store"
)

// Looking at messages without touching them. It reads this node's replica, so that the log knows nothing of it.

const (
	browseLimitDefault = 50
	browseLimitMax     = 1000
	browseBodyDefault  = 1000 // bytes of each body

	// browseBound is how long one answer may be looked for. What it did not come to, the next one does.
	browseBound = 5 * time.Second
)

// listMessages answers with a page of the messages that fit a filter, and where the next page begins.
func (r *request) listMessages() (response, error) {
	queue, err := r.readableQueue()
	if err != nil {
		return response{}, err
	}
	filter, err := filterOf(r.query, "limit", "after", "truncate", "order")
	if err != nil {
		return response{}, err
	}
	limit, err := r.number("limit", browseLimitDefault, browseLimitMax)
	if err != nil {
		return response{}, err
	}
	if limit == 0 {
		return response{}, badRequest("limit=0: want at least one message")
	}
	truncate, err := r.number("truncate", browseBodyDefault, r.server.cfg.MessageBytesMax)
	if err != nil {
		return response{}, err
	}
	switch r.query.Get("order") {
	case "", "delivery":
	case "newest":
		return r.listNewest(queue, &filter, limit, truncate)
	default:
		return response{}, badRequest("order: want delivery or newest")
	}
	from, err := positionOf(r.query.Get("after"))
	if err != nil {
		return response{}, err
	}
	messages, looked := []object{}, 0
	next, there := r.walk(queue, from, func(nowMillis int64, m *fsm.MessageView) bool {
		looked++
		if !filter.Matches(m, nowMillis) {
			return true
		}
		messages = append(messages, browsedMessage(m, nowMillis, truncate))
		return r.reserve(min(truncate, len(m.Body))+len(m.Properties)) && len(messages) < limit
	})
	if !there {
		return response{}, notFound()
	}
	return ok(object{{"messages", messages}, {"looked_at", looked}, {"next", cursor(next)}})
}

// listNewest answers with a page of those that came last. It looks at all messages for that, and at their contents but of the page only where the filter does.
func (r *request) listNewest(queue fsm.ObjectName, filter *browse.Filter, limit, truncate int) (response, error) {
	var before store.ID // the last one of the page before
	if err := decodeCursor(r.query.Get("after"), &before); err != nil {
		return response{}, err
	}
	newest, looked := browse.Newest{Most: limit + 1}, 0 // one more tells whether there is another page
	end, there := r.walk(queue, fsm.MessagePosition{}, func(nowMillis int64, m *fsm.MessageView) bool {
		looked++
		if (before == store.ID{} || m.ID.Less(before)) && filter.Matches(m, nowMillis) {
			newest.Add(m)
		}
		return true
	})
	if !there {
		return response{}, notFound()
	}
	if !end.AtEnd() {
		return response{}, unavailable("the queue has more messages than can be looked at in time: leave out order=newest")
	}
	messages, next := []object{}, any(nil)
	places := newest.Places()
	for i, place := range places {
		if i == limit {
			next = encodeCursor(places[i-1].ID)
			break
		}
		more := true
		r.view(func(s *fsm.State) {
			if m, ok := s.MessageAt(queue, place.ID, place.Entry); ok { // or it is gone by now
				messages = append(messages, browsedMessage(&m, time.Now().UnixMilli(), truncate))
				more = r.reserve(min(truncate, len(m.Body)) + len(m.Properties))
			}
		})
		if !more {
			next = encodeCursor(place.ID)
			break
		}
	}
	return ok(object{{"messages", messages}, {"looked_at", looked}, {"next", next}})
}

// getMessage answers with one message and its whole body.
func (r *request) getMessage() (response, error) {
	var found object
	err := r.theMessage(func(nowMillis int64, m *fsm.MessageView) { found = browsedMessage(m, nowMillis, len(m.Body)) })
	if err != nil {
		return response{}, err
	}
	return r.one(found)
}

// getBody answers with nothing but the body, for browsers to save: whatever it holds, they do not show it.
func (r *request) getBody() (response, error) {
	var body []byte
	err := r.theMessage(func(_ int64, m *fsm.MessageView) { body = slices.Clone(m.Body) })
	if err != nil {
		return response{}, err
	}
	return response{raw: func(w nethttp.ResponseWriter) {
		h := w.Header()
		h.Set("Content-Type", "application/octet-stream")
		h.Set("Content-Disposition", `attachment; filename="message-`+r.args["id"]+`"`)
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Cache-Control", "no-store")
		_, _ = w.Write(body) // an error is the client's, who is gone
	}}, nil
}

// theMessage has f read the message of the path.
func (r *request) theMessage(f func(nowMillis int64, m *fsm.MessageView)) error {
	queue, err := r.readableQueue()
	if err != nil {
		return err
	}
	id, err := messageIDOf(r.args["id"])
	if err != nil {
		return badRequest(err.Error())
	}
	found := false
	next, there := r.walk(queue, fsm.MessagePosition{}, func(nowMillis int64, m *fsm.MessageView) bool {
		if found = m.ID == id; !found {
			return true
		}
		if err = intact(m); err == nil {
			r.reserve(len(m.Body) + len(m.Properties))
			f(nowMillis, m)
		}
		return false
	})
	switch {
	case found:
		return err
	case there && !next.AtEnd():
		return unavailable("the search for the message timed out; try again when the node is less busy")
	}
	return noMessage(r.args["id"], queue.Name)
}

const textDamaged = "this node's disk has damaged the message: ask another node"

// intact refuses a message whose content must not be shown.
func intact(m *fsm.MessageView) error {
	if m.IsDamaged() {
		return unavailable(textDamaged)
	}
	return nil
}

// listDeadLetters groups the dead letters of a queue, a virtual host or all by where they failed and why. What people have deleted, or sent on as an edited copy, is settled: it counts only where its queue is named.
func (r *request) listDeadLetters() (response, error) {
	filter, err := filterOf(r.query, "queue")
	if err != nil {
		return response{}, err
	}
	vhosts := r.visible()
	if vhost, one := r.args["vhost"]; one {
		vhosts = []string{vhost}
	}
	var groups browse.Groups
	complete := true
	ctx, cancel := context.WithTimeout(r.ctx(), browseBound)
	defer cancel()
	for _, vhost := range vhosts {
		for _, queue := range r.filledQueues(vhost) {
			only := r.query.Get("queue")
			if only != "" && only != queue.Name || only == "" && queue.Name == fsm.DeletedQueue || r.readRefused(queue) != "" {
				continue
			}
			next, there := r.walkUntil(ctx, queue, fsm.MessagePosition{}, func(nowMillis int64, m *fsm.MessageView) bool {
				if browse.IsDead(m) && filter.Matches(m, nowMillis) {
					groups.Add(queue, m)
				}
				return true
			})
			complete = complete && (next.AtEnd() || !there)
		}
	}
	found := []object{}
	for _, g := range groups.All() {
		found = append(found, object{
			{"vhost", g.In.VHost}, {"queue", g.In.Name}, {"died_in", g.Queue}, {"reason", g.Reason}, {"failure", g.Failure}, {"count", g.Count},
			{"first", timeJSON(g.FirstMillis)}, {"last", timeJSON(g.LastMillis)}, {"example", messageID(g.Example)},
		})
	}
	return ok(object{{"groups", found}, {"complete", complete}})
}

// filledQueues are those with messages: among thousands most have none.
func (r *request) filledQueues(vhost string) (filled []fsm.ObjectName) {
	for chunk := range slices.Chunk(r.server.broker.QueueNames(vhost), queuesAtOnce) {
		for _, q := range r.server.broker.QueueDetails(chunk) {
			if q.Ready+q.Held+q.Delayed > 0 {
				filled = append(filled, nameOf(&q))
			}
		}
	}
	return filled
}

// walk goes through a queue for as long as an answer may take.
func (r *request) walk(queue fsm.ObjectName, from fsm.MessagePosition, f func(nowMillis int64, m *fsm.MessageView) bool) (next fsm.MessagePosition, there bool) {
	ctx, cancel := context.WithTimeout(r.ctx(), browseBound)
	defer cancel()
	return r.walkUntil(ctx, queue, from, f)
}

func (r *request) walkUntil(ctx context.Context, queue fsm.ObjectName, from fsm.MessagePosition, f func(nowMillis int64, m *fsm.MessageView) bool) (next fsm.MessagePosition, there bool) {
	now := time.Now().UnixMilli()
	return r.server.broker.WalkMessages(ctx, queue, from, func(m *fsm.MessageView) bool { return f(now, m) })
}

// readableQueue is the queue of the path, or the delayed exchange (fsm.DelayedPrefix), where the user may read it.
func (r *request) readableQueue() (fsm.ObjectName, error) {
	var name fsm.ObjectName
	var there bool
	r.view(func(s *fsm.State) { name, there = s.Source(r.vhost(), r.args["queue"]) })
	if !there {
		missing := noQueue(name)
		r.view(func(s *fsm.State) {
			if delayed, there := s.Source(name.VHost, fsm.DelayedPrefix+name.Name); there {
				missing.reason = fmt.Sprintf("%v; what waits in the exchange of that name is in '%s'", missing.reason, delayed.Name)
			}
		})
		return name, missing
	}
	if refused := r.readRefused(name); refused != "" {
		return name, notAuthorised(refused)
	}
	return name, nil
}

func (r *request) queueNamed(name string) (queue fsm.ObjectName, there bool) {
	queue = fsm.ObjectName{VHost: r.vhost(), Name: name}
	r.view(func(s *fsm.State) {
		var q fsm.QueueView
		q, there = s.Queue(queue.VHost, name)
		queue.Serial = q.Serial
	})
	return queue, there
}

func noMessage(id, queue string) *failure {
	return &failure{status: nethttp.StatusNotFound, name: "not_found", reason: fmt.Sprintf("no message %s in queue '%s': it is gone, or was moved and has another id", id, queue)}
}

func noQueue(name fsm.ObjectName) *failure {
	return &failure{status: nethttp.StatusNotFound, name: "not_found", reason: fmt.Sprintf("no queue '%s' in vhost '%s'", name.Name, name.VHost)}
}

func (r *request) readRefused(queue fsm.ObjectName) (why string) {
	r.view(func(s *fsm.State) { why = s.ReadRefused(queue.VHost, r.who.User, queue.Name) })
	return why
}

// number reads a parameter from 0 to most; otherwise is what holds without it.
func (r *request) number(name string, otherwise, most int) (int, error) {
	value := r.query.Get(name)
	if value == "" {
		return otherwise, nil
	}
	n, err := wholeNumber(value, uint64(most))
	if err != nil {
		return 0, badRequest(name + "=" + value + ": " + err.Error())
	}
	return int(n), nil
}

// cursor is where to go on; nil at the end.
func cursor(p fsm.MessagePosition) any {
	if p.AtEnd() {
		return nil
	}
	return encodeCursor(p)
}

func positionOf(text string) (p fsm.MessagePosition, err error) {
	err = decodeCursor(text, &p)
	return p, err
}

// encodeCursor makes a text of a position that nobody needs to read.
func encodeCursor(position any) string {
	b, err := json.Marshal(position)
	if err != nil {
		return "" // never: these are numbers and texts
	}
	return base64.RawURLEncoding.EncodeToString(b)
}

// decodeCursor leaves the position as it is where there is no text.
func decodeCursor(text string, position any) error {
	if text == "" {
		return nil
	}
	b, err := base64.RawURLEncoding.DecodeString(text)
	if err == nil {
		err = json.Unmarshal(b, position)
	}
	if err != nil {
		return badRequest("after: want what an earlier answer has as next")
	}
	return nil
}

// messageID names a message for as long as it is in its queue.
func messageID(id store.ID) string {
	return strconv.FormatUint(id.Index, 10) + "-" + strconv.FormatUint(uint64(id.Ordinal), 10)
}

var errMessageID = errors.New("want the id of a message, as lists of messages have it: 603-21")

func messageIDOf(text string) (id store.ID, err error) {
	index, ordinal, _ := strings.Cut(text, "-")
	i, err := strconv.ParseUint(index, 10, 64)
	o, err2 := strconv.ParseUint(ordinal, 10, 32)
	if errors.Join(err, err2) != nil {
		return id, errMessageID
	}
	return store.ID{Index: i, Ordinal: uint32(o)}, nil
}

// browsedMessage is a message with its state. Times are in seconds.
func browsedMessage(m *fsm.MessageView, nowMillis int64, truncate int) object {
	size := len(m.Body)
	if m.IsDamaged() {
		m.Content, m.DeadLetter, m.Failure = store.Content{Properties: []byte{0, 0}}, false, textDamaged
	}
	payload, encoding := payloadJSON(m.Body, truncate, false)
	o := object{
		{"id", messageID(m.ID)}, {"state", string(browse.StateOf(m))}, {"age", ageOrNil(nowMillis, m.SinceMillis)}, {"priority", int(m.Priority)}, {"redelivered", m.Redelivered},
		{"deliveries", int(m.Acquired)}, {"failures", int(m.Failures)}, {"failure", browse.FailureOf(m)}, {"exchange", string(m.Exchange)}, {"routing_key", string(m.RoutingKey)}, {"properties", propertiesJSON(m.Properties, 0)},
		{"payload_bytes", size}, {"payload", payload}, {"payload_encoding", encoding},
	}
	if m.ExpiresMillis > 0 {
		o = append(o, field{"expires", timeJSON(m.ExpiresMillis)})
	}
	if m.Delayed {
		o = append(o, field{"due", timeJSON(m.Delay.DueMillis)})
	}
	if m.Held {
		o = append(o, field{"held_for", ageOrNil(nowMillis, m.Hold.SinceMillis)}, field{"consumer_tag", m.Consumer}, field{"consumer_id", consumerID(m.Hold.Consumer)})
	}
	if browse.IsDead(m) {
		o = append(o, field{"way", wayJSON(m.Properties)})
	}
	return o
}

// ageOrNil is null where a time is not known.
func ageOrNil(nowMillis, sinceMillis int64) any {
	if sinceMillis == 0 {
		return nil
	}
	return float64(max(nowMillis-sinceMillis, 0)) / 1000
}

func timeJSON(millis int64) string { return time.UnixMilli(millis).UTC().Format(time.RFC3339) }

// wayJSON is the way of a dead letter through its queues, from the first on.
func wayJSON(properties []byte) []object {
	way := []object{}
	p, err := content.DecodeProperties(properties)
	if err != nil {
		return way // never: they were validated when the message was published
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
		way = append(way, object{{"queue", queue}, {"reason", reason}, {"count", count}, {"last", timeJSON(int64(seconds) * 1000)}})
	}
	return way
}
