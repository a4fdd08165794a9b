package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"sync"
	"time"

	"github.com/triagemq/triagemq/testing/bench"
)

// readerJob describes readers that replay a stream again and again. They run in a process of their
// own with the lowest priority. In the publisher's process, they would delay its goroutines, and
// that delay would count against the broker.
type readerJob struct {
	Kind              string
	URLs              []string
	Readers, Messages int
}

// readersCommand is the hidden subcommand that runs a readerJob.
const readersCommand = "stream-readers"

// start starts the readers. stop ends them, and returns how many messages they read per second.
func (j readerJob) start(ctx context.Context) (stop func() (float64, error), err error) {
	job, err := json.Marshal(j)
	if err != nil {
		return nil, err
	}
	return startLoad(ctx, "19", readersCommand, string(job))
}

// startLoad runs a hidden subcommand with a nice value. stop ends it, and returns the rate that it
// prints.
func startLoad(ctx context.Context, nice, command, argument string) (stop func() (float64, error), err error) {
	self, err1 := os.Executable()
	cmd := exec.CommandContext(ctx, "nice", "-n", nice, self, command, argument)
	cmd.Stderr = os.Stderr
	in, err2 := cmd.StdinPipe()
	out, err3 := cmd.StdoutPipe()
	if err := errors.Join(err1, err2, err3); err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	lines := bufio.NewReader(out)
	_, _ = lines.ReadString('\n') // Wait for the process to run. If it has failed, stop says so.
	return func() (perSecond float64, err error) {
		in.Close()
		_, err = fmt.Fscan(lines, &perSecond)
		return perSecond, errors.Join(cmd.Wait(), err)
	}, nil
}

// runReaders runs a readerJob until standard input is closed, and prints its rate.
func runReaders(ctx context.Context, job string) error {
	var j readerJob
	if err := json.Unmarshal([]byte(job), &j); err != nil {
		return err
	}
	fastest := replayers(j.Kind)[1]
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var m bench.Meter
	var all sync.WaitGroup
	errs := make([]error, j.Readers)
	for k := range j.Readers {
		all.Go(func() {
			for ctx.Err() == nil && errs[k] == nil {
				if err := fastest.Replay(ctx, j.URLs[k%len(j.URLs)], replayedStream, j.Messages, &m); ctx.Err() == nil {
					errs[k] = err
				}
			}
		})
	}
	fmt.Println("started")
	began := time.Now()
	_, err := io.Copy(io.Discard, os.Stdin)
	_, read := m.Counts()
	fmt.Println(float64(read) / time.Since(began).Seconds())
	cancel()
	all.Wait()
	return errors.Join(err, errors.Join(errs...))
}
