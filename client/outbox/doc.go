// Package outbox enqueues jobs inside a transaction of PostgreSQL, MySQL or MariaDB.
//
// The application inserts a job into a [Table] together with its own data. After the commit, a
// [Relay] publishes the job and deletes its row. The command "triagemq outbox relay" runs one. This
// package links no database driver. docs/jobs/outbox.md is its guide.
//
// # Why each job arrives once
//
// A relay first writes its producer ID and a sequence number into a row, then publishes the row
// with them, and then deletes it. Any relay that finds a numbered row may publish it again, because
// the broker stores each number once. Two rules keep that true:
//
//   - A relay never uses a number twice. It has a random ID and counts in memory, so a restore of
//     the database cannot set its counter back.
//   - A row keeps its number, and the broker can check a number only within a window below the
//     producer's highest one. A relay therefore takes a new ID before any row that it has numbered
//     could fall out of that window (see numbering.go).
//
// Every statement is a transaction of its own, and no relay holds a lock or a session's state.
// Relays that overlap or freeze therefore neither block each other nor cause duplicates, and a
// pooler can give each statement another connection.
//
// Run has no goroutines of its own. Start reading at Relay.sweep.
package outbox
