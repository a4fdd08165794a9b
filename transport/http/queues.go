package http

import (
	"context"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/findings"
	"github.com/triagemq/triagemq/broker/history"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/store"
)

// queueBackend is the part of the broker that queueHandlers uses.
type queueBackend interface {
	receiverBackend
	QueueNames(vhost string) []fsm.ObjectName
	QueueDetails(names []fsm.ObjectName) []fsm.QueueDetail
	Rates() *broker.RateTable
	History() *history.Store
	PagedOut() map[uint64]fsm.PagedOut
	BusiestKeys(ctx context.Context, census fsm.KeyCensus) ([]fsm.KeyView, error)
	Keys(queue fsm.ObjectName, ids []store.KeyID) []fsm.KeyView
}

// queueHandlers serves /api/queues.
type queueHandlers struct {
	broker      queueBackend
	nodes       *nodeHandlers
	connections *connectionHandlers
	monitor     *findings.Monitor
}

var (
	disableStatsParam = boolParam("disable_stats")
	queueTotalsParam  = boolParam("enable_queue_totals")
	queueParams       = []parameter{disableStatsParam, queueTotalsParam, lengthsAgeParam}

	ifEmptyParam  = nonEmpty(boolParam("if-empty"))
	ifUnusedParam = nonEmpty(boolParam("if-unused"))
)

func (h *queueHandlers) listQueues(r *request) (response, error) {
	p, err := r.paging()
	if err != nil {
		return response{}, err
	}
	names := h.visibleQueueNames(r)
	total := len(names)
	if p.page > 0 {
		names = slices.DeleteFunc(names, func(n fsm.ObjectName) bool { return !p.matchName(n.Name) })
	}
	names = h.filterQueues(r, names)
	if sortParam.isSet(r) {
		names = h.sortedQueues(r, names)
	}
	if p.page == 0 {
		return ok(queueStream{handlers: h, request: r, names: names})
	}
	// Details are fetched only for the page, not for all of perhaps 50,000 queues.
	from, to, err := p.bounds(len(names))
	if err != nil {
		return response{}, err
	}
	return ok(p.envelope(r.selectColumns(h.queueObjects(r, names[from:to])), len(names), total))
}

// sortedQueues sorts names by the request's sort parameter. To save memory, it keeps only the sort
// key of each queue.
func (h *queueHandlers) sortedQueues(r *request, names []fsm.ObjectName) []fsm.ObjectName {
	type sortItem struct {
		name fsm.ObjectName
		by   any
	}
	path := sortParam.get(r)
	keyed := make([]sortItem, 0, len(names))
	paths := []string{path}
	var found *findings.List
	if path == sortByTrouble {
		paths, found = troubleColumns, h.monitor.Work()
	}
	h.eachQueue(r, names, paths, func(q *fsm.QueueDetail, o object) bool {
		by, _ := o.get(path)
		if path == sortByTrouble {
			by = troubleScore(o, findingsOfQueue(found, q))
		}
		keyed = append(keyed, sortItem{queueNameOf(q), by})
		return true
	})
	sortBy(r, keyed, func(p sortItem) any { return p.by })
	names = names[:0]
	for _, p := range keyed {
		names = append(names, p.name)
	}
	return names
}

func queueNameOf(q *fsm.QueueDetail) fsm.ObjectName {
	return fsm.ObjectName{VHost: q.VHost, Name: q.Name, Serial: q.Serial}
}

// visibleQueueNames returns the queues of the virtual host in the path, or else those of all
// virtual hosts that the user may see.
func (h *queueHandlers) visibleQueueNames(r *request) []fsm.ObjectName {
	if vhost := r.vhost(); vhost != "" {
		return h.broker.QueueNames(vhost)
	}
	visible := r.visibleVHosts()
	return slices.DeleteFunc(h.broker.QueueNames(""), func(n fsm.ObjectName) bool { return !slices.Contains(visible, n.VHost) })
}

func (h *queueHandlers) queueObjects(r *request, names []fsm.ObjectName) []object {
	items := make([]object, 0, len(names))
	h.eachQueue(r, names, r.columnPaths(), func(_ *fsm.QueueDetail, o object) bool {
		items = append(items, slices.Clone(o))
		return true
	})
	return items
}

