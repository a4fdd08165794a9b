//go:build ha

package outbox

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/client/outbox"
	"github.com/triagemq/triagemq/testing/harness"
)

var rounds = flag.Int("rounds", 5, "how often each fault is injected")

func TestHAPostgreSQL(t *testing.T) { runFaults(t, startPostgreSQL(t)) }
func TestHAPgBouncer(t *testing.T)  { runFaults(t, startPgBouncer(t)) }
func TestHAMariaDB(t *testing.T)    { runFaults(t, startMariaDB(t)) }

const writerCount, relayCount = 6, 3

var queues = []string{"mail", "invoices", "reports"}

// entry is both the arguments of a job and a row of the table ledger. They are written in one
// transaction, so the ledger also knows the outcome of a commit that returned an error.
type entry struct{ Writer, Number int }

type run struct {
	*testing.T
	db      *database
	cluster *harness.Cluster
	relays  []*relay

	commits, rollbacks, errors atomic.Int64
}

func runFaults(t *testing.T, db *database) {
	r := &run{T: t, db: db, cluster: harness.Start(t, 3)}
	check(t, r.cluster.AwaitVoters(within(t)))
	must(db.Exec("CREATE TABLE ledger (queue varchar(20), writer int, number int)"))(t)
	for _, queue := range queues {
		declare(t, openChannel(t, r.cluster.Nodes[0]), queue)
	}
	for range relayCount {
		r.relays = append(r.relays, r.startRelay())
	}
	ctx, stop := context.WithCancel(t.Context())
	var writers sync.WaitGroup
	defer writers.Wait()
	defer stop()
	for writer := range writerCount {
		writers.Go(func() { r.write(ctx, writer) })
	}
	for range *rounds {
		faults := []func(){r.killRelays, r.freezeRelay, r.loseConfirms, r.killDatabase, r.killLeader, r.killAllNodes}
		for _, i := range rand.Perm(len(faults)) {
			r.awaitProgress()
			faults[i]()
		}
	}
	r.awaitProgress()
	stop()
	writers.Wait()
	r.awaitEmptyTable()
	for _, relay := range r.relays {
		relay.expectRunning(t)
		relay.kill()
	}
	for _, queue := range queues {
		r.compare(queue)
	}
	t.Logf("%d transactions committed, %d rolled back, and %d failed", r.commits.Load(), r.rollbacks.Load(), r.errors.Load())
}

func (r *run) startRelay() *relay {
	return startRelay(r.T, r.db, r.cluster.Nodes[rand.IntN(3)], "--poll-interval", "5ms")
}

// write runs one transaction after another until ctx is done.
func (r *run) write(ctx context.Context, writer int) {
	pace := time.Tick(10 * time.Millisecond)
	for next := (entry{Writer: writer}); ctx.Err() == nil; <-pace {
		if r.transact(&next, pace) != nil {
			r.errors.Add(1)
		}
	}
}

func (r *run) transact(next *entry, pace <-chan time.Time) error {
	tx, err := r.db.Begin()
	if err != nil {
		return err
	}
	defer tx.Rollback()
	for range 1 + rand.IntN(5) {
		next.Number++
		job := client.Job[entry]{Name: "record", Queue: queues[rand.IntN(len(queues))]}
		if _, err := outbox.Enqueue(r.Context(), r.db.table, tx, job, *next, client.JobOptions{}); err != nil {
			return err
		}
		if _, err := tx.Exec(r.db.marks("INSERT INTO ledger VALUES (?, ?, ?)"), job.Queue, next.Writer, next.Number); err != nil {
			return err
		}
	}
	if rand.IntN(50) == 0 { // This transaction ends after many that have higher IDs.
		for range rand.IntN(100) {
			<-pace
		}
	}
	if rand.IntN(5) == 0 {
		r.rollbacks.Add(1)
		return tx.Rollback()
	}
	if err := tx.Commit(); err != nil {
		return err
	}
	r.commits.Add(1)
	return nil
}

// awaitProgress waits for more commits, and then until the rows that exist now have been published.
func (r *run) awaitProgress() {
	r.awaitCommits()
	began := time.Now()
	eventually(r.T, func() error {
		for _, relay := range r.relays {
			relay.expectRunning(r.T)
		}
		limit := time.Since(began)
		age, err := r.db.table.OldestAge(r.Context(), r.db.DB)
		if err == nil && age > limit {
			err = r.describeTable()
		}
		return err
	})
}

