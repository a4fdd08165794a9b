package node

import (
	"errors"
	"flag"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/BurntSushi/toml"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/memory"
	"github.com/triagemq/triagemq/cmd/triagemq/flags"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/skip"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/transport/amqp"
	management "github.com/triagemq/triagemq/transport/http"
	"github.com/triagemq/triagemq/transport/text"
)

// Config holds all settings of a node. Start from Default, because a zero field never stands for
// the default value. Each field has a flag, whose help text in register gives the details.
type Config struct {
	NodeID            string   // --node-id; the Raft server ID adds a random suffix
	Site, Zone        string   // --site, --zone
	DataDir           string   // --data-dir; only one process can use it at a time
	AMQPAddr          string   // --amqp-addr
	AMQPSAddr         string   // --amqps-addr; empty for no AMQPS listener
	TLSCert           string   // --tls-cert
	TLSKey            string   // --tls-key
	TLSCA             string   // --tls-ca; empty to not request client certificates
	TLSLoginFrom      string   // --tls-login-from
	AnonymousUser     string   // --anonymous-user; empty to refuse SASL ANONYMOUS
	HTTPAddr          string   // --http-addr
	HTTPSAddr         string   // --https-addr; empty for no HTTPS listener
	SQSAddr           string   // --sqs-addr; empty for no SQS listener
	SQSTLSAddr        string   // --sqs-tls-addr; empty for no SQS listener with TLS
	Profiles          bool     // --pprof
	PeerAddr          string   // --peer-addr, for Raft and forwarding
	GossipAddr        string   // --gossip-addr, for both TCP and UDP
	AdvertiseHost     string   // --advertise-host; empty to advertise each address as it is
	PeerAdvertiseHost string   // --peer-advertise-host; empty to use AdvertiseHost
	Join              []string // --join; a list of gossip addresses
	BootstrapExpect   int      // --bootstrap-expect
	ClusterSecretFile string   // --cluster-secret-file
	// ClusterSecrets holds the lines of ClusterSecretFile or of TRIAGEMQ_CLUSTER_SECRET. The node
	// authenticates itself with the first secret, and accepts all of them.
	ClusterSecrets   [][]byte
	PeerTLSCert      string              // --peer-tls-cert; enables mutual TLS 1.3 between nodes
	PeerTLSKey       string              // --peer-tls-key
	PeerTLSCA        string              // --peer-tls-ca
	PeerTLSName      string              // --peer-tls-name; empty to accept any name that the CA signed
	DefaultUser      string              // --default-user
	DefaultPass      string              // --default-pass
	LoadDefinitions  string              // --load-definitions; a file, a directory, or empty
	TraceURL         management.TraceURL // --trace-url
	LogLevel         string              // --log-level
	LogFormat        string              // --log-format
	SkipEntries      skip.List           // --skip-entry; the log entries that no node can apply
	RepairMode       bool                // --repair-mode
	LogStore         string              // --log-store
	DeadServerAfter  time.Duration       // --dead-server-after; 0 means never
	StandbyLogSize   int64               // --standby-log-size, in bytes
	DiskFreeLow      int64               // --disk-free-low, in bytes; 0 disables the alarm
	OnDamage         string              // --on-damage
	HeartbeatTimeout time.Duration       // --heartbeat-timeout
	ElectionTimeout  time.Duration       // --election-timeout; at least HeartbeatTimeout
	LeaseTimeout     time.Duration       // --lease-timeout; at most HeartbeatTimeout
	LogWriteBound    time.Duration       // --log-write-bound; a slower write ends the process
	SQSDrain         time.Duration       // --sqs-drain

	OffloadAfter    time.Duration    // --offload-after; 0 keeps messages in memory
	MemoryWatermark memory.Watermark // --memory-watermark

	StreamReplayRate int64 // --stream-replay-rate, in bytes per second; 0 means no limit
	CompactionRate   int64 // --compaction-rate, in bytes per second; 0 means no limit

	Backups BackupConfig
	Kafka   KafkaConfig
	OAuth   OAuthConfig

	Misnomers []Misnomer // unknown TRIAGEMQ_ variables, which Open logs

	// Probes is set by a process that opens its node again after Restarts. No flag sets it.
	Probes *Probes

	// Manual serves /docs on the management port. It may be nil. No flag sets it.
	Manual http.Handler

	// CheapDefaultPass hashes DefaultPass with a single iteration, which saves a test broker most
	// of its startup time. No flag sets it.
	CheapDefaultPass bool
}

