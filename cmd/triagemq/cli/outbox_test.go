package cli

import (
	"context"
	"database/sql"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/triagemq/triagemq/client/clienttest"
	"github.com/triagemq/triagemq/client/outbox"
	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/database"
	"github.com/triagemq/triagemq/testing/harness"
	"github.com/triagemq/triagemq/testing/servers"
)

// sharedOutput collects the output of a command while a test reads it.
type sharedOutput struct {
	mu   sync.Mutex
	text strings.Builder
}

func (o *sharedOutput) Write(b []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Write(b)
}

func (o *sharedOutput) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.String()
}

// outboxScene runs the outbox commands in one environment.
type outboxScene struct {
	t   *testing.T
	env map[string]string
}

func (s outboxScene) run(ctx context.Context, out io.Writer, command string) int {
	return Main(Command{Name: "triagemq", Commands: []Command{Outbox()}}, Invocation{
		Context: ctx, Args: strings.Fields("outbox " + command), Stdout: out, Stderr: out, Getenv: func(name string) string { return s.env[name] },
	})
}

func (s outboxScene) expect(command string, code int, pattern string) string {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
	defer cancel()
	var out sharedOutput
	got := s.run(ctx, &out, command)
	if got != code || !regexp.MustCompile("(?s)"+pattern).MatchString(out.String()) || strings.Contains(out.String(), "SECRET") {
		s.t.Fatalf("%s: exit code %d and output\n%s\nwant %d, a match of %s and no password", command, got, &out, code, pattern)
	}
	return out.String()
}

// await returns the submatches as soon as the text matches.
func (s outboxScene) await(text func() string, pattern string) (match []string) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
	defer cancel()
	err := harness.Poll(ctx, func() error {
		got := text()
		if match = regexp.MustCompile("(?s)" + pattern).FindStringSubmatch(got); match == nil {
			return fmt.Errorf("got\n%s\nwant a match of %s", got, pattern)
		}
		return nil
	})
	if err != nil {
		s.t.Fatal(err)
	}
	return match
}

// startRelay runs a relay until the test ends. The function that get returns fetches a path.
func (s outboxScene) startRelay(flags string) (log *sharedOutput, get func(path string) func() string) {
	log = &sharedOutput{}
	code := make(chan int, 1)
	go func() { code <- s.run(s.t.Context(), log, "relay --health 127.0.0.1:0 --poll-interval 10ms "+flags) }()
	s.t.Cleanup(func() {
		if got := <-code; got != exit.OK || strings.Contains(log.String(), "SECRET") {
			s.t.Errorf("the interrupted relay has the exit code %d and the log\n%s", got, log)
		}
	})
	address := s.await(log.String, `address=(\S+)\n`)[1]
	web := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	return log, func(path string) func() string {
		return func() string {
			response, err := web.Get("http://" + address + path)
			if err != nil {
				return err.Error()
			}
			defer response.Body.Close()
			body, _ := io.ReadAll(response.Body)
			return fmt.Sprintf("%d %s", response.StatusCode, body)
		}
	}
}

func (s outboxScene) open(url string) *sql.DB {
	d, err := database.Parse(url)
	if err != nil {
		s.t.Fatal(err)
	}
	db := d.Open()
	s.t.Cleanup(func() { db.Close() })
	return db
}

func (s outboxScene) exec(db *sql.DB, statement string) {
	s.t.Helper()
	if _, err := db.ExecContext(s.t.Context(), statement); err != nil {
		s.t.Fatal(err)
	}
}

