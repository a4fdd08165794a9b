package bench

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/harness"
)

const enqueueArgs = `{"order":17,"customer":"ada@example.com","template":"invoice","locale":"en-GB"}`

// BenchmarkEnqueue compares POST /api/jobs/VHOST with SQS's SendMessage, on a follower of three
// nodes. Each iteration gives every way a short turn, so that all see the same noise. It reports
// each way's rate, and its log entries and the CPU time of all nodes for each request.
func BenchmarkEnqueue(b *testing.B) {
	b.Cleanup(harness.RemoveBinary)
	c := harness.StartConfig(b, harness.Config{Nodes: 3, SQS: true})
	leader, err := c.AwaitLeader(b.Context())
	if err != nil {
		b.Fatal(err)
	}
	for _, clients := range []int{1, 32} {
		b.Run(fmt.Sprint("clients=", clients), func(b *testing.B) {
			ways := enqueueWays(b, c.Others(leader)[0])
			for b.Loop() {
				for _, w := range ways {
					if err := w.takeTurn(b.Context(), c.Nodes, leader, clients); err != nil {
						b.Fatal(err)
					}
				}
			}
			b.ReportMetric(0, "ns/op")
			for _, w := range ways {
				requests := float64(w.requests)
				b.ReportMetric(requests/w.elapsed.Seconds(), w.name+"-req/s")
				b.ReportMetric(float64(w.cpu.Microseconds())/requests, w.name+"-cpu-µs/req")
				b.ReportMetric(float64(w.entries)/requests, w.name+"-entries/req")
			}
		})
	}
}

// enqueueWay is one way to enqueue a job, with the totals of its turns.
type enqueueWay struct {
	name string
	send func(ctx context.Context) error

	requests     int
	entries      uint64
	elapsed, cpu time.Duration
}

// enqueueWays returns the ways to reach a node. Each has already logged in and sent a job.
func enqueueWays(b *testing.B, n *harness.Node) []*enqueueWay {
	sqs, transport := harness.NewSQSClient(n.SQS), &http.Transport{MaxIdleConnsPerHost: 1024, DisableCompression: true}
	b.Cleanup(sqs.Close)
	b.Cleanup(transport.CloseIdleConnections)
	message := fmt.Appendf(nil, `{"QueueUrl":"jobs","MessageBody":%q}`, enqueueArgs)
	ways := []*enqueueWay{
		{name: "sqs", send: func(ctx context.Context) error { return sqs.Post(ctx, "SendMessage", message, new(bytes.Buffer)) }},
		{name: "http", send: func(ctx context.Context) error { return postJob(ctx, transport, n.HTTP, "") }},
		{name: "keyed", send: func(ctx context.Context) error { return postJob(ctx, transport, n.HTTP, rand.Text()) }},
	}
	if err := harness.Declare(n, "jobs", nil); err != nil {
		b.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(b.Context(), 30*time.Second)
	defer cancel()
	for _, w := range ways {
		if err := harness.Poll(ctx, func() error { return w.send(ctx) }); err != nil {
			b.Fatal(err)
		}
	}
	return ways
}

func postJob(ctx context.Context, transport http.RoundTripper, addr, key string) error {
	const job = `{"queue":"jobs","type":"invoice.send","args":` + enqueueArgs + `}`
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+addr+"/api/jobs/%2F", strings.NewReader(job))
	if err != nil {
		return err
	}
	request.SetBasicAuth("guest", "guest")
	request.Header.Set("Content-Type", "application/json")
	if key != "" {
		request.Header.Set("Idempotency-Key", key)
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusCreated {
		return fmt.Errorf("status %d: %s", response.StatusCode, body)
	}
	return err
}

// takeTurn sends a fixed number of requests for each client, and adds to the totals.
func (w *enqueueWay) takeTurn(ctx context.Context, nodes Nodes, leader *harness.Node, clients int) error {
	const requestsPerClient = 100
	cpuBefore, indexBefore, err := readCosts(ctx, nodes, leader)
	if err != nil {
		return err
	}
	var senders sync.WaitGroup
	var failure atomic.Pointer[error]
	began := time.Now()
	for range clients {
		senders.Go(func() {
			for range requestsPerClient {
				if err := w.send(ctx); err != nil {
					failure.Store(&err)
					return
				}
			}
		})
	}
	senders.Wait()
	w.elapsed += time.Since(began)
	if err := failure.Load(); err != nil {
		return *err
	}
	cpu, index, err := readCosts(ctx, nodes, leader)
	w.requests += clients * requestsPerClient
	w.cpu += cpu - cpuBefore
	w.entries += index - indexBefore
	return err
}

// readCosts returns the CPU time of all nodes, and the leader's applied index.
func readCosts(ctx context.Context, nodes Nodes, leader *harness.Node) (cpu time.Duration, index uint64, err error) {
	status, err := leader.Status(ctx)
	if err != nil {
		return 0, 0, err
	}
	for _, n := range status.Nodes {
		index = max(index, n.Applied)
	}
	cpu, err = nodes.CPU()
	return cpu, index, err
}