// eachQueue builds the JSON object of each queue and passes it to f. It skips expensive fields that
// the column paths do not need. A nil paths selects all default fields. QueueDetail.Held is the
// number of unacked messages.
//
// It stops if f returns false. The object is reused for the next queue, so f must clone it to keep
// it. Without this reuse, the garbage of a long list could raise the memory alarm.
func (h *queueHandlers) eachQueue(r *request, names []fsm.ObjectName, paths []string, f func(q *fsm.QueueDetail, o object) bool) {
	nodes := h.nodes.members(r)
	rates := h.broker.Rates()
	noStats, withTotals := disableStatsParam.get(r), queueTotalsParam.get(r)
	wantsMessageStats := paths == nil || slices.ContainsFunc(paths, func(path string) bool { return strings.HasPrefix(path, "message_stats") })
	var tallies broker.Tallies
	if wantsMessageStats && !noStats {
		tallies = h.nodes.clusterTallies(r.ctx())
	}
	var pagedOut map[uint64]fsm.PagedOut
	if !noStats && (paths == nil || slices.ContainsFunc(paths, needsPagedOut)) {
		pagedOut = h.broker.PagedOut()
	}
	var found *findings.List
	wantsFindings := slices.Contains(paths, findingsColumn)
	if wantsFindings {
		found = h.monitor.Work()
	}
	// All ages refer to one instant, so that they can be compared.
	now := r.clusterTime()
	o := make(object, 0, queueFieldsHint)
	for chunk := range slices.Chunk(names, queueChunkSize) {
		details := h.broker.QueueDetails(chunk)
		for i := range details {
			q := &details[i]
			o = appendQueueBasics(o[:0], q, &nodes)
			ready := q.Ready
			if q.Stream != nil {
				ready = int(q.Stream.Messages()) // as in RabbitMQ, although none of them is a waiting job
			}
			switch queueRates := rates.Of(q.Serial); {
			case !noStats:
				o = append(o, r.lengthSamples(messageCounts(ready, q.Held, &queueRates))...)
				o = appendQueueStats(o, q, pagedOut[q.Serial], now)
				if q.Failure != "" && r.readDenied(fsm.ObjectName{VHost: q.VHost, Name: q.Name}) != "" {
					// A failure reason can reveal message contents.
					q.Failure = ""
				}
				o = append(appendJobFields(o, q, now), backlogFields(q, &queueRates, now)...)
				if wantsMessageStats {
					o = append(o, field{"message_stats", talliedStats(queueCounters, q.Meter.Counts, queueRates, tallies[q.Serial])})
				}
			case withTotals:
				o = append(o, field{"messages", ready + q.Held}, field{"messages_ready", ready}, field{"messages_unacknowledged", q.Held})
			}
			if slices.Contains(paths, "ready_history") {
				o = append(o, field{"ready_history", readyHistory(h.broker.History(), q.Serial)})
			}
			if wantsFindings {
				o = append(o, field{findingsColumn, findingLabels(findingsOfQueue(found, q))})
			}
			if !f(q, o) {
				return
			}
		}
	}
}

// needsPagedOut reports whether a column depends on which messages are paged out, that is, kept in
// data files instead of memory.
func needsPagedOut(column string) bool {
	return strings.HasSuffix(column, "_paged_out") || strings.HasSuffix(column, "_ram")
}

// queueChunkSize is how many queues are read at a time, which bounds the memory of a long list.
const queueChunkSize = 500

// queueStream is a list of queues that is built while it is written.
type queueStream struct {
	handlers *queueHandlers
	request  *request
	names    []fsm.ObjectName
}

// memoryBytes implements streamedBody. It counts the names, the details of queueChunkSize queues,
// and the buffer.
func (l queueStream) memoryBytes() int {
	return cap(l.names)*64 + min(len(l.names), queueChunkSize)*(2<<10)
}

// writeTo implements streamedBody. It stops when a write fails, so that disconnecting a slow client
// frees the memory that other requests are waiting for.
func (l queueStream) writeTo(w io.Writer) {
	array := newArrayWriter(w)
	paths := l.request.columnPaths()
	l.handlers.eachQueue(l.request, l.names, paths, func(_ *fsm.QueueDetail, o object) bool {
		if paths != nil {
			o = o.pick(paths)
		}
		array.add(o)
		return array.err == nil
	})
	array.finish()
}

// queueFieldsHint is the approximate number of fields in a queue object.
const queueFieldsHint = 69

