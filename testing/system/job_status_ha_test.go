//go:build ha

package system

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/testing/harness"
)

// getJobStatus asks a node over HTTP for a job of recordedQueue.
func getJobStatus(n *harness.Node, id, wait string) (status client.JobStatus, err error) {
	const route = "http://guest:guest@%s/api/jobs/%%2F/status?queue=%s&id=%s&wait=%s"
	r, err := http.Get(fmt.Sprintf(route, n.HTTP, recordedQueue, id, wait))
	if err != nil {
		return status, err
	}
	defer r.Body.Close()
	body, err := io.ReadAll(r.Body)
	if err != nil || r.StatusCode != http.StatusOK {
		return status, fmt.Errorf("job %s on %s: %s: %s (read error: %v)", id, n.Name, r.Status, body, err)
	}
	return status, json.Unmarshal(body, &status)
}

// publishJobIDs publishes the jobs with the IDs 0 to count-1.
func publishJobIDs(t *testing.T, n *harness.Node, queue string, count int) {
	ch := channel(t, n)
	for i := range count - 1 {
		check(t, ch.Publish("", queue, false, false, amqp.Publishing{MessageId: strconv.Itoa(i), Body: []byte("{}")}))
	}
	check(t, ch.Confirm(false))
	publishAndConfirm(t, ch, queue, amqp.Publishing{MessageId: strconv.Itoa(count - 1)})
}

// TestHAJobStatusInALargeBacklog compares the CPU time of a request on an empty node with that
// beside a million jobs, first in another queue and then in the job's own, and then finished.
func TestHAJobStatusInALargeBacklog(t *testing.T) {
	const jobs, requests = 1_000_000, 5000
	n := harness.Start(t, 1).Nodes[0]
	keepJobRecords(t, n)
	check(t, harness.Declare(n, "other", nil))
	publishJobIDs(t, n, recordedQueue, 1)
	// The best of three rounds leaves out snapshots, and the first request's work on the index.
	cost := func(among int) time.Duration {
		best := time.Hour
		for range 3 {
			before := must(n.CPU())(t)
			for i := range requests {
				must(getJobStatus(n, strconv.Itoa(i*7919%among), "0s"))(t)
			}
			best = min(best, (must(n.CPU())(t)-before)/requests)
		}
		return best
	}
	empty := cost(1)
	publishJobIDs(t, n, "other", jobs)
	beside := cost(1)
	publishJobIDs(t, n, recordedQueue, jobs)
	among := cost(jobs)
	deliveries := must(channel(t, n).Consume(recordedQueue, "", true, false, false, false, nil))(t)
	for range jobs + 1 {
		nextDelivery(t, deliveries)
	}
	finished := cost(jobs)
	t.Logf("CPU time for each request: %v on an empty node, %v beside a backlog, %v in a backlog, %v for a finished job",
		empty, beside, among, finished)
	if max(beside, among) > 3*empty {
		t.Error("a backlog makes a request more than 3 times as costly")
	}
}

// TestHAJobStatusAfterAConfirm asks a node that was paused during each publish.
func TestHAJobStatusAfterAConfirm(t *testing.T) {
	c := harness.Start(t, 3)
	leader := must(c.AwaitLeader(within(t, time.Minute)))(t)
	keepJobRecords(t, leader)
	follower, ch := c.Others(leader)[0], channel(t, leader)
	check(t, c.AwaitReady(within(t, time.Minute)))
	check(t, ch.Confirm(false))
	for i := range 200 {
		follower.Pause()
		publishAndConfirm(t, ch, recordedQueue, amqp.Publishing{MessageId: strconv.Itoa(i)})
		follower.Resume()
		must(getJobStatus(follower, strconv.Itoa(i), "0s"))(t)
	}
}

// TestHAJobStatusWaitsThroughAFailover has 1,000 HTTP requests wait on a follower with 512 MiB, and
// 1,000 calls of the Go client wait on the leader. The leader is killed halfway through the jobs.
func TestHAJobStatusWaitsThroughAFailover(t *testing.T) {
	const jobs = 1000
	m := startInCgroups(t, 512)
	leader := must(m.c.AwaitLeader(within(t, time.Minute)))(t)
	follower := m.c.Others(leader)[0]
	keepJobRecords(t, follower)
	publishJobIDs(t, follower, recordedQueue, jobs)
	app := must(client.Open(within(t, time.Minute), client.Config{Endpoints: []string{leader.URL()}}))(t)
	defer app.Close(within(t, 5*time.Minute))

	var waiters sync.WaitGroup
	defer waiters.Wait()
	ctx := within(t, 2*time.Minute)
	for i := range jobs {
		id := strconv.Itoa(i)
		wantResult := func(status client.JobStatus, err error) {
			if err != nil || status.State != "succeeded" || status.Result != "result "+id {
				t.Errorf("job %s: status = %+v, %v", id, status, err)
			}
		}
		waiters.Go(func() { wantResult(getJobStatus(follower, id, "60s")) })
		waiters.Go(func() { wantResult(app.WaitForJob(ctx, recordedQueue, id)) })
	}
	check(t, harness.Poll(within(t, 40*time.Second), func() error {
		waiting, total := map[string]int{}, 0
		for _, n := range m.c.Nodes { // The client also dials other nodes if the leader is slow.
			metrics, _ := n.Metrics(ctx)
			_, rest, _ := strings.Cut(metrics, "\ntriagemq_job_status_waiting ")
			value, _, _ := strings.Cut(rest, "\n")
			waiting[n.Name], _ = strconv.Atoi(value)
			total += waiting[n.Name]
		}
		if total != 2*jobs {
			return fmt.Errorf("the waiting requests are %v, want %d in total", waiting, 2*jobs)
		}
		t.Logf("the waiting requests are %v, and the leader is %s", waiting, leader.Name)
		return nil
	}))

	worker := channel(t, follower)
	check(t, worker.Qos(10, 0, false))
	deliveries := must(worker.Consume(recordedQueue, "", false, false, false, false, nil))(t)
	for i := range jobs {
		if i == jobs/2 {
			m.checkAlive()
			leader.Kill()
		}
		d := nextDelivery(t, deliveries)
		result := amqp.Publishing{Body: []byte("result " + d.MessageId)}
		check(t, worker.Publish("triagemq.report", strconv.FormatUint(d.DeliveryTag, 10), false, false, result))
		check(t, d.Ack(false))
	}
	ended := time.Now()
	waiters.Wait()
	t.Logf("the last answer came %v after the last ack; %s", time.Since(ended), m.peaks())
}
