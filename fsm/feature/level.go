// Package feature lists the feature levels of the log. A level is a replicated number that says what entries may hold and how they are applied. It begins at 1, and goes up by an item in the log once
// every server of the cluster has said that its program knows the level. A program carries what every level before its newest did, unchanged.
//
//	level  first version  brings
//	1      0.1.0          the first release
//	2      0.2.0          producer sequences, deduplication, reasons of consumers, transactions that are refused without ending their channel
//	3      0.3.0          transactions that are decided on what their own commands leave; losses of clients are failed deliveries; tracing
//	4      0.4.0          bulk work that is bounded in bytes; replay to the queue where a message failed; no length limit on the broker's own queues
//
// What a level brings says so itself: kinds of commands in the table of fsm/command, everything else where the state machine asks for its level. docs/contributing.md has the recipe.
package feature

import "fmt"

const (
	// LevelExactlyOnce is the feature level from which on the headers of a producer's sequence are heeded, before they are headers like any other; and exchanges and queues may deduplicate.
	LevelExactlyOnce = 2

	// Level3 is the feature level of version 0.3.0.
	Level3 = 3

	// Level4 is the feature level of version 0.4.0.
	Level4 = 4

	// LevelMax is the newest feature level that this program can apply. Programs built with the tag nextlevel know one more, with a command and an object of its own, so that the way from one level to the
	// next is tested before a release takes it (next_on.go here, in fsm/command and in fsm).
	LevelMax = Level4 + levelsAhead
)

// versionOf is the first version of the program that knows a level, for people: "" where this program does not know it itself.
func versionOf(level uint32) string {
	switch {
	case level <= 1:
		return "0.1.0"
	case level == LevelExactlyOnce:
		return "0.2.0"
	case level == Level3:
		return "0.3.0"
	case level == Level4:
		return "0.4.0"
	case level <= LevelMax:
		return "nextlevel"
	}
	return ""
}

// NotYet tells people why something that needs a level is refused at the cluster's.
func NotYet(what string, needed, level uint32) string {
	return fmt.Sprintf("%s is refused until all nodes of the cluster run version %s or newer (feature level %d; the cluster is at %d)", what, versionOf(needed), needed, level)
}

// LevelError says that what was read or is to be applied is of a feature level that this program does not know. Nothing is damaged: a newer program goes on.
type LevelError struct {
	Level uint32 // that is needed
}

func (e *LevelError) Error() string {
	return fmt.Sprintf("the cluster is at feature level %d, and this program knows levels up to %d: run the newer version again "+
		"(a cluster's level never goes down; see docs/operations/upgrades.md)", e.Level, LevelMax)
}

// NeedsLevel is the level.
func (e *LevelError) NeedsLevel() uint32 { return e.Level }
