// Package node is the composition root. It reads a node's configuration, and wires the broker, the
// replicated log and the protocol front ends into one running node. No other package of the server
// imports both broker and cluster.
//
// Open starts the parts in numbered steps, and Close stops them in reverse order. A Node owns the
// goroutines that run the broker, reload certificates and secrets, watch the mapping limit, load
// definitions and take backups. Close waits for all of them. Start reading at Open.
package node

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/arena"
	"github.com/triagemq/triagemq/broker/backlog"
	"github.com/triagemq/triagemq/broker/memory"
	"github.com/triagemq/triagemq/broker/oauth"
	"github.com/triagemq/triagemq/broker/zonedata"
	"github.com/triagemq/triagemq/cluster"
	"github.com/triagemq/triagemq/cluster/datadir"
	"github.com/triagemq/triagemq/cluster/storage"
	"github.com/triagemq/triagemq/cmd/triagemq/flags"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/discard"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/skip"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/transport/amqp"
	"github.com/triagemq/triagemq/transport/http"
	"github.com/triagemq/triagemq/transport/kafka"
	"github.com/triagemq/triagemq/transport/mux"
	"github.com/triagemq/triagemq/transport/sqs"
)

// Node is a running node.
type Node struct {
	cfg      Config
	budget   memoryBudget
	log      hclog.Logger
	broker   *broker.Node
	http     *http.Server
	httpAddr net.Addr
	group    *cluster.Group
	amqp     *amqp.Server
	sqs      *sqs.Server   // nil without an SQS listener
	kafka    *kafka.Server // nil without a Kafka listener
	backups  scheduledBackups
	trust    *mux.Trust
	tokens   *oauth.Verifier
	certs    listenerCertificates
	wg       sync.WaitGroup // the goroutines that Open starts
	cancel   context.CancelFunc

	draining  atomic.Bool      // Close has been called, so the readiness probe fails.
	exiting   sync.Once        // lets only the first fatal error be reported
	discarded []fsm.ObjectName // streams named in a run of triagemq discard-stream

	skips   skip.Plan     // used only by the goroutine that applies entries, once the log is open
	skipped chan struct{} // signals that an entry was skipped; capacity 1

	definitions *definitions
	failed      chan struct{} // closed after failure is set
	failure     error
}

