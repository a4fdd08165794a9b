package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"syscall"
	"time"

	"github.com/triagemq/triagemq/testing/bench"
)

// restartBound limits the time for the nodes to stop, and then the time until they deliver again.
const restartBound = 5 * time.Minute

// backlogOf returns the workload that builds a backlog of the given size.
func backlogOf(messages int) workload {
	return workload{id: "backlog", name: fmt.Sprintf("%s messages of 1 KiB in one queue", thousands(messages)),
		publishers: 4, window: 256, prefetch: 256, backlog: messages,
		measures: []measure{fillRate, confirm99, memoryPeak, memoryIdle, diskSpace, restartTime, drainRate}}
}

// runBacklog fills the queue, restarts all nodes and drains the queue. The nodes' files are in dir.
func runBacklog(ctx context.Context, c cluster, dir string, crowd bench.Crowd, messages int) (f figures, err error) {
	f = figures{}
	var m bench.Meter
	began := bench.Now()
	peak, err := bench.Peak(c.resident, func() error { return bench.Fill(ctx, &m, crowd, messages) })
	if err != nil {
		return f, fmt.Errorf("filling: %w", err)
	}
	f[fillRate.key], f[confirm99.key] = float64(messages)/(bench.Now()-began).Seconds(), milliseconds(m.Figures().Confirm.P99)
	if err := bench.Pass(ctx, bench.Rest); err != nil {
		return f, err
	}
	resting, err1 := c.resident()
	stored, err2 := diskBytes(dir)
	if err := errors.Join(err1, err2); err != nil {
		return f, err
	}
	f[memoryPeak.key], f[memoryIdle.key], f[diskSpace.key] = float64(max(peak, resting))/1e6, float64(resting)/1e6, float64(stored)/1e6/float64(len(crowd.URLs))

	stopping, cancel := context.WithTimeout(ctx, restartBound)
	defer cancel()
	if err := c.stop(stopping); err != nil {
		return f, fmt.Errorf("stopping: %w", err)
	}
	began = bench.Now()
	if err := startAndDrain(ctx, c, &m, crowd, messages); err != nil {
		return f, fmt.Errorf("after the restart: %w", err)
	}
	ended := bench.Now()
	first := m.Figures().FirstAt
	f[restartTime.key], f[drainRate.key] = (first - began).Seconds(), float64(messages)/(ended-first).Seconds()
	return f, nil
}

// startAndDrain starts the nodes and drains the queue with one consumer. Like a real worker, the
// consumer retries until it gets a message, and does not ask whether the broker is ready.
func startAndDrain(ctx context.Context, c cluster, m *bench.Meter, crowd bench.Crowd, messages int) error {
	starting, cancel := context.WithTimeout(ctx, restartBound)
	defer cancel()
	if err := c.start(starting); err != nil {
		return err
	}
	crowd.Consumers = 1
	for {
		err := bench.Drain(ctx, m, crowd, messages)
		if _, acked := m.Counts(); acked > 0 || bench.Pass(starting, 50*time.Millisecond) != nil {
			return err
		}
	}
}

// diskBytes returns the disk space of the files below dir. Hard links to one file count once.
func diskBytes(dir string) (sum int64, err error) {
	seen := map[uint64]bool{}
	err = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		var stat syscall.Stat_t
		if err == nil {
			err = syscall.Lstat(path, &stat)
		}
		if errors.Is(err, fs.ErrNotExist) { // A running node has deleted the file.
			return nil
		}
		if err == nil && !entry.IsDir() && !seen[stat.Ino] {
			seen[stat.Ino] = true
			sum += stat.Blocks * 512
		}
		return err
	})
	return sum, err
}
