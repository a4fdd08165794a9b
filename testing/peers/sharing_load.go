package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/triagemq/triagemq/testing/bench"
	"github.com/triagemq/triagemq/testing/harness"
)

// These hidden subcommands call runLoad. It has a process of its own for the same reason as a
// readerJob, but the normal priority, so that the load is full.
const (
	topicLoadCommand = "topic-load"
	queueLoadCommand = "queue-load"
)

// runLoad publishes to busyName until standard input is closed, and prints its rate. addresses is a
// comma-separated list.
func runLoad(ctx context.Context, command, addresses string) error {
	crowd := fullLoad(bench.Kafka{}, strings.Split(addresses, ","), busyName)
	if command == queueLoadCommand {
		crowd.Client, crowd.Consumers, crowd.Prefetch = bench.Lean{}, crowd.Publishers, crowd.Load.Window
	}
	var m bench.Meter
	run, stop := bench.Start(ctx, &m, crowd)
	defer stop()
	err := harness.Poll(run, func() error {
		if confirmed, _ := m.Counts(); confirmed == 0 {
			return errors.New("no message was confirmed")
		}
		return nil
	})
	if err != nil {
		return errors.Join(err, context.Cause(run))
	}
	m.Reset()
	fmt.Println("started")
	began := time.Now()
	_, err = io.Copy(io.Discard, os.Stdin)
	confirmed, _ := m.Counts()
	fmt.Println(float64(confirmed) / time.Since(began).Seconds())
	return errors.Join(err, context.Cause(run))
}
