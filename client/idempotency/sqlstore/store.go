package sqlstore

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/triagemq/triagemq/client/idempotency"
)

// Config names the table and says what Handler takes for the same message. Every field stands for its default while it is zero.
type Config struct {
	Table string // "triagemq_handled". It is put into statements as it is: with its schema and quotes where it needs them

	Key  idempotency.KeyFunc // of Handler: Message.ID, or its publisher's number
	Keep time.Duration       // of Handler: how long a message is remembered: 7 days, see idempotency.Config.Keep

	// Isolation is the isolation level of Handler's transactions: the database's default.
	Isolation sql.IsolationLevel

	Logger *slog.Logger // of Handler: messages that have no key; slog.Default()
}

const defaultKeep = 7 * 24 * time.Hour

// Store is an idempotency.Store, and does better yet with Handler. Its methods may be called by any goroutine.
type Store struct {
	db      *sql.DB
	conf    Config
	dialect dialect

	create, probe, enter, take, look, finish, release, expired statement
}

// PostgreSQL returns a store in a PostgreSQL database, version 9.5 or later. db stays the caller's.
func PostgreSQL(db *sql.DB, conf Config) *Store { return newStore(db, conf, postgresql) }

// MySQL returns a store in a MySQL or MariaDB database, version 5.7 or 10.2 or later. db stays the caller's.
func MySQL(db *sql.DB, conf Config) *Store { return newStore(db, conf, mysql) }

// A row is a claim, or done. Whoever wants a claim enters a row unless there is one, takes over the one that is there where that may be, and looks whose it is.
func newStore(db *sql.DB, conf Config, d dialect) *Store {
	conf.Table, conf.Keep, conf.Logger = cmp.Or(conf.Table, "triagemq_handled"), cmp.Or(conf.Keep, defaultKeep), cmp.Or(conf.Logger, slog.Default())
	write := func(text string) statement { return d.statement(conf.Table, text) }
	return &Store{
		db: db, conf: conf, dialect: d,
		create:  write(d.create),
		probe:   write(`SELECT name, owner, done, until FROM {table} WHERE false`),
		enter:   write(`INSERT INTO {table} (name, owner, done, until) VALUES ($1, $2, $3, {now} + $4) {unless}`),
		take:    write(`UPDATE {table} SET owner = $2, done = $3, until = {now} + $4 WHERE name = $1 AND (until <= {now} OR owner = $2)`),
		look:    write(d.look),
		finish:  write(`UPDATE {table} SET owner = '', done = true, until = {now} + $2 WHERE name = $1`),
		release: write(`DELETE FROM {table} WHERE name = $1 AND owner = $2`),
		expired: write(fmt.Sprint(`SELECT name FROM {table} WHERE name > $1 AND until <= {now} ORDER BY name LIMIT `, pruneBatchRows)),
	}
}

// Create creates the table if it does not exist. Several workers may call it at once.
func (s *Store) Create(ctx context.Context) error {
	_, err := s.run(ctx, s.db, s.create)
	if err != nil {
		// CREATE TABLE IF NOT EXISTS can fail although the table exists: on PostgreSQL when another
		// session has just created it, and on any server when this user may not create tables.
		if _, missing := s.run(ctx, s.db, s.probe); missing == nil {
			return nil
		}
	}
	return err
}

// Claim is idempotency.Store.
func (s *Store) Claim(ctx context.Context, c idempotency.Claim) (idempotency.State, error) {
	return s.record(ctx, s.db, row{name: c.Key, owner: c.Owner, hold: c.Hold})
}

// Finish is idempotency.Store.
func (s *Store) Finish(ctx context.Context, key string, keep time.Duration) error {
	updated, err := s.run(ctx, s.db, s.finish, key, millis(keep))
	if err != nil || updated > 0 {
		return err
	}
	if _, err := s.run(ctx, s.db, s.enter, key, "", true, millis(keep)); err != nil { // the claim expired and was pruned, or its new owner released it
		return err
	}
	_, err = s.run(ctx, s.db, s.finish, key, millis(keep)) // and somebody may have entered a claim in between
	return err
}

// Release is idempotency.Store.
func (s *Store) Release(ctx context.Context, c idempotency.Claim) error {
	_, err := s.run(ctx, s.db, s.release, c.Key, c.Owner)
	return err
}

// session is a database or a transaction.
type session interface {
	ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error)
	QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error)
	QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row
}

// row is what somebody wants to write.
type row struct {
	name, owner string
	done        bool
	hold        time.Duration
}

// record writes a row unless somebody else has one that has not expired. It does not rely on numbers of affected rows, which drivers count differently.
func (s *Store) record(ctx context.Context, on session, r row) (idempotency.State, error) {
	for _, write := range []statement{s.enter, s.take} {
		if _, err := s.run(ctx, on, write, r.name, r.owner, r.done, millis(r.hold)); err != nil {
			return 0, err
		}
	}
	var owner string
	var done bool
	err := on.QueryRowContext(ctx, s.look.text, s.look.with(r.name)...).Scan(&owner, &done)
	switch {
	case errors.Is(err, sql.ErrNoRows): // released a moment ago
		return idempotency.Busy, nil
	case err != nil:
		return 0, fmt.Errorf("sqlstore: %w", err)
	case owner == r.owner:
		return idempotency.Claimed, nil
	case done:
		return idempotency.Done, nil
	}
	return idempotency.Busy, nil
}

func (s *Store) run(ctx context.Context, on session, what statement, parameters ...any) (rows int64, err error) {
	result, err := on.ExecContext(ctx, what.text, what.with(parameters...)...)
	if err != nil {
		return 0, fmt.Errorf("sqlstore: %w", err)
	}
	return result.RowsAffected()
}

func millis(d time.Duration) int64 { return max(d.Milliseconds(), 1) }
