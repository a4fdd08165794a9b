package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/alone"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/transport/amqp"
	"github.com/triagemq/triagemq/transport/http"
)

// definitions holds the files from --load-definitions. The node accepts clients only after the
// cluster has imported them, so that a client finds its queues and users from the start.
type definitions struct {
	files  []http.Definitions
	loaded chan struct{} // closed once clients need not wait for the files any longer
}

const (
	loadRetryInterval = 100 * time.Millisecond
	validateTimeout   = time.Minute
	promotionGrace    = time.Hour
)

// readDefinitions reads and validates --load-definitions, so that an error is found before anything
// is opened. The path is a file or a directory, whose files are read in name order. Names that
// begin with a dot are skipped, because editors and Kubernetes create such files.
func (c *Config) readDefinitions() (*definitions, error) {
	d := &definitions{loaded: make(chan struct{})}
	if c.LoadDefinitions == "" {
		close(d.loaded)
		return d, nil
	}
	names := []string{c.LoadDefinitions}
	if entries, err := os.ReadDir(c.LoadDefinitions); err == nil {
		names = nil
		for _, e := range entries {
			name := filepath.Join(c.LoadDefinitions, e.Name())
			if info, err := os.Stat(name); !strings.HasPrefix(e.Name(), ".") && (err != nil || !info.IsDir()) {
				names = append(names, name)
			}
		}
	}
	for _, name := range names {
		b, err := os.ReadFile(name)
		if err != nil {
			return nil, fmt.Errorf("--load-definitions %s: cannot read the definitions: %w", c.LoadDefinitions, err)
		}
		d.files = append(d.files, http.Definitions{Name: filepath.Base(name), Text: b})
	}
	if err := d.validate(); err != nil {
		return nil, fmt.Errorf("--load-definitions %s: %w", c.LoadDefinitions, err)
	}
	return d, nil
}

// validate imports the definitions into a temporary in-memory node.
func (d *definitions) validate() error {
	ctx, cancel := context.WithTimeout(context.Background(), validateTimeout)
	defer cancel()
	cfg := broker.Default()
	cfg.DefaultUser, cfg.HashIterations = http.Loader, 1 // Nobody logs in to this node.
	n, err := alone.Start(ctx, cfg)
	if err != nil {
		return err
	}
	defer n.Close()
	return http.New(http.Default(), n.Node).Try(ctx, d.files)
}

// loadDefinitions imports the definitions once the node can accept writes, and then admits clients.
// It retries until ctx ends, and returns an error only if the definitions are invalid.
//
// A standby accepts no writes, so it imports them when its site becomes active. It then serves
// clients even if the cluster refuses the files, because the other site no longer does.
//
// If all virtual hosts are locked, the node admits clients at once, because one of them must unlock
// a virtual host. It imports the files after that.
func (n *Node) loadDefinitions(ctx context.Context) error {
	ticker := time.NewTicker(loadRetryInterval)
	defer ticker.Stop()
	lastError, wasStandby, awaitsUnlock := "", false, false
	for {
		wasStandby = wasStandby || n.isStandby()
		awaitsUnlock = awaitsUnlock && !n.hasUnlockedVHost()
		if accepting, _ := n.broker.Accepting(); accepting && !awaitsUnlock {
			err := n.http.Load(ctx, n.definitions.files, n.createDefaultUser)
			switch {
			case err == nil:
				n.log.Info("the definitions are loaded", "files", len(n.definitions.files))
				n.definitions.admitClients()
				return nil
			case errors.Is(err, http.ErrAllLocked):
				n.log.Warn("the definitions were not loaded, because all virtual hosts are locked; " +
					"they will be loaded when one is unlocked")
				n.definitions.admitClients()
				awaitsUnlock = true
			case errors.Is(err, http.ErrDefinitions) && (wasStandby || n.wasJustPromoted() || n.definitions.admitsClients()):
				n.log.Error("serving clients without the definitions that the cluster has refused; "+
					"correct them before this node restarts",
					"path", n.cfg.LoadDefinitions, "error", err)
				n.definitions.admitClients()
				return nil
			case errors.Is(err, http.ErrDefinitions):
				return configError(fmt.Errorf("--load-definitions %s: %w", n.cfg.LoadDefinitions, err))
			case ctx.Err() == nil && err.Error() != lastError:
				lastError = err.Error()
				n.log.Info("waiting to load the definitions", "reason", err)
			}
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return nil
		}
	}
}

func (n *Node) hasUnlockedVHost() bool {
	return slices.ContainsFunc(n.broker.VHosts(), func(v fsm.VHostView) bool { return v.LockedMillis == 0 })
}

func (n *Node) isStandby() bool {
	inactive := n.broker.Inactive()
	return inactive != nil && inactive.Fence == nil
}

// wasJustPromoted reports whether a promotion founded this node's cluster within promotionGrace.
// The nodes of a promoted site restart, so they do not remember that they were standbys.
func (n *Node) wasJustPromoted() bool {
	forks := n.broker.Layout().Forks
	return len(forks) > 0 && time.Since(time.UnixMilli(forks[len(forks)-1].AtMillis)) < promotionGrace
}

// createDefaultUser creates the administrator of a new cluster whose definitions have no users.
func (n *Node) createDefaultUser(ctx context.Context) error {
	hash, err := broker.HashPassword(n.cfg.DefaultPass)
	if err != nil {
		return err
	}
	if err := n.broker.PutUser(ctx, broker.UserSpec{Name: n.cfg.DefaultUser, Password: hash, Tags: []string{"administrator"}}); err != nil {
		return err
	}
	return n.broker.PutPermission(ctx, fsm.PermissionView{VHost: "/", User: n.cfg.DefaultUser, Configure: ".*", Write: ".*", Read: ".*"})
}

// errNotLoaded is the readiness error of a node that is still loading its definitions.
var errNotLoaded = errors.New("the definitions from --load-definitions have not been loaded yet")

// admitClients may be called repeatedly, but only by loadDefinitions.
func (d *definitions) admitClients() {
	if !d.admitsClients() {
		close(d.loaded)
	}
}

func (d *definitions) admitsClients() bool {
	select {
	case <-d.loaded:
		return true
	default:
		return false
	}
}

// gatedAMQPBroker wraps the broker so that it accepts no AMQP clients until the definitions are
// loaded.
type gatedAMQPBroker struct {
	amqp.Broker
	definitions *definitions
}

func (b gatedAMQPBroker) Accepting() (bool, <-chan struct{}) {
	accepting, changed := b.Broker.Accepting()
	if accepting && !b.definitions.admitsClients() {
		return false, b.definitions.loaded
	}
	return accepting, changed
}

// gatedHTTPBroker wraps the broker so that its readiness probe fails until the definitions are
// loaded, and from the beginning of a shutdown.
type gatedHTTPBroker struct {
	*broker.Node
	definitions *definitions
	draining    *atomic.Bool
}

func (b gatedHTTPBroker) Ready() error {
	if b.draining.Load() {
		return errDraining
	}
	if err := b.Node.Ready(); err != nil || b.definitions.admitsClients() {
		return err
	}
	return errNotLoaded
}

// CaughtUp does not wait for the definitions on a standby, which loads none.
func (b gatedHTTPBroker) CaughtUp() error {
	if b.draining.Load() || b.Inactive() == nil {
		return b.Ready()
	}
	return b.Node.CaughtUp()
}