// Open starts a node and returns once its listeners are bound. The node serves clients later, when
// it has a leader and has opened its origin, the identity under which this process submits commands
// to the log. If Open fails, it closes everything that it opened.
func Open(cfg Config) (n *Node, err error) {
	machine := memory.Open("/")
	n = &Node{cfg: cfg, budget: newMemoryBudget(machine.Read().LimitBytes), log: cfg.Logger(os.Stderr), cancel: func() {}, failed: make(chan struct{})}
	if err = n.prepare(); err != nil {
		return nil, err
	}
	// Create the reloaders now, because the files can change while a large state is restored.
	trustFiles, listenerFiles := cfg.trustReloader(n.trust), cfg.listenerReloader(&n.certs)
	n.log.Info("starting", append([]any{"version", Version, "pid", os.Getpid()}, cfg.Settings()...)...)
	for _, m := range cfg.Misnomers {
		n.log.Warn("ignoring an unknown environment variable; check its spelling", "variable", m.Variable, "nearest", m.Nearest)
	}
	if cfg.guestIsLockedOut() {
		n.log.Warn("the default user is guest, who can log in only from this machine; for a new cluster, set --default-user and --default-pass before the first start")
	}
	cfg.warnOfWorldReadableSecrets(n.log)
	warnOfEstimatedMemory(machine, n.log)
	logZoneData(zonedata.System(), n.log)
	defer func() {
		if err != nil {
			n.Close(context.Background())
			n = nil
		}
	}()
	if n.budget.messageBytesMax < amqp.Default().MessageBytesMax {
		n.log.Warn("the maximum message size is reduced because this node has little memory; messages of 16 MiB need at least 512 MiB on every node", "message_bytes_max", n.budget.messageBytesMax)
	}
	if n.discarded, err = discard.Listed(cfg.DataDir); err != nil {
		return n, err
	}
	if n.skips, err = skip.Load(cfg.DataDir, cfg.SkipEntries); errors.Is(err, skip.ErrMistaken) {
		return n, configError(err)
	} else if err != nil {
		return n, err
	}
	n.skipped = make(chan struct{}, 1)
	//  1. Create the broker's state machine. The log is replayed into it as soon as the Raft group
	//     opens.
	if n.broker, err = broker.New(n.brokerConfig()); err != nil {
		return n, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	n.cancel = cancel
	//  2. Start HTTP early, so that probes can see a node that is still replaying its log.
	n.sqs, n.kafka = n.newSQS(), n.newKafka()
	n.http = http.New(n.httpConfig(), gatedHTTPBroker{n.broker, n.definitions, &n.draining})
	n.http.UseSockets(cfg.Probes.sharedSockets())
	if n.httpAddr, err = n.http.Open(cfg.HTTPAddr); err != nil {
		n.http = nil
		return n, fmt.Errorf("--http-addr: %w", err)
	}
	if cfg.HTTPSAddr != "" {
		bound, err := n.http.OpenTLS(cfg.HTTPSAddr, n.certs.httpsConfig())
		if err != nil {
			return n, fmt.Errorf("--https-addr: %w", err)
		}
		n.cfg.HTTPSAddr = withPort(cfg.HTTPSAddr, bound.String())
	}
	cfg.Probes.stop()
	// Bind the AMQP addresses without serving yet. If one is in use, the node fails before it
	// touches its data.
	n.amqp = amqp.New(n.amqpConfig(), n.amqpBroker())
	if err = n.amqp.Bind(cfg.AMQPAddr, nil); err != nil {
		return n, fmt.Errorf("--amqp-addr: %w", err)
	}
	if cfg.AMQPSAddr != "" {
		if err = n.amqp.Bind(cfg.AMQPSAddr, n.certs.amqpsConfig()); err != nil {
			return n, fmt.Errorf("--amqps-addr: %w", err)
		}
		n.cfg.AMQPSAddr = withPort(cfg.AMQPSAddr, n.amqp.LastAddr().String())
	}
	if err = n.openSQS(); err != nil {
		return n, err
	}
	if err = n.bindKafka(); err != nil {
		return n, err
	}
	// These addresses are advertised to members and clients, so resolve port 0.
	n.cfg.AMQPAddr, n.cfg.HTTPAddr = withPort(cfg.AMQPAddr, n.AMQPAddr()), withPort(cfg.HTTPAddr, n.HTTPAddr())
	//  3. Open the replicated log: the data directory, the peer port, gossip and Raft. Entries are
	//     applied from here on.
	if n.group, err = cluster.Open(n.clusterConfig(), skippingMachine{n.broker, n}); err != nil {
		if errors.Is(err, datadir.ErrOtherNode) {
			err = configError(err)
		}
		if storage.IsFull(err) {
			n.broker.Close() // The advice needs the memory of the state.
			err = n.adviseAtStart(err)
		}
		return n, err
	}
	//  4. Run the broker, which opens its origin and starts its batching pipeline and leader tasks.
	n.wg.Go(func() {
		if err := n.broker.Run(ctx, n.group); err != nil && !errors.Is(err, context.Canceled) {
			n.fatal(err)
		}
	})
	n.wg.Go(func() { n.tokens.Run(ctx) }) // It saves keys in the data directory, which is now locked.
	n.wg.Go(func() { watchMappings(ctx, machine, n.log) })
	n.wg.Go(func() { n.snapshotAfterSkips(ctx) })
	n.startBackups()
	if cfg.ClusterSecretFile != "" || cfg.PeerTLSCert != "" {
		n.wg.Go(func() { trustFiles.watch(ctx, n.log.Named("trust")) })
	}
	if cfg.servesTLS() {
		n.wg.Go(func() { listenerFiles.watch(ctx, n.log.Named("tls")) })
	}
	if cfg.RepairMode {
		n.log.Warn("this node is in repair mode; it serves only the management API", "see", skip.Procedure)
	} else if cfg.LoadDefinitions != "" {
		n.wg.Go(func() {
			if n.failure = n.loadDefinitions(ctx); n.failure != nil {
				close(n.failed)
			}
		})
	}
	//  5. Serve clients. They are admitted once the definitions are loaded.
	n.broker.WatchLimits(n.readGauges)
	n.amqp.Serve()
	if n.kafka != nil {
		n.kafka.Serve()
	}
	n.log.Info("started", "amqp", n.cfg.AMQPAddr, "amqps", n.cfg.AMQPSAddr, "http", n.cfg.HTTPAddr, "https", n.cfg.HTTPSAddr, "sqs", n.cfg.SQSAddr, "sqs_tls", n.cfg.SQSTLSAddr,
		"kafka", n.cfg.Kafka.Addr, "kafka_tls", n.cfg.Kafka.TLSAddr, "node", n.group.Self())
	return n, nil
}

// ErrConfig is wrapped by errors from Open that can only be fixed by changing the configuration.
var ErrConfig = errors.New("invalid configuration")

// configError marks err as an ErrConfig. It leaves a DNS error unmarked, because the name may
// resolve later.
func configError(err error) error {
	if err == nil || errors.As(err, new(*net.DNSError)) {
		return err
	}
	return classifiedError{ErrConfig, err.Error()}
}

// classifiedError matches the sentinel kind in errors.Is, but has its own text.
type classifiedError struct {
	kind error
	text string
}

func (e classifiedError) Error() string { return e.text }
func (e classifiedError) Unwrap() error { return e.kind }

// prepare reads the files that the configuration names and validates them, before anything is
// opened.
func (n *Node) prepare() (err error) {
	if n.cfg.servesTLS() {
		if err = n.cfg.loadListenerCertificates(&n.certs); err != nil {
			return configError(err)
		}
	}
	if n.trust, err = n.cfg.trust(); err != nil {
		return configError(err)
	}
	if n.tokens, err = oauth.Open(n.cfg.OAuth.issuers(), n.cfg.DataDir, n.log.Named("oauth")); err != nil {
		return configError(err)
	}
	if n.definitions, err = n.cfg.readDefinitions(); err != nil {
		return configError(err)
	}
	if err = n.prepareBackups(); err != nil {
		return configError(err)
	}
	group := n.clusterConfig()
	return configError(errors.Join(flags.Folder("data-dir", n.cfg.DataDir), group.Validate()))
}

// AMQPAddr and HTTPAddr return the addresses that the listeners are bound to. If port 0 was
// configured, they have the port that was assigned.
func (n *Node) AMQPAddr() string { return n.amqp.Addr().String() }
func (n *Node) HTTPAddr() string { return n.httpAddr.String() }

// Departed returns a channel that is closed once the node is no longer a member of its cluster, or
// has stopped in order to leave and failed to do so. The process should then exit.
func (n *Node) Departed() <-chan struct{} { return n.group.Departed() }

// Restarts returns a channel that is closed once the node must be closed and opened again, in order
// to be promoted or to join a promoted site.
func (n *Node) Restarts() <-chan struct{} { return n.group.Restarts() }

// Failed returns a channel that is closed if the node finds after startup that its configuration is
// unusable. The process should then exit and report Failure.
func (n *Node) Failed() <-chan struct{} { return n.failed }

// Failure returns the cause, once the channel from Failed is closed.
func (n *Node) Failure() error { return n.failure }

// These are the errors that Departure returns.
var (
	ErrRemoved = errors.New("this node was removed from its cluster")
	ErrNotLeft = errors.New("this node stopped in order to leave its cluster, but could not leave; it is still a member, so start it again")
)

// Departure returns why the node departed, once the channel from Departed is closed. It returns nil
// if the node left on request.
func (n *Node) Departure() error {
	switch n.group.How() {
	case datadir.DepartedLeft:
		return nil
	case datadir.DepartedRemoved:
		return ErrRemoved
	}
	return ErrNotLeft
}

// Close shuts the node down cleanly, within the deadline of ctx. Clients receive their outstanding
// confirms and are then disconnected. A leader transfers leadership before it stops.
func (n *Node) Close(ctx context.Context) error {
	var errs []error
	n.stopBackups()
	n.drain(ctx)
	// Undo the steps of Open in reverse order, starting with step 5: send the outstanding confirms
	// and replies, and disconnect the clients.
	if n.kafka != nil {
		n.kafka.Close(ctx)
	}
	if n.sqs != nil {
		n.sqs.Close(ctx)
	}
	if n.amqp != nil {
		if err := n.broker.Stop(ctx); err != nil {
			n.log.Warn("the shutdown was not clean; confirmed messages are not affected", "error", err)
		}
		n.amqp.Close(ctx)
	}
	//  4. Stop the broker's loop and the other goroutines.
	n.cancel()
	n.wg.Wait()
	//  3. Close the replicated log.
	if n.group != nil {
		errs = append(errs, n.group.Close(ctx))
	}
	//  2. Stop HTTP.
	if n.http != nil {
		errs = append(errs, n.http.Close(ctx))
	}
	//  1. Release the state machine, unless ctx has ended and the log may still be applying
	//     entries.
	if n.broker != nil && ctx.Err() == nil {
		n.broker.Close()
	}
	n.log.Info("stopped")
	return errors.Join(errs...)
}

// fatal ends the process at once. It is called when the node's disk or state can no longer be
// trusted, so that any further response might be wrong.
func (n *Node) fatal(err error) { n.exiting.Do(func() { n.exit(err) }) }

func (n *Node) exit(err error) {
	shutDownSockets()
	if storage.IsFull(err) {
		err = n.adviseWhileRunning(err)
	}
	// The log may be on the disk that is stuck, so exit even if the line cannot be written.
	time.AfterFunc(fatalLogTimeout, func() { os.Exit(fatalExitCode) })
	n.cfg.directLogger(os.Stderr).Error("exiting after a fatal error", "error", err)
	os.Exit(fatalExitCode)
}

const (
	fatalExitCode   = 3
	fatalLogTimeout = 500 * time.Millisecond
)

func (n *Node) brokerConfig() broker.Config {
	c := broker.Default()
	c.Name, c.Version, c.DataDir = n.cfg.NodeID, Version, n.cfg.DataDir
	c.AMQPAddr, c.HTTPAddr, c.PeerAddr = n.cfg.advertised(n.cfg.AMQPAddr), n.cfg.advertised(n.cfg.HTTPAddr), n.cfg.advertisedPeerAddr()
	c.AMQPSAddr, c.HTTPSAddr = n.cfg.advertised(n.cfg.AMQPSAddr), n.cfg.advertised(n.cfg.HTTPSAddr)
	if n.cfg.httpIsLocal() {
		c.HTTPAddr, c.HTTPLocal = n.cfg.HTTPAddr, true
	}
	c.DefaultUser, c.DefaultPass = n.cfg.DefaultUser, n.cfg.DefaultPass
	if n.cfg.LoadDefinitions != "" { // the definitions provide the real users
		c.DefaultUser, c.DefaultPass = http.Loader, rand.Text()
	}
	if n.cfg.CheapDefaultPass {
		c.HashIterations = 1
	}
	c.MemoryWatermark, c.DiskFreeLowBytes = n.cfg.MemoryWatermark, n.cfg.DiskFreeLow
	c.PendingBytesTotal, c.StreamReadBytes = n.budget.pendingBytes, n.budget.streamReadBytes
	c.StreamReplayBytesPerSecond = n.cfg.StreamReplayRate
	c.CompactionBytesPerSecond = n.cfg.CompactionRate
	c.PendingBytesPerConn = min(c.PendingBytesPerConn, c.PendingBytesTotal/4)
	c.Heap = memory.OpenHeap()
	c.Chunks = arena.NewSpill(c.DataDir, func(err error) {
		c.Logger.Warn("memory is nearly exhausted and messages cannot be spilled to disk", "error", err, "see", shortageProcedure)
	})
	c.MemoryShortage = n.logShortage
	c.Backlog = backlog.PolicyFor(n.cfg.OffloadAfter, c.MemoryWatermark.Of(n.budget.limitBytes))
	c.Logger, c.Fatal = n.log.Named("broker"), n.fatal
	c.Discarded, c.DiscardedGone = n.discarded, n.clearDiscarded
	c.Skips, c.RepairMode = n.skips.Skips(), n.cfg.RepairMode
	c.Certificates = n.cfg.certificates
	c.ZoneData, c.Tokens = zonedata.System().Status, n.tokens
	c.Backups = n.backupStatus
	return c
}

func (n *Node) clusterConfig() cluster.Config {
	c := cluster.Default()
	c.DataDir, c.NodeID, c.Version = n.cfg.DataDir, n.cfg.NodeID, Version
	c.Site, c.Zone, c.StandbyLogBytes = n.cfg.Site, n.cfg.Zone, n.cfg.StandbyLogSize
	c.PeerAddr, c.GossipAddr, c.AdvertiseHost = n.cfg.PeerAddr, n.cfg.GossipAddr, n.cfg.peerHost()
	c.AMQPAddr, c.AMQPSAddr = n.cfg.advertised(n.cfg.AMQPAddr), n.cfg.advertised(n.cfg.AMQPSAddr)
	c.HTTPSAddr = n.cfg.advertised(n.cfg.HTTPSAddr)
	if !n.cfg.httpIsLocal() {
		c.HTTPAddr = n.cfg.advertised(n.cfg.HTTPAddr)
	}
	c.Join, c.BootstrapExpect, c.Trust = n.cfg.Join, n.cfg.BootstrapExpect, n.trust
	if len(c.Join) > 0 && c.BootstrapExpect == 1 {
		c.BootstrapExpect = 0 // --join alone never forms a cluster
	}
	c.HeartbeatTimeout, c.ElectionTimeout, c.LeaseTimeout = n.cfg.HeartbeatTimeout, n.cfg.ElectionTimeout, n.cfg.LeaseTimeout
	c.DeadServerAfter = n.cfg.DeadServerAfter
	c.LogCacheBytes, c.AppendEntriesMax = n.budget.logCacheBytes, n.budget.appendEntriesMax
	c.LogWriteBound, c.LogStore = n.cfg.LogWriteBound, storage.Kind(n.cfg.LogStore)
	c.FeatureLevel = feature.LevelMax
	c.OnDamage, c.DiskFreeLowBytes = cluster.DamagePolicy(n.cfg.OnDamage), n.cfg.DiskFreeLow
	c.Logger, c.Fatal = n.log.Named("cluster"), n.fatal
	return c
}

func (n *Node) amqpConfig() amqp.Config {
	c := amqp.Default()
	c.Version = Version
	c.MessageBytesMax = min(c.MessageBytesMax, n.budget.messageBytesMax)
	c.IntakeBytesMax, c.TxBytesMax = n.budget.inboundBytes, n.budget.transactionBytes
	c.ConnectionsMax = n.connectionsMax()
	if n.kafka != nil {
		c.OtherConnections = n.kafka.ConnectionCount
	}
	c.StreamLimits = n.broker.StreamLimits()
	c.ClusterID = func() string { return n.group.Cluster() } // The group is open before clients are served.
	c.CertificateName, c.AnonymousUser = amqp.CertificateName(n.cfg.TLSLoginFrom), n.cfg.AnonymousUser
	c.Logger = n.log.Named("amqp")
	return c
}

func (n *Node) httpConfig() http.Config {
	c := http.Default()
	c.MessageBytesMax = min(c.MessageBytesMax, n.budget.messageBytesMax)
	c.BodyBytesMax, c.Profiles = n.budget.httpBytes, n.cfg.Profiles
	c.Logger, c.Topics = n.log.Named("http"), n.newTopics()
	c.Manual, c.RepairMode, c.TraceURL = n.cfg.Manual, n.cfg.RepairMode, n.cfg.TraceURL
	if n.sqs != nil {
		c.Collectors = append(c.Collectors, n.sqs)
	}
	if n.kafka != nil {
		c.Collectors = append(c.Collectors, n.kafka)
	}
	if n.backups.scheduler != nil {
		c.Collectors = append(c.Collectors, n.backups.scheduler)
	}
	return c
}
