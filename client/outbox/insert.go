package outbox

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/triagemq/triagemq/client"
)

// Tx runs a statement in the application's transaction. *sql.Tx implements it, and [Pgx] adapts the
// transactions of pgx.
type Tx interface {
	ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error)
}

// Pgx adapts a pgx.Tx, or anything else that has its method Exec.
func Pgx[Result any](tx interface {
	Exec(ctx context.Context, query string, args ...any) (Result, error)
}) Tx {
	return execFunc(func(ctx context.Context, query string, args ...any) error {
		_, err := tx.Exec(ctx, query, args...)
		return err
	})
}

type execFunc func(ctx context.Context, query string, args ...any) error

func (f execFunc) ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error) {
	return nil, f(ctx, query, args...)
}

// Enqueue inserts a job in a transaction, and returns its ID. The job is published if and only if
// the transaction commits. A delay and an expiry count from the insert.
func Enqueue[A any](ctx context.Context, t Table, tx Tx, job client.Job[A], args A, options client.JobOptions) (id string, err error) {
	m, err := job.Message(args, options)
	if err != nil {
		return "", err
	}
	if err := t.Insert(ctx, tx, m); err != nil {
		return "", err
	}
	return m.ID, nil
}

// These limits keep a statement well below those of the databases.
const (
	insertRowsMax  = 500
	insertBytesMax = 1 << 20
)

// Insert inserts messages from [client.Job.Message] in a transaction. It inserts none if one is
// invalid. If the database returns an error, roll the transaction back.
func (t Table) Insert(ctx context.Context, tx Tx, jobs ...client.Message) error {
	if err := t.Validate(); err != nil {
		return err
	}
	rows := make([][]any, len(jobs))
	for i := range jobs {
		var err error
		if rows[i], err = columnsOf(&jobs[i]); err != nil {
			return fmt.Errorf("outbox: job %q: %w", jobs[i].Type, err)
		}
	}
	for next := 0; next < len(rows); {
		s := statement{Table: t}
		var values []string
		for sizeBytes := 0; next < len(rows) && len(values) < insertRowsMax; next++ {
			sizeBytes += len(jobs[next].Body)
			if sizeBytes > insertBytesMax && len(values) > 0 {
				break
			}
			marks := make([]string, len(rows[next]))
			for i, value := range rows[next] {
				marks[i] = s.param(value)
			}
			values = append(values, "("+strings.Join(marks, ", ")+")")
		}
		const columns = " (queue, type, body, message_id, priority, expiry_ms, headers) VALUES "
		if _, err := tx.ExecContext(ctx, "INSERT INTO "+t.quoted()+columns+strings.Join(values, ", "), s.args...); err != nil {
			return fmt.Errorf("outbox: %w", err)
		}
	}
	return nil
}

func columnsOf(m *client.Message) ([]any, error) {
	hasOtherProperty := m.CorrelationID+m.ReplyTo+m.ContentEncoding+m.AppID != "" || !m.Time.IsZero()
	hasOtherRoute := m.Exchange != "" || m.Optional || m.Delay != 0 || !m.At.IsZero()
	if hasOtherProperty || hasOtherRoute || m.Value != nil || m.Sequence != 0 {
		return nil, errors.New("the message has a field that Job.Message does not set, and for which the table has no column")
	}
	if err := checkEnvelope(m.Key, m.Type, m.Body); err != nil {
		return nil, err
	}
	headers, err := m.AllHeaders()
	if err != nil {
		return nil, err
	}
	var id, expiryMillis, encoded any // NULL unless they are set
	if m.ID != "" {
		id = m.ID
	}
	if m.Expiry > 0 {
		expiryMillis = max(m.Expiry.Milliseconds(), 1)
	}
	if len(headers) > 0 {
		if encoded, err = encodeHeaders(headers); err != nil {
			return nil, err
		}
	}
	return []any{m.Key, m.Type, string(m.Body), id, int64(m.Priority), expiryMillis, encoded}, nil
}

func encodeHeaders(headers client.Headers) (string, error) {
	for name, value := range headers {
		text, isText := value.(string)
		if err := checkHeader(name, value); err != nil {
			return "", err
		}
		if !utf8.ValidString(name) || isText && !utf8.ValidString(text) {
			return "", fmt.Errorf("the header %q is not valid UTF-8", name)
		}
	}
	encoded, err := json.Marshal(headers)
	return string(encoded), err
}
