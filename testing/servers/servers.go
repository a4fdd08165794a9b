// Package servers runs the third-party servers that tests need, such as databases and Prometheus.
// It starts the installed binaries as child processes, in temporary directories. It does not need
// root. If the test does run as root, the servers run as the user "nobody", because PostgreSQL
// refuses to run as root.
//
// A test whose server is not installed is skipped. If TRIAGEMQ_TEST_SERVERS is set, as it is in CI,
// the test fails instead. The script .ci/servers installs the servers.
package servers

import (
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
)

// Redis runs a Redis server until the test ends, and returns the path of its Unix socket.
func Redis(t testing.TB) (socket string) {
	t.Helper()
	binary, ws := find(t, "redis-server"), newWorkspace(t)
	socket = filepath.Join(ws.dir, "redis.sock")
	ws.serve(t, "ready to accept connections", syscall.SIGTERM, binary, "--port", "0", "--unixsocket", socket, "--dir", ws.dir, "--save", "")
	return socket
}

// PostgreSQL runs a PostgreSQL server until the test ends. It returns the directory of the Unix
// socket, which drivers accept as a host name. The user postgres needs no password.
func PostgreSQL(t testing.TB) (host string) {
	t.Helper()
	return startPostgreSQL(t, "-c", "fsync=off").Socket
}

// MariaDB runs a MariaDB server until the test ends, and returns the path of its Unix socket. The
// server has no access control and no database.
func MariaDB(t testing.TB) (socket string) {
	t.Helper()
	return startMariaDB(t).Socket
}

// find returns the path of a program. It searches PATH first, and then the directories that match
// the patterns in dirs.
func find(t testing.TB, name string, dirs ...string) string {
	t.Helper()
	if path, err := exec.LookPath(name); err == nil {
		if real, err := filepath.EvalSymlinks(path); err == nil && filepath.Base(real) == name {
			// PostgreSQL looks for its other programs in its own directory.
			return real
		}
		return path
	}
	for _, dir := range dirs {
		if paths, _ := filepath.Glob(filepath.Join(dir, name)); len(paths) > 0 {
			return paths[len(paths)-1] // the newest version
		}
	}
	Missing(t, name)
	return ""
}

// workspace is the directory of a server and the user that it runs as.
type workspace struct {
	dir  string
	user *syscall.Credential // nil for the test's own user
}

func newWorkspace(t testing.TB) *workspace {
	t.Helper()
	// t.TempDir is unsuitable, because a socket path is limited to 107 bytes, and the user "nobody"
	// cannot enter that directory.
	dir, err := os.MkdirTemp("", "server")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	w := &workspace{dir: dir}
	if os.Geteuid() == 0 {
		w.user = nobody(t)
		if err := os.Chown(dir, int(w.user.Uid), int(w.user.Gid)); err != nil {
			t.Fatal(err)
		}
	}
	return w
}

func nobody(t testing.TB) *syscall.Credential {
	t.Helper()
	u, err := user.Lookup("nobody")
	if err != nil {
		t.Fatal(err)
	}
	uid, _ := strconv.ParseUint(u.Uid, 10, 32) // IDs are numeric on Unix
	gid, _ := strconv.ParseUint(u.Gid, 10, 32)
	return &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
}

func (w *workspace) command(binary string, args ...string) *exec.Cmd {
	cmd := exec.Command(binary, args...)
	cmd.Dir = w.dir
	cmd.Env = append(os.Environ(), "LC_ALL=C", "HOME="+w.dir)
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: w.user, Pdeathsig: syscall.SIGKILL}
	return cmd
}
