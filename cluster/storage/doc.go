// Package storage is what raft keeps in a data folder: its log, its term and vote, and the snapshots. It opens them behind their guards, tells damage from what may pass, and
// decides how much of the log is kept.
//
//   - Open (stores.go) opens all of them or none, and refuses a folder that has lost what its node confirmed or voted (damage.go).
//   - Snapshots (snapshots.go, sink.go, source.go) are raft's own files with what raft's store of them lacks. What is in one begins with the head that format.go has.
//   - Usage (usage.go, installs.go) says when a snapshot is due, and what stays of the log behind it.
//
// Package cluster opens the stores of a running node; others may open those of a stopped one, under its lock. What the entries and states mean is no matter here.
// There are no goroutines but the guards', which Close joins. Locks are leaves.
package storage
