package sqlstore_test

import (
	"context"
	"database/sql"
	"errors"
	"sync"
	"testing"
	"time"

	_ "github.com/go-sql-driver/mysql"
	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/client/idempotency"
	"github.com/triagemq/triagemq/client/idempotency/sqlstore"
	"github.com/triagemq/triagemq/client/idempotency/storetest"
	"github.com/triagemq/triagemq/testing/servers"
)

func TestPostgreSQL(t *testing.T) {
	db := open(t, "pgx", "user=postgres dbname=postgres host="+servers.PostgreSQL(t))
	run(t, db, sqlstore.PostgreSQL(db, sqlstore.Config{}))
	database{db, sqlstore.PostgreSQL}.runConcurrent(t)
}

func TestMariaDB(t *testing.T) {
	socket := servers.MariaDB(t)
	execute(t, open(t, "mysql", "root@unix("+socket+")/"), "CREATE DATABASE shop")
	for name, options := range map[string]string{"": "", "found rows": "?clientFoundRows=true"} { // drivers may count rows that an update left as they were
		t.Run(name, func(t *testing.T) {
			db := open(t, "mysql", "root@unix("+socket+")/shop"+options)
			run(t, db, sqlstore.MySQL(db, sqlstore.Config{}))
			database{db, sqlstore.MySQL}.runConcurrent(t)
		})
	}
}

func open(t *testing.T, driver, source string) *sql.DB {
	t.Helper()
	db, err := sql.Open(driver, source)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := db.Close(); err != nil {
			t.Error(err)
		}
	})
	return db
}

func execute(t *testing.T, db *sql.DB, statement string) {
	t.Helper()
	if _, err := db.ExecContext(t.Context(), statement); err != nil {
		t.Fatalf("%s: %v", statement, err)
	}
}

// run tries everything that does not depend on the database.
func run(t *testing.T, db *sql.DB, store *sqlstore.Store) {
	for range 2 { // it may be there
		if err := store.Create(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	storetest.Run(t, store)
	execute(t, db, "CREATE TABLE IF NOT EXISTS orders (id varchar(64) NOT NULL)")
	for name, test := range map[string]func(*testing.T, shop){
		"exactly once": exactlyOnce, "all or nothing": allOrNothing, "at the same time": atTheSameTime, "the connection is lost": connectionLost, "without a key": withoutKey,
	} {
		t.Run(name, func(t *testing.T) { test(t, shop{db, store, t.Name()}) })
	}
	t.Run("prune", func(t *testing.T) { prune(t, store) })
}

// shop takes orders.
type shop struct {
	db    *sql.DB
	store *sqlstore.Store
	order string // the test's own
}

func (s shop) message() *client.Delivery {
	return &client.Delivery{Queue: "orders", Message: client.Message{ID: s.order}}
}

func (s shop) insert(ctx context.Context, tx *sql.Tx, _ *client.Delivery) error {
	_, err := tx.ExecContext(ctx, "INSERT INTO orders (id) VALUES ('"+s.order+"')")
	return err
}

// check counts the rows that the handler's calls have left.
func (s shop) check(t *testing.T, want int) {
	t.Helper()
	var got int
	if err := s.db.QueryRowContext(t.Context(), "SELECT count(*) FROM orders WHERE id = '"+s.order+"'").Scan(&got); err != nil || got != want {
		t.Errorf("%d rows, %v; want %d", got, err, want)
	}
}

func exactlyOnce(t *testing.T, s shop) {
	handle := s.store.Handler(s.insert)
	for range 3 {
		if err := handle(t.Context(), s.message()); err != nil {
			t.Fatal(err)
		}
	}
	s.check(t, 1)
}

func allOrNothing(t *testing.T, s shop) {
	boom, attempts := errors.New("boom"), 0
	handle := s.store.Handler(func(ctx context.Context, tx *sql.Tx, d *client.Delivery) error {
		if err := s.insert(ctx, tx, d); err != nil {
			return err
		}
		switch attempts++; attempts {
		case 1:
			return boom
		case 2:
			panic(boom)
		}
		return nil
	})
	if err := handle(t.Context(), s.message()); !errors.Is(err, boom) {
		t.Errorf("%v, want what the handler says", err)
	}
	s.check(t, 0)
	func() {
		defer func() { _ = recover() }()
		_ = handle(t.Context(), s.message())
	}()
	s.check(t, 0)
	if err := handle(t.Context(), s.message()); err != nil {
		t.Error(err)
	}
	s.check(t, 1)
}

func atTheSameTime(t *testing.T, s shop) {
	begun := make(chan struct{}, 2)
	handle := s.store.Handler(func(ctx context.Context, tx *sql.Tx, d *client.Delivery) error {
		begun <- struct{}{}
		return s.insert(ctx, tx, d)
	})
	var workers sync.WaitGroup
	for range 8 {
		workers.Go(func() {
			for handle(t.Context(), s.message()) != nil { // a deadlock perhaps: it comes again
			}
		})
	}
	workers.Wait()
	s.check(t, 1)
}

func connectionLost(t *testing.T, s shop) {
	ctx, lose := context.WithCancelCause(t.Context())
	err := s.store.Handler(func(_ context.Context, tx *sql.Tx, d *client.Delivery) error {
		err := s.insert(t.Context(), tx, d)
		lose(client.ErrTakenAway)
		return err
	})(ctx, s.message())
	if err == nil {
		t.Error("committed, though somebody else has the message")
	}
	s.check(t, 0)
	if err := s.store.Handler(s.insert)(t.Context(), s.message()); err != nil {
		t.Error(err)
	}
	s.check(t, 1)
}

func withoutKey(t *testing.T, s shop) {
	handle := s.store.Handler(s.insert)
	for range 2 {
		if err := handle(t.Context(), &client.Delivery{Queue: "orders"}); err != nil {
			t.Fatal(err)
		}
	}
	s.check(t, 2)
}

func prune(t *testing.T, store *sqlstore.Store) {
	if _, err := store.Prune(t.Context()); err != nil {
		t.Fatal(err)
	}
	for key, keep := range map[string]time.Duration{"old": time.Millisecond, "young": time.Hour} {
		if err := store.Finish(t.Context(), key, keep); err != nil {
			t.Fatal(err)
		}
	}
	for deleted := int64(0); deleted == 0; { // until the millisecond has passed
		var err error
		if deleted, err = store.Prune(t.Context()); err != nil || deleted > 1 {
			t.Fatalf("%d rows deleted, %v; want the old one", deleted, err)
		}
	}
	if state, err := store.Claim(t.Context(), idempotency.Claim{Key: "young", Owner: "one", Hold: time.Hour}); state != idempotency.Done || err != nil {
		t.Errorf("what has to be kept is %v, %v", state, err)
	}
}
