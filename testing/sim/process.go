package sim

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/backlog"
	"github.com/triagemq/triagemq/broker/datafile"
	"github.com/triagemq/triagemq/broker/memory"
	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster"
	"github.com/triagemq/triagemq/fsm/feature"
)

// machine holds the state of a node that outlives its processes. Only the driver goroutine (see
// World) uses it, except for the atomic fields.
type machine struct {
	world    *World
	name     string
	host     *host
	disk     *disk  // for the next process
	dir      string // data directory for the next process
	starts   int
	stopping *process // the last process that was terminated, or nil
	votes    voteChecker
	process  atomic.Pointer[process] // nil while no process runs; read by clients

	clockAhead     atomic.Int64 // offset of the wall clock, in nanoseconds
	memoryPressure atomic.Bool
}

// process is one run of a node: a broker and its cluster.Group, wired as in cmd/triagemq/node but
// without listeners for clients.
//
// Goroutines cannot be killed. To simulate a crash, the process is cut off from the network and its
// clients, and its disk is copied for the next process. It is then closed, and nothing that it does
// from then on has any effect.
type process struct {
	machine  *machine
	endpoint *endpoint
	disk     *disk
	dir      string
	logger   hclog.Logger

	alive             context.Context // canceled when clients lose their connections
	disconnectClients context.CancelFunc
	stop              chan bool     // receives true for a graceful stop; capacity 1
	ended             chan struct{} // closed when all goroutines have exited
	lastApplied       atomic.Uint64 // 0 after the start or a restore, until an entry is applied

	mu     sync.Mutex // guards the fields below
	broker *broker.Node
	group  *cluster.Group // nil while the process is starting
}

// start starts a new process.
func (m *machine) start() {
	m.starts++
	p := &process{
		machine: m, endpoint: m.world.network.boot(m.host), disk: m.disk, dir: m.dir, stop: make(chan bool, 1), ended: make(chan struct{}),
		logger: m.world.logger.Named(fmt.Sprintf("%s/%d", m.name, m.starts)),
	}
	p.alive, p.disconnectClients = context.WithCancel(context.Background())
	p.disk.watchValues(m.votes.check)
	m.process.Store(p)
	m.world.processes.Go(p.run)
}

// crash ends the process at once, and loses the writes that were not durable. If power is false,
// the machine has lost power, and does not respond until the next start.
func (m *machine) crash(power bool) {
	synctest.Wait() // No goroutine may write while the disk is copied.
	p := m.process.Swap(nil)
	m.disk, m.dir = p.disk.crashImage(), m.world.newDataDir()
	if err := os.CopyFS(m.dir, os.DirFS(p.dir)); err != nil {
		m.world.fail("harness", "copying the folder of %s: %v", m.name, err)
	}
	m.world.network.shutdown(p.endpoint, power)
	m.world.network.freeze(m.host, false)
	p.disk.watchValues(nil)
	p.disk.slowDown(0)
	p.disk.hang(false)
	p.disconnectClients()
	p.stop <- false
}

// terminate starts a graceful shutdown. The process uses the disk and the data directory until it
// has ended.
func (m *machine) terminate() {
	m.stopping = m.process.Swap(nil)
	m.stopping.stop <- true
}

func (p *process) hasEnded() bool {
	select {
	case <-p.ended:
		return true
	default:
		return false
	}
}

