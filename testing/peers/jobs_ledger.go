package main

import (
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
)

const (
	ledgerEntryBytes = 8
	// ledgerReadEntries is the size of a read while the worker runs.
	ledgerReadEntries = 4096
)

// jobLedger is the file in which a worker records its jobs. It has one float64 for each job's
// number, in the machine's byte order. The value is the Unix time in seconds at which the handler
// ran, 0 if it has not run, and -1 if it has run more than once.
type jobLedger struct {
	file    *os.File
	jobs    int
	checked int // the jobs with lower numbers have run
}

func createJobLedger(path string, jobs int) (*jobLedger, error) {
	if err := os.WriteFile(path, make([]byte, jobs*ledgerEntryBytes), 0o600); err != nil {
		return nil, err
	}
	file, err := os.Open(path)
	return &jobLedger{file: file, jobs: jobs}, err
}

// isComplete reports whether every job has run.
func (l *jobLedger) isComplete() (bool, error) {
	for l.checked < l.jobs {
		entries, err := l.read(l.checked, min(ledgerReadEntries, l.jobs-l.checked))
		if err != nil {
			return false, err
		}
		if missing := slices.Index(entries, 0); missing >= 0 {
			l.checked += missing
			return false, nil
		}
		l.checked += len(entries)
	}
	return true, nil
}

// runs returns the sorted times of the jobs. It fails unless each job has run exactly once.
func (l *jobLedger) runs() ([]float64, error) {
	entries, err := l.read(0, l.jobs)
	if err != nil {
		return nil, err
	}
	for n, entry := range entries {
		switch {
		case entry == 0:
			return nil, fmt.Errorf("job %d has not run", n)
		case entry < 0:
			return nil, fmt.Errorf("job %d has run more than once", n)
		}
	}
	slices.Sort(entries)
	return entries, nil
}

func (l *jobLedger) read(first, count int) ([]float64, error) {
	entries := make([]float64, count)
	section := io.NewSectionReader(l.file, int64(first)*ledgerEntryBytes, math.MaxInt32)
	return entries, binary.Read(section, binary.NativeEndian, entries)
}
