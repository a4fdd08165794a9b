package handover

import (
	"context"
	"errors"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/broker/stall"
)

// Disk measures how long this node's recent log writes took, because the leader needs a responsive
// disk.
type Disk struct {
	probePath string // file for test writes; "" if the log is not on a disk
	spawn     func(func()) error
	probing   chan struct{} // held during a test write; capacity 1

	mu     sync.Mutex // guards the fields below
	recent []writeSample
	// writeStart is when the write in progress began, plus its sizeAllowance, so it can be in the
	// future. It is zero if no write is in progress.
	writeStart time.Time
}

type writeSample struct {
	endedAt time.Time
	took    time.Duration
}

const (
	writesKept   = 9
	sampleMaxAge = 10 * time.Second // older samples are ignored
)

// NewDisk returns a Disk that measures an idle disk by writing the file probePath, which is "" if
// the log is not on a disk. spawn starts a goroutine, like Node.Go.
func NewDisk(probePath string, spawn func(func()) error) *Disk {
	return &Disk{probePath: probePath, spawn: spawn, probing: make(chan struct{}, 1)}
}

// sizeAllowance returns how long the entries may take to write on a healthy but shared disk. It
// keeps a leader that stores a very large message from counting as slow.
func sizeAllowance(logs []*raft.Log) time.Duration {
	bytes := 0
	for _, l := range logs {
		bytes += len(l.Data)
	}
	return stall.SizeAllowance(bytes)
}

// timeWrite runs a write and records its duration minus the allowance. Raft makes only one write at
// a time.
func (d *Disk) timeWrite(allowance time.Duration, do func() error) error {
	began := time.Now().Add(allowance)
	d.mu.Lock()
	d.writeStart = began
	d.mu.Unlock()
	err := do()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.writeStart = time.Time{}
	if len(d.recent) == writesKept {
		d.recent = d.recent[:copy(d.recent, d.recent[1:])]
	}
	d.recent = append(d.recent, writeSample{time.Now(), max(0, time.Since(began))})
	return err
}

// medianWriteTime returns the median duration of the recent writes, and their number.
func (d *Disk) medianWriteTime(now time.Time) (took time.Duration, writes int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	var all []time.Duration
	for _, w := range d.recent {
		if now.Sub(w.endedAt) < sampleMaxAge {
			all = append(all, w.took)
		}
	}
	if len(all) == 0 {
		return 0, 0
	}
	slices.Sort(all)
	return all[len(all)/2], len(all)
}

// typicalWriteTime is like medianWriteTime, but returns the age of the write in progress if that is
// greater.
func (d *Disk) typicalWriteTime(now time.Time) (took time.Duration, writes int) {
	took, writes = d.medianWriteTime(now)
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.writeStart.IsZero() && now.Sub(d.writeStart) > took {
		return now.Sub(d.writeStart), writes + 1
	}
	return took, writes
}

// isHung reports whether the write in progress has taken at least threshold.
func (d *Disk) isHung(now time.Time, threshold time.Duration) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return !d.writeStart.IsZero() && now.Sub(d.writeStart) >= threshold
}

var errDiskUnresponsive = errors.New("the disk is not responding")

// WriteTime returns how long a write to the disk takes. If there has been no recent write, it makes
// a test write, because an idle disk can be hung for hours without anyone noticing.
func (d *Disk) WriteTime(ctx context.Context) (time.Duration, error) {
	if took, writes := d.typicalWriteTime(time.Now()); writes > 0 || d.probePath == "" {
		return took, nil
	}
	select {
	case d.probing <- struct{}{}: // so that hung test writes do not pile up
	case <-ctx.Done():
		return 0, errDiskUnresponsive
	}
	began, done := time.Now(), make(chan struct{})
	err := d.spawn(func() {
		defer close(done)
		defer func() { <-d.probing }()
		writeDurably(d.probePath)
	})
	if err != nil {
		<-d.probing
		return 0, err
	}
	select {
	case <-done:
		return time.Since(began), nil
	case <-ctx.Done():
		return 0, errDiskUnresponsive
	}
}

// writeDurably writes, syncs and removes a file. It ignores errors, because only the duration
// matters, and a full disk is still responsive.
func writeDurably(path string) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return
	}
	if _, err := f.WriteString("\n"); err == nil {
		_ = f.Sync()
	}
	f.Close()
	os.Remove(path)
}

// Measure calls write, which appends the entries to the log, and records how long it takes.
func (d *Disk) Measure(logs []*raft.Log, write func() error) error {
	return d.timeWrite(sizeAllowance(logs), write)
}