// run opens the node, runs it until a value arrives on p.stop, and closes it.
func (p *process) run() {
	defer close(p.ended)
	defer p.disconnectClients()
	defer p.machine.world.network.shutdown(p.endpoint, true)
	b, g, err := p.open()
	if err != nil {
		if p.alive.Err() == nil {
			p.machine.world.fail("start", "%s does not start: %v", p.machine.name, err)
		}
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	var runs sync.WaitGroup
	runs.Go(func() {
		if err := b.Run(ctx, g); err != nil && ctx.Err() == nil && p.alive.Err() == nil {
			p.fatal(err)
		}
	})
	graceful := <-p.stop
	if graceful {
		ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
		if err := b.Stop(ctx); err != nil {
			p.logger.Info("the stop was not clean", "error", err)
		}
		cancel()
	}
	cancel()
	runs.Wait()
	if err := g.Close(context.Background()); err != nil && p.alive.Err() == nil {
		p.machine.world.fail("close", "%s does not close: %v", p.machine.name, err)
	}
	b.Close()
	if !graceful {
		os.RemoveAll(p.dir) // The next process has a copy.
	}
}

const stopTimeout = 10 * time.Second

func (p *process) open() (*broker.Node, *cluster.Group, error) {
	b, err := broker.New(p.brokerConfig())
	if err != nil {
		return nil, nil, err
	}
	if err := p.writeVotePlaceholder(); err != nil {
		return nil, nil, err
	}
	g, err := cluster.Open(p.clusterConfig(), checkedMachine{b, p})
	if err != nil {
		return nil, nil, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.broker, p.group = b, g
	return b, g, nil
}

// writeVotePlaceholder creates a dummy stable store file. The node would consider a used data
// directory without that file to be corrupt.
func (p *process) writeVotePlaceholder() error {
	if _, err := os.Stat(filepath.Join(p.dir, "identity.json")); err != nil {
		return nil // The data directory is new.
	}
	return os.WriteFile(filepath.Join(p.dir, "stable.bolt"), []byte("the vote is on a simulated disk"), 0o600)
}

// components returns the broker and the group of the running process. Both are nil if no process is
// running or it is still starting.
func (m *machine) components() (*broker.Node, *cluster.Group) {
	if p := m.process.Load(); p != nil {
		return p.components()
	}
	return nil, nil
}

// components returns the broker and the group. Both are nil while the process is starting.
func (p *process) components() (*broker.Node, *cluster.Group) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.broker, p.group
}

// fatal is the node's callback for an unrecoverable error.
func (p *process) fatal(err error) {
	w := p.machine.world
	w.network.shutdown(p.endpoint, true)
	p.disconnectClients()
	w.reportFatal(fatalError{p, err})
}

func (p *process) brokerConfig() broker.Config {
	m := p.machine
	c := broker.Default()
	c.Name, c.Version = m.name, "sim"
	c.DiskFreeLowBytes, c.HashIterations = 0, 1
	c.MemoryWatermark = memory.Watermark{Bytes: 512 << 20}
	c.ReadMemory = func() memory.Usage {
		u := memory.Usage{LimitBytes: 1 << 30, OwnBytes: 1 << 20}
		if m.memoryPressure.Load() {
			u.OwnBytes = 600 << 20
		}
		return u
	}
	// With these low thresholds, queued messages are often moved to data files, so that many
	// snapshots include such files.
	c.Backlog = backlog.Policy{After: 5 * time.Second, LeastBytes: 16 << 10, MemoryBytes: 1 << 20}
	c.Clock = skewedClock{m}
	c.Logger, c.Fatal = p.logger.Named("broker"), p.fatal
	return c
}

// skewedClock is a machine's wall clock, which a fault may shift.
type skewedClock struct{ machine *machine }

// Now implements broker.Clock.
func (c skewedClock) Now() time.Time {
	return time.Now().Add(time.Duration(c.machine.clockAhead.Load()))
}

func (p *process) clusterConfig() cluster.Config {
	m := p.machine
	c := cluster.Default()
	c.DataDir, c.NodeID, c.Version = p.dir, m.name, "sim"
	c.Network, c.Stores = p.endpoint, p.disk.stores()
	c.PeerAddr, c.GossipAddr = m.host.ip+":7672", m.host.ip+":7946"
	c.AMQPAddr, c.HTTPAddr = m.host.ip+":5672", m.host.ip+":15672"
	for _, other := range m.world.machines {
		c.Join = append(c.Join, other.host.ip+":7946")
	}
	c.Site, c.BootstrapExpect = m.host.site, m.world.options.Nodes
	if m.host.site == secondSite {
		c.BootstrapExpect = 0
	}
	// A long timeout avoids needless AppendEntries requests. Followers learn the commit index
	// sooner from the leader's separate commit notices.
	c.CommitTimeout = 300 * time.Millisecond
	c.FeatureLevel = feature.LevelMax
	c.DiskFreeLowBytes = 0
	c.SnapshotBytes, c.TrailingBytes, c.TrailingTime = snapshotBytes, trailingBytes, trailingTime
	c.Logger, c.Fatal = p.logger.Named("cluster"), p.fatal
	return c
}

// Snapshots are frequent and the trailing log is short, so that a node that was down for a few
// seconds needs a snapshot.
const (
	snapshotBytes = 2 << 20
	trailingBytes = 64 << 10
	trailingTime  = 10 * time.Second
)

// checkedMachine wraps a process's state machine, and compares each entry with those that other
// nodes applied.
type checkedMachine struct {
	replicated.Machine
	process *process
}

// Apply implements replicated.Machine. It does not apply an entry that conflicts with another
// node's. The run has failed by then, and the state machine need not handle such an entry.
func (t checkedMachine) Apply(index, term uint64, entry []byte) error {
	w := t.process.machine.world
	if w.options.Mutate != nil {
		entry = w.options.Mutate(entry)
	}
	previous := t.process.lastApplied.Swap(index)
	if !w.checkEntry(t.process.machine.name, previous, index, term, entry) {
		return nil
	}
	borrowed := bytes.Clone(entry)
	defer clear(borrowed) // This exposes any reference that the state keeps to the entry.
	return t.Machine.Apply(index, term, borrowed)
}

// Restore implements replicated.Machine.
func (t checkedMachine) Restore(r io.Reader, files datafile.Folder, live bool) error {
	t.process.lastApplied.Store(0)
	return t.Machine.Restore(r, files, live)
}
