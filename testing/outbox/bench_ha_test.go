//go:build ha

package outbox

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
	"golang.org/x/sync/errgroup"

	"github.com/triagemq/triagemq/client/outbox"
	"github.com/triagemq/triagemq/testing/harness"
)

var backlogRows = flag.Int("rows", 1_000_000, "the size of the benchmark's large backlog")

var body = `{"text":"` + strings.Repeat("x", 89) + `"}`

const insert = "INSERT INTO triagemq_outbox (queue, type, body) VALUES (?, 'measure', ?)"

// docs/benchmarks.md describes the method. Run these with -benchtime 1x.
func BenchmarkPostgreSQL(b *testing.B) { measure(b, startPostgreSQL(b)) }
func BenchmarkMariaDB(b *testing.B)    { measure(b, startMariaDB(b)) }

type bench struct {
	*testing.B
	db   *database
	node *harness.Node
	ch   *amqp.Channel
}

func measure(tb *testing.B, db *database) {
	node := harness.Start(tb, 1).Nodes[0]
	b := &bench{tb, db, node, openChannel(tb, node)}
	verdict := map[bool]string{true: "met", false: "MISSED"}

	median, longest := b.measureWait()
	b.Logf("wait: the median is %v and the longest is %v; the target of %v is %s",
		median, longest, outbox.DefaultPollInterval, verdict[median <= outbox.DefaultPollInterval])

	count, commitRate := b.commitSingly("small")
	b.Logf("commit rate: %.0f rows/s", commitRate)
	reportDrain := func(queue string, count int) {
		rate, tenths, peakMiB := b.drain(queue, count)
		b.Logf("drain of %d rows: %.0f rows/s, which is %.1f times the commit rate; the target of 2 is %s",
			count, rate, rate/commitRate, verdict[rate >= 2*commitRate])
		b.Logf("  rows/s in each tenth: %.0f; the relay's peak memory: %d MiB", tenths, peakMiB)
	}
	reportDrain("small", count)

	db.recreateTable(b)
	numbers := fmt.Sprintf("seq_1_to_%d", *backlogRows)
	if db.table.Dialect == outbox.PostgreSQL {
		numbers = fmt.Sprintf("generate_series(1, %d)", *backlogRows)
	}
	must(db.Exec(db.marks("INSERT INTO triagemq_outbox (queue, type, body) SELECT 'large', 'measure', ? FROM "+numbers), body))(b)
	reportDrain("large", *backlogRows)
}

func (b *bench) measureWait() (median, longest time.Duration) {
	const queue, count = "wait", 200
	declare(b, b.ch, queue)
	defer startRelay(b, b.db, b.node).kill()
	jobs := must(b.ch.ConsumeWithContext(within(b), queue, "", true, false, false, false, nil))(b)
	arrivals := make(chan time.Time, count)
	go func() {
		defer close(arrivals)
		for range jobs {
			arrivals <- time.Now()
		}
	}()
	var commits []time.Time
	pace := time.Tick(23 * time.Millisecond) // The commits fall on all phases of the polling.
	for range count {
		<-pace
		must(b.db.Exec(b.db.marks(insert), queue, body))(b)
		commits = append(commits, time.Now())
	}
	var waits []time.Duration
	for _, committedAt := range commits { // The jobs arrive in order.
		arrivedAt, isOpen := <-arrivals
		if !isOpen {
			b.Fatalf("only %d of %d jobs have arrived", len(waits), count)
		}
		waits = append(waits, arrivedAt.Sub(committedAt).Round(time.Millisecond))
	}
	slices.Sort(waits)
	return waits[count/2], waits[count-1]
}

func (b *bench) commitSingly(queue string) (count int, rate float64) {
	b.db.recreateTable(b)
	statement := must(b.db.Prepare(b.db.marks(insert)))(b)
	defer statement.Close()
	var writers errgroup.Group
	began := time.Now()
	for range 8 {
		writers.Go(func() (err error) {
			for err == nil && time.Since(began) < 5*time.Second {
				_, err = statement.Exec(queue, body)
			}
			return err
		})
	}
	check(b, writers.Wait())
	elapsed := time.Since(began)
	check(b, b.db.QueryRow("SELECT count(*) FROM triagemq_outbox").Scan(&count))
	return count, float64(count) / elapsed.Seconds()
}

// drain runs a relay until a queue has count jobs. The rates are in rows per second.
func (b *bench) drain(queue string, count int) (rate float64, tenths []float64, peakMiB int) {
	declare(b, b.ch, queue)
	began := time.Now()
	r := startRelay(b, b.db, b.node)
	defer r.kill()
	length := 0
	for length < count {
		from, since, goal := length, time.Now(), min(count, length+(count+9)/10)
		eventually(b, func() error {
			if length = declare(b, b.ch, queue); length < goal {
				return fmt.Errorf("the queue has %d of %d jobs", length, count)
			}
			return nil
		})
		tenths = append(tenths, float64(length-from)/time.Since(since).Seconds())
	}
	rate = float64(count) / time.Since(began).Seconds()
	status := must(os.ReadFile(fmt.Sprintf("/proc/%d/status", r.cmd.Process.Pid)))(b)
	peakKiB := must(strconv.Atoi(string(regexp.MustCompile(`VmHWM:\s*(\d+)`).FindSubmatch(status)[1])))(b)
	return rate, tenths, peakKiB >> 10
}
