//go:build ha

package library

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/harness"
)

// These tests follow docs/clients/rails.md and laravel.md with the applications in testdata.
//
// Each application has one route, which enqueues a ShopJob and responds with its ID. Its parameters
// are name, queue, delay (in seconds) and transaction (commit, rollback or crash), in Rails also
// priority, and in Laravel also timeout and backoff. A crash is a commit after which no callback
// runs. The job appends a byte to the file NAME.runs, waits while NAME.hold exists, and then fails
// if NAME.fail exists. It has three attempts.

const shopJobError = "the printer is on fire"

func TestFrameworkRails(t *testing.T) {
	a := newRailsApp(t)
	a.startWeb()
	a.step("dead letter", func(a *frameworkApp) {
		id := a.failThreeTimes("dead")
		a.expectText(a.shell("triagemq job find "+id), "Active Job handled IOError")
		a.shell("triagemq dead replay --died-in default")
		a.awaitRuns("broken", 4)
		a.awaitState(id, "succeeded")
	})
	a.step("priorities", (*frameworkApp).testPriorities)
	a.step("refused retry", (*frameworkApp).testRefusedRetry)
	a.step("wrong signature", (*frameworkApp).testWrongSignature)
	a.testSharedBehavior()
}

func TestFrameworkLaravel(t *testing.T) {
	a := newLaravelApp(t)
	a.startWeb()
	a.step("failed job", func(a *frameworkApp) {
		id := a.failThreeTimes("failed")
		eventually(a.T, func() error {
			if list := a.shell("php artisan queue:failed"); !strings.Contains(list, id) {
				return fmt.Errorf("job %s is not among the failed jobs: %s", id, list)
			}
			return nil
		})
		a.shell("php artisan queue:retry " + id)
		a.awaitRuns("broken", 4)
		a.awaitState(id, "succeeded")
	})
	a.step("long backoff", func(a *frameworkApp) {
		a.startWorker()
		a.mark("backoff.fail")
		id := a.enqueue("name=backoff&backoff=180000")
		a.expectText(a.awaitState(id, "retrying").Error, shopJobError)
		a.expectDueIn(id, 180_000*time.Second)
	})
	a.step("timeout", func(a *frameworkApp) {
		a.mark("slow.hold")
		id := a.enqueue("name=slow&timeout=1")
		for attempt := range 3 {
			worker := a.startWorker()[0]
			a.awaitRuns("slow", attempt+1)
			must(worker.Wait())(a.T)
		}
		a.awaitState(id, "failed")
		a.expectText(a.shell("php artisan queue:failed"), id)
	})
	a.testSharedBehavior()
}

func (a *frameworkApp) testSharedBehavior() {
	a.step("refusals", (*frameworkApp).testRefusals)
	a.step("later length limit", (*frameworkApp).testLaterLengthLimit)
	a.step("delays", (*frameworkApp).testDelays)
	a.step("transactions", (*frameworkApp).testTransactions)
	a.step("SIGTERM", (*frameworkApp).testSIGTERM)
	a.step("killed worker", (*frameworkApp).testKilledWorker)
	a.step("lost confirm", (*frameworkApp).testLostConfirm)
	a.step("failover", (*frameworkApp).testFailover)
	a.step("outage", (*frameworkApp).testOutage)
}

// failThreeTimes lets the job "broken" use up its attempts, and then removes the cause.
func (a *frameworkApp) failThreeTimes(finalState string) (id string) {
	a.startWorker()
	repair := a.mark("broken.fail")
	id = a.enqueue("name=broken")
	status := a.awaitState(id, finalState)
	a.awaitRuns("broken", 3)
	a.expectText(status.Error, shopJobError)
	a.expectText(status.StackTrace, a.dir)
	a.expectText(a.shell("triagemq job find "+id), "ShopJob", shopJobError)
	repair()
	return id
}