// appendQueueBasics appends the fields of a queue that are not statistics to o.
func appendQueueBasics(o object, q *fsm.QueueDetail, nodes *memberList) object {
	o = append(o, object{
		{"name", q.Name},
		{"vhost", q.VHost},
		{"type", queueType(q)},
		{"durable", q.Durable},
		{"auto_delete", q.AutoDelete},
		{"exclusive", q.Exclusive},
		{"internal", false},
		{"arguments", tableJSON(q.Arguments)},
		{"node", nodes.leader},
		{"leader", nodes.leader},
		{"members", nodes.members},
		{"online", nodes.online},
		{"state", "running"},
	}...)
	if q.Stream != nil {
		o = append(o, field{"stream", streamObject(q.Stream)})
	}
	if q.Overrides != nil {
		o = append(o, field{"overrides", tableJSON(q.Overrides)})
	}
	o = append(o, attributeFields(q.Attributes, q.Tags)...)
	return append(append(o, policyFields(&q.Policy)...), schedulingFields(q)...)
}

func queueType(q *fsm.QueueDetail) string {
	switch {
	case q.Stream != nil:
		return queueTypeStream
	case q.Quorum:
		return "quorum"
	}
	return "classic"
}

func policyFields(p *fsm.AppliedPolicy) object {
	return object{
		{"policy", orNull(p.Policy)}, {"operator_policy", orNull(p.OperatorPolicy)}, {"effective_policy_definition", tableJSON(p.Definition)},
	}
}

// orNull returns nil for an empty string, and otherwise s.
func orNull(s string) any {
	if s == "" {
		return nil
	}
	return s
}

// appendQueueStats appends a queue's statistics to o.
func appendQueueStats(o object, q *fsm.QueueDetail, paged fsm.PagedOut, now time.Time) object {
	// The paged-out counts may be older than q, and messages may have left the queue since.
	paged.Entries, paged.BodyBytes = min(paged.Entries, q.Ready+q.Held), min(paged.BodyBytes, q.Bytes+q.HeldBytes)
	o = append(o, object{
		{"paused", q.Paused},                      // TriageMQ extension
		{"messages_delayed", q.Delayed},           // awaiting a retry, neither ready nor unacked
		{"messages_persistent", q.Ready + q.Held}, // all messages are on disk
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
		{"consumer_utilisation", consumerCapacity(q)},
		{"consumer_capacity", consumerCapacity(q)},
		{"exclusive_consumer_tag", orNull(q.ExclusiveConsumer)},
		{"single_active_consumer_tag", orNull(q.ActiveConsumer)},
		{"head_message_timestamp", zeroIsNull(q.HeadTimestamp)},
		// The next three fields are TriageMQ extensions.
		{"oldest_message_age", ageSecondsAt(now, q.OldestMillis)},
		{"waited_p50", zeroIsNull(q.WaitHalfSeconds)},
		{"waited_p99", zeroIsNull(q.WaitMostSeconds)},
	}...)
	switch {
	case q.Stream != nil:
	case q.DeliveryLimit >= 0:
		o = append(o, field{"delivery_limit", q.DeliveryLimit})
	case q.Quorum:
		o = append(o, field{"delivery_limit", "unlimited"})
	}
	return append(o, idleSince(q.Meter.LastMillis)...)
}

// appendJobFields appends the fields about a queue's jobs, which are TriageMQ extensions, to o.
func appendJobFields(o object, q *fsm.QueueDetail, now time.Time) object {
	places := make([]object, len(q.WaitingIn))
	for i, p := range q.WaitingIn {
		state := "scheduled"
		if p.Retrying {
			state = "retrying"
		}
		places[i] = object{{"queue", p.Queue}, {"state", state}, {"messages", p.Messages}}
	}
	return append(o, object{
		{"messages_limited", q.Limited},
		{"messages_postponed", q.Postponed},
		{"keys", q.Keys.Count},
		{"reindexing", q.Keys.Reindexing},
		{"messages_retrying", q.Jobs.Retrying},
		{"messages_scheduled", q.Jobs.Scheduled},
		{"messages_dead", q.Jobs.Dead},
		{"messages_dead_stored", q.DeadStored},
		{"waiting_in", places},
		{"oldest_ready_age", ageSecondsAt(now, q.OldestReadyMillis)},
		{"oldest_unacked_age", ageSecondsAt(now, q.OldestHeldMillis)},
		{"last_error", orNull(fsm.ErrorSummary(q.Failure))},
	}...)
}

// backlogFields returns the fields that say when a queue will be empty and why it has a backlog.
func backlogFields(q *fsm.QueueDetail, rates *broker.Rates, now time.Time) object {
	var drainTime any
	seconds, drains := findings.DrainSeconds(q, rates, now)
	if drains {
		drainTime = seconds
	}
	state, text := findings.Backlog(q, rates, now)
	return object{{"drain_time", drainTime}, {"backlog", state}, {"backlog_reason", text}}
}

