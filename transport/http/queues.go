package http

import (
	"context"
	"io"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
)

func (r *request) listQueues() (response, error) {
	p, err := r.paging()
	if err != nil {
		return response{}, err
	}
	late, err := r.number("late", 0, math.MaxInt32)
	if err != nil {
		return response{}, err
	}
	names := r.queueNames()
	total := len(names)
	if p.page > 0 {
		names = slices.DeleteFunc(names, func(n fsm.ObjectName) bool { return !p.name(n.Name) })
	}
	if late > 0 {
		names = r.lateQueues(names, late)
	}
	if r.query.Get("sort") != "" {
		names = r.sortedQueues(names)
	}
	if p.page == 0 {
		return ok(queueStream{request: r, names: names})
	}
	from, to, err := p.cut(len(names)) // of 50,000 queues only the page is looked at closely
	if err != nil {
		return response{}, err
	}
	return ok(p.envelope(r.columns(r.queues(names[from:to])), len(names), total))
}

// lateQueues leaves those in which a message has waited for so many seconds.
func (r *request) lateQueues(names []fsm.ObjectName, seconds int) []fsm.ObjectName {
	late := names[:0]
	for chunk := range slices.Chunk(names, queuesAtOnce) {
		for _, q := range r.server.broker.QueueDetails(chunk) {
			if ageSeconds(q.OldestMillis) >= float64(seconds) {
				late = append(late, nameOf(&q))
			}
		}
	}
	return late
}

// sortedQueues orders them as the request wants it. Of each no more is kept than what they are sorted by.
func (r *request) sortedQueues(names []fsm.ObjectName) []fsm.ObjectName {
	type place struct {
		name fsm.ObjectName
		by   any
	}
	path := r.query.Get("sort")
	places := make([]place, 0, len(names))
	r.eachQueue(names, []string{path}, func(q *fsm.QueueDetail, o object) {
		by, _ := o.get(path)
		places = append(places, place{nameOf(q), by})
	})
	sortBy(r, places, func(p place) any { return p.by })
	names = names[:0]
	for _, p := range places {
		names = append(names, p.name)
	}
	return names
}

func nameOf(q *fsm.QueueDetail) fsm.ObjectName {
	return fsm.ObjectName{VHost: q.VHost, Name: q.Name, Serial: q.Serial}
}

// queueNames are those of the virtual host in the path, or of all that the user sees.
func (r *request) queueNames() []fsm.ObjectName {
	if vhost := r.vhost(); vhost != "" {
		return r.server.broker.QueueNames(vhost)
	}
	visible := r.visible()
	return slices.DeleteFunc(r.server.broker.QueueNames(""), func(n fsm.ObjectName) bool { return !slices.Contains(visible, n.VHost) })
}

func (r *request) queues(names []fsm.ObjectName) []object {
	items := make([]object, 0, len(names))
	r.eachQueue(names, r.columnPaths(), func(_ *fsm.QueueDetail, o object) { items = append(items, o) })
	return items
}

// eachQueue makes the objects of queues, as far as those columns need them; nil is all.
func (r *request) eachQueue(names []fsm.ObjectName, paths []string, f func(q *fsm.QueueDetail, o object)) {
	where := r.replicas()
	rates := r.server.broker.Rates()
	bare, counted := r.query.Get("disable_stats") == "true", r.query.Get("enable_queue_totals") == "true"
	wantsMessageStats := paths == nil || slices.ContainsFunc(paths, func(path string) bool { return strings.HasPrefix(path, "message_stats") })
	var tallies broker.Tallies
	if wantsMessageStats && !bare {
		tallies = r.server.clusterTallies(r.ctx())
	}
	var pagedOut map[uint64]fsm.PagedOut
	if !bare && (paths == nil || slices.ContainsFunc(paths, needsPagedOut)) {
		pagedOut = r.server.broker.PagedOut()
	}
	for chunk := range slices.Chunk(names, queuesAtOnce) {
		for _, q := range r.server.broker.QueueDetails(chunk) {
			o := queueBasics(&q, &where)
			switch of := rates.Of(q.Serial); {
			case !bare:
				o = append(o, r.lengthSamples(messageCounts(q.Ready, q.Held, &of))...)
				o = appendQueueStats(o, &q, pagedOut[q.Serial])
				if q.Failure != "" && r.readRefused(fsm.ObjectName{VHost: q.VHost, Name: q.Name}) != "" {
					q.Failure = "" // it is of what is in the messages
				}
				o = append(o, backlogFields(&q, &of)...)
				if wantsMessageStats {
					stats := messageStats(queueCounters, &q.Meter.Counts, &of)
					o = append(o, field{"message_stats", append(stats, getsEmpty(&q.Meter.Counts, &of, tallies[q.Serial].GetsEmpty)...)})
				}
			case counted:
				o = append(o, field{"messages", q.Ready + q.Held}, field{"messages_ready", q.Ready}, field{"messages_unacknowledged", q.Held})
			}
			if slices.Contains(paths, "ready_history") {
				o = append(o, field{"ready_history", r.server.histories.object(q.Serial)})
			}
			f(&q, o)
		}
	}
}

