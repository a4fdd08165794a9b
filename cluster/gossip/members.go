package gossip

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"log"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/memberlist"

	"github.com/triagemq/triagemq/transport/mux"
)

// Members is this node's gossip agent. It publishes the node's metadata and collects the metadata
// of other servers. Callers use it to find peer addresses, to bootstrap and to list members. Gossip
// alone never changes the Raft configuration.
type Members struct {
	log           hclog.Logger
	join          *joinList
	addr          string // advertised gossip address
	bootstraps    bool   // this node expects to bootstrap a cluster
	list          *memberlist.Memberlist
	unfollowTrust func()        // stops following changes of the secrets
	changed       chan struct{} // see Changed; capacity 1
	arrived       chan struct{} // see Arrived; capacity 1
	warnCooldown  mux.Cooldown
	// rebroadcast is set if the last broadcast may have been lost. Only Update uses it.
	rebroadcast bool

	// mu guards the fields below. memberlist's callbacks take it under memberlist's own lock.
	mu      sync.Mutex
	self    Meta
	members map[string]*member // all servers except this one
	// foreignPeers holds the peer addresses of the latest servers that checkCluster has kept out.
	foreignPeers []string
	sightings    []Sighting // see TakeSightings
}

// member is another server. A dead server is remembered for its name and its last address.
type member struct {
	Meta
	addr  string // gossip address
	alive bool
}

const (
	maxMembers    = 256 // including dead ones
	joinBackoff   = 200 * time.Millisecond
	joinInterval  = 5 * time.Second
	leaveTimeout  = time.Second
	updateTimeout = 500 * time.Millisecond // a broadcast takes about 200 ms
)

// Config configures Members.
type Config struct {
	Addr          string      // host:port for TCP and UDP; port 0 picks a free port
	AdvertiseHost string      // host that other nodes dial; defaults to the bound host
	Join          []string    // gossip addresses of other nodes, as host:port
	Network       mux.Network // nil means the host's network
	Trust         *mux.Trust  // credentials between nodes; may be nil only on loopback
	Logger        hclog.Logger
}

// Open starts gossiping with the metadata self. Call Run to contact the join addresses.
func Open(cfg Config, self Meta) (*Members, error) {
	if _, err := self.encode(); err != nil {
		return nil, err
	}
	m := &Members{
		log: cfg.Logger, join: newJoinList(cfg.Join), changed: make(chan struct{}, 1), arrived: make(chan struct{}, 1),
		self: self, members: map[string]*member{}, bootstraps: self.Expect > 0,
	}
	m.self.View = hashView([]string{self.Server})
	conf, err := m.config(&cfg)
	if err != nil {
		return nil, err
	}
	transport, port, err := m.openTransport(&cfg, conf)
	if err != nil {
		return nil, fmt.Errorf("cannot start gossip on %s: %w", cfg.Addr, err)
	}
	conf.Transport, conf.BindPort, conf.AdvertisePort = transport, port, port
	if m.list, err = memberlist.Create(conf); err != nil {
		return nil, errors.Join(fmt.Errorf("cannot start gossip on %s: %w", cfg.Addr, err), transport.Shutdown())
	}
	m.unfollowTrust = cfg.Trust.Follow(func() { m.rekey(conf.Keyring, cfg.Trust) })
	m.addr = net.JoinHostPort(cmp.Or(conf.AdvertiseAddr, conf.BindAddr), strconv.Itoa(port))
	return m, nil
}

// Addr returns the address at which other nodes gossip with this node.
func (m *Members) Addr() string { return m.addr }

// Changed returns a channel that is signaled after any change. Only one goroutine may receive from
// it.
func (m *Members) Changed() <-chan struct{} { return m.changed }

// Arrived returns a channel that is signaled when a new or previously dead server is alive. Only
// one goroutine may receive from it.
func (m *Members) Arrived() <-chan struct{} { return m.arrived }