// consumerCapacity returns 1 if a consumer could take a message now, and otherwise 0. In RabbitMQ,
// the field is the fraction of time in which that is true.
func consumerCapacity(q *fsm.QueueDetail) float64 {
	if q.Takes {
		return 1
	}
	return 0
}

// zeroIsNull returns nil for 0, which stands for a missing value, and otherwise n.
func zeroIsNull[N int64 | uint64](n N) any {
	if n == 0 {
		return nil
	}
	return n
}

// ageSeconds returns the seconds since sinceMillis. For an empty queue it returns 0, because KEDA
// does not accept null.
func ageSeconds(sinceMillis int64) float64 { return ageSecondsAt(time.Now(), sinceMillis) }

// ageSecondsAt is like ageSeconds, but measures up to the given time.
func ageSecondsAt(now time.Time, sinceMillis int64) float64 {
	if sinceMillis == 0 {
		return 0
	}
	return max(now.Sub(time.UnixMilli(sinceMillis)).Round(time.Millisecond).Seconds(), 0)
}

// findQueue returns the queue that the path names.
func (h *queueHandlers) findQueue(r *request) (fsm.QueueDetail, error) {
	found := h.broker.QueueDetails([]fsm.ObjectName{{VHost: r.vhost(), Name: r.pathArgs["queue"]}})
	if len(found) == 0 {
		return fsm.QueueDetail{}, notFound()
	}
	return found[0], nil
}

func (h *queueHandlers) getQueue(r *request) (response, error) {
	q, err := h.findQueue(r)
	if err != nil {
		return response{}, err
	}
	items := h.queueObjects(r, []fsm.ObjectName{{VHost: q.VHost, Name: q.Name, Serial: q.Serial}})
	if len(items) == 0 {
		return response{}, notFound()
	}
	o := items[0]
	addKeyRules(o, &q)
	var consumers []fsm.ConsumerView
	r.view(func(s *fsm.State) { consumers = s.Consumers(q.VHost, q.Name) })
	o = append(o, field{"consumer_details", objectsOf(h.connections.consumersOf(r, consumers))}, field{"incoming", []object{}}, field{"deliveries", []object{}})
	sqs := h.sqsObject(r, &q)
	if sqs != nil {
		o = append(o, field{"sqs", sqs})
	}
	if q.Stream == nil {
		o = append(o, field{"retry_settings", r.retrySettings(q.VHost, q.Name, sqs != nil)})
	}
	o = append(o, field{"effective_settings", r.effectiveSettings(&q)})
	if q.Exclusive {
		o = append(o, field{"owner_pid_details", objectOf(h.connections.connectionByKey(r, q.OwnerSession).summary())})
	}
	return r.respondObject(o)
}

func (h *queueHandlers) putQueue(r *request) (response, error) {
	_, findErr := h.findQueue(r)
	return r.declare(r.pathArgs["queue"], r.queueParser(r.vhost()), findErr == nil)
}

// parseQueueDeclaration is the declarationParser for queues, which are durable by default.
func parseQueueDeclaration(name string, body fields) (func(ref command.Ref) command.Command, error) {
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

func (h *queueHandlers) deleteQueue(r *request) (response, error) {
	q, err := h.findQueue(r)
	if err != nil {
		return response{}, err
	}
	err = r.withSession(r.vhost(), func(ctx context.Context, s *session) error {
		s.broker.AwaitEarlier(ctx)
		_, err := s.do(ctx, func(ref command.Ref) command.Command {
			return &command.DeleteQueue{Ref: ref, Name: q.Name, IfUnused: ifUnusedParam.get(r), IfEmpty: ifEmptyParam.get(r)}
		})
		return err
	})
	if err != nil {
		return response{}, err
	}
	return noContent()
}

func (h *queueHandlers) purgeQueue(r *request) (response, error) {
	q, err := h.findQueue(r)
	if err != nil {
		return response{}, err
	}
	if err := r.refuseStream(q.Name, advicePurge); err != nil {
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

var queueActions = []string{"pause", "resume", "sync", "cancel_sync"}

// postQueueAction pauses or resumes a queue. It accepts RabbitMQ's sync and cancel_sync, which do
// nothing.
func (h *queueHandlers) postQueueAction(r *request) (response, error) {
	body := r.fields
	if err := body.require("action"); err != nil {
		return response{}, err
	}
	q, err := h.findQueue(r)
	if err != nil {
		return response{}, err
	}
	switch action := body["action"]; action {
	case "sync", "cancel_sync": // These apply only to RabbitMQ's mirrored queues.
		return noContent()
	case "pause", "resume":
		if err := r.refuseStream(q.Name, advicePause); err != nil {
			return response{}, err
		}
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