// Default returns the configuration of a standalone broker on the standard ports on loopback.
func Default() Config {
	return Config{
		NodeID: "n1", DataDir: "triagemq-data",
		AMQPAddr: "127.0.0.1:5672", HTTPAddr: "127.0.0.1:15672", PeerAddr: "127.0.0.1:7672", GossipAddr: "127.0.0.1:7946",
		TLSLoginFrom: string(amqp.CommonName), BootstrapExpect: 1, DefaultUser: "guest", DefaultPass: "guest", LogLevel: "info", LogFormat: LogText,
		LogStore: "wal", DeadServerAfter: 24 * time.Hour, OnDamage: "rejoin", DiskFreeLow: 512 << 20,
		StandbyLogSize:   4 << 30,
		HeartbeatTimeout: 500 * time.Millisecond, ElectionTimeout: 500 * time.Millisecond, LeaseTimeout: 250 * time.Millisecond,
		LogWriteBound: 5 * time.Second, OffloadAfter: 5 * time.Second, MemoryWatermark: memory.Watermark{Share: 0.6},
		SQSDrain: 5 * time.Second, Backups: BackupConfig{Every: backupEveryDefault}, OAuth: DefaultOAuth(),
		Kafka: defaultKafka(), CompactionRate: broker.CompactionBytesPerSecondDefault,
	}
}

// Parse reads the configuration of "triagemq server". Flags take precedence over TRIAGEMQ_
// environment variables, then the TOML file named by --config, then Default. Unknown flags and file
// keys are errors. Parse returns flag.ErrHelp if help was requested.
func Parse(args []string, environ []string) (Config, error) {
	c := Default()
	fs, file := c.flagSet()
	fs = flags.Explained(fs)
	if err := fs.Parse(args); err != nil {
		return c, flags.WithTwoDashes(err)
	}
	if fs.NArg() > 0 {
		return c, fmt.Errorf("unexpected argument %q: triagemq server accepts only flags", fs.Arg(0))
	}
	given := map[string]bool{}
	fs.Visit(func(f *flag.Flag) { given[f.Name] = true })
	env := settingsFromEnv(environ)
	c.Misnomers = unknownVariables(environ)
	if v, ok := env["config"]; ok && !given["config"] {
		*file = v
	}
	if err := c.applyEnvAndFile(fs, given, env, *file); err != nil {
		return c, err
	}
	var err error
	if c.ClusterSecrets, err = c.readSecrets(env["cluster-secret"]); err != nil {
		return c, err
	}
	// A missing setting may have been given under a misspelled name, so add those to the error.
	if err = c.Validate(); err != nil {
		for _, m := range c.Misnomers {
			err = fmt.Errorf("%w\n%v", err, m)
		}
	}
	return c, err
}

// Flags returns the flags of "triagemq server" with their default values, for its help output.
func Flags() *flag.FlagSet {
	c := Default()
	fs, _ := c.flagSet()
	return fs
}

// flagSet returns flags that set the fields of c, and the variable for the --config flag.
func (c *Config) flagSet() (fs *flag.FlagSet, file *string) {
	fs = flag.NewFlagSet("triagemq server", flag.ContinueOnError)
	file = fs.String("config", "", "TOML `file` to read settings from; its keys are the flag names without the leading dashes")
	c.register(fs)
	return fs, file
}

