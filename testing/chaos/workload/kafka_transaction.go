package workload

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

const (
	transactionTimeout = time.Second
	// abortEvery is the number of transactions among which a producer aborts one on purpose.
	abortEvery = 5
	// mishapAfter is the average time from a client's first transaction to its mishap. The time
	// that it takes to join a group does not count, or else a slow group would never commit.
	mishapAfter = 4 * time.Second
)

// mishap is what goes wrong in an application during a transaction.
type mishap int

const (
	noMishap          mishap = iota
	stallMidway              // for longer than the timeout, between two writes
	stallBeforeCommit        // for about the timeout, so that the commit races with it
	crash                    // the client is closed, and the transaction stays open
)

// transactor is a transactional producer. After any error, it needs a new client, as an application
// would after a restart. It runs in one goroutine.
type transactor struct {
	*topicWorkload
	number  int
	random  *rand.Rand
	calm    <-chan struct{} // closed when the deliberate aborts and the mishaps must end
	process *history.Process
	writers []*history.Process // one for each record of a transaction

	clients, transactions, mishaps int       // the numbers so far
	nextMishap                     time.Time // zero until it is planned

	hasCommitted, hasAborted bool
	// seeksEvidence is set if the earlier clients have failed before a commit and an abort. The
	// current one then does only what is missing, without any mishap.
	seeksEvidence bool

	client *kgo.Client
	// end ends the transaction of client. Without an error, it reports what has happened to it.
	end func(context.Context, kgo.TransactionEndTry) (committed bool, err error)
}

// transactionalWrite is a record of a transaction, and its description for the history.
type transactionalWrite struct {
	record *kgo.Record
	value  history.Value
}

func (w *topicWorkload) newTransactor(number int, calm <-chan struct{}) *transactor {
	const firstStream = 1000 // The idempotent producers have the lower random sources.
	return &transactor{
		topicWorkload: w, number: number, random: w.random(firstStream + number), calm: calm,
		process: w.Recorder.Process(w.Name, ""),
	}
}

// nextOptions returns the options of the next client. The clients alternate between the protocol of
// KIP-890 and the older one. They choose between two transactional IDs, so a transaction that the
// previous client left open is either fenced or left to its timeout.
func (t *transactor) nextOptions() []kgo.Opt {
	t.clients++
	t.nextMishap = time.Time{}
	id := fmt.Sprintf("%s.%d.%d", t.Name, t.number, t.random.IntN(2))
	options := append(producerOptions(t.number),
		kgo.TransactionalID(id), kgo.TransactionTimeout(transactionTimeout), kgo.ProducerLinger(0))
	if (t.number+t.clients)%2 == 0 {
		options = append(options, kgo.MaxVersions(kversion.V3_7_0()))
	}
	t.seeksEvidence = t.clients > 1 && !t.hasEvidence()
	if t.seeksEvidence || t.isCalm() {
		// These transactions must end as planned. On a slow machine, most of them would time out
		// or lose a response.
		options = append(options, kgo.Dialer(dialKafka), kgo.TransactionTimeout(requestTimeout))
	}
	return options
}

// hasEvidence reports whether the producer has done what the checker needs for a verdict.
func (t *transactor) hasEvidence() bool { return t.hasCommitted && t.hasAborted }

func (t *transactor) isCalm() bool {
	select {
	case <-t.calm:
		return true
	default:
		return false
	}
}

// vary returns a random duration that differs from d by at most a fraction of it.
func (t *transactor) vary(d time.Duration, fraction float64) time.Duration {
	factor := 1 - fraction + 2*fraction*t.random.Float64()
	return time.Duration(factor * float64(d))
}

// plan decides how the next transaction goes.
func (t *transactor) plan() (kgo.TransactionEndTry, mishap) {
	if t.isCalm() {
		return kgo.TryCommit, noMishap
	}
	if t.seeksEvidence {
		return kgo.TransactionEndTry(!t.hasCommitted), noMishap
	}
	if t.nextMishap.IsZero() {
		t.nextMishap = time.Now().Add(t.vary(mishapAfter, 0.75))
	}
	t.transactions++
	if t.transactions%abortEvery == 2 {
		return kgo.TryAbort, noMishap
	}
	if time.Now().Before(t.nextMishap) {
		return kgo.TryCommit, noMishap
	}
	t.nextMishap = time.Time{}
	all := []mishap{stallMidway, stallBeforeCommit, crash}
	next := all[(t.number+t.mishaps)%len(all)]
	t.mishaps++
	return kgo.TryCommit, next
}

var errCrashed = errors.New("the application crashed")

// transact runs one transaction with at least two records. It finishes even if ctx ends.
func (t *transactor) transact(ctx context.Context, writes []transactionalWrite) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), requestTimeout)
	defer cancel()
	// BeginTransaction would ask for the ID too, but without a timeout.
	if _, _, err := t.client.ProducerID(ctx); err != nil {
		return err
	}
	if err := t.client.BeginTransaction(); err != nil {
		return err
	}
	id := writes[0].value.ID
	for i := range writes {
		writes[i].value.Transaction = id
	}
	try, trouble := t.plan()
	half := len(writes) / 2
	if err := t.write(ctx, writes[:half]); err != nil {
		return err
	}
	if trouble == stallMidway {
		rest(ctx, transactionTimeout*5/4)
	}
	if err := t.write(ctx, writes[half:]); err != nil {
		return err
	}
	switch trouble {
	case stallBeforeCommit:
		rest(ctx, t.vary(transactionTimeout, 0.2))
	case crash:
		return errCrashed
	}
	if err := t.finish(ctx, id, try); err != nil {
		return err
	}
	if t.seeksEvidence && t.hasEvidence() {
		return errCrashed // The next client has mishaps again.
	}
	return nil
}

// write produces records, and returns an error unless all are acknowledged.
func (t *transactor) write(ctx context.Context, writes []transactionalWrite) (failure error) {
	results := make([]chan error, len(writes))
	for i, w := range writes {
		if i == len(t.writers) {
			t.writers = append(t.writers, t.Recorder.Process(t.Name, ""))
		}
		t.writers[i].Invoke("write", w.value)
		results[i] = make(chan error, 1)
		t.client.Produce(ctx, w.record, func(_ *kgo.Record, err error) { results[i] <- err })
	}
	for i, w := range writes {
		var err error
		select {
		case err = <-results[i]:
		case <-ctx.Done(): // franz-go retries a record that it has sent, regardless of ctx.
			err = ctx.Err()
		}
		if err != nil {
			t.writers[i].End(history.Info, err)
			failure = err
			continue
		}
		w.value.Offset = uint64(w.record.Offset)
		t.writers[i].EndWith(history.OK, w.value, nil)
	}
	return failure
}

// finish commits or aborts a transaction. No error proves an abort, because it may answer the retry
// of a commit that has taken effect.
func (t *transactor) finish(ctx context.Context, id uint64, try kgo.TransactionEndTry) error {
	operation := "transact"
	if try == kgo.TryAbort {
		operation = "rollback"
	}
	t.process.Invoke(operation, history.Value{ID: id})
	committed, err := t.end(ctx, try)
	switch {
	case err != nil:
		t.process.End(history.Info, err)
	case committed == bool(try):
		t.process.End(history.OK, nil)
		t.hasCommitted = t.hasCommitted || committed
		t.hasAborted = t.hasAborted || !committed
	default:
		t.process.End(history.Fail, nil)
	}
	return err
}
