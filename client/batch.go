package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/triagemq/triagemq/fsm/content"
)

// capabilityBatches means that the broker supports batches and debounce. Other brokers would
// deliver a completion job at once.
const capabilityBatches = "triagemq.batches"

const batchTimeoutMax = 30 * 24 * time.Hour

// BatchOutcome says how a batch has ended.
type BatchOutcome string

// These are the outcomes that a completion job can have.
const (
	BatchSucceeded  BatchOutcome = "succeeded"  // Every member has succeeded.
	BatchIncomplete BatchOutcome = "incomplete" // Some members have failed or were canceled.
	BatchTimedOut   BatchOutcome = "timed-out"  // Message.BatchTimeout has passed.
	BatchForced     BatchOutcome = "forced"     // An operator has run the completion job early.
)

// BatchResult describes a batch at the moment when it ended.
type BatchResult struct {
	Name    string
	Outcome BatchOutcome

	// Each member is in exactly one of these counts. Pending is 0 unless the outcome is
	// [BatchTimedOut] or [BatchForced].
	Succeeded, Failed, Canceled, Pending int
}

// BatchResult returns the result of the batch for which this message has waited. It returns the
// zero value unless the message is a completion job; see Message.AfterBatch.
func (d *Delivery) BatchResult() BatchResult {
	name, _ := d.Headers[content.HeaderBatchDone].(string)
	if name == "" {
		return BatchResult{}
	}
	outcome, _ := d.Headers[content.HeaderBatchOutcome].(string)
	count := func(header string) int {
		n, _ := d.Headers[header].(int64)
		return int(n)
	}
	return BatchResult{
		Name: name, Outcome: BatchOutcome(outcome),
		Succeeded: count(content.HeaderBatchSucceeded), Failed: count(content.HeaderBatchFailed),
		Canceled: count(content.HeaderBatchCanceled), Pending: count(content.HeaderBatchPending),
	}
}

// takeBatchHeaders moves the batch and the debounce ID of a job from its headers to fields. If a
// handler forwarded those headers, the copy would count in the batch or replace a newer job.
func (d *Delivery) takeBatchHeaders() {
	d.Batch = d.Headers.takeName(content.HeaderBatch)
	d.DebounceID = d.Headers.takeName(content.HeaderDebounceID)
	if d.DebounceID != "" { // The broker refuses these headers without the ID.
		delete(d.Headers, content.HeaderDebounceFor)
		delete(d.Headers, content.HeaderDebounceMax)
	}
}

// takeName removes a header if it holds a name, and returns the name.
func (h Headers) takeName(header string) string {
	name := h.name(header)
	if name != "" {
		delete(h, header)
	}
	return name
}

// name returns the name that a header holds, or "". As in the broker, an integer stands for its
// digits.
func (h Headers) name(header string) string {
	field, _ := fieldValue(h[header]) // Message.properties reports an invalid value.
	switch v := goValue(field).(type) {
	case string:
		return v
	case []byte:
		return string(v)
	case int64:
		return strconv.FormatInt(v, 10)
	}
	return ""
}

// memberOf returns the batch of which the message is a member, or "".
func (m *Message) memberOf() string {
	return cmp.Or(m.Batch, m.Headers.name(content.HeaderBatch))
}

// completes returns the batch of which the message is the completion job, or "".
func (m *Message) completes() string {
	return cmp.Or(m.AfterBatch, m.Headers.name(content.HeaderAfterBatch))
}

// needsBatches reports whether only a broker with capabilityBatches handles the message correctly.
// It ignores the headers, which a program may use for its own purposes with other brokers.
func (m *Message) needsBatches() bool {
	return m.Batch != "" || m.AfterBatch != "" || m.DebounceID != ""
}

