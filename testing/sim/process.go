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

// machine is what a node runs on, from one process to the next. The driver's goroutine alone uses it, but for the atomic fields.
type machine struct {
	world    *World
	name     string
	host     *host
	disk     *disk  // as the next process finds it
	dir      string // likewise
	starts   int
	stopping *process // that was terminated last; nil: none was
	ballot   ballot
	process  atomic.Pointer[process] // nil: none runs. Clients look at it

	clockAhead  atomic.Int64 // nanoseconds by which the wall clock is wrong
	memoryShort atomic.Bool
}

// process is one life of a node: the broker and its cluster.Group as cmd/triagemq/node puts them together, without their doors.
//
// Its goroutines cannot be killed. One that has crashed is cut off from the network and from its clients, what its disk had at that moment is copied for the next process, and
// then it is closed: it never learns that nobody is there any more.
type process struct {
	machine *machine
	station *station
	disk    *disk
	dir     string
	logger  hclog.Logger

	alive context.Context // ends when clients lose their connections
	lose  context.CancelFunc
	stop  chan bool     // capacity 1: end; true: in an orderly way
	ended chan struct{} // closed when its goroutines are gone
	last  atomic.Uint64 // index that was applied last; 0: none since the beginning, or a restore

	mu     sync.Mutex // guards what follows
	broker *broker.Node
	group  *cluster.Group // nil while the process is starting
}

// start begins a process.
func (m *machine) start() {
	m.starts++
	p := &process{
		machine: m, station: m.world.network.boot(m.host), disk: m.disk, dir: m.dir, stop: make(chan bool, 1), ended: make(chan struct{}),
		logger: m.world.logger.Named(fmt.Sprintf("%s/%d", m.name, m.starts)),
	}
	p.alive, p.lose = context.WithCancel(context.Background())
	p.disk.judged(m.ballot.judge)
	m.process.Store(p)
	m.world.processes.Go(p.run)
}

// crash ends the process in this moment; what was not durable is lost. Without power the machine is silent until the next start.
func (m *machine) crash(power bool) {
	synctest.Wait() // nobody writes while the disk is copied
	p := m.process.Swap(nil)
	m.disk, m.dir = p.disk.image(), m.world.folder()
	if err := os.CopyFS(m.dir, os.DirFS(p.dir)); err != nil {
		m.world.fail("harness", "copying the folder of %s: %v", m.name, err)
	}
	m.world.network.shut(p.station, power)
	m.world.network.freeze(m.host, false)
	p.disk.judged(nil)
	p.disk.slowDown(0)
	p.disk.hang(false)
	p.lose()
	p.stop <- false
}

// terminate has the process end in an orderly way. It keeps its disk and folder until it has ended.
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

