//go:build ha

package library

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/harness"
	"github.com/triagemq/triagemq/testing/ports"
	"github.com/triagemq/triagemq/testing/servers"
)

// In these tests, a web server enqueues one job for each request. It gets the address of one node.

const (
	webRequests = 10_000
	webClients  = 32
	webForks    = 3
	webThreads  = 8
)

// TestHAGunicorn also has the master fork a new process after each kill.
func TestHAGunicorn(t *testing.T) {
	python := servers.Python(t)
	w := newWebTest(t, "python")
	w.env = append(w.env, servers.PythonPath(t), "HOME="+t.TempDir())
	master := w.start(python, "-m", "gunicorn", "--preload", "--workers", fmt.Sprint(webForks), "--threads", fmt.Sprint(webThreads),
		"--timeout", "600", "--bind", w.address(), "web:application")
	w.killEachNode(func() { check(t, master.Signal(syscall.SIGTTIN)) })

	if len(w.processes) <= webForks {
		t.Errorf("%d processes have answered, want the first %d and a later one", len(w.processes), webForks)
	}
	jobs := must(harness.QueueLength(w.cluster.Nodes[0], queueOf(t)+".master"))(t)
	expectEqual(t, "the number of jobs from the master", jobs, 1)
}

func TestHABundledNodeServer(t *testing.T) {
	tarball := packTarball(t)
	w := newWebTest(t, "node")
	w.installTarball(tarball)
	w.bundle("web.mjs", "bundle.mjs", "--format=esm")
	w.start("node", "bundle.mjs", fmt.Sprint(w.port))
	w.killEachNode(func() {})
}

// webTest sends requests to a web server, and remembers the answers.
type webTest struct {
	*project
	cluster *harness.Cluster
	proxy   *proxy
	port    int

	mu        sync.Mutex     // guards values and processes
	values    map[string]int // the value of the request that got each job ID
	processes map[string]bool
}

func newWebTest(t *testing.T, programs string) *webTest {
	c := openCluster(t, "--advertise-host", proxyHost, "--peer-advertise-host", "127.0.0.1")
	p := openProxy(t, c.Nodes)
	check(t, c.AwaitReady(within(t)))
	check(t, c.AwaitVoters(within(t)))
	lease := must(ports.Take(1))(t)
	t.Cleanup(lease.Close)
	return &webTest{
		project: newProject(t, programs, "amqp://guest:guest@"+proxyAddr(c.Nodes[0])), cluster: c, proxy: p, port: lease.Ports[0],
		values: map[string]int{}, processes: map[string]bool{},
	}
}

func (w *webTest) address() string { return fmt.Sprint("127.0.0.1:", w.port) }

// killEachNode sends a third of the requests for each node, and kills the node among them. It
// restarts the node only when they have all been answered.
//
// A kill alone rarely falls between the storing of a job and its confirm, so a library that stores
// such jobs twice could pass. The proxy therefore drops the confirms just before each kill.
func (w *webTest) killEachNode(afterKill func()) {
	eventually(w.T, func() error {
		conn, err := net.Dial("tcp", w.address())
		if err != nil {
			return err
		}
		return conn.Close()
	})
	nodes := w.cluster.Nodes
	for i, n := range nodes {
		first, end := i*webRequests/len(nodes), (i+1)*webRequests/len(nodes)
		began := time.Now()
		middle := first + (end-first)/3
		w.sendRequests(first, middle, func() {})
		w.proxy.dropReplies()
		w.sendRequests(middle, end, func() {
			w.awaitStored(middle + webThreads)
			n.Kill()
			w.proxy.closeConnections()
			afterKill()
		})
		w.Logf("%d requests took %v with the kill of %s", end-first, time.Since(began).Round(time.Millisecond), n.Name)
		check(w.T, n.Start())
		check(w.T, w.cluster.AwaitReady(within(w.T)))
		check(w.T, w.cluster.AwaitVoters(within(w.T)))
	}
	expectEqual(w.T, "the number of distinct IDs in the answers", len(w.values), webRequests)
	w.expectStoredJobs()
}

func (w *webTest) awaitStored(jobs int) {
	eventually(w.T, func() error {
		stored, err := harness.QueueLength(w.cluster.Nodes[0], queueOf(w.T))
		if err == nil && stored < jobs {
			return fmt.Errorf("%d jobs are stored, want %d", stored, jobs)
		}
		return err
	})
}

// sendRequests sends the values from first to end-1, and calls meanwhile once it has begun.
func (w *webTest) sendRequests(first, end int, meanwhile func()) {
	ctx, fail := context.WithCancelCause(w.Context())
	values := make(chan int, end-first)
	for value := first; value < end; value++ {
		values <- value
	}
	close(values)
	var clients sync.WaitGroup
	for range webClients {
		clients.Go(func() {
			for value := range values {
				if err := w.request(ctx, value); err != nil {
					fail(fmt.Errorf("request %d: %w", value, err))
				}
			}
		})
	}
	defer clients.Wait()
	defer fail(nil)
	meanwhile()
	clients.Wait()
	check(w.T, context.Cause(ctx))
}

// webClient opens a connection for each request, so it never repeats one.
var webClient = &http.Client{Timeout: patience, Transport: &http.Transport{DisableKeepAlives: true}}

func (w *webTest) request(ctx context.Context, value int) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, fmt.Sprintf("http://%s/%d", w.address(), value), nil)
	if err != nil {
		return err
	}
	response, err := webClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return err
	}
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", response.Status, body)
	}
	pid, id, _ := strings.Cut(string(body), " ")
	w.mu.Lock()
	defer w.mu.Unlock()
	w.values[id], w.processes[pid] = value, true
	return nil
}

// expectStoredJobs checks that the queue has the job of each answer once, and nothing else.
func (w *webTest) expectStoredJobs() {
	s := newScene(w.T, language{}, w.cluster.Nodes[0])
	expectEqual(w.T, "the number of stored jobs", must(harness.QueueLength(s.node, s.queue))(w.T), webRequests)
	deliveries := must(s.channel().ConsumeWithContext(within(w.T), s.queue, "", true, false, false, false, nil))(w.T)
	for len(w.values) > 0 {
		d, isOpen := <-deliveries
		if !isOpen {
			w.Fatalf("%d jobs were not delivered", len(w.values))
		}
		want, isExpected := w.values[d.MessageId]
		if !isExpected {
			w.Fatalf("job %s (%s) is a duplicate, or was in no answer", d.MessageId, d.Body)
		}
		var args struct{ Value int }
		check(w.T, json.Unmarshal(d.Body, &args))
		expectEqual(w.T, "the value of job "+d.MessageId, args.Value, want)
		delete(w.values, d.MessageId)
	}
}
