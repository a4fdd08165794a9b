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

// producersCommand is the hidden subcommand that calls runProducers. It has a process of its own
// for the same reason as a readerJob, but the normal priority, so that the load is full.
const producersCommand = "kafka-producers"

// runProducers produces to busyTopic until standard input is closed, and prints its rate. addresses
// is a comma-separated list.
func runProducers(ctx context.Context, addresses string) error {
	var m bench.Meter
	run, stop := bench.Start(ctx, &m, fullLoad(bench.Kafka{}, strings.Split(addresses, ","), busyTopic))
	defer stop()
	err := harness.Poll(run, func() error {
		if produced, _ := m.Counts(); produced == 0 {
			return errors.New("no record was acknowledged")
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
	produced, _ := m.Counts()
	fmt.Println(float64(produced) / time.Since(began).Seconds())
	return errors.Join(err, context.Cause(run))
}
