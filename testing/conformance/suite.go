package conformance

import (
	"context"
	"time"
)

// Suite is a third-party client together with the tests that exercise it.
type Suite struct {
	Name   string   // selected by SUITE=Name; its deviations are in deviations/Name.txt
	About  string   // the description in the table
	Debian []string // packages to install with apt-get
	// Unpacked lists packages to extract into Cache.Unpacked, because installing them would start a
	// service.
	Unpacked []string
	Timeout  time.Duration // limits Run
	NodeArgs []string      // additional flags for every node

	// Reconnects means that the suite's clients reconnect by themselves, so Chaos may kill a leader
	// that has clients.
	Reconnects bool
	// Short means that the suite takes only seconds, so Chaos kills the leader more often. It
	// applies only with Reconnects.
	Short bool
	// Kills means that the suite chooses when to kill nodes, so Chaos only asks it to do so.
	Kills bool
	// SkipChaos is the reason why the suite cannot run while leaders fail. It is usually empty.
	SkipChaos string
	// Alone means that the suite is not also run against RabbitMQ. Such a suite starts its own
	// RabbitMQ, kills cluster nodes, or checks guarantees that only TriageMQ gives.
	Alone bool

	// Available returns an error if something is missing that the user must provide. The suite is
	// then skipped, unless SUITE names it. It may be nil.
	Available func() error
	// Install downloads other dependencies into the cache. It may be nil.
	Install func(context.Context, *Cache) error
	Version func(context.Context, *Cache) (string, error) // the client's version
	Run     func(context.Context, *World) ([]Outcome, error)
}

// Status is the result of one test of a suite.
type Status int

// The possible results of a test.
const (
	Passed Status = iota
	Failed
	Skipped // by the suite itself or by its configuration
)

// Outcome is the name, status and output of one test of a suite.
type Outcome struct {
	Name   string
	Status Status
	Text   string // its output, or the reason why it was skipped
}
