package disk

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// ext4 is an ext4 file system in an image file. It is mounted below a shared mount. The namespaces
// of other nodes have copies of all mounts, and the shared mount propagates an unmount to them.
//
//	triagemq-disk-PID              shared bind mount of the directory onto itself
//	triagemq-disk-PID/mount        the file system
//	triagemq-disk-PID/mount/data   the node's directory
//	triagemq-disk-PID/mount/taken  the filler file, while the disk is full
type ext4 struct {
	image, shared, path string
	faults              faultSet
}

func openExt4(dir string, sizeBytes int64) (string, backend, error) {
	e := &ext4{image: filepath.Join(dir, "image"), shared: mountPoint(dir)}
	e.path = filepath.Join(e.shared, "mount")
	data := filepath.Join(e.path, "data")
	err := e.format(sizeBytes)
	if err == nil {
		err = os.Mkdir(e.shared, 0o700)
	}
	if err == nil {
		err = errors.Join(unix.Mount(e.shared, e.shared, "", unix.MS_BIND, ""), unix.Mount("", e.shared, "", unix.MS_SHARED, ""), os.Mkdir(e.path, 0o700))
	}
	if err == nil {
		err = e.mount()
	}
	if err == nil {
		err = errors.Join(os.Mkdir(data, 0o700), syncPath(e.path))
	}
	if err != nil {
		return "", nil, errors.Join(fmt.Errorf("%w: %w", ErrUnsupported, err), e.close())
	}
	return data, e, nil
}

func (e *ext4) format(sizeBytes int64) error {
	f, err := os.Create(e.image)
	if err != nil {
		return err
	}
	if err := errors.Join(f.Truncate(sizeBytes), f.Close()); err != nil {
		return err
	}
	return run("mkfs.ext4", "-q", "-m", "0", e.image)
}

func (e *ext4) mount() error { return run("mount", "-o", "loop,noatime", e.image, e.path) }

func run(name string, args ...string) error {
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", name, err, out)
	}
	return nil
}

func (e *ext4) setFaults(faults faultSet) error {
	if faults.writeError != 0 || faults.syncError != 0 || faults.syncDelay != 0 || faults.frozen || faults.frozenFiles != nil {
		return fmt.Errorf("%w: an ext4 disk cannot inject errors or delays, or block reads", ErrUnsupported)
	}
	if faults.full && !e.faults.full {
		if err := e.fill(faults.leaveBytes); err != nil {
			return err
		}
	}
	if !faults.full && e.faults.full {
		if err := os.Remove(e.fillerPath()); err != nil {
			return err
		}
	}
	if faults.stalled != e.faults.stalled {
		if err := freeze(e.path, faults.stalled); err != nil {
			return err
		}
	}
	e.faults = faults
	return nil
}

func (e *ext4) fillerPath() string { return filepath.Join(e.path, "taken") }

// fill allocates a filler file that occupies all but leaveBytes. If an allocation fails, it retries
// with half the size, because the file system needs some of the free space itself.
func (e *ext4) fill(leaveBytes int64) error {
	f, err := os.OpenFile(e.fillerPath(), os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()
	var st unix.Statfs_t
	if err := unix.Fstatfs(int(f.Fd()), &st); err != nil {
		return err
	}
	size := int64(0)
	for step := int64(st.Bavail)*st.Bsize - leaveBytes; step >= pageBytes; {
		switch err := unix.Fallocate(int(f.Fd()), 0, size, step); {
		case errors.Is(err, unix.ENOSPC):
			step /= 2
		case err != nil:
			return os.NewSyscallError("fallocate", err)
		default:
			size += step
			step = min(step, int64(st.Bavail)*st.Bsize-leaveBytes-size)
		}
	}
	// Without the fsyncs, a power loss would free the space.
	return errors.Join(f.Sync(), syncPath(e.path))
}

// losePower shuts the file system down without flushing its journal, and mounts it again.
func (e *ext4) losePower(*rand.Rand) error {
	const (
		shutdown   = 0x8004587D // EXT4_IOC_SHUTDOWN
		noLogFlush = 2
	)
	err := withDir(e.path, func(fd int) error { return unix.IoctlSetPointerInt(fd, shutdown, noLogFlush) })
	if err != nil {
		return fmt.Errorf("shutting %s down: %w", e.path, err)
	}
	if err := unix.Unmount(e.path, 0); err != nil {
		return fmt.Errorf("unmounting %s: %w", e.path, err)
	}
	return e.mount()
}

// freeze blocks or unblocks the writers of a file system.
func freeze(path string, frozen bool) error {
	request := uint(0xC0045878) // FITHAW
	if frozen {
		request = 0xC0045877 // FIFREEZE
	}
	return withDir(path, func(fd int) error { return os.NewSyscallError("freezing or thawing", unix.IoctlSetInt(fd, request, 0)) })
}

func withDir(path string, use func(fd int) error) error {
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	return errors.Join(use(fd), unix.Close(fd))
}

func syncPath(path string) error { return withDir(path, unix.Fsync) }

func (e *ext4) close() error {
	var errs []error
	if e.faults.stalled {
		// Otherwise, the file system would stay frozen and be unreachable after the unmount.
		errs = append(errs, freeze(e.path, false))
	}
	for _, path := range []string{e.path, e.shared} {
		// EINVAL means that the path is not mounted, and ENOENT that it does not exist.
		if err := unix.Unmount(path, unix.MNT_DETACH); err != nil && !errors.Is(err, unix.EINVAL) && !errors.Is(err, unix.ENOENT) {
			errs = append(errs, fmt.Errorf("unmounting %s: %w", path, err))
		}
	}
	for _, path := range []string{e.path, e.shared} {
		if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}