// testRefusedRetry checks that a job survives if retry_on cannot enqueue it.
func (a *frameworkApp) testRefusedRetry() {
	a.env = append(slices.Clone(a.env), "TRIAGEMQ_URL=http://guest:wrong@"+a.cluster.Nodes[0].HTTP)
	a.startWorker()
	repair := a.mark("refused.fail")
	id := a.enqueue("name=refused")
	a.expectText(a.awaitState(id, "retrying").Error, "TriageMQ refused the job: 401")
	repair()
	a.awaitState(id, "succeeded")
}

func (a *frameworkApp) testWrongSignature() {
	a.startWorker()
	a.shell("triagemq queue add unsigned --delivery-limit 0")
	id := a.enqueue("name=unsigned&queue=unsigned")
	a.start("env", "TRIAGEMQ_WEBHOOK_SECRET=whsec_"+strings.Repeat("dcba", 11),
		"triagemq", "consume", "unsigned", "--post", "http://"+a.jobsAddr)
	a.expectText(a.broker("unsigned").awaitState(id, "dead").Error, "invalid signature")
	a.awaitRuns("unsigned", 0)
}

func (a *frameworkApp) testRefusals() {
	a.expectException("name=lost&queue=missing", "queue_not_found")
	a.shell("triagemq queue add full --max-length 1 --overflow reject-publish")
	id := a.enqueue("name=first&queue=full")
	a.expectException("name=second&queue=full", "queue_full")
	a.expectStored("full", id)
}

// testLaterLengthLimit checks that the guide's queue drops no job if a policy limits it later.
func (a *frameworkApp) testLaterLengthLimit() {
	id := a.enqueue("name=kept")
	a.shell("triagemq policy set short --apply-to queues --max-length 1 --pattern " + a.queue)
	a.expectException("name=excess", "queue_full")
	a.shell("triagemq policy delete short")
	a.startWorker()
	a.awaitState(id, "succeeded")
}

func (a *frameworkApp) testPriorities() {
	a.shell("triagemq queue add ranked")
	s := a.broker("ranked")
	var ids []string
	for _, option := range []string{"priority=128", "priority=1", "", "priority=-1", "priority=-127"} {
		id := a.enqueue("name=ranked&queue=ranked&" + option)
		s.awaitState(id, "ready")
		ids = append(ids, id)
	}
	ch := s.channel()
	for _, id := range slices.Backward(ids) {
		expectEqual(a.T, "the next job", s.get(ch).MessageId, id)
	}
	a.expectException("name=ranked&priority=129", "from -127 to 128, not 129")
	a.expectException("name=ranked&priority=-128", "from -127 to 128, not -128")
}

func (a *frameworkApp) testDelays() {
	a.startWorker()
	late := a.enqueue("name=late&delay=3500000")
	began := time.Now()
	a.awaitState(a.enqueue("name=soon&delay=3"), "succeeded")
	if waited := time.Since(began); waited < 2*time.Second { // Laravel counts whole seconds.
		a.Fatalf("a job with a delay of 3s ran after %v", waited)
	}
	a.awaitState(late, "scheduled")
	a.expectDueIn(late, 3_500_000*time.Second)
}

func (a *frameworkApp) testTransactions() {
	a.shell("triagemq queue add orders")
	a.enqueue("name=undone&queue=orders&transaction=rollback")
	a.expectStored("orders", a.enqueue("name=done&queue=orders&transaction=commit"))
}

func (a *frameworkApp) testSIGTERM() {
	processes := a.startWorker()
	release := a.mark("Zoë.hold")
	id := a.enqueue("name=" + url.QueryEscape("Zoë"))
	a.awaitRuns("Zoë", 1)
	for _, p := range processes {
		check(a.T, p.Signal(syscall.SIGTERM))
	}
	a.broker(a.queue).awaitNoConsumer()
	next := a.enqueue("name=next")
	release()
	a.awaitState(id, "succeeded")
	for _, p := range processes {
		must(p.Wait())(a.T)
	}
	a.awaitRuns("Zoë", 1)
	a.awaitState(next, "ready")
}

func (a *frameworkApp) testKilledWorker() {
	worker := a.startWorker()[0]
	release := a.mark("killed.hold")
	id := a.enqueue("name=killed")
	a.awaitRuns("killed", 1)
	check(a.T, worker.Kill())
	must(worker.Wait())(a.T)
	release()
	a.startWorker()
	a.awaitState(id, "succeeded")
	a.awaitRuns("killed", 2)
}