func (c *Config) register(fs *flag.FlagSet) {
	fs.StringVar(&c.NodeID, "node-id", c.NodeID, "`name` of this node, unique in the cluster: 1 to 40 letters, digits, dots, underscores or hyphens")
	fs.StringVar(&c.Site, "site", c.Site, "`name` of this node's region or data center; a node that joins from a site other than the active one becomes a standby")
	fs.StringVar(&c.Zone, "zone", c.Zone, "`name` of this node's availability zone or rack, not a time zone; the cluster spreads its voters over the zones")
	fs.Var((*sizeFlag)(&c.StandbyLogSize), "standby-log-size", "maximum `size` of the last day's log that each node of the active site keeps while the cluster has standbys, so that a standby can catch up without a snapshot; a node keeps less if its disk is too small")
	fs.StringVar(&c.DataDir, "data-dir", c.DataDir, "`directory` in which the node stores its Raft log, snapshots, messages and identity")
	fs.StringVar(&c.AMQPAddr, "amqp-addr", c.AMQPAddr, "`host:port` to listen on for AMQP 0-9-1 without TLS")
	fs.StringVar(&c.AMQPSAddr, "amqps-addr", c.AMQPSAddr, "`host:port` to listen on for AMQP 0-9-1 over TLS, usually port 5671; needs --tls-cert and --tls-key")
	fs.StringVar(&c.TLSCert, "tls-cert", c.TLSCert, "PEM `file` with the server certificate for AMQPS, HTTPS, SQS and Kafka, followed by any intermediate certificates")
	fs.StringVar(&c.TLSKey, "tls-key", c.TLSKey, "PEM `file` with the private key for --tls-cert")
	fs.StringVar(&c.TLSCA, "tls-ca", c.TLSCA, "PEM `file` with CA certificates; if set, AMQPS clients must present a certificate signed by one of these CAs (HTTPS clients are never asked for one)")
	fs.StringVar(&c.TLSLoginFrom, "tls-login-from", c.TLSLoginFrom, "`field` of a client certificate that is the user name for SASL EXTERNAL: common_name, distinguished_name or subject_alternative_name (the first DNS name)")
	fs.StringVar(&c.AnonymousUser, "anonymous-user", c.AnonymousUser, "`name` of the user that SASL ANONYMOUS clients and Kafka clients without SASL log in as; "+
		"if not set, they are refused, except that Kafka clients on loopback are guest")
	fs.StringVar(&c.HTTPAddr, "http-addr", c.HTTPAddr, "`host:port` to listen on for the management API, web UI, metrics and health probes without TLS")
	fs.StringVar(&c.HTTPSAddr, "https-addr", c.HTTPSAddr, "`host:port` to listen on for HTTPS, with the same endpoints as --http-addr, usually port 15671; needs --tls-cert and --tls-key")
	fs.StringVar(&c.SQSAddr, "sqs-addr", c.SQSAddr, "`host:port` to listen on for the Amazon SQS and SNS APIs without TLS, usually port 9324")
	fs.StringVar(&c.SQSTLSAddr, "sqs-tls-addr", c.SQSTLSAddr, "`host:port` to listen on for the Amazon SQS and SNS APIs over TLS; needs --tls-cert and --tls-key")
	fs.DurationVar(&c.SQSDrain, "sqs-drain", c.SQSDrain, "time for which a stopping node fails its readiness probe "+
		"but still serves clients, so that load balancers can remove it; 0 to 12s. "+
		"A node does not wait if it has had no SQS or SNS requests, or is the only member of its cluster")
	fs.BoolVar(&c.Profiles, "pprof", c.Profiles, "serve Go profiles to administrators at /debug/pprof/ on the management port")
	fs.StringVar(&c.PeerAddr, "peer-addr", c.PeerAddr, "`host:port` to listen on for Raft replication and other requests from the cluster's nodes")
	fs.StringVar(&c.GossipAddr, "gossip-addr", c.GossipAddr, "`host:port` to listen on, over TCP and UDP, for the gossip by which nodes find each other")
	fs.StringVar(&c.AdvertiseHost, "advertise-host", c.AdvertiseHost, "`host` name or IP address at which other nodes and clients reach this node; required if --peer-addr or --gossip-addr listens on all interfaces")
	fs.StringVar(&c.PeerAdvertiseHost, "peer-advertise-host", c.PeerAdvertiseHost,
		"`host` name or IP address at which other nodes reach --peer-addr and --gossip-addr, "+
			"if it differs from --advertise-host, which is then only for clients")
	fs.Var((*addressListFlag)(&c.Join), "join", "comma-separated gossip `addresses` (host:port) of the cluster's nodes")
	fs.IntVar(&c.BootstrapExpect, "bootstrap-expect", c.BootstrapExpect, "`number` of nodes that form a new cluster, 1 to 9; more than 1 needs --join. With --join and a value of 1, the node joins an existing cluster")
	fs.StringVar(&c.ClusterSecretFile, "cluster-secret-file", c.ClusterSecretFile, "`file` with the secret that all nodes share. During a rotation it holds one secret per line, and the node uses the first and accepts all of them. TRIAGEMQ_CLUSTER_SECRET can hold the secret instead. Without a secret or peer certificates, the peer and gossip ports must be on loopback")
	fs.StringVar(&c.PeerTLSCert, "peer-tls-cert", c.PeerTLSCert, "PEM `file` with this node's certificate for mutual TLS 1.3 between nodes, followed by any intermediate certificates; needs --peer-tls-key and --peer-tls-ca. Gossip then uses TCP only")
	fs.StringVar(&c.PeerTLSKey, "peer-tls-key", c.PeerTLSKey, "PEM `file` with the private key for --peer-tls-cert")
	fs.StringVar(&c.PeerTLSCA, "peer-tls-ca", c.PeerTLSCA, "PEM `file` with CA certificates; a peer must present a certificate signed by one of these CAs")
	fs.StringVar(&c.PeerTLSName, "peer-tls-name", c.PeerTLSName, "DNS `name` that every node's certificate must contain; set it if the CA also signs certificates for other purposes")
	fs.StringVar(&c.DefaultUser, "default-user", c.DefaultUser, "`name` of the administrator that is created in a new cluster; the user guest can log in only from loopback")
	fs.StringVar(&c.DefaultPass, "default-pass", c.DefaultPass, "`password` for --default-user; both settings are ignored once the cluster has users")
	fs.StringVar(&c.LoadDefinitions, "load-definitions", c.LoadDefinitions, "`path` of a definitions file in RabbitMQ's export format, or of a directory of such files, to import before the node accepts clients. The cluster imports the same content only once. --default-user is created only if the definitions contain no users")
	fs.Var(&c.SkipEntries, "skip-entry", "Raft log `entries` to skip because no node can apply them, as the node's error names them; "+
		"can be repeated or separated by commas. Set the same values on all nodes. A node remembers the entries that it has skipped")
	fs.BoolVar(&c.RepairMode, "repair-mode", c.RepairMode, "serve no clients and run no timers, "+
		"so that you can remove a message or a queue that crashes the nodes; set it on all nodes")
	fs.Var(&c.TraceURL, "trace-url", "`URL` of a trace in your tracing system, with {trace_id} in place of its ID; "+
		"the web UI and \"triagemq job find\" then link each job to its trace")
	fs.StringVar(&c.LogLevel, "log-level", c.LogLevel, "lowest `level` to log: trace, debug, info, warn or error")
	fs.StringVar(&c.LogFormat, "log-format", c.LogFormat, "`format` of the log on standard error: text, or json for one JSON object per line")
	fs.StringVar(&c.LogStore, "log-store", c.LogStore, "storage `engine` for the Raft log: wal or boltdb; it cannot be changed for an existing data directory")
	fs.DurationVar(&c.DeadServerAfter, "dead-server-after", c.DeadServerAfter, "remove a node from the cluster after it has been unreachable for this long, if the cluster has more than three voters; at least 1m, or 0 for never")
	fs.Var((*sizeFlag)(&c.DiskFreeLow), "disk-free-low", "raise the disk alarm, which blocks publishers, when free disk space falls below this `size` plus the size of a snapshot; 0 turns the alarm off")
	fs.StringVar(&c.OnDamage, "on-damage", c.OnDamage, "`action` to take if the data directory is corrupt at startup: rejoin (move the data aside and copy the state from the cluster, if --join leads to its leader) or refuse (do not start)")
	fs.DurationVar(&c.HeartbeatTimeout, "heartbeat-timeout", c.HeartbeatTimeout, "time without contact from the leader after which a follower starts an election, 50ms to 10s; unrelated to AMQP heartbeats")
	fs.DurationVar(&c.ElectionTimeout, "election-timeout", c.ElectionTimeout, "time that a node waits for votes in a leader election; at least --heartbeat-timeout and at most 30s")
	fs.DurationVar(&c.LeaseTimeout, "lease-timeout", c.LeaseTimeout, "time without contact from a quorum after which the leader steps down; at least 25ms and at most --heartbeat-timeout")
	fs.DurationVar(&c.LogWriteBound, "log-write-bound", c.LogWriteBound, "exit if a write or fsync of the Raft log takes longer than this, or other work on the disk makes no progress for three times as long, 500ms to 5m")
	fs.Var((*sizeFlag)(&c.StreamReplayRate), "stream-replay-rate", "maximum `size` per second that all stream replays on this node may read together; at least 1MiB, or 0 for no limit")
	fs.Var((*sizeFlag)(&c.CompactionRate), "compaction-rate", "maximum `size` per second that this node, as the leader, rewrites when it compacts Kafka topics; it reads up to 16 times as much. At least 1MiB, or 0 for no limit")
	fs.DurationVar(&c.OffloadAfter, "offload-after", c.OffloadAfter, "interval at which queued messages are paged out to free memory; 0 turns paging off. Confirmed messages are on disk in either case")
	fs.Var(&c.MemoryWatermark, "memory-watermark", "memory `limit` above which the memory alarm blocks publishers. Give a size such as 512MiB, or a fraction (0.05 to 0.95) of the container's or machine's memory")
	c.Backups.register(fs)
	c.Kafka.register(fs)
	c.OAuth.Register(fs)
}

