// Package backlog moves waiting messages from memory to disk. A snapshot writes the message
// contents that are not yet in any file to new data files, and hard-links the data files of the
// previous snapshot. The state then reads the contents from the memory-mapped files and frees its
// own copy. At startup, a node maps the files and reads only the message records.
//
// The package connects fsm, which tracks where each content is but does no I/O, with datafile,
// which handles the files but not their meaning. It is used by package broker and by the commands
// that work on a stopped node.
//
// Start reading at Files, which holds the files that one state has mapped. save.go decides which
// files the next snapshot keeps, policy.go decides when to take a snapshot, and repair.go and
// salvage.go handle corrupt files. blank.go keeps removed messages out of backups.
//
// The package starts no goroutines. Its only lock, in Files, is a leaf.
package backlog
