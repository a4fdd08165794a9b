package sqlstore

import (
	"context"
	"crypto/rand"
	"database/sql"
	"fmt"
	"sync"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/client/idempotency"
)

// Handler returns a handler for client.Consumer.Run that calls handle in a transaction, and records the message there. handle makes its changes with tx, and neither commits nor rolls back.
//
//   - It returns nil: changes and record are committed together, then the message is acknowledged. Should the acknowledgement be lost, the message comes again and is found recorded.
//   - It fails or panics, the worker dies, the connection to the database or to the broker is lost before the commit: all is rolled back, and the message comes again.
//   - The same message arrives twice at a time: the second one waits for the end of the first transaction, which the database arranges, and is acknowledged or handled then.
//   - The message has no key: handle is called each time it comes. The log says so for the first one.
//
// Changes elsewhere, an e-mail or a message that handle publishes, are not a part of the transaction: they may happen twice. Write them down with tx, and let another handler do them.
func (s *Store) Handler(handle func(ctx context.Context, tx *sql.Tx, d *client.Delivery) error) client.Handler {
	var keyless sync.Once
	return func(ctx context.Context, d *client.Delivery) error {
		if d.Transactional() {
			return idempotency.ErrTransactional
		}
		tx, err := s.db.BeginTx(ctx, &sql.TxOptions{Isolation: s.conf.Isolation})
		if err != nil {
			return fmt.Errorf("sqlstore: %w", err)
		}
		defer tx.Rollback() // after a commit it does nothing
		if key := s.conf.Key.Of(d); key == "" {
			keyless.Do(func() {
				s.conf.Logger.Warn("sqlstore: messages without an ID are handled each time they come", "queue", d.Queue, "exchange", d.Exchange, "key", d.Message.Key)
			})
		} else if state, err := s.record(ctx, tx, row{name: key, owner: rand.Text(), done: true, hold: s.conf.Keep}); err != nil || state == idempotency.Done {
			return err
		} else if state == idempotency.Busy {
			return idempotency.ErrBusy // a claim of idempotency.Once, which has this table too
		}
		if err := handle(ctx, tx, d); err != nil {
			return err
		}
		if err := tx.Commit(); err != nil {
			return fmt.Errorf("sqlstore: it may be committed or not, which the next delivery will see: %w", err)
		}
		return nil
	}
}
