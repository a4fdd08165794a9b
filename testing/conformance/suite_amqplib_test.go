//go:build conformance

package conformance

import (
	"context"
	"path/filepath"
	"time"
)

// suiteAMQPLib runs our tests of all features of amqplib (Node.js). The tests that inject faults
// come last.
func suiteAMQPLib() Suite {
	return Suite{
		Name: "amqplib", About: "Our tests of all features of this Node.js client",
		Timeout: 5 * time.Minute,
		Install: npmInstall("amqplib"),
		Version: npmVersion("amqplib", "amqplib"),
		Run: func(ctx context.Context, w *World) ([]Outcome, error) {
			return w.TAP(ctx, filepath.Join(w.Cache.Dir, "amqplib"), "node", "suite.js")
		},
	}
}

// suiteAMQPLibOwn runs amqplib's own tests, which its package includes only up to release 0.10.
func suiteAMQPLibOwn() Suite {
	return Suite{
		Name: "amqplib-own", About: "The client's own tests, from the last release that includes them",
		Timeout: 5 * time.Minute,
		Install: npmInstall("amqplib"),
		Version: npmVersion("amqplib", "amqplib-with-tests"),
		Run:     runAMQPLibOwn,
	}
}

func runAMQPLibOwn(ctx context.Context, w *World) ([]Outcome, error) {
	tests := filepath.Join("node_modules", "amqplib-with-tests", "test")
	return w.TAP(ctx, filepath.Join(w.Cache.Dir, "amqplib"), "node_modules/.bin/mocha", "--timeout", "20000", "--check-leaks", "-u", "tdd", "--exit", "--reporter", "tap", tests)
}
