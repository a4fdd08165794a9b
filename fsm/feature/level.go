// Package feature lists the feature levels of the log.
//
// The feature level is a replicated number that determines what log entries may contain and how
// they are applied. It starts at 1. An item in the log raises it once every server has reported
// that it supports the new level. Every version keeps the behavior of all earlier levels unchanged.
//
//	level  since  adds
//	1      0.1.0  the first release
//	2      0.2.0  producer sequences; deduplication; failure reasons from consumers;
//	              transactions that can be refused without closing their channel
//	3      0.3.0  transactions that are validated against their own earlier commands;
//	              lost connections count as failed deliveries; tracing
//	4      0.4.0  bulk work that is bounded in bytes; replay to the queue where a message
//	              failed; no length limit on the built-in queues; signing out on every node;
//	              a separate budget for refused requests in the audit log; retry defaults
//	              for virtual hosts; keys and limits; schedules; leases; streams
//	5      0.5.0  quotas for virtual hosts; alarms in the log, for which the broker's own work
//	              waits; order per key through moves; snapshot records with tagged fields;
//	              sessions with the scopes and the expiry of a token
//	6      0.6.0  identifiers that no other cluster issues; job records that keep their period;
//	              sites that can be renamed
//	7      0.7.0  the gates in gate.go
//
// The table of kinds in fsm/command gives the level of each command. Other behavior is gated where
// the state machine checks its level. docs/contributing.md explains how to add a level.
package feature

import "fmt"

const (
	// LevelExactlyOnce is the feature level of version 0.2.0. From this level on, the headers of a
	// producer sequence take effect, and exchanges and queues can deduplicate. Below it, they are
	// ordinary headers.
	LevelExactlyOnce = 2

	// Level3 is the feature level of version 0.3.0.
	Level3 = 3

	// Level4 is the feature level of version 0.4.0.
	Level4 = 4

	// Level5 is the feature level of version 0.5.0.
	Level5 = 5

	// Level6 is the feature level of version 0.6.0.
	Level6 = 6

	// Level7 is the feature level of version 0.7.0. Code checks one of its gates instead.
	Level7 = 7

	// LevelMax is the highest feature level that this program can apply. Builds with the tag
	// nextlevel support one more level, with a command and an object of its own, so that upgrades
	// can be tested before a release needs them. See next_on.go in this package, in fsm/command and
	// in fsm.
	LevelMax = Level7 + levelsAhead
)

// versionOf returns the first release that supports a level, or "" if the level is above LevelMax.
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
	case level == Level5:
		return "0.5.0"
	case level == Level6:
		return "0.6.0"
	case level == Level7:
		return "0.7.0"
	case level <= LevelMax:
		return "nextlevel"
	}
	return ""
}

// NotYet returns the message for an operation that needs a higher feature level than the cluster
// has. It names both conditions for a higher level, so it depends only on its arguments. It
// is brief, because an AMQP reply text has at most 255 bytes.
func NotYet(subject string, needed, level uint32) string {
	return fmt.Sprintf("%s is refused until all nodes of the cluster run version %s or newer "+
		"and feature_level_max allows feature level %d (now %d)", subject, versionOf(needed), needed, level)
}

// LevelError means that stored data or a log entry needs a feature level that this program does not
// support. The data is not corrupt, and a newer version can continue from it.
type LevelError struct {
	Level uint32 // the required level
}

func (e *LevelError) Error() string {
	return fmt.Sprintf("the cluster is at feature level %d, and this program knows levels up to %d: run the newer version again "+
		"(the feature level cannot be lowered; see docs/operations/upgrades.md)", e.Level, LevelMax)
}

// NeedsLevel returns the required level.
func (e *LevelError) NeedsLevel() uint32 { return e.Level }
