package harness

import (
	wire "encoding/binary" // renamed because this package declares binary
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// packetDelayer delays the packets in a netfilter queue of a host (see
// <linux/netfilter/nfnetlink_queue.h>). The packets stay in the kernel. It receives their IDs, and
// sends an accept verdict for each when it is due.
type packetDelayer struct {
	latency Latency
	number  uint8    // of the queue
	queue   *os.File // a netlink socket
	held    chan packet
}

type packet struct {
	id  []byte // in the kernel's encoding
	due time.Time
}

// queueMax is the maximum number of delayed packets. Further packets pass immediately.
const queueMax = 4096

// These are the message types of nfnetlink_queue.
const (
	msgPacket = unix.NFNL_SUBSYS_QUEUE<<8 + iota
	msgVerdict
	msgConfig
)

// These are the attribute types of the config, packet and verdict messages.
const (
	configCommand, configParams, configMaxLen, configMask, configFlags = 1, 2, 3, 4, 5

	packetHeader, verdictHeader = 1, 2
)

// bindQueue returns a netlink socket that is bound to a netfilter queue of a network namespace.
func bindQueue(namespace string, number uint8) (*os.File, error) {
	socket, err := socketIn(namespace)
	if err != nil {
		return nil, err
	}
	d := &packetDelayer{number: number, queue: os.NewFile(uintptr(socket), "nfnetlink_queue")}
	if err := d.bind(); err != nil {
		d.queue.Close()
		return nil, fmt.Errorf("opening the netfilter queue: %w", err)
	}
	return d.queue, nil
}

// run delays packets until the queue cannot be read, and returns that error.
func (d *packetDelayer) run() error {
	d.held = make(chan packet, queueMax)
	var releasing sync.WaitGroup
	releasing.Go(d.release)
	defer releasing.Wait()
	return d.receive()
}

// socketIn opens a netfilter socket in a network namespace. The socket stays in that namespace, and
// the thread returns to its own. The thread must also be unlocked again. Otherwise, it would exit
// with the goroutine, and the kernel would kill the nodes that were started from it.
func socketIn(namespace string) (socket int, err error) {
	original, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		return 0, err
	}
	defer original.Close()
	target, err := os.Open(filepath.Join(namespaces, namespace))
	if err != nil {
		return 0, err
	}
	defer target.Close()
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if err := unix.Setns(int(target.Fd()), unix.CLONE_NEWNET); err != nil {
		return 0, os.NewSyscallError("setns", err)
	}
	defer func() {
		if err := unix.Setns(int(original.Fd()), unix.CLONE_NEWNET); err != nil {
			panic(fmt.Sprintf("harness: cannot return this thread to its network namespace: %v", err))
		}
	}()
	socket, err = unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_NETFILTER)
	return socket, os.NewSyscallError("socket", err)
}

// bind binds to the queue. It requests metadata without packet contents, asks the kernel not to
// split large packets, and lets packets pass if the queue is full.
func (d *packetDelayer) bind() error {
	const failOpen, gso = 1, 4
	flags := wire.BigEndian.AppendUint32(nil, failOpen|gso)
	if err := d.send(msgConfig, unix.NLM_F_ACK,
		attribute(configCommand, []byte{1, 0, 0, 0}),   // NFQNL_CFG_CMD_BIND
		attribute(configParams, []byte{0, 0, 0, 0, 1}), // NFQNL_COPY_META
		attribute(configMaxLen, wire.BigEndian.AppendUint32(nil, queueMax)),
		attribute(configMask, flags), attribute(configFlags, flags),
	); err != nil {
		return err
	}
	response := make([]byte, 4096)
	n, err := d.queue.Read(response)
	if err != nil {
		return err
	}
	if n < unix.SizeofNlMsghdr+4 || wire.NativeEndian.Uint16(response[4:]) != unix.NLMSG_ERROR {
		return errors.New("invalid netlink response")
	}
	if code := int32(wire.NativeEndian.Uint32(response[unix.SizeofNlMsghdr:])); code != 0 {
		return unix.Errno(-code)
	}
	return nil
}

// send writes a netlink message. It consists of a struct nlmsghdr (length, type, flags, sequence
// number and sender), a struct nfgenmsg (family, version and queue number), and the attributes.
func (d *packetDelayer) send(kind, flags uint16, attributes ...[]byte) error {
	m := make([]byte, unix.SizeofNlMsghdr, 128)
	m = append(m, unix.AF_UNSPEC, 0, 0, d.number)
	for _, a := range attributes {
		m = append(m, a...)
	}
	wire.NativeEndian.PutUint32(m, uint32(len(m)))
	wire.NativeEndian.PutUint16(m[4:], kind)
	wire.NativeEndian.PutUint16(m[6:], flags|unix.NLM_F_REQUEST)
	_, err := d.queue.Write(m)
	return err
}

// attribute encodes a netlink attribute: a length, a type and a value, padded to four bytes.
func attribute(kind uint16, value []byte) []byte {
	a := wire.NativeEndian.AppendUint16(nil, uint16(4+len(value)))
	a = wire.NativeEndian.AppendUint16(a, kind)
	a = append(a, value...)
	return append(a, make([]byte, -len(a)&3)...)
}

// receive reads packet IDs and assigns their due times, until a read fails.
func (d *packetDelayer) receive() error {
	defer close(d.held)
	buffer := make([]byte, 64<<10)
	var last time.Time
	for {
		n, err := d.queue.Read(buffer)
		if errors.Is(err, unix.ENOBUFS) {
			continue // The socket was full, so some packets have passed without a delay.
		}
		if err != nil {
			return err
		}
		for m := range messages(buffer[:n]) {
			id := packetID(m)
			if id == nil {
				continue
			}
			due := time.Now().Add(d.latency.Least + time.Duration(rand.Int64N(int64(d.latency.Jitter)+1)))
			if due.Before(last) {
				due = last
			}
			last = due
			d.held <- packet{id, due}
		}
	}
}

// release accepts each packet when it is due.
func (d *packetDelayer) release() {
	const accept = 1
	for p := range d.held {
		time.Sleep(time.Until(p.due))
		// If the packet is gone, the kernel replies with an error, which receive ignores.
		_ = d.send(msgVerdict, 0, attribute(verdictHeader, append(wire.BigEndian.AppendUint32(nil, accept), p.id...)))
	}
}

// messages iterates over the netlink messages in the result of one read.
func messages(b []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for len(b) >= unix.SizeofNlMsghdr {
			length := int(wire.NativeEndian.Uint32(b))
			if length < unix.SizeofNlMsghdr || length > len(b) || !yield(b[:length]) {
				return
			}
			b = b[min(len(b), (length+3)&^3):]
		}
	}
}

// packetID returns the packet ID in a message, or nil if the message is not about a packet.
func packetID(m []byte) []byte {
	if wire.NativeEndian.Uint16(m[4:]) != msgPacket || len(m) < unix.SizeofNlMsghdr+4 {
		return nil
	}
	for a := m[unix.SizeofNlMsghdr+4:]; len(a) >= 8; {
		length, kind := int(wire.NativeEndian.Uint16(a)), wire.NativeEndian.Uint16(a[2:])
		if length < 4 || length > len(a) {
			return nil
		}
		if kind == packetHeader && length >= 8 {
			return append([]byte(nil), a[4:8]...)
		}
		a = a[min(len(a), (length+3)&^3):]
	}
	return nil
}