// checkBatchFields finds the mistakes for which the broker would close the channel.
func (m *Message) checkBatchFields() error {
	isControl := func(r rune) bool { return r < ' ' || r == 0x7f }
	for _, name := range [...]string{m.Batch, m.AfterBatch} {
		if len(name) > nameBytesMax || !utf8.ValidString(name) || strings.ContainsFunc(name, isControl) {
			return fmt.Errorf("client: the batch name %.40q must be at most %d bytes of UTF-8 without control characters", name, nameBytesMax)
		}
	}
	switch {
	case m.AfterBatch == "" && (m.BatchTimeout != 0 || m.BatchAwaitReplay):
		return errors.New("client: Message.BatchTimeout and Message.BatchAwaitReplay require Message.AfterBatch")
	case m.BatchTimeout < 0 || m.BatchTimeout > batchTimeoutMax:
		return fmt.Errorf("client: Message.BatchTimeout is %v, but must be between 0 and 30 days", m.BatchTimeout)
	case m.AfterBatch != "" && m.AfterBatch == m.Batch:
		return errors.New("client: a completion job cannot be a member of the batch for which it waits")
	case m.isDelayed() && (m.Batch != "" || m.AfterBatch != ""):
		return errDelayedBatchJob
	}
	return nil
}

// errDelayedBatchJob prevents a member from counting twice if republishUndelivered forwards it.
var errDelayedBatchJob = errors.New("client: the jobs of a batch cannot have Message.Delay or Message.At; use RunIn or RunAt")

func (m *Message) isDelayed() bool { return m.Delay > 0 || !m.At.IsZero() }

// checkBatchHeaders refuses a delayed message that names a batch in its headers, unless the broker
// has no batches and treats them as ordinary headers.
func (c *Client) checkBatchHeaders(ctx context.Context, m *Message) error {
	if !m.isDelayed() || m.memberOf() == "" && m.completes() == "" {
		return nil
	}
	conn, err := c.consumeConn.awaitUnlessRefused(ctx)
	if err != nil {
		return fmt.Errorf("client: message not sent: %w", err)
	}
	if conn.hasBatches() {
		return errDelayedBatchJob
	}
	return nil
}

// withBatchHeaders adds the headers for batches and debounce.
func (m *Message) withBatchHeaders(headers content.Table) content.Table {
	if m.Batch != "" {
		headers = withField(headers, content.HeaderBatch, m.Batch)
	}
	if m.AfterBatch != "" {
		headers = withField(headers, content.HeaderAfterBatch, m.AfterBatch)
	}
	if m.BatchTimeout > 0 {
		headers = withField(headers, content.HeaderBatchTimeout, max(m.BatchTimeout.Milliseconds(), 1))
	}
	if m.BatchAwaitReplay {
		headers = withField(headers, content.HeaderBatchAwaitReplay, true)
	}
	if m.DebounceID != "" {
		headers = withField(headers, content.HeaderDebounceID, m.DebounceID)
	}
	return headers
}

// holdCompletionJob returns nil when the completion job of a batch may be sent.
func (c *Client) holdCompletionJob(ctx context.Context, pub *publication, batch string) error {
	if pub.checkMembers != nil {
		if err := pub.checkMembers(batch); err != nil {
			return err
		}
	}
	return c.awaitMembers(ctx, batch)
}

// awaitMembers waits until no Publisher has any of the current members of a batch in flight.
// The completion job may take another channel, on which it could overtake them and end the batch.
func (c *Client) awaitMembers(ctx context.Context, batch string) error {
	c.mu.Lock()
	publishers := slices.Collect(maps.Keys(c.publishers))
	c.mu.Unlock()
	var members []*publication
	for _, p := range publishers {
		members = append(members, p.unconfirmedMembers(batch)...)
	}
	for _, member := range members {
		if !member.awaitEnd(ctx) {
			err := fmt.Errorf("client: message not sent: batch %q has unconfirmed members: %w", batch, context.Cause(ctx))
			return c.publishConn.withConnectError(err)
		}
	}
	return nil
}

// awaitEnd waits until a publication is no longer in flight, which for a withdrawn one is later
// than its result. It returns false if ctx ends first.
func (p *publication) awaitEnd(ctx context.Context) bool {
	select {
	case <-p.done.channel():
	case <-ctx.Done():
		return false
	}
	if p.forgotten == nil {
		return true
	}
	select {
	case <-p.forgotten:
		return true
	case <-ctx.Done():
		return false
	}
}

// unconfirmedMembers returns the members of a batch that are in flight or wait for room.
func (p *Publisher) unconfirmedMembers(batch string) []*publication {
	p.mu.Lock()
	defer p.unlock()
	all := append(p.unconfirmed.unsettled(), p.unconfirmed.waiting...)
	for e := p.waiters.Front(); e != nil; e = e.Next() {
		all = append(all, e.Value.(*waiter).pub)
	}
	return slices.DeleteFunc(all, func(pub *publication) bool { return pub.batch != batch })
}