func (r *run) awaitEmptyTable() { eventually(r.T, r.describeTable) }

// describeTable returns an error unless the table is empty.
func (r *run) describeTable() error {
	status, err := r.db.table.Status(r.Context(), r.db.DB)
	if len(status) > 0 {
		return fmt.Errorf("the table still has %+v", status)
	}
	return err
}

func (r *run) killRelays() {
	for range 5 {
		i := rand.IntN(relayCount)
		r.relays[i].kill()
		r.relays[i] = r.startRelay()
	}
}

// stallLeader keeps the leader from answering until the relays have rows in flight, and then calls
// fault. The leader later stores the jobs that it has received.
func (r *run) stallLeader(fault func()) {
	leader := must(r.cluster.AwaitLeader(within(r.T)))(r.T)
	leader.Pause()
	r.awaitCommits()
	fault()
	leader.Resume()
}

// freezeRelay freezes all relays but one, which must take over their rows while they are frozen.
func (r *run) freezeRelay() {
	spared := rand.IntN(relayCount)
	frozen := slices.Delete(slices.Clone(r.relays), spared, spared+1)
	r.stallLeader(func() {
		for _, relay := range frozen {
			relay.signal(syscall.SIGSTOP)
		}
	})
	r.awaitProgress()
	for _, relay := range frozen {
		relay.signal(syscall.SIGCONT)
	}
}

// loseConfirms lets the cluster store jobs whose relays never learn of it.
func (r *run) loseConfirms() {
	r.stallLeader(func() {
		for _, relay := range r.relays {
			relay.signal(syscall.SIGSTOP)
		}
	})
	r.awaitCommits()
	for i, relay := range r.relays {
		relay.kill()
		r.relays[i] = r.startRelay()
	}
}

// killDatabase keeps the relays from deleting rows that they have published.
func (r *run) killDatabase() {
	r.stallLeader(r.db.server.Kill)
	r.db.server.Start()
}

func (r *run) killLeader() {
	leader := must(r.cluster.AwaitLeader(within(r.T)))(r.T)
	leader.Kill()
	r.awaitProgress()
	check(r.T, leader.Start())
	check(r.T, r.cluster.AwaitReady(within(r.T)))
}

func (r *run) killAllNodes() {
	for _, n := range r.cluster.Nodes {
		n.Kill()
	}
	for _, n := range r.cluster.Nodes {
		check(r.T, n.Start())
	}
	check(r.T, r.cluster.AwaitReady(within(r.T)))
}

// compare checks that a queue has exactly the jobs in the ledger, in the order of each writer.
func (r *run) compare(queue string) {
	var committed, arrived [writerCount][]int
	rows := must(r.db.Query(r.db.marks("SELECT writer, number FROM ledger WHERE queue = ? ORDER BY number"), queue))(r.T)
	for rows.Next() {
		var e entry
		check(r.T, rows.Scan(&e.Writer, &e.Number))
		committed[e.Writer] = append(committed[e.Writer], e.Number)
	}
	check(r.T, rows.Err())

	ch := openChannel(r.T, must(r.cluster.AwaitLeader(within(r.T)))(r.T))
	count := declare(r.T, ch, queue)
	jobs := must(ch.ConsumeWithContext(within(r.T), queue, "", true, false, false, false, nil))(r.T)
	for range count {
		var e entry
		check(r.T, json.Unmarshal((<-jobs).Body, &e))
		arrived[e.Writer] = append(arrived[e.Writer], e.Number)
	}
	for writer, want := range committed {
		got, same := arrived[writer], 0
		for same < min(len(got), len(want)) && got[same] == want[same] {
			same++
		}
		if !slices.Equal(got, want) {
			const format = "queue %s has %d jobs of writer %d, who committed %d; after %d jobs it continues with %v, want %v"
			r.Errorf(format, queue, len(got), writer, len(want), same, got[same:min(same+8, len(got))], want[same:min(same+8, len(want))])
		}
	}
	r.Logf("queue %s has %d jobs", queue, count)
}

func (r *run) awaitCommits() {
	goal := r.commits.Load() + 50
	eventually(r.T, func() error {
		if r.commits.Load() < goal {
			return fmt.Errorf("the writers are stuck, and have had %d errors", r.errors.Load())
		}
		return nil
	})
}
