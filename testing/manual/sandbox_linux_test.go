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

// sandboxVariable holds the sandbox's directory. It is set only in the process that runs in the
// sandbox.
const sandboxVariable = "TRIAGEMQ_MANUAL_WORLD"

// TestMain runs the tests in a sandbox. The sandbox has a loopback-only network in which the
// standard ports are free, and copies of the system directories that commands write to. Without
// root, this needs user namespaces.
func TestMain(m *testing.M) {
	if sandbox := os.Getenv(sandboxVariable); sandbox != "" {
		if err := setUpSandbox(sandbox); err != nil {
			fmt.Fprintln(os.Stderr, "setting up the sandbox:", err)
			os.Exit(1)
		}
		os.Exit(m.Run())
	}
	code, err := runInSandbox()
	if err != nil {
		fmt.Fprintln(os.Stderr, "entering the sandbox:", err)
		code = 1
	}
	os.Exit(code)
}

// runInSandbox installs the server while the network is still available, and then re-executes the
// test binary in new namespaces.
func runInSandbox() (code int, err error) {
	sandbox, err := os.MkdirTemp("", "manual-")
	if err != nil {
		return 0, err
	}
	defer os.RemoveAll(sandbox)
	if err := installServer(filepath.Join(sandbox, "bin", "triagemq")); err != nil {
		return 0, err
	}
	child := exec.Command("/proc/self/exe", os.Args[1:]...)
	child.Stdout, child.Stderr, child.Env = os.Stdout, os.Stderr, append(os.Environ(), sandboxVariable+"="+sandbox)
	// The PID namespace kills any leftover processes when the child exits.
	child.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS | syscall.CLONE_NEWPID, Pdeathsig: syscall.SIGKILL}
	if os.Geteuid() != 0 {
		child.SysProcAttr.Cloneflags |= syscall.CLONE_NEWUSER
		child.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getuid(), Size: 1}}
		child.SysProcAttr.GidMappings = []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getgid(), Size: 1}}
	}
	err = child.Run()
	if errors.Is(err, os.ErrPermission) && os.Getenv("TRIAGEMQ_TEST_SERVERS") == "" {
		fmt.Println("skipped: this system does not allow namespaces without root")
		return 0, nil
	}
	if exit := (*exec.ExitError)(nil); errors.As(err, &exit) {
		return exit.ExitCode(), nil
	}
	return 0, err
}

// installServer copies the server that TRIAGEMQ_TEST_BINARY names to path, or else builds it there.
func installServer(path string) error {
	install := exec.Command("go", "build", "-trimpath", "-o", path, "./cmd/triagemq")
	if prebuilt := os.Getenv("TRIAGEMQ_TEST_BINARY"); prebuilt != "" {
		install = exec.Command("install", "-D", prebuilt, path)
	}
	install.Dir, install.Env = repository, append(os.Environ(), "CGO_ENABLED=0") // as make build does
	if out, err := install.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", install, err, out)
	}
	return nil
}

// setUpSandbox prepares the mounts and the network of the new namespaces. All host names that the
// documentation uses resolve to loopback.
func setUpSandbox(sandbox string) error {
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		return err
	}
	if err := unix.Mount("proc", "/proc", "proc", 0, ""); err != nil {
		return err
	}
	if out, err := exec.Command("cp", "-r", "--preserve=mode,links", "/etc", filepath.Join(sandbox, "etc")).CombinedOutput(); err != nil && !strings.Contains(string(out), "Permission denied") {
		return fmt.Errorf("copying /etc: %w\n%s", err, out)
	}
	for _, folder := range []string{"etc/triagemq", "etc/bash_completion.d", "var/lib/triagemq", "share/man/man1"} {
		if err := os.MkdirAll(filepath.Join(sandbox, folder), 0o755); err != nil {
			return err
		}
	}
	for from, to := range map[string]string{"etc": "/etc", "var/lib": "/var/lib", "share": "/usr/local/share"} {
		if err := unix.Mount(filepath.Join(sandbox, from), to, "", unix.MS_BIND, ""); err != nil {
			return fmt.Errorf("%s: %w", to, err)
		}
	}
	// Only the system's Python has the packages that .ci/servers installs.
	err := os.Symlink("/usr/bin/python3", filepath.Join(sandbox, "bin", "python3"))
	if err != nil {
		return err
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
