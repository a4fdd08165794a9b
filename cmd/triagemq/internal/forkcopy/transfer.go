package forkcopy

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"iter"
	"maps"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/broker/feed"
	"github.com/triagemq/triagemq/fsm/content"
)

// A transaction ends once it has reached one of these limits. With one more message of the largest
// size, it stays below the broker's limit.
const (
	batchMessages = 1000
	batchBytes    = 2 << 20
)

var (
	errNoVHost  = &refusal{"the new cluster has no such virtual host; create it there"}
	errNoAccess = &refusal{"cannot open the virtual host in the new cluster; check this user's permissions"}
	errHidden   = &refusal{"these messages cannot be read, because a purge is unfinished or the name is too long"}
	errJobsLeft = &refusal{"older jobs of a feed that reads it are left, and must be copied first"}
)

// transfer copies the messages of one source. It stops at the first message that is refused, which
// keeps them in order, and only counts the rest.
type transfer struct {
	*copier
	src *source
	row *row

	batch      []publication
	batchBytes int
	room       room
	bound      map[string]bool   // the exchanges that bindExchange has set up
	ids        map[[16]byte]bool // the hashes of the deduplication IDs so far
	topics     map[string]bool   // the topics from which feeds have made the messages to copy
}

func newTransfer(c *copier, src *source) *transfer {
	t := &transfer{
		copier: c, src: src, row: c.report.add(src),
		bound: map[string]bool{}, ids: map[[16]byte]bool{}, topics: map[string]bool{},
	}
	t.row.refusal = c.vhost.refusal
	if t.row.refusal == nil && src.partition != nil && c.vhost.heldTopics[src.object.Name] {
		t.row.refusal = errJobsLeft
	}
	return t
}

func (t *transfer) run(ctx context.Context, messages iter.Seq2[*message, error], total int) error {
	seen := 0
	for m, err := range messages {
		err = cmp.Or(err, ctx.Err())
		if err != nil {
			return err
		}
		seen++
		t.progress.Show(seen, total)
		if err := t.row.note(t.visit(ctx, m)); err != nil {
			return err
		}
	}
	err := t.row.note(t.flush())
	if err == nil && t.bound[passExchange] {
		err = t.row.note(t.vhost.journal.withChannel(deletePassExchange))
	}
	if t.row.left() > 0 && t.src.partition == nil {
		maps.Copy(t.vhost.heldTopics, t.topics)
	}
	return err
}

// visit skips a message, copies it, or counts it as left.
func (t *transfer) visit(ctx context.Context, m *message) error {
	earlier, repeatsID := t.vhost.earlierRecords(t.src), t.noteID(m)
	if reason := t.old.skipReason(t.src, m, earlier); reason != notSkipped {
		t.row.skipped[reason]++
		return nil
	}
	t.row.wanted++
	if m.awaitedBatch != "" {
		// The new cluster lacks the counts of its batch, so a copy could run too early, or with the
		// wrong outcome. It cannot be published to an ordered queue, so the later messages do not
		// wait for it.
		t.row.countCompletionJob(m.awaitedBatch)
		return nil
	}
	if topic, ok := textHeader(m, feed.HeaderTopic); ok {
		t.topics[topic] = true
	}
	if t.row.refusal != nil {
		return nil
	}
	if err := t.reserve(ctx, m); err != nil {
		return err
	}
	p := t.publicationOf(t.src, m, repeatsID, time.Now())
	p.mayRepeat = t.old.mayRepeat(t.src, m, earlier)
	return t.add(p, len(m.body)+len(m.properties.Headers.Append(nil)))
}

// noteID reports whether an earlier message of the source has the same deduplication ID. The old
// cluster has kept both, but the new one gets them at once, and would drop the second.
func (t *transfer) noteID(m *message) (repeats bool) {
	id, ok := textHeader(m, content.HeaderDeduplication)
	if !ok {
		return false
	}
	sum := sha256.Sum256([]byte(id))
	hash := [16]byte(sum[:16])
	repeats, t.ids[hash] = t.ids[hash], true
	return repeats
}

func textHeader(m *message, name string) (text string, ok bool) {
	value, _ := m.properties.Headers.Get(name)
	if raw, isBytes := value.([]byte); isBytes {
		return string(raw), true
	}
	text, ok = value.(string)
	return text, ok
}

// bind makes sure that an exchange leads to the queue.
func (t *transfer) bind(exchange string) error {
	_, isOriginal := t.src.delayedExchange()
	if exchange == "" || isOriginal || t.dryRun || t.bound[exchange] {
		return nil
	}
	t.bound[exchange] = true
	return t.vhost.journal.withChannel(func(ch *amqp.Channel) error {
		return bindExchange(ch, exchange, t.src.object.Name)
	})
}

func (t *transfer) add(p publication, sizeBytes int) error {
	if err := t.bind(p.exchange); err != nil {
		return err
	}
	t.batch = append(t.batch, p)
	t.batchBytes += sizeBytes
	if len(t.batch) < batchMessages && t.batchBytes < batchBytes {
		return nil
	}
	return t.flush()
}

// flush publishes the batch. After a refusal, it finds the first message that is refused, by
// halving the size of the transactions.
func (t *transfer) flush() error {
	rest := t.batch
	t.batch, t.batchBytes = nil, 0
	for size := len(rest); len(rest) > 0; {
		size = min(size, len(rest))
		var err error
		if !t.dryRun {
			err = t.vhost.journal.commit(rest[:size], t.recordUpTo(rest[size-1].position))
		}
		_, refused := errors.AsType[*refusal](err)
		switch {
		case err == nil:
			t.row.countCopied(rest[:size])
			rest = rest[size:]
		case refused && size > 1:
			size /= 2
		default:
			return err
		}
	}
	return nil
}

func (t *transfer) recordUpTo(last position) journalRecord {
	term := t.old.lastTerm
	return journalRecord{
		Name: t.src.object.Name, Serial: t.src.serial, Position: last, Term: term, Index: t.old.terms[term].index,
	}
}
