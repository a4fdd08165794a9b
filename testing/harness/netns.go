package harness

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
)

// Network is a bridge that connects one network namespace per host. It needs Linux, root, iproute2
// and util-linux. A process can have only one Network at a time. Its methods are safe for
// concurrent use.
type Network struct {
	Hosts []Host
	name  string

	// mu guards the fields below, and serializes changes to the hosts' tables.
	mu     sync.Mutex
	muted  map[Way]int      // number of active Mute calls for each link
	delays map[int]*delayer // by host
	// linkDelays has one element per host while the link between the sites is delayed.
	linkDelays []*delayer
}

// NewNetwork is like OpenNetwork, but removes the network when the test ends. It skips the test
// without root.
func NewNetwork(t testing.TB, hosts int) *Network {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("needs root: network namespaces")
	}
	w, err := OpenNetwork(hosts)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := w.Close(); err != nil {
			t.Error(err)
		}
	})
	return w
}

// OpenNetwork creates hosts with the addresses 10.77.X.1 and up, for an unused X. This process
// reaches them through a bridge with the address 10.77.X.254. Close removes them.
func OpenNetwork(hosts int) (*Network, error) {
	if os.Geteuid() != 0 {
		return nil, errors.New("network namespaces need root")
	}
	for _, tool := range []string{"ip", "nsenter"} {
		if _, err := exec.LookPath(tool); err != nil {
			return nil, fmt.Errorf("network namespaces need iproute2 and util-linux: %w", err)
		}
	}
	removeStaleNetworks()
	subnet, err := freeSubnet()
	if err != nil {
		return nil, err
	}
	w := &Network{name: fmt.Sprintf("%s%d", networkPrefix, os.Getpid()), muted: map[Way]int{}, delays: map[int]*delayer{}}
	if err := w.build(subnet, hosts); err != nil {
		_ = w.Close() // Remove the parts that were created.
		return nil, err
	}
	return w, nil
}

func (w *Network) build(subnet string, hosts int) error {
	if err := ip("link add "+w.name+" type bridge", "addr add "+subnet+".254/24 dev "+w.name, "link set "+w.name+" up"); err != nil {
		return err
	}
	for k := range hosts {
		ns, veth, address := w.namespace(k), w.veth(k), fmt.Sprintf("%s.%d", subnet, k+1)
		// `ip netns exec` would hide the cgroup file system.
		w.Hosts = append(w.Hosts, Host{IP: address, Run: []string{"nsenter", "--net=" + filepath.Join(namespaces, ns)}})
		if err := ip(
			"netns add "+ns,
			"link add "+veth+" type veth peer name eth0 netns "+ns,
			"link set "+veth+" master "+w.name+" up",
			"-n "+ns+" addr add "+address+"/24 dev eth0",
			"-n "+ns+" link set eth0 up",
			"-n "+ns+" link set lo up",
		); err != nil {
			return err
		}
	}
	return nil
}

// Close removes the network. The processes on its hosts must have exited.
func (w *Network) Close() error {
	var errs []error
	for k := range w.delays {
		errs = append(errs, w.Undelay(k))
	}
	for _, d := range w.linkDelays {
		errs = append(errs, d.close())
	}
	for k := range w.Hosts {
		errs = append(errs, ip("link del "+w.veth(k)), ip("netns del "+w.namespace(k)))
	}
	return errors.Join(append(errs, ip("link del "+w.name))...)
}

const (
	// networkPrefix is followed by the PID, and then by "-1" and so on for namespaces, or by "v1"
	// and so on for veth devices. The kernel limits device names to 15 characters.
	networkPrefix = "triage"
	namespaces    = "/var/run/netns"
)

func (w *Network) namespace(k int) string { return fmt.Sprintf("%s-%d", w.name, k+1) }
func (w *Network) veth(k int) string      { return fmt.Sprintf("%sv%d", w.name, k+1) }

// removeStaleNetworks removes the networks of processes that were killed. It ignores errors.
func removeStaleNetworks() {
	found, _ := os.ReadDir(namespaces) // The directory is created with the first namespace.
	for _, e := range found {
		if isLeftover(e.Name()) {
			_ = ip("netns del " + e.Name())
		}
	}
	links, _ := net.Interfaces()
	for _, l := range links {
		if isLeftover(l.Name) {
			_ = ip("link del " + l.Name)
		}
	}
}

func isLeftover(name string) bool {
	var pid int
	if n, _ := fmt.Sscanf(name, networkPrefix+"%d", &pid); n != 1 {
		return false
	}
	_, err := os.Stat(fmt.Sprintf("/proc/%d", pid))
	return errors.Is(err, os.ErrNotExist)
}

// freeSubnet returns the first three octets of a /24 subnet that this machine does not use.
func freeSubnet() (string, error) {
	taken, err := net.InterfaceAddrs()
	if err != nil {
		return "", err
	}
	for k := range 256 {
		subnet := fmt.Sprintf("10.77.%d", (os.Getpid()+k)%256)
		if !slices.ContainsFunc(taken, func(a net.Addr) bool { return strings.HasPrefix(a.String(), subnet+".") }) {
			return subnet, nil
		}
	}
	return "", errors.New("all networks from 10.77.0.0 to 10.77.255.0 are taken")
}

// Place changes cfg to run one node on each host of the network. It also adds what nodes need
// outside the loopback interface: a cluster secret, and a user other than guest. The last
// cfg.Standbys hosts are those of the standbys.
func (w *Network) Place(cfg *Config) error {
	for k, h := range w.Hosts {
		if k < len(cfg.Hosts) {
			h.DataDir, h.Supervised, h.Run = cfg.Hosts[k].DataDir, cfg.Hosts[k].Supervised, slices.Concat(h.Run, cfg.Hosts[k].Run)
			cfg.Hosts[k] = h
		} else {
			cfg.Hosts = append(cfg.Hosts, h)
		}
	}
	secret := filepath.Join(cfg.Dir, "secret")
	cfg.Nodes, cfg.Login = len(w.Hosts)-cfg.Standbys, "app:app"
	cfg.Args = slices.Concat(cfg.Args, []string{"--cluster-secret-file", secret, "--default-user", "app", "--default-pass", "app"})
	return os.WriteFile(secret, []byte("a secret of this network\n"), 0o600)
}

// Inside returns a command that runs on host k.
func (w *Network) Inside(k int, command ...string) *exec.Cmd {
	args := slices.Concat(w.Hosts[k].Run, command)
	return exec.Command(args[0], args[1:]...)
}

// ip runs iproute2 commands in order, and stops at the first error.
func ip(commands ...string) error {
	for _, c := range commands {
		if out, err := exec.Command("ip", strings.Fields(c)...).CombinedOutput(); err != nil {
			return fmt.Errorf("ip %s: %w: %s", c, err, bytes.TrimSpace(out))
		}
	}
	return nil
}