// openTransport binds the gossip address and returns the transport and its port. It uses a
// muxTransport if certificates are required, because TLS needs TCP, or if the configuration has its
// own Network, which has no UDP.
func (m *Members) openTransport(cfg *Config, conf *memberlist.Config) (memberlist.NodeAwareTransport, int, error) {
	if !cfg.Trust.Certified() && cfg.Network == nil {
		t, err := openNetTransport(conf)
		if err != nil {
			return nil, 0, err
		}
		return t, t.GetAutoBindPort(), nil
	}
	t, err := openMuxTransport(mux.Config{Addr: cfg.Addr, Network: cfg.Network, Trust: cfg.Trust, Local: m.identity, Logger: m.log})
	if err != nil {
		return nil, 0, err
	}
	return t, t.boundPort(), nil
}

func (m *Members) identity() mux.Identity {
	m.mu.Lock()
	defer m.mu.Unlock()
	return mux.Identity{Cluster: m.self.Cluster, Server: m.self.Server, Name: m.self.Name, Boot: m.self.Boot}
}

func (m *Members) config(cfg *Config) (*memberlist.Config, error) {
	bind, err := net.ResolveTCPAddr("tcp", cfg.Addr)
	if err != nil {
		return nil, err
	}
	conf := memberlist.DefaultLANConfig()
	conf.Name = m.self.Server
	conf.BindAddr, conf.BindPort, conf.AdvertisePort = bind.IP.String(), bind.Port, bind.Port
	if cfg.AdvertiseHost != "" {
		ip, err := net.ResolveIPAddr("ip", cfg.AdvertiseHost)
		if err != nil {
			return nil, fmt.Errorf("cannot resolve the host that this node advertises to the others: %w", err)
		}
		conf.AdvertiseAddr = ip.String()
	}
	if keys := Keys(cfg.Trust); len(keys) > 0 && !cfg.Trust.Certified() {
		if conf.Keyring, err = memberlist.NewKeyring(keys, keys[0]); err != nil {
			return nil, err
		}
	}
	conf.GossipInterval = 100 * time.Millisecond // metadata spreads within a second
	conf.PushPullInterval = 5 * time.Second      // bounds the delay after a lost broadcast
	conf.TCPTimeout = 2 * time.Second
	// A server may return at another address right away, because no other server has its ID.
	conf.DeadNodeReclaimTime = time.Nanosecond
	conf.Logger = log.New(logAdapter{m}, "", 0)
	d := delegate{m}
	conf.Delegate, conf.Events, conf.Alive, conf.Merge, conf.Conflict = d, d, d, d, d
	return conf, nil
}

// Update changes this node's metadata and broadcasts it. Only one goroutine may call it.
//
// memberlist can lose a broadcast. Its queue restarts its numbering when it is empty, and two
// messages with the same number, length and transmit count replace each other. UpdateNode then
// times out, and the next Update broadcasts again. Otherwise, three bootstrapping nodes could wait
// for each other until the next full state exchange.
func (m *Members) Update(change func(*Meta)) {
	m.mu.Lock()
	before := m.self
	change(&m.self)
	m.self.View = hashView(m.viewLocked())
	same := m.self == before
	m.mu.Unlock()
	if same && !m.rebroadcast {
		return
	}
	m.rebroadcast = m.list.UpdateNode(updateTimeout) != nil
}

// viewLocked returns the sorted IDs of the live servers, including this one.
func (m *Members) viewLocked() []string {
	view := []string{m.self.Server}
	for server, x := range m.members {
		if m.isLivePeerLocked(x) {
			view = append(view, server)
		}
	}
	slices.Sort(view)
	return view
}

func hashView(view []string) uint64 {
	h := fnv.New64a()
	for _, server := range view {
		h.Write([]byte(server))
		h.Write([]byte{0})
	}
	return h.Sum64()
}

// Snapshot returns the metadata of this node and of the other live servers, sorted by server ID.
func (m *Members) Snapshot() (self Meta, alive []Meta) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, x := range m.members {
		if m.isLivePeerLocked(x) {
			alive = append(alive, x.Meta)
		}
	}
	slices.SortFunc(alive, func(a, b Meta) int { return cmp.Compare(a.Server, b.Server) })
	return m.self, alive
}

// Addrs returns the gossip addresses of this node and of the other live servers, sorted.
func (m *Members) Addrs() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	addrs := []string{m.addr}
	for _, x := range m.members {
		if m.isLivePeerLocked(x) {
			addrs = append(addrs, x.addr)
		}
	}
	slices.Sort(addrs)
	return addrs
}

