package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/triagemq/cli"
	"github.com/triagemq/triagemq/cmd/triagemq/flags"
	"github.com/triagemq/triagemq/cmd/triagemq/node"
)

// readyTimeout limits how long dev waits for a new cluster to become ready.
const readyTimeout = 60 * time.Second

// defaultHTTPPort is the management port that commands use unless --url is set.
const defaultHTTPPort = 15672

type devFlags struct {
	nodes                                    int
	standby                                  int  // nodes of the second site
	standbyGiven                             bool // --standby was on the command line
	safeJobs, forTests                       bool
	dataDir, logFormat                       string
	amqpPort, httpPort, peerPort, gossipPort int
	sqsPort                                  int // 0 for no SQS listeners
	kafkaPort                                int // 0 for no Kafka listeners
	oauth                                    node.OAuthConfig
	oauthArgs                                []string // the --oauth flags that were given, for each node
}

// devHelp is the description in "triagemq dev --help".
const devHelp = `Runs a local cluster for development and testing. Each node is a separate process that listens on loopback. Ctrl-C stops all nodes, and no node outlives this command.

Each node writes its log to DIR/NAME/triagemq.log and its process ID to DIR/NAME/triagemq.pid, where DIR is the data directory that this command prints. A node that you kill is not restarted automatically. To restart it with the same ports and data, run:

  triagemq dev start-node NAME --data-dir DIR

With --standby, the usual nodes form the site east, and further nodes form the standby site west. Use it to rehearse a planned switch or the loss of a site. To take a site down and to bring it back, run:

  triagemq dev kill-site east --data-dir DIR
  triagemq dev start-site east --data-dir DIR

You can add --standby to an existing data directory. The directory then keeps its second site, even if you omit the flag later.`

const devExample = `triagemq dev
# retry failed jobs with back-off, and keep a record of each job
triagemq dev --safe-jobs
# a single node that keeps its data between runs
triagemq dev --nodes 1 --data-dir ~/triagemq
# two sites of three nodes each, for a disaster drill
triagemq dev --standby 3`

func devCommand() cli.Command {
	return cli.Command{
		Name: "dev", Args: "[flags]", Summary: "run a local cluster for development", Run: dev,
		Help: devHelp, Example: devExample, Commands: devCommands(),
		FlagGroups: []flags.Group{
			flags.NewGroup("Cluster", "nodes standby safe-jobs for-tests data-dir log-format"),
			flags.NewGroup("Ports", "amqp-port http-port sqs-port kafka-port peer-port gossip-port"),
			node.OAuthFlagGroup(),
		},
	}
}

// dev runs a cluster of node processes on loopback until it receives SIGINT or SIGTERM.
func dev(in *cli.Invocation) error {
	f, err := parseDev(in.Args)
	if errors.Is(err, flag.ErrHelp) {
		in.PrintHelp(f.flagSet())
		return err
	}
	if err != nil {
		return usageError(in, err)
	}
	// A second signal ends this process at once, and the nodes then exit too.
	interrupted, stop := in.UntilInterrupted()
	defer stop()
	if f.forTests {
		reservation, err := f.reservePorts()
		if err != nil {
			return err
		}
		defer reservation.Close()
	}
	plan, remove, err := newDevCluster(f)
	if err != nil {
		return err
	}
	defer remove()
	unlock, err := plan.lock()
	if err != nil {
		return errors.Join(append(plan.checkFree(), err)...)
	}
	// unlock must run after plan.stop, because the nodes exit abruptly when the lock is released.
	defer unlock()
	if err := errors.Join(plan.checkFree()...); err != nil {
		return err
	}
	if err := plan.save(); err != nil {
		return err
	}
	defer plan.stop()
	for _, n := range plan.Nodes {
		if err := n.start(plan.Binary, plan.lockFile()); err != nil {
			return err
		}
	}
	if err := plan.awaitReady(readyTimeout, interrupted.Done()); err != nil {
		return err
	}
	if f.safeJobs {
		if err := plan.makeJobsSafe(interrupted); err != nil {
			return fmt.Errorf("--safe-jobs: %w", err)
		}
	}
	if f.forTests {
		return plan.serveTests(in.Stdin, in.Stdout, interrupted.Done())
	}
	if f.safeJobs {
		fmt.Fprintln(in.Stdout, "Retries and job records are on in virtual host /.")
	}
	plan.print(in.Stdout)
	plan.reportExits(in.Stderr, interrupted.Done())
	fmt.Println("Stopping the cluster.")
	return nil
}

