package datadir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/sys/unix"
)

// ErrOtherNode is wrapped by Open's error if the data directory belongs to a node with another
// name.
var ErrOtherNode = errors.New("the data directory belongs to another node")

// ErrFolderInUse is wrapped by Open's error if another process has locked the data directory.
var ErrFolderInUse = errors.New("the data directory is in use by another process")

// Dir is a node's data directory. It is safe for concurrent use. The directory contains:
//
//	LOCK           locked with flock by the running process; holds its PID for operators
//	identity.json  the node's Identity
//	boot           the last boot number assigned, in decimal
//	level          the feature level that the log and snapshots require; 1 if absent
//	log/           the raft log (raft-wal's segments, or log.bolt)
//	stable.bolt    raft's term and vote
//	snapshots/     raft's snapshots
//	set-aside      the plan of a quarantine that is in progress (quarantine.go)
//	damaged-TIME/  quarantined data
//	committed      a log entry that is known to be committed (see cluster/committed.go)
//	fence.json     why the cluster must not serve (see cluster/fence.go)
//	promotion.json a promotion that the next start must finish (see cluster/refound)
//	superseded-TIME/  the data of a cluster that a promotion has superseded
//	skipped.json   the log entries that the node skips (see Skipped)
//	reserve        space that is released when the disk is full (reserve.go)
//	probe          written and removed by package cluster to check that the disk responds
//
// The boot number is the incarnation number of the node's process, and is never used twice.
//
// Dir replaces files atomically. It writes and fsyncs a temporary file, renames it, and fsyncs the
// directory.
type Dir struct {
	Path string
	lock *os.File

	mu     sync.Mutex // guards the fields below and their files
	id     Identity
	boot   uint64
	level  uint32 // feature level, at least 1
	closed bool
}

// StandIn returns a read-only Dir with the given identity, for code that needs a Dir but cannot
// open the directory as a node. It does not lock or read the directory.
func StandIn(path string, id Identity) *Dir {
	return &Dir{Path: path, level: 1, id: id, closed: true}
}

// NewParts returns a writable Dir for a directory that is being built for a node with the given
// identity. It takes no lock, so no other process may use that directory.
func NewParts(path string, id Identity) *Dir {
	return &Dir{Path: path, level: 1, id: id}
}

// Open opens or creates the data directory of the named node, and finishes an interrupted
// quarantine. Its error may wrap ErrOtherNode, ErrFolderInUse, ErrDamaged, ErrDeparted or
// ErrRefounding.
func Open(path, name string) (*Dir, error) {
	if err := os.MkdirAll(path, 0o700); err != nil {
		return nil, fmt.Errorf("cannot create the data directory: %w", err)
	}
	lock, err := Lock(path)
	if err != nil {
		return nil, err
	}
	d := &Dir{Path: path, lock: lock, level: 1}
	if err = d.finishQuarantine(); err == nil {
		err = d.load(name)
	}
	if err != nil {
		lock.Close()
		return nil, err
	}
	return d, nil
}

// Lock takes an exclusive lock on a data directory. The lock is released when the returned file is
// closed or the process exits for any reason.
func Lock(path string) (*os.File, error) {
	f, err := os.OpenFile(filepath.Join(path, "LOCK"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("cannot write to the data directory: %w", err)
	}
	err = unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	if err == nil {
		writePID(f)
		return f, nil
	}
	defer f.Close()
	if errors.Is(err, unix.EWOULDBLOCK) {
		return nil, fmt.Errorf("%w: %s%s", ErrFolderInUse, path, describeLockHolder(f))
	}
	return nil, fmt.Errorf("locking %s: %w", path, err)
}

// writePID writes the process ID to the lock file, for operators. It ignores errors, because a full
// disk must not prevent a node from starting.
func writePID(f *os.File) {
	if f.Truncate(0) == nil {
		fmt.Fprintln(f, os.Getpid())
	}
}

// describeLockHolder formats the PID in the lock file for an error message. It returns "" if there
// is none.
func describeLockHolder(f *os.File) string {
	b, err := io.ReadAll(io.LimitReader(f, 20))
	if pid := strings.TrimSpace(string(b)); err == nil && pid != "" {
		return " (process " + pid + ")"
	}
	return ""
}

func (d *Dir) load(name string) error {
	if err := CheckRefounding(d.Path); err != nil {
		return err
	}
	raw, err := os.ReadFile(d.File("identity.json"))
	if errors.Is(err, fs.ErrNotExist) {
		return d.initialize(name)
	}
	if err != nil {
		return err
	}
	if err := json.Unmarshal(raw, &d.id); err != nil || d.id.Server == "" {
		return fmt.Errorf("%w: cannot decode %s (%v)", ErrDamaged, d.File("identity.json"), err)
	}
	if d.id.Name != name {
		return fmt.Errorf("%w: %s was created by node %q, but this node is %q; check --data-dir and --node-id", ErrOtherNode, d.Path, d.id.Name, name)
	}
	if d.id.Departed != "" {
		return fmt.Errorf("%w (%s): to join as a new node, move the directory %s aside and start with --join", ErrDeparted, d.id.Departed, d.Path)
	}
	return errors.Join(d.loadBoot(), d.loadLevel())
}

// loadBoot reads the last boot number that was assigned. The number must never be guessed. The
// state machine rejects one that is too low, and if the command that registers a number
// (OriginOpen) is still in flight, two processes of this node could use that number.
func (d *Dir) loadBoot() error {
	raw, err := os.ReadFile(d.File("boot"))
	if errors.Is(err, fs.ErrNotExist) && !d.id.Booted {
		return nil // the first start ended before it assigned a boot number
	}
	if err == nil {
		d.boot, err = strconv.ParseUint(strings.TrimSpace(string(raw)), 10, 64)
	}
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, strconv.ErrSyntax) || errors.Is(err, strconv.ErrRange) {
		return fmt.Errorf("%w: cannot read the boot number: %w", ErrDamaged, err)
	}
	return err
}

