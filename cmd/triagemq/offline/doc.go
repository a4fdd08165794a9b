// Package offline implements the commands that work on files and data directories instead of a
// running node: restore, recover, discard-stream and inspect.
//
// Restore and recover create a new cluster in the data directory of a stopped node, using package
// refound. Inspect changes nothing, and can read a data directory that is in use. All three run the
// state machine in a replica (replica.go), without a broker around it. Discard-stream frees a full
// disk, using package discard. The package starts no goroutines. Start reading at recover.go.
package offline
