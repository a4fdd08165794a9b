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

// restartBound is for the nodes to end, and again for them to deliver.
const restartBound = 5 * time.Minute

// backlogOf is the workload in which so many messages wait.
func backlogOf(messages int) workload {
	return workload{name: fmt.Sprintf("%s messages of 1 KiB wait", thousands(messages)), queues: 1, each: 4, window: 256, body: 1024, backlog: messages}
}

// runBacklog fills the crowd's queue, stops and starts all nodes, which keep their files in dir, and drains it.
func runBacklog(ctx context.Context, c cluster, dir string, crowd bench.Crowd, messages int) (f figures, err error) {
	var m bench.Meter
	began := bench.Now()
	peak, err := peakResident(c, func() error { return bench.Fill(ctx, &m, crowd, messages) })
	if err != nil {
		return f, fmt.Errorf("filling: %w", err)
	}
	f.confirmed, f.confirm99 = float64(messages)/(bench.Now()-began).Seconds(), milliseconds(m.Figures().Confirm.P99)
	if err := bench.Pass(ctx, bench.Rest); err != nil {
		return f, err
	}
	resting, err1 := c.resident()
	disk, err2 := diskBytes(dir)
	if err := errors.Join(err1, err2); err != nil {
		return f, err
	}
	f.memoryPeak, f.memory, f.disk = float64(max(peak, resting))/1e6, float64(resting)/1e6, float64(disk)/1e6/float64(len(crowd.URLs))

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
	f.restart, f.acked = (first - began).Seconds(), float64(messages)/(ended-first).Seconds()
	return f, nil
}

// startAndDrain has one consumer try until it gets a message, as a worker would: no broker is asked whether it is ready.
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

// peakResident is the most that a node has while work runs.
func peakResident(c cluster, work func() error) (peak int64, err error) {
	done := make(chan error, 1)
	go func() { done <- work() }()
	for {
		now, err := c.resident()
		if err != nil {
			return 0, errors.Join(err, <-done)
		}
		peak = max(peak, now)
		select {
		case err := <-done:
			return peak, err
		case <-time.After(200 * time.Millisecond):
		}
	}
}

// diskBytes is what the files below dir take, each once however many names it has.
func diskBytes(dir string) (sum int64, err error) {
	seen := map[uint64]bool{}
	err = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		var stat syscall.Stat_t
		if err == nil {
			err = syscall.Lstat(path, &stat)
		}
		if errors.Is(err, fs.ErrNotExist) { // the nodes go on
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