// run is the life of a process.
func (p *process) run() {
	defer close(p.ended)
	defer p.lose()
	defer p.machine.world.network.shut(p.station, true)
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
	orderly := <-p.stop
	if orderly {
		ctx, cancel := context.WithTimeout(context.Background(), stopBound)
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
	if !orderly {
		os.RemoveAll(p.dir) // the next process has a copy
	}
}

const stopBound = 10 * time.Second

func (p *process) open() (*broker.Node, *cluster.Group, error) {
	b, err := broker.New(p.brokerConfig())
	if err != nil {
		return nil, nil, err
	}
	if err := p.standIn(); err != nil {
		return nil, nil, err
	}
	g, err := cluster.Open(p.clusterConfig(), tap{b, p})
	if err != nil {
		return nil, nil, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.broker, p.group = b, g
	return b, g, nil
}

// standIn puts something in the place of the vote: a data folder that was used and has none is a damaged one.
func (p *process) standIn() error {
	if _, err := os.Stat(filepath.Join(p.dir, "identity.json")); err != nil {
		return nil // it is new
	}
	return os.WriteFile(filepath.Join(p.dir, "stable.bolt"), []byte("the vote is on a simulated disk"), 0o600)
}

// parts are those of the process that runs; nil where none does, or it is starting.
func (m *machine) parts() (*broker.Node, *cluster.Group) {
	if p := m.process.Load(); p != nil {
		return p.parts()
	}
	return nil, nil
}

// parts are nil while the process is starting.
func (p *process) parts() (*broker.Node, *cluster.Group) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.broker, p.group
}

// fatal is what the node calls when it must not go on.
func (p *process) fatal(err error) {
	w := p.machine.world
	w.network.shut(p.station, true)
	p.lose()
	w.report(death{p, err})
}

func (p *process) brokerConfig() broker.Config {
	m := p.machine
	c := broker.Default()
	c.Name, c.Version = m.name, "sim"
	c.DiskFreeLowBytes = 0
	c.MemoryWatermark = memory.Watermark{Bytes: 512 << 20}
	c.ReadMemory = func() memory.Usage {
		u := memory.Usage{LimitBytes: 1 << 30, OwnBytes: 1 << 20}
		if m.memoryShort.Load() {
			u.OwnBytes = 600 << 20
		}
		return u
	}
	c.Backlog = backlog.Policy{After: 5 * time.Second, LeastBytes: 16 << 10, MemoryBytes: 1 << 20} // so that many snapshots have files
	c.Clock = wrongClock{m}
	c.Logger, c.Fatal = p.logger.Named("broker"), p.fatal
	return c
}

// wrongClock is a machine's wall clock.
type wrongClock struct{ machine *machine }

// Now implements broker.Clock.
func (c wrongClock) Now() time.Time {
	return time.Now().Add(time.Duration(c.machine.clockAhead.Load()))
}

func (p *process) clusterConfig() cluster.Config {
	m := p.machine
	c := cluster.Default()
	c.DataDir, c.NodeID, c.Version = p.dir, m.name, "sim"
	c.Network, c.Stores = p.station, p.disk.stores()
	c.PeerAddr, c.GossipAddr = m.host.ip+":7672", m.host.ip+":7946"
	c.AMQPAddr, c.HTTPAddr = m.host.ip+":5672", m.host.ip+":15672"
	for _, other := range m.world.machines {
		c.Join = append(c.Join, other.host.ip+":7946")
	}
	c.BootstrapExpect = len(m.world.machines)
	c.CommitTimeout = 300 * time.Millisecond // notices tell followers sooner, and every time-out is a request
	c.FeatureLevel = feature.LevelMax
	c.DiskFreeLowBytes = 0
	c.SnapshotBytes, c.TrailingBytes, c.TrailingTime = snapshotBytes, trailingBytes, trailingTime
	c.Logger, c.Fatal = p.logger.Named("cluster"), p.fatal
	return c
}

// Snapshots are frequent, and the log behind them short: a node that was away for some seconds is sent one.
const (
	snapshotBytes = 2 << 20
	trailingBytes = 64 << 10
	trailingTime  = 10 * time.Second
)

// tap sees what a process applies.
type tap struct {
	replicated.Machine
	process *process
}

// Apply implements replicated.Machine. What contradicts another node is not applied: the run has failed, and the state machine need not cope with it.
func (t tap) Apply(index, term uint64, entry []byte) error {
	w := t.process.machine.world
	if w.options.Mutate != nil {
		entry = w.options.Mutate(entry)
	}
	before := t.process.last.Swap(index)
	if !w.applied(t.process.machine.name, before, index, term, entry) {
		return nil
	}
	lent := bytes.Clone(entry)
	defer clear(lent) // as the log writes over large ones, sooner or later
	return t.Machine.Apply(index, term, lent)
}

// Restore implements replicated.Machine.
func (t tap) Restore(r io.Reader, files datafile.Folder, live bool) error {
	t.process.last.Store(0)
	return t.Machine.Restore(r, files, live)
}