// initialize creates the identity of a new node. It fails if the directory already has data.
func (d *Dir) initialize(name string) error {
	for _, part := range []string{"boot", "log", "stable.bolt"} {
		if _, err := os.Stat(d.File(part)); !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("%w: %s has data but no identity.json", ErrDamaged, d.Path)
		}
	}
	d.id = NewIdentity(name)
	return d.saveIdentity()
}

// Identity returns the current identity and the last boot number assigned.
func (d *Dir) Identity() (id Identity, boot uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.id, d.boot
}

// NextBoot assigns the next boot number, and makes it durable before returning it.
func (d *Dir) NextBoot() (uint64, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		return 0, fmt.Errorf("assigning a boot number: %w", fs.ErrClosed)
	}
	next := d.boot + 1
	if err := d.saveBoot(next); err != nil {
		return 0, fmt.Errorf("writing the boot number: %w", err)
	}
	d.boot = next
	return next, nil
}

func (d *Dir) saveBoot(n uint64) error {
	return ReplaceFile(d.File("boot"), []byte(strconv.FormatUint(n, 10)+"\n"))
}

// AdoptCluster stores a cluster ID that was learned from another node. It does nothing if the
// directory already has a cluster ID.
func (d *Dir) AdoptCluster(cluster string) (adopted bool, err error) {
	return d.setCluster(Identity{Cluster: cluster})
}

// DrawCluster returns the cluster ID with which this node may bootstrap a cluster of the given
// size. It generates the ID, unless an earlier call has done so. It fails if the node has adopted
// another node's cluster ID.
func (d *Dir) DrawCluster(servers int) (string, error) {
	id, _ := d.Identity()
	if id.Cluster != "" {
		if !id.Drawn {
			return "", fmt.Errorf("cluster %s was created by another node", id.Cluster)
		}
		return id.Cluster, nil
	}
	if _, err := d.setCluster(Identity{Cluster: NewClusterID(), Drawn: true, Alone: servers == 1}); err != nil {
		return "", err
	}
	id, _ = d.Identity()
	if !id.Drawn {
		return "", fmt.Errorf("cluster %s was created by another node", id.Cluster)
	}
	return id.Cluster, nil
}

// setCluster stores the cluster fields of from, unless a cluster ID is already set. It reports
// whether it stored them.
func (d *Dir) setCluster(from Identity) (bool, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.id.Cluster != "" || d.closed {
		return false, nil
	}
	before := d.id
	d.id.Cluster, d.id.Drawn, d.id.Alone = from.Cluster, from.Drawn, from.Alone
	if err := d.saveIdentity(); err != nil {
		d.id = before
		return false, err
	}
	return true, nil
}

// NoteOpened durably records that the log, the vote and the boot number exist on disk.
func (d *Dir) NoteOpened() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.id.Opened && d.id.Booted || d.closed {
		return nil
	}
	if err := d.saveBoot(d.boot); err != nil {
		return err
	}
	d.id.Opened, d.id.Booted = true, true
	return d.saveIdentity()
}

// NoteVoted durably records that this node has been a voter.
func (d *Dir) NoteVoted() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.id.Voted || d.closed {
		return nil
	}
	d.id.Voted = true
	return d.saveIdentity()
}

// NoteDeparted durably records that this node is no longer a member. Only the first call has an
// effect.
func (d *Dir) NoteDeparted(how Departure) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.id.Departed != "" || d.closed {
		return nil
	}
	d.id.Departed = how
	return d.saveIdentity()
}

func (d *Dir) saveIdentity() error { return WriteJSON(d.File("identity.json"), d.id) }

// File returns the path of name within the data directory.
func (d *Dir) File(name string) string { return filepath.Join(d.Path, name) }

// Close unlocks the directory. Afterward, the identity, the boot number and the level are no longer
// written.
func (d *Dir) Close() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.closed = true
	if d.lock == nil {
		return nil
	}
	return d.lock.Close()
}