// sizeFlag is a flag.Value for a number of bytes, such as 512MiB or 2GB.
type sizeFlag int64

func (s *sizeFlag) String() string {
	if *s == 0 {
		return "0"
	}
	return (&memory.Watermark{Bytes: int64(*s)}).String()
}

func (s *sizeFlag) Set(text string) error {
	if text == "0" {
		*s = 0
		return nil
	}
	var w memory.Watermark
	if err := w.Set(text); err != nil || w.Bytes == 0 {
		return errors.New("expected 0 or a size of at least 1MiB, such as 512MiB")
	}
	*s = sizeFlag(w.Bytes)
	return nil
}

// addressListFlag is a flag.Value for a comma-separated list of addresses.
type addressListFlag []string

func (a *addressListFlag) String() string { return strings.Join(*a, ",") }

func (a *addressListFlag) Set(s string) error {
	*a = nil
	for part := range strings.SplitSeq(s, ",") {
		if part = strings.TrimSpace(part); part != "" {
			*a = append(*a, part)
		}
	}
	return nil
}

// applyEnvAndFile sets each flag that was not given on the command line from the environment, or
// else from the configuration file.
func (c *Config) applyEnvAndFile(fs *flag.FlagSet, given map[string]bool, env map[string]string, file string) error {
	// The environment applies even if the file is unreadable, because it may set the log format in
	// which that error is reported.
	keys, source, err := readConfigFile(file)
	errs := []error{}
	if err != nil {
		errs = append(errs, fmt.Errorf("--config %s: cannot read the TOML file: %w", file, err))
	}
	if c.OAuth.Listed, err = parseIssuers(source, fs); err != nil {
		errs = append(errs, fmt.Errorf("config file %s: %w", file, err))
	}
	delete(keys, issuersKey)
	for k := range keys {
		if fs.Lookup(k) == nil || k == "config" {
			errs = append(errs, fmt.Errorf("config file %s: unknown key %q", file, k))
		}
	}
	fs.VisitAll(func(f *flag.Flag) {
		if given[f.Name] || f.Name == "config" {
			return
		}
		if v, ok := env[f.Name]; ok {
			if err := fs.Set(f.Name, v); err != nil {
				errs = append(errs, fmt.Errorf("invalid value %q for %s (--%s): %w", v, envName(f.Name), f.Name, err))
			}
		} else if v, ok := keys[f.Name]; ok {
			if err := fs.Set(f.Name, tomlText(v)); err != nil {
				errs = append(errs, fmt.Errorf("config file %s: invalid value %q for %s: %w", file, tomlText(v), f.Name, err))
			}
		}
	})
	slices.SortFunc(errs, func(a, b error) int { return strings.Compare(a.Error(), b.Error()) })
	return errors.Join(errs...)
}

