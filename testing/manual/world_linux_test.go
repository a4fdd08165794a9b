package manual

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// insideKey names the folder of the world in the process that runs in it.
const insideKey = "TRIAGEMQ_MANUAL_WORLD"

// TestMain runs the tests in a world of their own: a network that has nothing but loopback, where the standard ports are free, and copies of the folders that commands write to. Without
// root that takes a system that allows user namespaces.
func TestMain(m *testing.M) {
	if world := os.Getenv(insideKey); world != "" {
		if err := furnish(world); err != nil {
			fmt.Fprintln(os.Stderr, "the world of the tests:", err)
			os.Exit(1)
		}
		os.Exit(m.Run())
	}
	code, err := enter()
	if err != nil {
		fmt.Fprintln(os.Stderr, "a world for the tests:", err)
		code = 1
	}
	os.Exit(code)
}

// enter builds what people have, while there is a network, and starts this program again in the world.
func enter() (code int, err error) {
	world, err := os.MkdirTemp("", "manual-")
	if err != nil {
		return 0, err
	}
	defer os.RemoveAll(world)
	build := exec.Command("go", "build", "-trimpath", "-o", filepath.Join(world, "bin")+"/", "./cmd/...")
	build.Dir, build.Env = repository, append(os.Environ(), "CGO_ENABLED=0") // as make build does
	if out, err := build.CombinedOutput(); err != nil {
		return 0, fmt.Errorf("go build: %w\n%s", err, out)
	}
	again := exec.Command("/proc/self/exe", os.Args[1:]...)
	again.Stdout, again.Stderr, again.Env = os.Stdout, os.Stderr, append(os.Environ(), insideKey+"="+world)
	again.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS | syscall.CLONE_NEWPID, Pdeathsig: syscall.SIGKILL} // whatever is left ends with it
	if os.Geteuid() != 0 {
		again.SysProcAttr.Cloneflags |= syscall.CLONE_NEWUSER
		again.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getuid(), Size: 1}}
		again.SysProcAttr.GidMappings = []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getgid(), Size: 1}}
	}
	err = again.Run()
	if errors.Is(err, os.ErrPermission) && os.Getenv("TRIAGEMQ_TEST_SERVERS") == "" {
		fmt.Println("skipped: this system allows no namespaces to whoever is not root")
		return 0, nil
	}
	if exit := (*exec.ExitError)(nil); errors.As(err, &exit) {
		return exit.ExitCode(), nil
	}
	return 0, err
}

// furnish makes the new namespaces a machine on which the manual can be followed: one that all names of nodes lead to.
func furnish(world string) error {
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		return err
	}
	if err := unix.Mount("proc", "/proc", "proc", 0, ""); err != nil {
		return err
	}
	if out, err := exec.Command("cp", "-r", "--preserve=mode,links", "/etc", filepath.Join(world, "etc")).CombinedOutput(); err != nil && !strings.Contains(string(out), "Permission denied") {
		return fmt.Errorf("copying /etc: %w\n%s", err, out)
	}
	for _, folder := range []string{"etc/triagemq", "etc/bash_completion.d", "var/lib/triagemq", "share/man/man1"} {
		if err := os.MkdirAll(filepath.Join(world, folder), 0o755); err != nil {
			return err
		}
	}
	for from, to := range map[string]string{"etc": "/etc", "var/lib": "/var/lib", "share": "/usr/local/share"} {
		if err := unix.Mount(filepath.Join(world, from), to, "", unix.MS_BIND, ""); err != nil {
			return fmt.Errorf("%s: %w", to, err)
		}
	}
	hosts := "127.0.0.1 localhost n1 n2 n3\n127.0.0.9 rabbit.example.org\n"
	return errors.Join(os.WriteFile("/etc/hosts", []byte(hosts), 0o644), raiseLoopback())
}

func raiseLoopback() error {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	lo, err := unix.NewIfreq("lo")
	if err != nil {
		return err
	}
	lo.SetUint16(unix.IFF_UP)
	return unix.IoctlIfreq(fd, unix.SIOCSIFFLAGS, lo)
}