func (f *devFlags) flagSet() *flag.FlagSet {
	fs := flag.NewFlagSet("triagemq dev", flag.ContinueOnError)
	fs.IntVar(&f.nodes, "nodes", 3, "`number` of nodes, 1 to 9; they are named n1, n2 and so on")
	fs.IntVar(&f.standby, "standby", 0,
		"`number` of further nodes that form a standby site, usually 1 or 3; they get the next names and ports")
	fs.BoolVar(&f.safeJobs, "safe-jobs", false,
		"turn on retries, and keep job records for 7 days, in the virtual host /; by default, both are off, as in RabbitMQ")
	fs.BoolVar(&f.forTests, "for-tests", false,
		"choose free ports, print the addresses as one line of JSON when the cluster is ready, and stop when the standard input ends")
	fs.StringVar(&f.dataDir, "data-dir", "", "`directory` in which to keep data between runs; by default, the data is deleted on exit")
	fs.IntVar(&f.amqpPort, "amqp-port", 5672, "AMQP `port` of n1; for each kind of port, n2 uses the next number, and so on")
	fs.IntVar(&f.httpPort, "http-port", defaultHTTPPort, "`port` of the web UI and management API of n1")
	fs.IntVar(&f.sqsPort, "sqs-port", 0, "SQS and SNS `port` of n1, such as 9324; by default, the nodes do not serve these APIs")
	fs.IntVar(&f.kafkaPort, "kafka-port", 0, "Kafka `port` of n1, such as 9092; by default, the nodes do not serve Kafka clients")
	fs.IntVar(&f.peerPort, "peer-port", 7672, "peer `port` of n1")
	fs.IntVar(&f.gossipPort, "gossip-port", 7946, "gossip `port` of n1")
	fs.StringVar(&f.logFormat, "log-format", "", "`format` of the nodes' log files: text or json (default text)")
	f.oauth = node.DefaultOAuth()
	f.oauth.Register(fs)
	return fs
}

func parseDev(args []string) (devFlags, error) {
	var f devFlags
	fs := flags.Explained(f.flagSet())
	if err := fs.Parse(args); err != nil {
		return f, flags.WithTwoDashes(err)
	}
	if fs.NArg() > 0 {
		return f, fmt.Errorf("unexpected argument %q", fs.Arg(0))
	}
	given := map[string]bool{}
	fs.Visit(func(g *flag.Flag) {
		given[g.Name] = true
		if strings.HasPrefix(g.Name, "oauth-") {
			f.oauthArgs = append(f.oauthArgs, "--"+g.Name+"="+g.Value.String())
		}
	})
	if f.forTests {
		if err := checkForTests(given); err != nil {
			return f, err
		}
	}
	if given["data-dir"] && f.dataDir == "" {
		return f, errors.New("--data-dir is empty; omit it to use a temporary directory")
	}
	if given["log-format"] {
		if err := flags.OneOf("log-format", f.logFormat, node.LogText, node.LogJSON); err != nil {
			return f, err
		}
	}
	if f.nodes < 1 || f.nodes > 9 {
		return f, fmt.Errorf("--nodes %d: must be between 1 and 9", f.nodes)
	}
	if f.standby < 0 || f.standby > 9 {
		return f, fmt.Errorf("--standby %d: must be between 0 and 9", f.standby)
	}
	f.standbyGiven = given["standby"]
	return f, errors.Join(f.checkPorts(), f.oauth.Validate(), flags.Folder("data-dir", f.dataDir))
}

// total returns the number of nodes in both sites.
func (f *devFlags) total() int { return f.nodes + f.standby }

// adopt checks the flags against the cluster that the data directory already has, and takes over
// its standby site.
func (f *devFlags) adopt(old *devCluster) error {
	standby := len(old.site(devWest))
	nodes := len(old.Nodes) - standby
	switch {
	case nodes != f.nodes:
		return exit.UsageErrorf("--nodes %d: %s contains a %d-node cluster, and dev cannot resize it; "+
			"use --nodes %d or another directory", f.nodes, f.dataDir, nodes, nodes)
	case standby == 0:
		return nil
	case f.standbyGiven && f.standby != standby:
		return exit.UsageErrorf("--standby %d: %s contains a %d-node site %s, and dev cannot resize it; "+
			"use --standby %d or another directory", f.standby, f.dataDir, standby, devWest, standby)
	}
	f.standby = standby
	if err := f.checkPorts(); err != nil {
		return exit.UsageErrorf("%s has two sites: %w", f.dataDir, err)
	}
	return nil
}

