//go:build ha

package library

import (
	"database/sql"
	"fmt"
	"net/url"
	"testing"

	_ "github.com/go-sql-driver/mysql"
	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/triagemq/triagemq/testing/servers"
)

func TestFrameworkRailsOutbox(t *testing.T) {
	onEachShopDatabase(t, func(t *testing.T, db shopDatabase) {
		a := newRailsApp(t)
		a.testOutbox(db, db.railsURL)
		a.step("priorities", (*frameworkApp).testPriorities)
		a.step("retries", func(a *frameworkApp) { a.failThreeTimes("dead") })
		a.step("refused retry", func(a *frameworkApp) {
			a.mark("refused.fail")
			id := a.enqueue("name=refused")
			a.awaitState(id, "ready")
			must(db.Exec("DROP TABLE triagemq_outbox"))(a.T)
			a.startWorker()
			a.expectText(a.awaitState(id, "retrying").Error, "the outbox did not store the job")
		})
	})
}

func TestFrameworkLaravelOutbox(t *testing.T) {
	onEachShopDatabase(t, func(t *testing.T, db shopDatabase) {
		a := newLaravelApp(t)
		a.testOutbox(db, db.laravelURL)
		a.step("retries", func(a *frameworkApp) { a.failThreeTimes("failed") })
	})
}

// testOutbox switches the application to the outbox, and leaves its web server and a relay running.
func (a *frameworkApp) testOutbox(db shopDatabase, appURL string) {
	must(db.Exec(a.shell("triagemq outbox schema --database " + db.dialect)))(a.T)
	a.env = append(a.env, "QUEUE_OUTBOX=true", "DATABASE_URL="+appURL, "TRIAGEMQ_DATABASE="+db.relayURL)
	a.startWeb()
	const name = `Zoë's "🧾" \ ?`
	undone := a.enqueue("name=undone&transaction=rollback")
	done := a.enqueue("transaction=commit&name=" + url.QueryEscape(name))
	crashed := a.enqueue("name=crashed&transaction=crash")
	expectEqual(a.T, "the rows after a rollback", db.rowsOf(a.T, undone), 0)
	expectEqual(a.T, "the rows after a commit", db.rowsOf(a.T, done), 1)
	expectEqual(a.T, "the rows after a crash", db.rowsOf(a.T, crashed), 1)

	a.start("env", "triagemq", "outbox", "relay")
	a.step("transactions", func(a *frameworkApp) {
		a.startWorker()
		a.awaitState(done, "succeeded")
		a.awaitState(crashed, "succeeded")
		a.awaitRuns(name, 1)
		a.awaitRuns("crashed", 1)
		a.awaitRuns("undone", 0)
	})
	a.step("delays", (*frameworkApp).testDelays)
}

// shopDatabase is an empty database, with its URL in the form that each program needs.
type shopDatabase struct {
	*sql.DB
	dialect, relayURL, railsURL, laravelURL string
}

func onEachShopDatabase(t *testing.T, test func(*testing.T, shopDatabase)) {
	open := func(t *testing.T, driver, source string) *sql.DB {
		db := must(sql.Open(driver, source))(t)
		t.Cleanup(func() { check(t, db.Close()) })
		return db
	}
	t.Run("PostgreSQL", func(t *testing.T) {
		host := servers.PostgreSQL(t)
		address := "postgres://postgres@/postgres?host=" + host
		appURL := "postgres://postgres@" + url.PathEscape(host) + "/postgres"
		test(t, shopDatabase{
			DB: open(t, "pgx", address), dialect: "postgres", relayURL: address, railsURL: appURL, laravelURL: appURL,
		})
	})
	t.Run("MariaDB", func(t *testing.T) {
		socket := servers.MariaDB(t)
		source := "root@unix(" + socket + ")/"
		must(open(t, "mysql", source).Exec("CREATE DATABASE shop CHARACTER SET utf8mb4"))(t)
		test(t, shopDatabase{
			DB: open(t, "mysql", source+"shop"), dialect: "mysql",
			relayURL:   "mysql://root@/shop?socket=" + socket,
			railsURL:   "mysql2://root@localhost/shop?encoding=utf8mb4&socket=" + socket,
			laravelURL: "mysql://root@localhost/shop?charset=utf8mb4&unix_socket=" + socket,
		})
	})
}

func (db shopDatabase) rowsOf(t *testing.T, id string) (count int) {
	query := fmt.Sprintf("SELECT count(*) FROM triagemq_outbox WHERE message_id = '%s'", id)
	check(t, db.QueryRow(query).Scan(&count))
	return count
}