// needsPagedOut reports whether a column depends on which messages are in data files.
func needsPagedOut(column string) bool {
	return strings.HasSuffix(column, "_paged_out") || strings.HasSuffix(column, "_ram")
}

// queuesAtOnce bounds what a long list holds in memory.
const queuesAtOnce = 500

// queueStream is a list of queues that is made while it is written.
type queueStream struct {
	request *request
	names   []fsm.ObjectName
}

// writeTo implements stream.
func (l queueStream) writeTo(w io.Writer) {
	b := []byte{'['}
	paths := l.request.columnPaths()
	l.request.eachQueue(l.names, paths, func(_ *fsm.QueueDetail, o object) {
		if len(b) == 0 || b[len(b)-1] != '[' {
			b = append(b, ',')
		}
		if paths != nil {
			o = o.pick(paths)
		}
		b = o.appendJSON(b)
		if len(b) > streamBytes {
			w.Write(b)
			b = b[:0]
		}
	})
	w.Write(append(b, ']', '\n'))
}

// streamBytes is about how much is written at once.
const streamBytes = 64 << 10

// queueFields is about how many a queue has.
const queueFields = 56

// queueBasics is what a queue is.
func queueBasics(q *fsm.QueueDetail, where *replicas) object {
	kind := "classic"
	if q.Quorum {
		kind = "quorum"
	}
	o := make(object, 0, queueFields)
	o = append(o, object{
		{"name", q.Name},
		{"vhost", q.VHost},
		{"type", kind},
		{"durable", q.Durable},
		{"auto_delete", q.AutoDelete},
		{"exclusive", q.Exclusive},
		{"internal", false},
		{"arguments", tableJSON(q.Arguments)},
		{"node", where.leader},
		{"leader", where.leader},
		{"members", where.members},
		{"online", where.online},
		{"state", "running"},
	}...)
	return append(o, policyFields(&q.Policy)...)
}

func policyFields(p *fsm.AppliedPolicy) object {
	return object{
		{"policy", orNull(p.Policy)}, {"operator_policy", orNull(p.OperatorPolicy)}, {"effective_policy_definition", tableJSON(p.Definition)},
	}
}

// orNull is null for what is not there.
func orNull(s string) any {
	if s == "" {
		return nil
	}
	return s
}

// appendQueueStats adds what happens in a queue.
func appendQueueStats(o object, q *fsm.QueueDetail, paged fsm.PagedOut) object {
	// The count may be older than the queue's figures, and messages may have left since.
	paged.Entries, paged.BodyBytes = min(paged.Entries, q.Ready+q.Held), min(paged.BodyBytes, q.Bytes+q.HeldBytes)
	o = append(o, object{
		{"paused", q.Paused},                      // ours: it delivers nothing
		{"messages_delayed", q.Delayed},           // wait for their retry, neither ready nor unacknowledged
		{"messages_persistent", q.Ready + q.Held}, // all are on disk
		{"messages_ram", q.Ready + q.Held - paged.Entries},
		{"messages_paged_out", paged.Entries},
		{"message_bytes", q.Bytes + q.HeldBytes},
		{"message_bytes_ready", q.Bytes},
		{"message_bytes_unacknowledged", q.HeldBytes},
		{"message_bytes_persistent", q.Bytes + q.HeldBytes},
		{"message_bytes_ram", q.Bytes + q.HeldBytes - paged.BodyBytes},
		{"message_bytes_paged_out", paged.BodyBytes},
		{"memory", q.Bytes + q.HeldBytes},
		{"consumers", q.Consumers},
		{"consumer_utilisation", capacity(q)},
		{"consumer_capacity", capacity(q)},
		{"exclusive_consumer_tag", orNull(q.ExclusiveConsumer)},
		{"single_active_consumer_tag", orNull(q.ActiveConsumer)},
		{"head_message_timestamp", zeroIsNull(q.HeadTimestamp)},
		{"oldest_message_age", ageSeconds(q.OldestMillis)}, // ours, as the next two
		{"waited_p50", zeroIsNull(q.WaitHalfSeconds)},
		{"waited_p99", zeroIsNull(q.WaitMostSeconds)},
	}...)
	switch {
	case q.DeliveryLimit >= 0:
		o = append(o, field{"delivery_limit", q.DeliveryLimit})
	case q.Quorum:
		o = append(o, field{"delivery_limit", "unlimited"})
	}
	return append(o, idleSince(q.Meter.LastMillis)...)
}

// capacity is the share of time in which a message would go to a consumer at once: all of this moment, or none of it.
func capacity(q *fsm.QueueDetail) float64 {
	if q.Takes {
		return 1
	}
	return 0
}

