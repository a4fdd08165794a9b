// Package backlog lets waiting messages cost disk instead of memory. A snapshot writes the contents that no file has yet to data files, and links the files of the
// snapshot before it; the state then reads them there, mapped, and frees its own copy. A start maps the files and reads the records alone.
//
// It joins fsm, which knows what lies where and does no I/O, and datafile, which knows files and not what is in them. Files (files.go) are what one state has mapped,
// save.go decides which of them the next snapshot keeps, policy.go when there is one, and repair.go replaces what a disk has damaged.
//
// Package broker calls it, and the commands that work on a stopped node. It has no goroutines; the one lock, of Files, is a leaf.
package backlog
