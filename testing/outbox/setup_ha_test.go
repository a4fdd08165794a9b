//go:build ha

package outbox

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	_ "github.com/go-sql-driver/mysql"
	_ "github.com/jackc/pgx/v5/stdlib"
	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/client/outbox"
	"github.com/triagemq/triagemq/testing/harness"
	"github.com/triagemq/triagemq/testing/servers"
)

func TestMain(m *testing.M) {
	defer harness.RemoveBinary()
	m.Run()
}

// database is a server with an empty outbox.
type database struct {
	*sql.DB
	server *servers.Database
	table  outbox.Table
	url    string // for the relay
}

func startPostgreSQL(t testing.TB) *database {
	server := servers.DurablePostgreSQL(t)
	url := "postgres://postgres@/postgres?host=" + server.Socket
	return openDatabase(t, &database{server: server, table: outbox.Table{Dialect: outbox.PostgreSQL}, url: url}, "pgx", url)
}

// startPgBouncer sends both the writers and the relays through the pooler.
func startPgBouncer(t testing.TB) *database {
	server := servers.DurablePostgreSQL(t)
	url := "postgres://postgres@/postgres?host=" + servers.PgBouncer(t, server.Socket)
	d := &database{server: server, table: outbox.Table{Dialect: outbox.PostgreSQL}, url: url}
	return openDatabase(t, d, "pgx", url+"&default_query_exec_mode=exec")
}

func startMariaDB(t testing.TB) *database {
	server := servers.DurableMariaDB(t)
	source := "root@unix(" + server.Socket + ")/"
	db := must(sql.Open("mysql", source))(t)
	defer db.Close()
	must(db.Exec("CREATE DATABASE app"))(t)
	d := &database{server: server, table: outbox.Table{Dialect: outbox.MySQL}, url: "mysql://root@/app?socket=" + server.Socket}
	return openDatabase(t, d, "mysql", source+"app")
}

func openDatabase(t testing.TB, d *database, driver, source string) *database {
	d.DB = must(sql.Open(driver, source))(t)
	t.Cleanup(func() { d.Close() })
	d.SetMaxIdleConns(16)
	d.recreateTable(t)
	return d
}

func (d *database) recreateTable(t testing.TB) {
	must(d.Exec("DROP TABLE IF EXISTS triagemq_outbox"))(t)
	must(d.Exec(must(d.table.Schema())(t)))(t)
}

// relay is a process that is killed when the test ends.
type relay struct {
	cmd     *exec.Cmd
	logFile string
	exited  chan struct{}
}

// startRelay returns when the relay has reached the database and the cluster.
func startRelay(t testing.TB, d *database, n *harness.Node, args ...string) *relay {
	r := &relay{logFile: filepath.Join(t.TempDir(), "relay.log"), exited: make(chan struct{})}
	log := must(os.Create(r.logFile))(t)
	defer log.Close()
	r.cmd = exec.Command(harness.Binary(t), append([]string{"outbox", "relay", "--database", d.url, "--amqp", n.URL()}, args...)...)
	r.cmd.Stderr = log
	check(t, r.cmd.Start())
	go func() {
		_ = r.cmd.Wait() // expectRunning reports an exit.
		close(r.exited)
	}()
	t.Cleanup(r.kill)
	eventually(t, func() error {
		r.expectRunning(t)
		if log := must(os.ReadFile(r.logFile))(t); !bytes.Contains(log, []byte("the relay has started")) {
			return errors.New("the relay has not started: " + string(log))
		}
		return nil
	})
	return r
}

func (r *relay) expectRunning(t testing.TB) {
	select {
	case <-r.exited:
		t.Fatalf("a relay has exited by itself:\n%s", must(os.ReadFile(r.logFile))(t))
	default:
	}
}

// signal ignores its error, which means that the process has exited.
func (r *relay) signal(s syscall.Signal) { _ = r.cmd.Process.Signal(s) }

func (r *relay) kill() {
	r.signal(syscall.SIGKILL)
	<-r.exited
}

func openChannel(t testing.TB, n *harness.Node) *amqp.Channel {
	conn := must(amqp.Dial(n.URL()))(t)
	t.Cleanup(func() { conn.Close() })
	return must(conn.Channel())(t)
}

// declare creates a queue unless it exists, and returns its length.
func declare(t testing.TB, ch *amqp.Channel, queue string) int {
	return must(ch.QueueDeclare(queue, true, false, false, false, nil))(t).Messages
}

// marks replaces the question marks of a statement with the database's parameters.
func (d *database) marks(text string) string {
	for n := '1'; d.table.Dialect == outbox.PostgreSQL && strings.Contains(text, "?"); n++ {
		text = strings.Replace(text, "?", "$"+string(n), 1)
	}
	return text
}

func within(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	t.Cleanup(cancel)
	return ctx
}

func eventually(t testing.TB, f func() error) {
	t.Helper()
	check(t, harness.Poll(within(t), f))
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func must[T any](value T, err error) func(testing.TB) T {
	return func(t testing.TB) T {
		t.Helper()
		check(t, err)
		return value
	}
}
