package broker

import (
	"bytes"
	"os"
	"path/filepath"
	"runtime/metrics"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/triagemq/triagemq/broker/arena"
)

// ProcessUse is what a node's process uses of its machine. Counts are totals since it started.
type ProcessUse struct {
	Memory  MemoryUse
	Files   int // descriptors, -1 unknown
	Sockets int // of them

	Runnable                int64 // goroutines that wait for a processor
	Collections             int64 // of garbage
	CollectedBytes          int64
	ReadBytes, WrittenBytes int64 // from and to disks
	Reads, Writes           int64 // system calls, those of sockets included
}

// MemoryUse tells what the resident memory of a process is for, in bytes: the parts add up to the whole.
type MemoryUse struct {
	Resident int64 // the whole
	Bodies   int64 // messages, outside the heap
	Objects  int64 // all else that is in use on the heap
	Stacks   int64 // of goroutines: connections, mostly
	Free     int64 // the heap's, not given back
	Runtime  int64 // Go's own
	Program  int64 // its code, the files that it has mapped, and what is not accounted for
}

// processUse reads it, at most once in useFresh: a node with many connections has many descriptors to look at.
type processUse struct {
	mu   sync.Mutex // guards what follows, and is held while one caller reads for all
	at   time.Time
	last ProcessUse
}

const useFresh = time.Second

func (p *processUse) read(bodiesBytes int64) ProcessUse {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Since(p.at) < useFresh {
		return p.last
	}
	p.at, p.last = time.Now(), ProcessUse{}
	p.last.Files, p.last.Sockets = openFiles("/proc/self/fd")
	p.last.readRuntime()
	p.last.readIO()
	resident, shared := residentBytes()
	p.last.Memory.account(resident, shared, bodiesBytes)
	return p.last
}

// openFiles counts descriptors, -1 if unknown, and the sockets among them.
func openFiles(dir string) (files, sockets int) {
	d, err := os.Open(dir)
	if err != nil {
		return -1, 0
	}
	defer d.Close()
	names, _ := d.Readdirnames(-1)
	for _, name := range names {
		if target, err := os.Readlink(filepath.Join(dir, name)); err == nil && strings.HasPrefix(target, "socket:") {
			sockets++
		}
	}
	return len(names), sockets
}

// readRuntime takes what Go counts. A figure that this version of it does not have stays 0.
func (u *ProcessUse) readRuntime() {
	m := &u.Memory
	figures := []struct {
		name string
		to   *int64
	}{
		{"/sched/goroutines/runnable:goroutines", &u.Runnable},
		{"/gc/cycles/total:gc-cycles", &u.Collections},
		{"/gc/heap/frees:bytes", &u.CollectedBytes},
		{"/memory/classes/heap/objects:bytes", &m.Objects},
		{"/memory/classes/heap/stacks:bytes", &m.Stacks},
		{"/memory/classes/os-stacks:bytes", &m.Stacks},
		{"/memory/classes/heap/free:bytes", &m.Free},
		{"/memory/classes/heap/unused:bytes", &m.Free},
		{"/memory/classes/metadata/mcache/free:bytes", &m.Runtime},
		{"/memory/classes/metadata/mcache/inuse:bytes", &m.Runtime},
		{"/memory/classes/metadata/mspan/free:bytes", &m.Runtime},
		{"/memory/classes/metadata/mspan/inuse:bytes", &m.Runtime},
		{"/memory/classes/metadata/other:bytes", &m.Runtime},
		{"/memory/classes/other:bytes", &m.Runtime},
		{"/memory/classes/profiling/buckets:bytes", &m.Runtime},
	}
	samples := make([]metrics.Sample, len(figures))
	for i := range figures {
		samples[i].Name = figures[i].name
	}
	metrics.Read(samples)
	for i := range figures {
		if samples[i].Value.Kind() == metrics.KindUint64 {
			*figures[i].to += int64(samples[i].Value.Uint64())
		}
	}
}

// account makes the parts add up. What is mapped need not be resident: the free part of the heap is the first that is not.
func (m *MemoryUse) account(residentBytes, sharedBytes, bodiesBytes int64) {
	m.Resident, m.Program, m.Bodies = residentBytes, sharedBytes, bodiesBytes
	rest := residentBytes
	for _, part := range []*int64{&m.Program, &m.Objects, &m.Stacks, &m.Runtime, &m.Bodies, &m.Free} {
		*part = min(*part, rest)
		rest -= *part
	}
	m.Program += rest
}

// residentBytes is the resident set and how much of it is of files, 0 if unknown.
func residentBytes() (resident, shared int64) {
	b, err := os.ReadFile("/proc/self/statm")
	fields := bytes.Fields(b)
	if err != nil || len(fields) < 3 {
		return 0, 0
	}
	page := int64(os.Getpagesize())
	resident, _ = strconv.ParseInt(string(fields[1]), 10, 64)
	shared, _ = strconv.ParseInt(string(fields[2]), 10, 64)
	return resident * page, shared * page
}

func (u *ProcessUse) readIO() {
	b, _ := os.ReadFile("/proc/self/io") // without it the figures stay 0
	for line := range strings.Lines(string(b)) {
		name, text, _ := strings.Cut(strings.TrimSpace(line), ": ")
		n, _ := strconv.ParseInt(text, 10, 64)
		switch name {
		case "read_bytes":
			u.ReadBytes = n
		case "write_bytes":
			u.WrittenBytes = n
		case "syscr":
			u.Reads = n
		case "syscw":
			u.Writes = n
		}
	}
}

// bodiesBytes is what the messages of this node take of its memory outside the heap; those in files take none.
func (n *Node) bodiesBytes() int64 {
	if a, outside := n.cfg.Chunks.(interface{ Stats() arena.Stats }); outside {
		return a.Stats().LentBytes
	}
	return 0
}
