package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"syscall"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
	"golang.org/x/sys/unix"

	"github.com/triagemq/triagemq/testing/bench"
	"github.com/triagemq/triagemq/testing/harness"
)

// largeResults are the figures of a large stream. Each list has one value per node, except seeks.
type largeResults struct {
	fillPerSecond, diskMB     float64
	empty, filled, restarted  memoryUse
	peakMB                    float64
	afterKill, afterTerminate []float64 // seconds
	seeks                     []float64 // milliseconds
}

// memoryUse is the memory of the largest node, in MB.
type memoryUse struct{ unreclaimable, rss float64 }

const (
	largeStream = "large"
	// fillChunk is the number of messages per call of bench.Fill, whose meter keeps every latency.
	fillChunk    = 1_000_000
	seeksPerNode = 5
)

// measureLarge fills a stream, and measures the nodes' memory, their restarts and seeks by time.
func (p streamPlan) measureLarge(ctx context.Context, c triageMQNodes) (*largeResults, error) {
	urls, err := declareOn(ctx, c, c.declareStream, largeStream)
	if err != nil {
		return nil, err
	}
	r := &largeResults{}
	if r.empty, err = c.memoryAtRest(ctx); err != nil {
		return nil, err
	}
	began := time.Now()
	peak, err := bench.Peak(c.resident, func() error { return p.fillLarge(ctx, urls) })
	if err != nil {
		return nil, fmt.Errorf("filling: %w", err)
	}
	filling := time.Since(began)
	r.peakMB, r.fillPerSecond = float64(peak)/1e6, float64(p.large)/filling.Seconds()
	if r.filled, err = c.memoryAtRest(ctx); err != nil {
		return nil, err
	}
	stored, err := diskBytes(c.Nodes[0].DataDir)
	if err != nil {
		return nil, err
	}
	r.diskMB = float64(stored) / 1e6

	// The kills come first, while each node still has to replay the log of the last publishes.
	if r.afterKill, err = c.timeRestarts(ctx, func(n *harness.Node, _ context.Context) error { n.Kill(); return nil }); err != nil {
		return nil, err
	}
	if r.afterTerminate, err = c.timeRestarts(ctx, (*harness.Node).Terminate); err != nil {
		return nil, err
	}
	for k := range seeksPerNode * len(c.Nodes) {
		took, err := timeSeek(ctx, c.Nodes[k%len(c.Nodes)], began.Add(rand.N(filling)))
		if err != nil {
			return nil, fmt.Errorf("seeking: %w", err)
		}
		r.seeks = append(r.seeks, milliseconds(took))
	}
	r.restarted, err = c.memoryAtRest(ctx)
	return r, err
}

func (p streamPlan) fillLarge(ctx context.Context, urls []string) error {
	crowd := p.publishers(bench.Lean{}, urls, largeStream)
	crowd.Load.Window = 4096
	for done := 0; done < p.large; done += fillChunk {
		progress("large stream: %s of %s messages", thousands(done), thousands(p.large))
		if err := bench.Fill(ctx, &bench.Meter{}, crowd, min(fillChunk, p.large-done)); err != nil {
			return err
		}
	}
	return nil
}

// memoryAtRest waits for bench.Rest, and then returns the memory of the largest node.
func (c triageMQNodes) memoryAtRest(ctx context.Context) (use memoryUse, err error) {
	if err := bench.Pass(ctx, bench.Rest); err != nil {
		return use, err
	}
	for _, n := range c.Nodes {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", n.PID()))
		if err != nil {
			return use, err
		}
		var size, pages int
		if _, err := fmt.Sscan(string(text), &size, &pages); err != nil {
			return use, err
		}
		use.rss = max(use.rss, float64(pages*os.Getpagesize())/1e6)
	}
	most, err := c.resident()
	use.unreclaimable = float64(most) / 1e6
	return use, err
}

// timeRestarts stops and starts each node in turn. It returns the seconds from each start until the
// node is ready and has delivered the last message of the stream.
func (c triageMQNodes) timeRestarts(ctx context.Context, stop func(*harness.Node, context.Context) error) (seconds []float64, err error) {
	ctx, cancel := context.WithTimeout(ctx, restartBound)
	defer cancel()
	for _, n := range c.Nodes {
		if err := stop(n, ctx); err != nil {
			return nil, err
		}
		if _, err := c.AwaitLeader(ctx, n); err != nil {
			return nil, err
		}
		began := time.Now()
		if err := n.Start(); err != nil {
			return nil, err
		}
		err := harness.Poll(ctx, func() error {
			if err := n.Ready(ctx); err != nil {
				return err
			}
			_, _, err := firstDelivery(ctx, n, "last")
			return err
		})
		if err != nil {
			return nil, fmt.Errorf("restarting %s: %w", n.Name, err)
		}
		seconds = append(seconds, time.Since(began).Seconds())
	}
	return seconds, c.AwaitReady(ctx)
}

// seekTolerance is how far from the requested time the first message may have been published. It
// covers the rounding to seconds and the time until a publish is appended.
const seekTolerance = 5 * time.Second

// timeSeek returns how long a node with a cold page cache takes to deliver the first message after
// a time.
func timeSeek(ctx context.Context, n *harness.Node, at time.Time) (time.Duration, error) {
	if err := evictFiles(n.DataDir); err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	body, took, err := firstDelivery(ctx, n, at)
	if err != nil {
		return 0, err
	}
	published := time.Now().Add(time.Duration(binary.BigEndian.Uint64(body)) - bench.Now())
	if off := published.Sub(at); off.Abs() > seekTolerance {
		return 0, fmt.Errorf("the first message was published %v from the requested time", off)
	}
	return took, nil
}

// firstDelivery consumes the large stream from a position. It returns the first message's body and
// the time from basic.consume to its delivery.
func firstDelivery(ctx context.Context, n *harness.Node, from any) (body []byte, took time.Duration, err error) {
	err = harness.OnChannel(n, func(ch *amqp.Channel) error {
		if err := ch.Qos(100, 0, false); err != nil {
			return err
		}
		began := time.Now()
		deliveries, err := ch.ConsumeWithContext(ctx, largeStream, "", false, false, false, false, amqp.Table{"x-stream-offset": from})
		if err != nil {
			return err
		}
		d, ok := <-deliveries
		if body, took = d.Body, time.Since(began); !ok {
			return errors.New("the consumer ended without a delivery")
		}
		return nil
	})
	return body, took, err
}

// evictFiles removes the contents of all files below dir from the page cache.
func evictFiles(dir string) error {
	syscall.Sync() // Only clean pages can be evicted.
	return filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		var f *os.File
		if err == nil && entry.Type().IsRegular() {
			f, err = os.Open(path)
		}
		if f != nil {
			err = errors.Join(unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED), f.Close())
		}
		if errors.Is(err, fs.ErrNotExist) { // The running node has deleted the file.
			return nil
		}
		return err
	})
}
