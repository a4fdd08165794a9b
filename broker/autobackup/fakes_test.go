package autobackup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/backup"
	"github.com/triagemq/triagemq/testing/faketime"
)

const (
	clusterID    = "0123456789abcdef0123456789abcdef"
	snapshotText = "the messages and the users of the cluster" // the state in every backup
)

// world is a cluster and a bucket in simulated time, which starts at midnight.
type world struct {
	t *testing.T

	mu          sync.Mutex // guards the fields below
	nodes       []*fakeNode
	leader      string
	objects     map[string][]byte
	uploads     map[backup.Upload]bool
	begun       int
	surveys     int // calls of Details
	completedBy []string
	openSources int
	// before is called before each request to the bucket, and may fail or delay it.
	before      func(ctx context.Context, node, request string) error
	partitioned bool // nodes cannot reach each other
	corrupt     bool // sources lack their end
	starting    bool // no node serves clients
	// ignoresPrefix makes the bucket list every upload, whatever prefix the request has.
	ignoresPrefix bool
}

// simulate runs a test with one node for each name. The first is the leader.
func simulate(t *testing.T, cfg Config, names []string, test func(w *world)) {
	faketime.Test(t, func(t *testing.T) {
		w := &world{t: t, leader: names[0], objects: map[string][]byte{}, uploads: map[backup.Upload]bool{}}
		for _, name := range names {
			w.start(name, cfg)
		}
		test(w)
		for _, name := range names {
			w.stop(name)
		}
		if w.openSources != 0 {
			t.Errorf("%d snapshots are still open", w.openSources)
		}
	})
}

func (w *world) change(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

// current returns a copy of the bucket and the counters, which a test can read while nodes run.
func (w *world) current() *world {
	w.mu.Lock()
	defer w.mu.Unlock()
	return &world{
		objects: maps.Clone(w.objects), uploads: maps.Clone(w.uploads), begun: w.begun, surveys: w.surveys,
		completedBy: slices.Clone(w.completedBy), openSources: w.openSources,
	}
}

func (w *world) intercept(f func(ctx context.Context, node, request string) error) {
	w.change(func() { w.before = f })
}

func (w *world) pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func (w *world) node(name string) *fakeNode {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.nodes[slices.IndexFunc(w.nodes, func(n *fakeNode) bool { return n.name == name })]
}

// start starts a node, which remembers nothing of an earlier one with its name.
func (w *world) start(name string, cfg Config) {
	ctx, cancel := context.WithCancel(context.Background())
	n := &fakeNode{world: w, name: name, ctx: ctx, cancel: cancel}
	cfg.Name, cfg.Store, cfg.Logger = name, n, hclog.NewNullLogger()
	if cfg.To.Bucket == "" {
		cfg.To = backup.Location{Bucket: "bucket", Key: "shop"}
	}
	n.scheduler = New(cfg, n)
	w.change(func() {
		w.nodes = append(slices.DeleteFunc(w.nodes, func(n *fakeNode) bool { return n.name == name }), n)
	})
	n.running.Go(func() { n.scheduler.Run(ctx) })
}

func (w *world) stop(name string) {
	n := w.node(name)
	n.cancel()
	n.running.Wait()
}

// expectObjects compares the keys in the bucket, without the cluster's folder and today's date.
func (w *world) expectObjects(want ...string) {
	w.t.Helper()
	var got []string
	w.change(func() { got = slices.Sorted(maps.Keys(w.objects)) })
	for i := range got {
		got[i] = strings.TrimPrefix(got[i], "shop/"+clusterID+"/20000101T")
	}
	if !slices.Equal(got, want) {
		w.t.Errorf("the bucket holds %q, want %q", got, want)
	}
}

func (w *world) expectCompletedBy(want ...string) {
	w.t.Helper()
	w.change(func() {
		if !slices.Equal(w.completedBy, want) {
			w.t.Errorf("backups were completed by %q, want %q", w.completedBy, want)
		}
	})
}

// expectLast checks the end of the URL of the newest backup that a node reports.
func (w *world) expectLast(node, want string) {
	w.t.Helper()
	if last := w.node(node).scheduler.Status().Last; !strings.HasSuffix(last.URL, want) {
		w.t.Errorf("the last backup that %s knows is %q, want %s", node, last.URL, want)
	}
}

func (w *world) expectUploads(want int) {
	w.t.Helper()
	w.change(func() {
		if len(w.uploads) != want {
			w.t.Errorf("the unfinished uploads are %v, want %d", w.uploads, want)
		}
	})
}

// fakeNode implements Node, and backup.Store for that node.
type fakeNode struct {
	*world
	name      string
	scheduler *Scheduler
	ctx       context.Context
	cancel    context.CancelFunc
	running   sync.WaitGroup

	clockAhead time.Duration // guarded by world.mu
}

func (n *fakeNode) Cluster() string { return clusterID }

func (n *fakeNode) IsReady() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return !n.starting
}