// readConfigFile returns the keys of a TOML file and its text in UTF-8, or neither if file is "".
func readConfigFile(file string) (keys map[string]any, source []byte, err error) {
	if file == "" {
		return nil, nil, nil
	}
	b, err := os.ReadFile(file)
	if err != nil {
		return nil, nil, err
	}
	if b, err = text.UTF8(b); err != nil {
		return nil, nil, err
	}
	err = toml.Unmarshal(b, &keys)
	// The parser's message quotes the invalid text, which may be a secret.
	if e, ok := errors.AsType[toml.ParseError](err); ok && (strings.Contains(e.LastKey, "pass") || strings.HasSuffix(e.LastKey, "secret")) {
		err = fmt.Errorf("line %d: syntax error at or after the key %s, whose value must be in quotes", e.Position.Line, e.LastKey)
	}
	if err != nil {
		return nil, nil, err
	}
	return keys, b, nil
}

// tomlText formats a TOML value as a flag value. An array becomes a comma-separated list.
func tomlText(v any) string {
	list, ok := v.([]any)
	if !ok {
		return fmt.Sprint(v)
	}
	parts := make([]string, len(list))
	for i := range list {
		parts[i] = fmt.Sprint(list[i])
	}
	return strings.Join(parts, ",")
}

// Validate checks the configuration and returns all problems at once.
func (c *Config) Validate() error {
	var errs []error
	require := func(ok bool, format string, args ...any) {
		if !ok {
			errs = append(errs, fmt.Errorf(format, args...))
		}
	}
	errs = append(errs, flags.Node("node-id", c.NodeID))
	require(c.DataDir != "", "--data-dir must not be empty")
	if c.SQSAddr != "" {
		errs = append(errs, flags.Address("sqs-addr", c.SQSAddr))
	}
	for _, a := range []struct{ flag, addr string }{{"amqp-addr", c.AMQPAddr}, {"http-addr", c.HTTPAddr}, {"peer-addr", c.PeerAddr}, {"gossip-addr", c.GossipAddr}} {
		errs = append(errs, flags.Address(a.flag, a.addr))
	}
	errs = append(errs, c.validateAdvertisedHosts())
	errs = append(errs, c.validateTLS(), c.validatePeerTLS(), c.Backups.validate(), c.Kafka.validate(), c.OAuth.Validate())
	errs = append(errs,
		flags.OneOf("tls-login-from", c.TLSLoginFrom, string(amqp.CommonName), string(amqp.DistinguishedName), string(amqp.SubjectAlternativeName)),
		flags.OneOf("log-level", c.LogLevel, "trace", "debug", "info", "warn", "error"),
		flags.OneOf("log-format", c.LogFormat, LogText, LogJSON),
		flags.OneOf("log-store", c.LogStore, "wal", "boltdb"),
		flags.OneOf("on-damage", c.OnDamage, "rejoin", "refuse"),
	)
	for _, j := range c.Join {
		errs = append(errs, flags.Address("join", j))
	}
	require(c.BootstrapExpect >= 1 && c.BootstrapExpect <= 9, "--bootstrap-expect %d: must be between 1 and 9", c.BootstrapExpect)
	require(c.BootstrapExpect == 1 || len(c.Join) > 0, "--bootstrap-expect %d needs --join", c.BootstrapExpect)
	require(c.DefaultUser != "" && c.DefaultPass != "", "--default-user and --default-pass must not be empty")
	require(len(c.DefaultUser) <= command.ShortStringBytesMax, "--default-user %q: must be at most %d bytes long", c.DefaultUser, command.ShortStringBytesMax)
	require(c.SQSDrain >= 0 && c.SQSDrain <= sqsDrainMax,
		"--sqs-drain %v: must be between 0 and %v", c.SQSDrain, sqsDrainMax)
	require(c.OffloadAfter >= 0, "--offload-after %v: must not be negative", c.OffloadAfter)
	require(c.DeadServerAfter == 0 || c.DeadServerAfter >= time.Minute, "--dead-server-after %v: must be 0 or at least 1m", c.DeadServerAfter)
	require(c.HeartbeatTimeout >= 50*time.Millisecond && c.HeartbeatTimeout <= 10*time.Second, "--heartbeat-timeout %v: must be between 50ms and 10s", c.HeartbeatTimeout)
	require(c.ElectionTimeout >= c.HeartbeatTimeout && c.ElectionTimeout <= 30*time.Second, "--election-timeout %v: must be between --heartbeat-timeout and 30s", c.ElectionTimeout)
	require(c.LeaseTimeout >= 25*time.Millisecond && c.LeaseTimeout <= c.HeartbeatTimeout, "--lease-timeout %v: must be between 25ms and --heartbeat-timeout", c.LeaseTimeout)
	require(c.LogWriteBound >= 500*time.Millisecond && c.LogWriteBound <= 5*time.Minute, "--log-write-bound %v: must be between 500ms and 5m", c.LogWriteBound)
	if err := c.MemoryWatermark.Validate(); err != nil {
		errs = append(errs, fmt.Errorf("--memory-watermark: %w", err))
	}
	return errors.Join(errs...)
}

// Settings returns the effective configuration as key-value pairs for the log, with secrets hidden.
func (c *Config) Settings() []any {
	fs := flag.NewFlagSet("", flag.ContinueOnError)
	shown := *c
	shown.DefaultPass = "(hidden)"
	shown.register(fs)
	var kv []any
	fs.VisitAll(func(f *flag.Flag) { kv = append(kv, strings.ReplaceAll(f.Name, "-", "_"), f.Value.String()) })
	kv = append(kv, "oauth_issuers", strings.Join(c.OAuth.listedNames(), ","))
	return append(kv, "cluster_secret", map[bool]string{true: "(hidden)", false: "none"}[len(c.ClusterSecrets) > 0])
}