func TestOutboxFlags(t *testing.T) {
	file := filepath.Join(t.TempDir(), "url")
	if err := os.WriteFile(file, []byte("mariadb://u:SECRET@/shop?socket="+file+".sock\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	node := httptest.NewServer(http.NotFoundHandler())
	defer node.Close()
	s := outboxScene{t, map[string]string{"TRIAGEMQ_URL": node.URL}}
	s.expect("schema --database-file "+file, exit.OK, "InnoDB")
	s.expect("schema --database postgres://u:SECRET@db/shop?schema=s --table jobs", exit.OK, `EXISTS "s"."jobs"`)
	s.expect("schema --database postgres://u:SECRET@db/shop?schema=s --table a.jobs", exit.OK, `EXISTS "a"."jobs"`)
	for command, want := range map[string]string{
		"schema": "the database is missing",
		"schema --database mysql --database-file " + file:  "only one of",
		"schema --database-file " + file + ".missing":      "no such file",
		"schema --database-file mysql://u:SECRET@db/shop":  "takes a file name",
		"schema --database redis://u:SECRET@db":            "--database: expected a URL",
		"schema --database mysql --table a;b":              "name of the table",
		"status postgres://db/shop?user=u&password=SECRET": "unexpected argument",
		"status --database postgres":                       "whole URL",
		"relay --database-file " + file + " --health x:":   "expected a port",
		"relay --database-file " + file + " --health 1e9":  "expected a port",
	} {
		s.expect(command, exit.Usage, want)
	}
	s.env["TRIAGEMQ_DATABASE_FILE"] = file
	s.expect("schema", exit.OK, "InnoDB")
	s.expect("schema --database postgres", exit.OK, "timestamptz")
}

func TestOutboxCommands(t *testing.T) {
	b, _ := brokerWith(t, "postgres", "mysql")
	t.Run("postgres", func(t *testing.T) {
		url := "postgres://postgres:SECRET@/postgres?host=" + servers.PostgreSQL(t)
		s := outboxScene{t, map[string]string{"TRIAGEMQ_URL": b.HTTP, "TRIAGEMQ_DATABASE": url}}
		db := s.open(url)
		s.followOutbox(db, b, "postgres")
		s.expect("relay --database "+url+"&user=eve", exit.Refused, "Check the user and the password")
		s.exec(db, "CREATE USER eve; GRANT SELECT, UPDATE ON triagemq_outbox TO eve")
		s.expect("relay --database "+url+"&user=eve", exit.Refused, "Grant the user")
		s.expect("relay --user guest --password SECRET", exit.Refused, "Login failed")
		s.expect("relay --amqp "+b.URL+"?heartbeet=1", exit.Failed, "heartbeet")
	})
	t.Run("mysql", func(t *testing.T) {
		socket := "?socket=" + servers.MariaDB(t)
		url := "mysql://root@/shop" + socket
		s := outboxScene{t, map[string]string{"TRIAGEMQ_URL": b.HTTP, "TRIAGEMQ_DATABASE": url}}
		s.expect("status", exit.Refused, "Check the name of the database")
		s.exec(s.open("mysql://root@/information_schema"+socket), "CREATE DATABASE shop")
		s.followOutbox(s.open(url), b, "mysql")
	})
}

// followOutbox takes a table from its creation to a relay that has lost it.
func (s outboxScene) followOutbox(db *sql.DB, b *clienttest.Broker, queue string) {
	s.expect("relay", exit.Refused, "Create the table")
	s.exec(db, s.expect("schema", exit.OK, "CREATE TABLE"))
	s.expect("status", exit.OK, "^No rows are waiting in triagemq_outbox.\n$")
	s.exec(db, "INSERT INTO triagemq_outbox (queue, type) VALUES ('"+queue+"', 't'), ('a\x1b[2J\nb', 't')")
	s.exec(db, "UPDATE triagemq_outbox SET created_at = '2020-01-01'")
	s.expect("status", exit.Unhealthy, `a\\u001b\[2J\\nb +new +1 .*start "triagemq outbox relay"`)

	_, get := s.startRelay("")
	metrics := s.await(get("/metrics"), `.*age_seconds\S+ \S+e\+08\n.*published_total\S+ 1\n.*`)[0]
	s.await(get("/metrics"), `cluster_up\S+ 1\n.*database_up\S+ 1\n`)
	s.await(get("/ready"), "^200")
	if got := readyCount(s.t, b.Client(s.t), queue); got != 1 {
		s.t.Errorf("the queue has %d jobs, want 1", got)
	}
	s.await(func() string { return s.expect("status --json", exit.Unhealthy, "") },
		`"rows": 1,.*"state": "refused".*"oldest_id": 2,.*queue does not exist.*Fix the cause`)
	guide, _ := os.ReadFile("../../../docs/operations/monitoring/README.md")
	for _, name := range regexp.MustCompile(`triagemq_outbox_\w+`).FindAllString(metrics, -1) {
		if !strings.Contains(string(guide), "| `"+name+"` |") {
			s.t.Errorf("the guide to monitoring does not describe %s", name)
		}
	}

	s.exec(db, "ALTER TABLE triagemq_outbox RENAME TO away")
	s.await(get("/ready"), "^503 the relay cannot work")
	s.await(get("/live"), "^200")
	s.await(get("/metrics"), `database_up\S+ 0\n.*age_seconds\S+ \S+e\+08\n`)
	s.exec(db, "ALTER TABLE away RENAME TO triagemq_outbox")
}

func TestRelayWaitsForADatabaseThatIsDown(t *testing.T) {
	b := clienttest.Start(t)
	s := outboxScene{t, map[string]string{"TRIAGEMQ_URL": b.HTTP, "TRIAGEMQ_DATABASE": "postgres://u:SECRET@/shop?host=" + t.TempDir()}}
	s.expect("status", exit.Failed, "Check that the database is running")
	s.expect("relay --user guest --password SECRET", exit.Refused, "Login failed")
	log, get := s.startRelay("")
	s.await(log.String, "WARN.*is waiting.*no such file")
	s.await(get("/live"), "^200")
	s.await(get("/ready"), "^503 the relay is waiting")
	s.await(get("/metrics"), `cluster_up\S+ 0\n.*database_up\S+ 0\n.*age_seconds\S+ [0.]*[1-9]`)
}

func TestOutboxAdvice(t *testing.T) {
	old := func(queue string, state outbox.State) outbox.Backlog {
		return outbox.Backlog{Queue: queue, State: state, Rows: 1, Age: time.Hour}
	}
	for _, c := range []struct {
		backlogs   []outbox.Backlog
		advice     string // the first word of each
		hasProblem bool
	}{
		{[]outbox.Backlog{{State: outbox.New, Age: time.Second}}, "", false},
		{[]outbox.Backlog{old("a", outbox.New), old("a", outbox.Sending)}, "Rows", true},
		{[]outbox.Backlog{old("a", outbox.New), old("a", outbox.Refused), old("a", outbox.Sending)}, "Refused", true},
		{[]outbox.Backlog{old("a", outbox.Refused), old("b", outbox.New)}, "Refused Rows", true},
		{[]outbox.Backlog{old("a", outbox.Waiting)}, "Waiting", false},
		{[]outbox.Backlog{old("a", outbox.Failed), old("b", outbox.Waiting)}, "Failed Waiting", true},
		{[]outbox.Backlog{old("a", "paused")}, "No", true},
	} {
		status := newOutboxStatus("t", c.backlogs)
		var words []string
		for _, advice := range status.Advice {
			words = append(words, strings.Fields(advice)[0])
		}
		if strings.Join(words, " ") != c.advice || status.hasProblem != c.hasProblem {
			t.Errorf("%v: advice %q (problem: %t), want %q (%t)", c.backlogs, status.Advice, status.hasProblem, c.advice, c.hasProblem)
		}
	}
}
