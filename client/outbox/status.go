package outbox

import (
	"context"
	"database/sql"
	"time"
)

// Backlog describes the rows of one queue that have one state.
type Backlog struct {
	Queue string
	State State
	Rows  int64

	// OldestID is the lowest ID among the rows. Age is the time since the first insert.
	OldestID int64
	Age      time.Duration

	// Error is the reason why the row with OldestID waits, or empty.
	Error string
}

// Status describes all rows, sorted by queue and state. It reads the whole table, and needs no
// relay.
func (t Table) Status(ctx context.Context, db *sql.DB) ([]Backlog, error) {
	if err := t.Validate(); err != nil {
		return nil, err
	}
	type result struct {
		Backlog
		ageMillis int64
	}
	st := &store{t, db}
	groups := "SELECT queue, state, count(*) AS total, min(id) AS oldest, min(created_at) AS since FROM " + t.quoted() + " GROUP BY queue, state"
	text := "SELECT g.queue, g.state, g.total, g.oldest, " + t.millisSince("g.since") + ", coalesce(o.error, '')" +
		" FROM (" + groups + ") g JOIN " + t.quoted() + " o ON o.id = g.oldest ORDER BY g.queue, g.state"
	results, err := query(ctx, st, st.begin(), text, func(r *result) []any {
		return []any{&r.Queue, &r.State, &r.Rows, &r.OldestID, &r.ageMillis, &r.Error}
	})
	list := make([]Backlog, len(results))
	for i, r := range results {
		list[i] = r.Backlog
		list[i].Age = millis(max(r.ageMillis, 0))
	}
	return list, err
}

// OldestAge returns the time since the row with the lowest ID was inserted, or 0 if the table is
// empty. It is cheap enough for a metric.
func (t Table) OldestAge(ctx context.Context, db *sql.DB) (time.Duration, error) {
	if err := t.Validate(); err != nil {
		return 0, err
	}
	st := &store{t, db}
	text := "SELECT " + t.millisSince("created_at") + " FROM " + t.quoted() + " ORDER BY id LIMIT 1"
	ages, err := query(ctx, st, st.begin(), text, func(age *int64) []any { return []any{age} })
	if len(ages) == 0 {
		return 0, err
	}
	return millis(max(*ages[0], 0)), nil
}
