package sqlstore

import (
	"regexp"
	"strconv"
	"strings"
)

// dialect is what databases say differently. Statements are written for PostgreSQL, with {table} for the table, {now} for the time and {unless} for "unless there is such a row".
type dialect struct {
	create   string // statement
	now      string // milliseconds since 1970 by the clock of the server, which all clients share
	unless   string
	numbered bool // parameters are called $1, $2 …, and not ? in their order

	look        string // reads a row's owner and state without starting the transaction's snapshot
	lockExpired string // locks the rows in {names} that have expired, skipping those that are locked
	deleteNamed string // deletes the rows in {names}

	names func(count int) string // what {names} stands for, with count parameters
}

var postgresql = dialect{
	create:   `CREATE TABLE IF NOT EXISTS {table} (name varchar(512) COLLATE "C" PRIMARY KEY, owner varchar(32) NOT NULL, done boolean NOT NULL, until bigint NOT NULL)`,
	now:      `(extract(epoch FROM clock_timestamp()) * 1000)::bigint`,
	unless:   `ON CONFLICT (name) DO NOTHING`,
	numbered: true,

	look:        `SELECT owner, done FROM {table} WHERE name = $1`,
	lockExpired: `SELECT name FROM {table} WHERE name IN ({names}) AND until <= {now} FOR UPDATE SKIP LOCKED`,
	deleteNamed: `DELETE FROM {table} WHERE name IN ({names})`,
	names: func(count int) string {
		list := make([]string, count)
		for i := range list {
			list[i] = "$" + strconv.Itoa(i+1)
		}
		return strings.Join(list, ",")
	},
}

// MySQL's NOW would repeat an hour in autumn. Its INSERT IGNORE would ignore more than a row that is there.
var mysql = dialect{
	create: `CREATE TABLE IF NOT EXISTS {table} (name varchar(512) PRIMARY KEY, owner varchar(32) NOT NULL, done boolean NOT NULL, until bigint NOT NULL)
		ENGINE=InnoDB CHARACTER SET ascii COLLATE ascii_bin`,
	now:    `(TIMESTAMPDIFF(MICROSECOND, '1970-01-01', UTC_TIMESTAMP(6)) DIV 1000)`,
	unless: `ON DUPLICATE KEY UPDATE name = name`,

	// At REPEATABLE READ, InnoDB takes a transaction's snapshot at its first plain SELECT. That must
	// be the handler's own, or the handler misses what was committed while it waited for a lock.
	look: `SELECT owner, done FROM {table} WHERE name = $1 FOR UPDATE`,

	// Only servers that support SKIP LOCKED execute one of the two version comments.
	lockExpired: `SELECT name FROM ` + mysqlNamedRows + ` WHERE until <= {now} FOR UPDATE /*!80001 SKIP LOCKED */ /*M!100600 SKIP LOCKED */`,
	deleteNamed: `DELETE {table} FROM ` + mysqlNamedRows,
	names:       func(count int) string { return `SELECT ? AS wanted` + strings.Repeat(` UNION ALL SELECT ?`, count-1) },
}

// mysqlNamedRows looks up each name by its primary key. With "name IN (…)" the optimizer may scan
// the index instead, even with FORCE INDEX, and InnoDB locks every row that a statement scans.
const mysqlNamedRows = `({names}) AS batch STRAIGHT_JOIN {table} FORCE INDEX (PRIMARY) ON name = CONVERT(wanted USING ascii)`

// statement is one that can be executed, with the order of its parameters.
type statement struct {
	text  string
	order []int // indexes of parameters; nil: as they are
}

var parameter = regexp.MustCompile(`\$[1-9]`)

func (d dialect) statement(table, text string) statement {
	text = strings.NewReplacer("{table}", table, "{now}", d.now, "{unless}", d.unless).Replace(text)
	if d.numbered {
		return statement{text: text}
	}
	s := statement{order: []int{}}
	s.text = parameter.ReplaceAllStringFunc(text, func(p string) string {
		n, _ := strconv.Atoi(p[1:])
		s.order = append(s.order, n-1)
		return "?"
	})
	return s
}

// with puts parameters in order.
func (s statement) with(parameters ...any) []any {
	if s.order == nil {
		return parameters
	}
	ordered := make([]any, len(s.order))
	for i, n := range s.order {
		ordered[i] = parameters[n]
	}
	return ordered
}