// testLostConfirm withholds the response for a job that has been stored, as a frozen node would.
func (a *frameworkApp) testLostConfirm() {
	a.shell("triagemq queue add once")
	node := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: a.cluster.Nodes[0].HTTP})
	var dropsNext atomic.Bool
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !dropsNext.Swap(false) {
			node.ServeHTTP(w, r)
			return
		}
		node.ServeHTTP(httptest.NewRecorder(), r)
		<-r.Context().Done()
	}))
	a.Cleanup(front.Close)
	a.env = append(slices.Clone(a.env), "TRIAGEMQ_URL=http://guest:guest@"+front.Listener.Addr().String())
	a.startWeb()
	first := a.enqueue("name=first&queue=once")
	dropsNext.Store(true)
	a.expectStored("once", first, a.enqueue("name=second&queue=once"))
}

// testFailover kills each node in turn, while the web server's threads and forks enqueue jobs and
// the worker runs one.
func (a *frameworkApp) testFailover() {
	a.shell("triagemq queue add load")
	a.startWorker()
	var ids []string
	for _, n := range a.cluster.Nodes {
		release := a.mark(n.Name + ".hold")
		running := a.enqueue("name=" + n.Name)
		a.awaitRuns(n.Name, 1)
		ids = append(ids, a.enqueueDuring(n.Kill)...)
		release()
		survivor := &scene{T: a.T, node: a.cluster.Others(n)[0], queue: a.queue}
		survivor.awaitState(running, "succeeded")
		check(a.T, n.Start())
		check(a.T, a.cluster.AwaitReady(within(a.T)))
		check(a.T, a.cluster.AwaitVoters(within(a.T)))
	}
	a.expectStored("load", ids...)
}

func (a *frameworkApp) enqueueDuring(fault func()) []string {
	const clients, jobs = 8, 120
	ids, failures := make([]string, jobs), make([]error, jobs)
	var group sync.WaitGroup
	for client := range clients {
		group.Go(func() {
			for i := client; i < jobs; i += clients {
				if i == jobs/3 {
					fault()
				}
				ids[i], failures[i] = a.post("name=load&queue=load")
			}
		})
	}
	group.Wait()
	check(a.T, errors.Join(failures...))
	return ids
}

func (a *frameworkApp) testOutage() {
	a.startWorker()
	a.awaitState(a.enqueue("name=before"), "succeeded")
	for _, n := range a.cluster.Nodes {
		n.Kill()
	}
	a.expectException("name=during", "TriageMQ did not confirm the job")
	for _, n := range a.cluster.Nodes {
		check(a.T, n.Start())
	}
	check(a.T, a.cluster.AwaitReady(within(a.T)))
	a.awaitState(a.enqueue("name=after"), "succeeded")
}

// expectStored checks that a queue has each of these jobs once, and no others.
func (a *frameworkApp) expectStored(queue string, ids ...string) {
	a.Helper()
	s := a.broker(queue)
	expectEqual(a.T, "the number of stored jobs", must(harness.QueueLength(s.node, queue))(a.T), len(ids))
	ch := s.channel()
	var stored []string
	for range ids {
		stored = append(stored, s.get(ch).MessageId)
	}
	slices.Sort(stored)
	slices.Sort(ids)
	if !slices.Equal(stored, ids) {
		a.Fatalf("queue %s has the jobs %v, want %v", queue, stored, ids)
	}
}

// expectDueIn checks the due time that "triagemq job find" shows.
func (a *frameworkApp) expectDueIn(id string, want time.Duration) {
	a.Helper()
	output := a.shell("TZ=UTC triagemq job find " + id)
	match := regexp.MustCompile(`Due +(\S+ \S+)`).FindStringSubmatch(output)
	if match == nil {
		a.Fatalf("the job has no due time:\n%s", output)
	}
	got := time.Until(must(time.Parse(time.DateTime, match[1]))(a.T))
	if (got - want).Abs() > patience {
		a.Fatalf("the job is due in %v, want %v", got, want)
	}
}
