package disk

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"syscall"
	"time"
)

// Kind selects the implementation of a disk. The package comment compares the kinds.
type Kind string

// These are the kinds of disks.
const (
	Strict Kind = "strict"
	Ext4   Kind = "ext4"
)

// SizeDefault is a disk size that is large enough for any test. The disk occupies only as much real
// space as is in use.
const SizeDefault = 16 << 30

// ErrUnsupported is wrapped by errors for operations that the machine or the kind of disk does not
// support.
var ErrUnsupported = fmt.Errorf("disk: %w", errors.ErrUnsupported)

// Disk is a mounted file system with fault injection, which holds the data of one node.
type Disk struct {
	kind    Kind
	path    string
	backend backend

	mu     sync.Mutex // guards faults and serializes calls to backend
	faults faultSet
}

// backend is the implementation of one kind of disk.
type backend interface {
	// setFaults replaces the set of active faults.
	setFaults(faultSet) error
	// losePower discards the writes that were not fsynced. If the argument is not nil, a random
	// part of them survives.
	losePower(*rand.Rand) error
	close() error
}

// faultSet describes the active faults of a disk. The zero value is a healthy disk.
type faultSet struct {
	writeError, syncError syscall.Errno
	syncDelay             time.Duration
	stalled               bool
	frozen                bool         // like stalled, but reads block too
	frozenFiles           *FrozenFiles // nil if there are none
	full                  bool
	leaveBytes            int64 // free space to leave if full is set
}

// Open creates and mounts an empty disk below dir, which must exist. It first unmounts and logs any
// disks that dead processes left mounted.
func Open(kind Kind, dir string, sizeBytes int64) (*Disk, error) {
	if err := unmountLeftovers(); err != nil {
		return nil, err
	}
	d := &Disk{kind: kind}
	var err error
	switch kind {
	case Strict:
		d.path, d.backend, err = openStrict(dir, sizeBytes)
	case Ext4:
		d.path, d.backend, err = openExt4(dir, sizeBytes)
	default:
		err = fmt.Errorf("disk: unknown disk type %q", kind)
	}
	if err != nil {
		return nil, err
	}
	return d, nil
}

// Kind returns the kind that was passed to Open.
func (d *Disk) Kind() Kind { return d.kind }

// Path returns a directory on the disk that is initially empty. The directory itself is durable,
// and no fault changes its path.
func (d *Disk) Path() string { return d.path }

// LosePower discards the writes that were not fsynced, as the package comment describes. The caller
// must first kill all processes that use the disk, as a real power loss would. If random is not
// nil, a Strict disk keeps a random part of the unsynced writes. On an Ext4 disk, the journal
// determines what survives.
func (d *Disk) LosePower(random *rand.Rand) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.faults.stalled {
		return errors.New("disk: cannot simulate a power loss while the disk is stalled; resume it first")
	}
	return d.backend.losePower(random)
}

// FailWrites makes every write, file creation, rename and other change fail with errno, such as EIO
// or ENOSPC. An errno of 0 ends the fault. Only a Strict disk supports it.
func (d *Disk) FailWrites(errno syscall.Errno) error {
	return d.updateFaults(func(f *faultSet) { f.writeError = errno })
}

// FailSyncs makes every fsync fail with errno and lose the data that it should have written. An
// errno of 0 ends the fault. Only a Strict disk supports it.
func (d *Disk) FailSyncs(errno syscall.Errno) error {
	return d.updateFaults(func(f *faultSet) { f.syncError = errno })
}

// Slow adds a delay to each fsync. A delay of 0 ends the fault. Only a Strict disk supports it.
func (d *Disk) Slow(delay time.Duration) error {
	return d.updateFaults(func(f *faultSet) { f.syncDelay = delay })
}

// Stall blocks every change and every fsync until Resume, like an unresponsive disk. Reads still
// work. No signal interrupts a blocked call, so a killed process does not exit until Resume.
func (d *Disk) Stall() error { return d.updateFaults(func(f *faultSet) { f.stalled = true }) }

// Freeze blocks every call until Resume, including reads, like an unreachable network disk. Data in
// the kernel's cache can still be read. Only a Strict disk supports it.
func (d *Disk) Freeze() error {
	return d.updateFaults(func(f *faultSet) { f.stalled, f.frozen = true, true })
}

// Resume ends a Stall, a Freeze or a FreezeFiles.
func (d *Disk) Resume() error {
	return d.updateFaults(func(f *faultSet) { f.stalled, f.frozen, f.frozenFiles = false, false, nil })
}

// Fill occupies all free space except leaveBytes, as another user of the disk would. Space that the
// node frees afterward is available to it again.
func (d *Disk) Fill(leaveBytes int64) error {
	return d.updateFaults(func(f *faultSet) { f.full, f.leaveBytes = true, leaveBytes })
}

// Empty releases the space that Fill occupied.
func (d *Disk) Empty() error {
	return d.updateFaults(func(f *faultSet) { f.full, f.leaveBytes = false, 0 })
}

func (d *Disk) updateFaults(apply func(*faultSet)) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	next := d.faults
	apply(&next)
	if err := d.backend.setFaults(next); err != nil {
		return err
	}
	d.faults = next
	return nil
}

// Close unmounts the disk. Processes that still use it get errors, even in blocked calls. A Strict
// disk leaves its files in the directory "content" next to the mount point, and an Ext4 disk leaves
// its image file.
func (d *Disk) Close() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.backend.close()
}