// Member returns the last metadata of a server. known is false if the server has never been seen or
// belongs to another cluster.
func (m *Members) Member(server string) (meta Meta, alive, known bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if server == m.self.Server {
		return m.self, true, true
	}
	if x := m.members[server]; x != nil {
		return x.Meta, m.isLivePeerLocked(x), !m.isForeignLocked(x.Cluster)
	}
	return Meta{}, false, false
}

// Run contacts the join addresses that belong to no live member until ctx is done. It retries
// quickly at first and then every few seconds, so that nodes can start in any order and the two
// sides of a partition find each other again.
func (m *Members) Run(ctx context.Context) {
	wait := joinBackoff
	for {
		missing, failed := m.addressesToContact(ctx)
		if m.join.onlySelf && !m.bootstraps && m.warnCooldown.Over("join") {
			m.log.Warn("--join names this node itself and no other, so it is waiting for other nodes to contact it; start the first node of a new cluster without --join, "+
				"and every other node with the gossip address of a running node", "join", m.join.entries, "own", m.addr)
		}
		for entry, err := range failed {
			m.log.Debug("cannot resolve a --join address", "entry", entry, "error", err)
		}
		for _, addr := range missing {
			if ctx.Err() != nil {
				return
			}
			if err := m.Contact(addr); err != nil {
				m.logContactError(addr, err)
			} else {
				m.join.markContacted(addr)
			}
		}
		if len(missing)+len(failed) == 0 {
			wait = joinInterval
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(wait):
		}
		wait = min(2*wait, joinInterval)
	}
}

// Contact exchanges the full gossip state with the node at addr.
func (m *Members) Contact(addr string) error {
	_, err := m.list.Join([]string{addr})
	return err
}

// addressesToContact returns the join addresses that are due, and the errors for the entries that
// did not resolve.
func (m *Members) addressesToContact(ctx context.Context) (addrs []string, failed map[string]error) {
	all, failed := m.join.addresses(ctx, m.addr)
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, addr := range all {
		live, isMember := addr == m.addr, false
		for _, x := range m.members {
			if x.addr == addr {
				live, isMember = live || m.isLivePeerLocked(x), true
			}
		}
		if !live && m.join.isDue(addr, isMember) {
			addrs = append(addrs, addr)
		}
	}
	return addrs, failed
}

// Leave announces that this node is leaving the gossip.
func (m *Members) Leave() {
	if err := m.list.Leave(leaveTimeout); err != nil {
		m.log.Debug("no other node acknowledged that this node is leaving the gossip", "error", err)
	}
}

// Close stops gossiping and stops following changes of the secrets. Run must have returned.
func (m *Members) Close() error {
	m.unfollowTrust()
	return m.list.Shutdown()
}

// rekey installs the keys for the cluster's current secrets.
func (m *Members) rekey(ring *memberlist.Keyring, trust *mux.Trust) {
	if ring == nil {
		return
	}
	if err := installKeys(ring, Keys(trust)); err != nil {
		m.log.Error("cannot install the new gossip keys; the previous keys stay in use", "error", err)
	}
}

// updateMember records a server's state as reported by memberlist.
func (m *Members) updateMember(n *memberlist.Node, alive bool) {
	meta, err := decodeMeta(n.Name, n.Meta)
	if err != nil && alive || n.Name == m.self.Server {
		return
	}
	m.mu.Lock()
	x := m.members[n.Name]
	if x == nil {
		m.evictOneLocked()
		x = &member{}
		m.members[n.Name] = x
	}
	if err == nil {
		x.Meta = meta
	}
	if alive && !x.alive {
		wake(m.arrived)
	}
	x.alive, x.addr = alive, net.JoinHostPort(n.Addr.String(), strconv.Itoa(int(n.Port)))
	m.mu.Unlock()
	m.Poke()
}

// evictOneLocked makes room if the member table is full. It prefers to evict a dead server.
func (m *Members) evictOneLocked() {
	if len(m.members) < maxMembers {
		return
	}
	victim := ""
	for server, x := range m.members {
		if victim == "" || !x.alive {
			victim = server
		}
	}
	delete(m.members, victim)
}

// Poke wakes the goroutine that receives from Changed.
func (m *Members) Poke() { wake(m.changed) }

// wake signals c without blocking.
func wake(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