// zeroIsNull is for figures of which 0 says that there is none.
func zeroIsNull[N int64 | uint64](n N) any {
	if n == 0 {
		return nil
	}
	return n
}

// ageSeconds is 0 where nothing waits: KEDA takes no null.
func ageSeconds(sinceMillis int64) float64 {
	if sinceMillis == 0 {
		return 0
	}
	return max(time.Since(time.UnixMilli(sinceMillis)).Round(time.Millisecond).Seconds(), 0)
}

// theQueue is the queue in the path.
func (r *request) theQueue() (fsm.QueueDetail, error) {
	found := r.server.broker.QueueDetails([]fsm.ObjectName{{VHost: r.vhost(), Name: r.args["queue"]}})
	if len(found) == 0 {
		return fsm.QueueDetail{}, notFound()
	}
	return found[0], nil
}

func (r *request) getQueue() (response, error) {
	q, err := r.theQueue()
	if err != nil {
		return response{}, err
	}
	items := r.queues([]fsm.ObjectName{{VHost: q.VHost, Name: q.Name, Serial: q.Serial}})
	if len(items) == 0 {
		return response{}, notFound()
	}
	o := items[0]
	var consumers []fsm.ConsumerView
	r.view(func(s *fsm.State) { consumers = s.Consumers(q.VHost, q.Name) })
	o = append(o, field{"consumer_details", r.consumers(consumers)}, field{"incoming", []object{}}, field{"deliveries", []object{}})
	if q.Exclusive {
		o = append(o, field{"owner_pid_details", r.connectionOf(q.OwnerSession).brief()})
	}
	return r.one(o)
}

func (r *request) putQueue() (response, error) {
	_, missing := r.theQueue()
	return r.declare(r.args["queue"], queueDeclaration, missing == nil)
}

// queueDeclaration reads a queue as definitions have it. Queues are durable unless they say otherwise.
func queueDeclaration(name string, body fields) (func(ref command.Ref) command.Command, error) {
	if len(name) > command.ShortStringBytesMax {
		return nil, badRequest("the name is longer than 255 bytes")
	}
	durable, err := body.bool("durable", true)
	if err != nil {
		return nil, err
	}
	autoDelete, err := body.bool("auto_delete", false)
	if err != nil {
		return nil, err
	}
	arguments, err := body.object("arguments")
	if err != nil {
		return nil, err
	}
	if kind, given := body["type"]; given && arguments["x-queue-type"] == nil && kind != "" {
		if arguments == nil {
			arguments = fields{}
		}
		arguments["x-queue-type"] = kind
	}
	table, err := encodedTable(arguments)
	if err != nil {
		return nil, err
	}
	return func(ref command.Ref) command.Command {
		return &command.DeclareQueue{Ref: ref, Name: name, Durable: durable, AutoDelete: autoDelete, Arguments: table}
	}, nil
}

func (r *request) deleteQueue() (response, error) {
	q, err := r.theQueue()
	if err != nil {
		return response{}, err
	}
	err = r.withSession(r.vhost(), func(ctx context.Context, s *session) error {
		s.broker.AwaitEarlier(ctx)
		_, err := s.do(ctx, func(ref command.Ref) command.Command {
			return &command.DeleteQueue{Ref: ref, Name: q.Name, IfUnused: r.query.Get("if-unused") == "true", IfEmpty: r.query.Get("if-empty") == "true"}
		})
		return err
	})
	if err != nil {
		return response{}, err
	}
	return noContent()
}

func (r *request) purgeQueue() (response, error) {
	q, err := r.theQueue()
	if err != nil {
		return response{}, err
	}
	err = r.withSession(r.vhost(), func(ctx context.Context, s *session) error {
		s.broker.AwaitEarlier(ctx)
		_, err := s.do(ctx, func(ref command.Ref) command.Command { return &command.PurgeQueue{Ref: ref, Name: q.Name} })
		return err
	})
	if err != nil {
		return response{}, err
	}
	return noContent()
}

// actOnQueue takes RabbitMQ's actions sync and cancel_sync: replicas here are always in step.
func (r *request) actOnQueue() (response, error) {
	body, err := r.body()
	if err == nil {
		err = body.needs("action")
	}
	if err != nil {
		return response{}, err
	}
	q, err := r.theQueue()
	if err != nil {
		return response{}, err
	}
	switch action := body["action"]; action {
	case "sync", "cancel_sync": // of mirrored queues: nothing to do
		return noContent()
	case "pause", "resume":
		err := r.withSession(q.VHost, func(ctx context.Context, s *session) error {
			_, err := s.do(ctx, func(ref command.Ref) command.Command {
				return &command.PauseQueue{Ref: ref, Name: q.Name, Resume: action == "resume"}
			})
			return err
		})
		if err != nil {
			return response{}, err
		}
		return noContent()
	default:
		return response{}, badRequest([]any{"unknown", action})
	}
}