// newDevCluster assigns names, ports and directories to the nodes. The remove function deletes the
// data directory if it is a temporary one.
func newDevCluster(f devFlags) (plan *devCluster, remove func(), err error) {
	remove = func() {}
	dir := f.dataDir
	if dir == "" {
		if dir, err = os.MkdirTemp("", "triagemq-dev-"); err != nil {
			return nil, nil, err
		}
		remove = func() { os.RemoveAll(dir) }
	}
	if dir, err = filepath.Abs(dir); err != nil {
		return nil, nil, err
	}
	binary, err := os.Executable()
	if err != nil {
		return nil, nil, err
	}
	if old, err := loadDevCluster(dir); err == nil {
		if err := f.adopt(old); err != nil {
			return nil, nil, err
		}
	}
	plan = &devCluster{Dir: dir, Binary: binary}
	var join []string
	for k := range f.total() {
		join = append(join, loopback(f.gossipPort+k))
	}
	for k := range f.total() {
		n := devNode{Name: fmt.Sprintf("n%d", k+1), AMQP: loopback(f.amqpPort + k), HTTP: loopback(f.httpPort + k)}
		n.Dir = filepath.Join(dir, n.Name)
		n.Args = []string{"server", "--node-id", n.Name, "--data-dir", n.Dir, "--amqp-addr", n.AMQP, "--http-addr", n.HTTP,
			"--peer-addr", loopback(f.peerPort + k), "--gossip-addr", loopback(f.gossipPort + k)}
		if f.sqsPort != 0 {
			n.SQS = loopback(f.sqsPort + k)
			n.Args = append(n.Args, "--sqs-addr", n.SQS, "--sqs-drain", "0")
		}
		if f.kafkaPort != 0 {
			n.Kafka = loopback(f.kafkaPort + k)
			n.Args = append(n.Args, "--kafka-addr", n.Kafka)
		}
		switch {
		case k >= f.nodes:
			n.Site = devWest
			n.Args = append(n.Args, "--join", strings.Join(join, ","))
		case f.nodes > 1:
			n.Args = append(n.Args, "--join", strings.Join(join, ","), "--bootstrap-expect", fmt.Sprint(f.nodes))
		}
		if f.standby > 0 {
			n.Site = cmp.Or(n.Site, devEast)
			n.Args = append(n.Args, "--site", n.Site)
		}
		if f.logFormat != "" {
			n.Args = append(n.Args, "--log-format", f.logFormat)
		}
		n.Args = append(n.Args, f.oauthArgs...)
		plan.Nodes = append(plan.Nodes, n)
	}
	return plan, remove, nil
}

// portRange is a flag that gives the first of the nodes' consecutive ports.
type portRange struct {
	flag string
	base int
}

func (f *devFlags) portRanges() []portRange {
	all := []portRange{{"amqp-port", f.amqpPort}, {"http-port", f.httpPort}, {"peer-port", f.peerPort}, {"gossip-port", f.gossipPort}}
	if f.sqsPort != 0 {
		all = append(all, portRange{"sqs-port", f.sqsPort})
	}
	if f.kafkaPort != 0 {
		all = append(all, portRange{"kafka-port", f.kafkaPort})
	}
	return all
}

// checkPorts returns an error if a port range is invalid or overlaps another.
func (f *devFlags) checkPorts() error {
	taken := map[int]string{}
	for _, r := range f.portRanges() {
		if r.base < 1 || r.base+f.total()-1 > 65535 {
			return fmt.Errorf("--%s %d: must be between 1 and %d", r.flag, r.base, 65536-f.total())
		}
		for k := range f.total() {
			if other := taken[r.base+k]; other != "" {
				return fmt.Errorf("--%s %d and --%s overlap: each needs %d consecutive ports", r.flag, r.base, other, f.total())
			}
			taken[r.base+k] = r.flag
		}
	}
	return nil
}

func loopback(port int) string { return fmt.Sprintf("127.0.0.1:%d", port) }

// checkFree returns an error for each node of an earlier run that is still running, and for each
// port that is in use.
func (c *devCluster) checkFree() (errs []error) {
	for _, n := range c.Nodes {
		if pid, ok := n.running(); ok {
			errs = append(errs, fmt.Errorf("node %s from an earlier run is still running in %s (PID %d); stop it first", n.Name, n.Dir, pid))
			continue
		}
		for i := 5; i < len(n.Args) && strings.HasPrefix(n.Args[i], "--"); i += 2 {
			if !strings.HasSuffix(n.Args[i], "-addr") {
				continue
			}
			l, err := net.Listen("tcp", n.Args[i+1])
			if err != nil {
				errs = append(errs, fmt.Errorf("%s cannot listen on %s: %w; choose other ports with --amqp-port, --http-port, --sqs-port, --kafka-port, --peer-port and --gossip-port", n.Name, n.Args[i+1], err))
				continue
			}
			l.Close()
		}
	}
	return errs
}
