package disk

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// strict is the backend of a Strict disk: a volume that is mounted through FUSE.
type strict struct {
	fs        *strictFS
	path      string
	exportDir string        // receives the files on close
	served    chan struct{} // closed when the FUSE server has stopped
}

// openStrict creates two directories in dir: "store" for the backing files, and the mount point.
func openStrict(dir string, sizeBytes int64) (string, backend, error) {
	s := &strict{path: mountPoint(dir), exportDir: filepath.Join(dir, "content"), served: make(chan struct{})}
	store := filepath.Join(dir, "store")
	if err := errors.Join(os.Mkdir(store, 0o700), os.Mkdir(s.path, 0o700)); err != nil {
		return "", nil, err
	}
	s.fs = newStrictFS(newVolume(store, sizeBytes))
	if err := s.mount(); err != nil {
		return "", nil, errors.Join(err, os.Remove(s.path), os.Remove(store))
	}
	if err := disablePolling(s.path); err != nil {
		return "", nil, errors.Join(err, s.close())
	}
	// Otherwise, a power loss could bring back the file that disablePolling created.
	s.fs.volume.syncDir(rootInode)
	return s.path, s, nil
}

// mount opens /dev/fuse itself, with close-on-exec. The FUSE library would leak the descriptor to
// every child process. If this process then died, users of the disk would wait forever for a
// response.
func (s *strict) mount() error {
	connection, err := unix.Open("/dev/fuse", unix.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("%w: /dev/fuse: %w", ErrUnsupported, err)
	}
	options := fmt.Sprintf("fd=%d,rootmode=40000,user_id=%d,group_id=%d", connection, os.Getuid(), os.Getgid())
	if err := unix.Mount("strict", s.path, "fuse.strict", unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOATIME, options); err != nil {
		return errors.Join(fmt.Errorf("%w: mounting: %w", ErrUnsupported, err), unix.Close(connection))
	}
	server, err := fuse.NewServer(s.fs, fmt.Sprintf("/dev/fd/%d", connection), &fuse.MountOptions{
		DisableXAttrs: true, DisableReadDirPlus: true,
		// A new modification time must not invalidate the page cache.
		ExplicitDataCacheControl: true,
	})
	if err != nil {
		// The library has already closed the connection.
		return errors.Join(err, unix.Unmount(s.path, unix.MNT_DETACH))
	}
	go func() {
		server.Serve()
		close(s.served)
	}()
	return nil
}

// disablePolling triggers one poll request, after which the kernel remembers that this file system
// does not support polling. The Go runtime polls each file that it opens, in a way that blocks all
// goroutines until the response arrives. In this process, that would include the goroutines of the
// FUSE server.
func disablePolling(path string) error {
	name := filepath.Join(path, "polled")
	fd, err := unix.Open(name, unix.O_CREAT|unix.O_RDWR|unix.O_CLOEXEC, 0o600)
	if err != nil {
		return err
	}
	_, err = unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 0)
	return errors.Join(err, unix.Close(fd), unix.Unlink(name))
}

func (s *strict) setFaults(faults faultSet) error {
	s.fs.setFaults(faults)
	return nil
}

func (s *strict) losePower(random *rand.Rand) error {
	cached := s.fs.volume.list(rootInode)
	err := s.fs.volume.losePower(newSurvival(random))
	for name := range cached {
		status := s.fs.kernel.EntryNotify(rootInode, name)
		if status != fuse.OK && status != fuse.ENOENT {
			err = errors.Join(err, fmt.Errorf("removing %s from the kernel's cache: %v", name, status))
		}
	}
	return err
}

func (s *strict) close() error {
	// Blocked requests would keep the server from stopping.
	s.fs.setFaults(faultSet{})
	if err := unix.Unmount(s.path, unix.MNT_FORCE|unix.MNT_DETACH); err != nil {
		return fmt.Errorf("unmounting %s: %w", s.path, err)
	}
	<-s.served
	return errors.Join(os.Remove(s.path), s.fs.volume.export(s.exportDir))
}
