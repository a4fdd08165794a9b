package forkcopy

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"math"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/importer"
	"github.com/triagemq/triagemq/fsm"
)

// A transaction ends once it has reached one of these limits. With one more message of the largest
// size, it stays below the broker's limit.
const (
	batchMessages = 1000
	batchBytes    = 2 << 20
)

var (
	errNoVHost  = &refusal{"the new cluster has no such virtual host; create it, or import the old site's definitions"}
	errNoAccess = &refusal{"cannot open the virtual host in the new cluster; check this user's permissions"}
	errMissing  = &refusal{"it does not exist in the new cluster; declare it, or import the old site's definitions"}
	errFull     = &refusal{"the queue is at its length limit; consume from it or raise the limit"}
)

// transfer copies the messages of one source. It stops at the first message that is refused, which
// keeps them in order, and only counts the rest.
type transfer struct {
	*copier
	src *source
	row *row

	batch                   []publication
	batchBytes              int
	roomMessages, roomBytes int             // what the queue's length limits allow after the batch
	bound                   map[string]bool // the exchanges that bindExchange has set up
}

func (t *transfer) run(ctx context.Context, messages iter.Seq2[*message, error], total int) error {
	skipper := skipper{src: t.src, makers: t.vhost.makers, departed: t.departed, matched: map[fingerprint]int32{}}
	copied := t.vhost.copiedUpTo(t.src)
	t.row.refusal = t.vhost.refusal
	seen := 0
	for m, err := range messages {
		err = cmp.Or(err, ctx.Err())
		if err != nil {
			return err
		}
		seen++
		t.progress.Show(seen, total)
		reason := skipper.reason(m)
		if reason == notSkipped && !m.position.after(copied) {
			reason = skipCopied
		}
		if reason != notSkipped {
			t.row.skipped[reason]++
			continue
		}
		t.row.wanted++
		if t.row.refusal != nil {
			continue
		}
		if err := t.row.note(t.add(ctx, m)); err != nil {
			return err
		}
	}
	err := t.row.note(t.flush())
	if err == nil && t.bound[passExchange] {
		err = t.row.note(t.vhost.journal.withChannel(deletePassExchange))
	}
	return err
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

func (t *transfer) add(ctx context.Context, m *message) error {
	if err := t.reserve(ctx, len(m.body)); err != nil {
		return err
	}
	p := t.publicationOf(t.src, m, time.Now())
	p.mayRepeat = t.departed == nil && hasMoved(m)
	if err := t.bind(p.exchange); err != nil {
		return err
	}
	t.batch = append(t.batch, p)
	t.batchBytes += len(m.body) + len(m.properties.Headers.Append(nil))
	if len(t.batch) < batchMessages && t.batchBytes < batchBytes {
		return nil
	}
	return t.flush()
}

// reserve makes sure that the destination exists and has room for one more message. A full queue
// would otherwise drop its oldest messages.
func (t *transfer) reserve(ctx context.Context, bodyBytes int) error {
	fits := func() bool { return t.roomMessages > 0 && t.roomBytes >= bodyBytes }
	// In a dry run, the room does not shrink, so it is measured only once.
	if !fits() && (!t.dryRun || t.row.wanted == 1) {
		if err := t.flush(); err != nil {
			return err
		}
		if err := t.measureRoom(ctx); err != nil {
			return err
		}
	}
	if !fits() {
		return errFull
	}
	t.roomMessages--
	t.roomBytes -= bodyBytes
	return nil
}

func (t *transfer) measureRoom(ctx context.Context) (err error) {
	vhost, name := t.src.object.VHost, t.src.object.Name
	t.roomMessages, t.roomBytes = math.MaxInt, math.MaxInt
	if exchange, ok := t.src.delayedExchange(); ok {
		err = t.api.Get(ctx, api.Path("exchanges", vhost, exchange), new(struct{}))
	} else {
		t.roomMessages, t.roomBytes, err = t.destination.Room(ctx, vhost, name)
	}
	switch {
	case !isNotFound(err) && !errors.Is(err, importer.ErrNoQueue):
		return err
	case name != fsm.DeadQueue:
		return errMissing
	case t.dryRun:
		return nil
	}
	return t.vhost.journal.withChannel(createDeadQueue)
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
			err = t.vhost.journal.commit(t.src, rest[:size])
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
