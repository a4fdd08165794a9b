// Package importer moves definitions and messages from another broker, the source, into a TriageMQ
// cluster, the target. It implements the command import-from.
//
// A message is acknowledged at the source only after the target has committed it, so an import can
// be killed at any point without losing messages. To avoid duplicates as well, it keeps a record
// of the messages that it has copied (record.go) in a journal queue of the target (journal.go), and
// updates the record in the transaction that publishes them. The steps for one queue are described
// in transfer.go, those for a stream in stream.go, and the rejected alternatives in
// docs/design/interfaces.md.
//
// An import runs on the calling goroutine, and moves one queue at a time. An exclusive queue on
// each broker keeps a second import out of the same virtual host. Start reading at [Run].
package importer
