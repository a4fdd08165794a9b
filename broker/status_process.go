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

// ProcessUse describes the resources that a node's process uses. Counts are totals since the
// process started.
type ProcessUse struct {
	Memory  MemoryUse
	Files   int // open file descriptors; -1 if unknown
	Sockets int // how many of Files are sockets

	Runnable                int64 // goroutines that are waiting for a CPU
	Collections             int64 // garbage collections
	CollectedBytes          int64
	ReadBytes, WrittenBytes int64 // disk I/O
	Reads, Writes           int64 // system calls, including those on sockets
}

// MemoryUse breaks down the resident memory of a process, in bytes.
type MemoryUse struct {
	Resident int64 // the sum of the other fields
	Bodies   int64 // message bodies outside the Go heap
	Objects  int64 // objects on the Go heap
	Stacks   int64 // goroutine stacks, mostly of connections
	Free     int64 // free heap memory that has not been returned to the OS
	Runtime  int64 // metadata of the Go runtime
	Program  int64 // code, mapped files and anything unaccounted for
}

// processUseCache caches the ProcessUse for processUseCacheTTL. Reading it is slow on a node with
// many connections, because every file descriptor is examined.
type processUseCache struct {
	mu   sync.Mutex // held during a read, so that concurrent callers share it
	at   time.Time
	last ProcessUse
}

const processUseCacheTTL = time.Second

func (p *processUseCache) read(bodiesBytes int64) ProcessUse {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Since(p.at) < processUseCacheTTL {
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

// openFiles counts the file descriptors listed in dir, and the sockets among them. files is -1 if
// dir cannot be read.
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

// readRuntime reads the Go runtime's metrics. A metric that this Go version lacks stays 0.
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

// account trims the parts so that they add up to the resident size. Mapped memory need not be
// resident, and free heap memory is assumed to be the first that is not.
func (m *MemoryUse) account(residentBytes, sharedBytes, bodiesBytes int64) {
	m.Resident, m.Program, m.Bodies = residentBytes, sharedBytes, bodiesBytes
	rest := residentBytes
	for _, part := range []*int64{&m.Program, &m.Objects, &m.Stacks, &m.Runtime, &m.Bodies, &m.Free} {
		*part = min(*part, rest)
		rest -= *part
	}
	m.Program += rest
}

// residentBytes returns the resident set size and its file-backed part, or zeros if they are
// unknown.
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
	b, _ := os.ReadFile("/proc/self/io") // on an error the counters stay 0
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

// offHeapBytes returns the memory that message bodies use outside the Go heap. Bodies in data files
// do not count.
func (r *statusReporter) offHeapBytes() int64 {
	if a, outside := r.cfg.Chunks.(interface{ Stats() arena.Stats }); outside {
		return a.Stats().LentBytes
	}
	return 0
}