func (n *fakeNode) ClusterTime() time.Time {
	n.mu.Lock()
	defer n.mu.Unlock()
	return time.Now().Add(n.clockAhead).UTC()
}

func (n *fakeNode) Details(context.Context) (all []broker.NodeDetails) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.surveys++
	for _, peer := range n.nodes {
		d := broker.NodeDetails{Name: peer.name, Node: peer.name}
		if peer == n || peer.ctx.Err() == nil && !n.partitioned {
			d.Running, d.Ready, d.Leader = true, !n.starting, peer.name == n.leader
			d.Backups = new(peer.scheduler.Status())
		}
		all = append(all, d)
	}
	return all
}

type fakeSource struct {
	*bytes.Buffer
	world *world
}

func (s fakeSource) Close() error {
	s.world.change(func() { s.world.openSources-- })
	return nil
}

func (n *fakeNode) OpenBackup(context.Context) (Source, int64, error) {
	file := new(bytes.Buffer)
	w, err := backup.NewWriter(file, backup.Header{Cluster: clusterID})
	if err != nil {
		return nil, 0, err
	}
	_, err = io.WriteString(w, snapshotText)
	err = errors.Join(err, w.Close())
	n.change(func() {
		n.openSources++
		if n.corrupt {
			file.Truncate(file.Len() - 1)
		}
	})
	return fakeSource{file, n.world}, int64(file.Len()), err
}

// request applies a change to the bucket, unless world.before fails.
func (n *fakeNode) request(ctx context.Context, name string, apply func()) error {
	var before func(context.Context, string, string) error
	n.change(func() { before = n.before })
	if before != nil {
		if err := before(ctx, n.name, name); err != nil {
			return err
		}
	}
	n.change(apply)
	return nil
}

func (n *fakeNode) List(ctx context.Context, prefix string, visit func(backup.Object)) error {
	return n.request(ctx, "list", func() {
		for key, content := range n.objects {
			if strings.HasPrefix(key, prefix) {
				visit(backup.Object{Key: key, SizeBytes: int64(len(content))})
			}
		}
	})
}

func (n *fakeNode) Delete(ctx context.Context, key string) error {
	return n.request(ctx, "delete", func() { delete(n.objects, key) })
}

func (n *fakeNode) Begin(ctx context.Context, key string) (u backup.Upload, err error) {
	err = n.request(ctx, "begin", func() {
		n.begun++
		u = backup.Upload{Key: key, ID: fmt.Sprint(n.begun)}
		n.uploads[u] = true
	})
	return u, err
}

func (n *fakeNode) Send(ctx context.Context, u backup.Upload, _ int64, write func(io.Writer) error) (int64, error) {
	var content bytes.Buffer
	if err := write(&content); err != nil {
		return 0, err
	}
	refusal := errors.New("no such upload")
	err := n.request(ctx, "send", func() {
		if n.uploads[u] {
			delete(n.uploads, u)
			n.objects[u.Key], refusal = content.Bytes(), nil
			n.completedBy = append(n.completedBy, n.name)
		}
	})
	if err != nil {
		return 0, err
	}
	return int64(content.Len()), refusal
}

func (n *fakeNode) Abort(ctx context.Context, u backup.Upload) error {
	return n.request(ctx, "abort", func() { delete(n.uploads, u) })
}

func (n *fakeNode) Uploads(ctx context.Context, prefix string) (found []backup.Upload, err error) {
	err = n.request(ctx, "uploads", func() {
		for u := range n.uploads {
			if n.ignoresPrefix || strings.HasPrefix(u.Key, prefix) {
				found = append(found, u)
			}
		}
	})
	return found, err
}
