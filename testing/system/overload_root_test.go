//go:build root

package system

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/harness"
	"github.com/triagemq/triagemq/transport/http/schema"
)

const (
	overloadDiskBytes    = 900 << 20
	overloadDiskLowBytes = 256 << 20
	overloadQuotaBytes   = 48 << 20
	overloadCopies       = 40 // queues or streams behind a fan-out
)

var overloadBody = strings.Repeat("x", 512<<10)

// overloadWay is one way in which messages enter the virtual host "/".
type overloadWay struct {
	name string
	// start sets the overload up, and returns a step to repeat. The step is nil if the broker
	// continues by itself. A step that is refused or blocked returns an error.
	start func(f *overload) (step func() error)
	// free deletes the backlog. If it is nil, all queues and streams are deleted.
	free func(f *overload)
}

var overloadWays = []overloadWay{
	{name: "publishes", start: func(f *overload) func() error {
		f.declare("q", nil)
		return f.publisher("", "q", 8, amqp.Publishing{Body: []byte(overloadBody)})
	}, free: func(f *overload) { f.must("DELETE", "queues/%2F/q/contents", "") }},

	{name: "small publishes to many queues", start: func(f *overload) func() error {
		f.fanOut("amq.fanout", nil)
		return f.publisher("amq.fanout", "", 500, amqp.Publishing{Body: []byte("x")})
	}},

	{name: "a consumer that never acks", start: func(f *overload) func() error {
		f.declare("q", nil)
		f.consume("q", func(amqp.Delivery) {})
		return f.publisher("", "q", 8, amqp.Publishing{Body: []byte(overloadBody)})
	}},

	{name: "transactions", start: func(f *overload) func() error {
		f.declare("q", asStream)
		return f.onChannel(func(ch *amqp.Channel) error {
			err := ch.Tx()
			for range 8 {
				err = errors.Join(err, ch.Publish("", "q", false, false, amqp.Publishing{Body: []byte(overloadBody)}))
			}
			return errors.Join(err, ch.TxCommit())
		})
	}, free: func(f *overload) { f.must("PUT", "policies/%2F/p", `{"pattern":"","definition":{"max-age":"1s"}}`) }},

	{name: "HTTP", start: func(f *overload) func() error {
		f.declare("q", nil)
		message := map[string]any{
			"properties": struct{}{}, "routing_key": "q", "payload": overloadBody, "payload_encoding": "string",
		}
		return func() error { return f.node.Post(f.ctx, "/api/exchanges/%2F/amq.default/publish", message) }
	}},

	{name: "SQS", start: func(f *overload) func() error {
		f.declare("q", nil)
		message := map[string]any{"QueueUrl": "q", "MessageBody": overloadBody, "DelaySeconds": 900}
		return func() error { return f.sqs.Call(f.ctx, "SendMessage", message, nil) }
	}},

	{name: "SNS to many streams", start: func(f *overload) func() error {
		check(f.T, f.sqs.CallSNS(f.ctx, "CreateTopic", url.Values{"Name": {"x"}}, nil))
		f.fanOut("x", asStream)
		message := url.Values{"TopicArn": {"arn:aws:sns:us-east-1:000000000000:x"}, "Message": {overloadBody[:200<<10]}}
		return func() error { return f.sqs.CallSNS(f.ctx, "Publish", message, nil) }
	}},

	{name: "schedules", start: func(f *overload) func() error {
		f.fanOut("amq.fanout", asStream)
		schedule := fmt.Sprintf(`{"cron":"@every 1s","exchange":"amq.fanout","payload":%q}`, overloadBody[:60<<10])
		for i := range 50 {
			f.must("PUT", fmt.Sprint("schedules/%2F/s", i), schedule)
		}
		return nil
	}},

	{name: "expiry into streams", start: func(f *overload) func() error {
		f.fanOut("amq.fanout", asStream)
		f.declare("q", amqp.Table{"x-dead-letter-exchange": "amq.fanout", "x-message-ttl": 2000})
		return f.publisher("", "q", 8, amqp.Publishing{Body: []byte(overloadBody)})
	}, free: func(f *overload) {
		f.restartAll() // The dead letters that wait must not fill the disks afterward either.
		f.deleteQueues()
	}},

	{name: "a retry loop with a stream", start: func(f *overload) func() error {
		f.declare("q", amqp.Table{"x-dead-letter-exchange": "amq.fanout"})
		back := amqp.Table{"x-message-ttl": 1, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "q"}
		f.declare("wait", back)
		f.must("POST", "bindings/%2F/e/amq.fanout/q/wait", "{}")
		f.fanOut("amq.fanout", asStream)
		check(f.T, f.publisher("", "q", 10, amqp.Publishing{Body: []byte(overloadBody)})())
		f.consume("q", func(d amqp.Delivery) { d.Reject(false) })
		return nil
	}},

	{name: "delayed messages to many streams", start: func(f *overload) func() error {
		f.must("PUT", "exchanges/%2F/x", `{"type":"x-delayed-message","arguments":{"x-delayed-type":"fanout"}}`)
		f.fanOut("x", asStream)
		return f.publisher("x", "", 8, amqp.Publishing{Body: []byte(overloadBody), Headers: amqp.Table{"x-delay": 2000}})
	}},

	{name: "traces", start: func(f *overload) func() error {
		f.fanOut("amq.fanout", asStream)
		f.must("POST", "bindings/%2F/e/amq.rabbitmq.trace/e/amq.fanout", `{"routing_key":"#"}`)
		f.must("PUT", "vhosts/%2F", `{"tracing":true}`)
		return f.publisher("", "nowhere", 8, amqp.Publishing{Body: []byte(overloadBody)})
	}},

	{name: "moves and undos", start: func(f *overload) func() error {
		f.declare("q", nil)
		f.declare("to", nil)
		publish := f.publisher("", "q", 128, amqp.Publishing{Body: []byte(overloadBody[:64<<10])})
		moves := 0
		return func() error {
			moves++
			move := fmt.Sprint("/api/queues/%2F/q/messages/move?to=to&name=m", moves)
			undo := fmt.Sprintf("/api/moves/%%2F/m%d/undo", moves)
			return errors.Join(publish(), f.node.Post(f.ctx, move, struct{}{}), f.node.Post(f.ctx, undo, struct{}{}))
		}
	}},

	{name: "a move that adds a header", start: func(f *overload) func() error {
		f.declare("q", nil)
		f.declare("to", nil)
		check(f.T, f.publisher("", "q", 150_000, amqp.Publishing{})())
		f.must("POST", "queues/%2F/q/messages/move?to=to&background=true&set_header=h="+overloadBody[:4000], "")
		return nil
	}},
}

var asStream = amqp.Table{"x-queue-type": "stream"}

// TestRootOverload overloads one virtual host through each entry path, on three nodes with 512 MiB
// of memory and small disks. Without a quota, an alarm must fire, no node may exit, and deleting
// the backlog must clear the alarm. With a quota, an overload of the same length must not disturb
// another tenant.
func TestRootOverload(t *testing.T) {
	m := startInCgroupsWith(t, 512, func(cfg *harness.Config) {
		cfg.SQS = true
		cfg.Args = append(cfg.Args, "--disk-free-low", fmt.Sprint(overloadDiskLowBytes>>20, "MiB"))
		for k := range cfg.Hosts {
			cfg.Hosts[k].DataDir = filepath.Join(smallDisk(t, overloadDiskBytes), "data")
		}
	})
	for _, way := range overloadWays {
		passed := t.Run(way.name, func(t *testing.T) {
			took := newOverload(t, m).withoutQuota(way)
			newOverload(t, m).withQuota(way, took)
		})
		if !passed {
			return // The cluster may be unusable.
		}
	}
	check(t, m.c.AwaitEqualDigests(within(t, time.Minute)))
	t.Log(m.peaks())
}

// overload is one run of an overloadWay. Its clients use the leader, which never has to
// install a snapshot and disconnect them.
type overload struct {
	*testing.T
	cluster *memoryRun
	node    *harness.Node
	conn    *amqp.Connection
	sqs     *harness.SQSClient

	ctx     context.Context
	cancel  context.CancelFunc
	clients sync.WaitGroup
	lastErr error // of a step; valid after stop
}

// newOverload creates the virtual hosts "/" and "other" anew.
func newOverload(t *testing.T, m *memoryRun) *overload {
	f := &overload{T: t, cluster: m, node: must(m.c.AwaitLeader(within(t, time.Minute)))(t)}
	for _, vhost := range []string{"%2F", "other"} {
		request(t, f.node, "DELETE", "/api/vhosts/"+vhost, "")
		f.must("PUT", "vhosts/"+vhost, "{}")
		f.must("PUT", "permissions/"+vhost+"/guest", `{"configure":".*","write":".*","read":".*"}`)
	}
	f.ctx, f.cancel = context.WithCancel(t.Context())
	f.conn, f.sqs = f.dial("/"), harness.NewSQSClient(f.node.SQS)
	t.Cleanup(f.stop)
	return f
}

// withoutQuota returns how long the overload took to raise a lasting alarm.
func (f *overload) withoutQuota(way overloadWay) time.Duration {
	f.run(way)
	began := time.Now()
	lastClear := began
	f.await("an alarm that lasts", func() bool {
		if len(f.alarms()) == 0 {
			lastClear = time.Now()
		}
		return time.Since(lastClear) > 3*time.Second
	})
	took := time.Since(began)
	f.stop()
	f.Logf("alarms %v after %v, with %d MiB free", f.alarms(), took.Round(time.Second), freeMiB(f.T, f.node.DataDir))
	if way.free != nil {
		way.free(f)
	} else {
		f.deleteQueues()
	}
	f.await("the alarm to clear", func() bool { return len(f.alarms()) == 0 })
	confirm, _ := f.otherTenant()
	confirm()
	return took
}

func (f *overload) withQuota(way overloadWay, length time.Duration) {
	f.await("the disks and the memory to be freed", f.isBacklogFreed)
	f.must("PUT", "vhost-limits/%2F/max-bytes", fmt.Sprintf(`{"value":%d}`, overloadQuotaBytes))
	f.must("PUT", "vhost-limits/%2F/max-messages", `{"value":200000}`)
	confirm, blocked := f.otherTenant()
	f.run(way)
	began := time.Now()
	f.await("the end of the overload", func() bool {
		confirm()
		if len(blocked) > 0 {
			f.Fatalf("the other tenant was blocked: %s", (<-blocked).Reason)
		}
		return time.Since(began) > length
	})
	f.stop()
	if alarms := f.alarms(); len(alarms) > 0 {
		f.Errorf("alarms with a quota = %v, want none", alarms)
	}
	f.Logf("with a quota, %d MiB are free, and the last error was: %.200v", freeMiB(f.T, f.node.DataDir), f.lastErr)
}

// isBacklogFreed reports whether each node has room for the quota below its memory watermark, and
// half of its disk free, apart from the space that it reserves for a snapshot. A deleted backlog
// can stay in memory and in that space for some seconds, even without an alarm.
func (f *overload) isBacklogFreed() bool {
	var nodes []schema.Node
	getJSON(f.T, f.node, "/api/nodes", &nodes)
	for _, n := range nodes {
		snapshotBytes := n.DiskFreeLimit - overloadDiskLowBytes
		if n.DiskFree-snapshotBytes < overloadDiskBytes/2 || n.MemLimit-n.MemUsed < overloadQuotaBytes {
			return false
		}
	}
	return true
}

// run starts an overload, which lasts until stop.
func (f *overload) run(way overloadWay) {
	step := way.start(f)
	f.clients.Go(func() {
		for step != nil && f.ctx.Err() == nil {
			if err := step(); err != nil && f.ctx.Err() == nil {
				f.lastErr = err
			}
		}
	})
}

func (f *overload) stop() {
	f.cancel()
	f.conn.CloseDeadline(time.Now())
	f.clients.Wait()
	f.sqs.Close()
}

// await polls a condition, and fails the test if a node exits meanwhile.
func (f *overload) await(what string, done func() bool) {
	f.Helper()
	err := harness.Poll(within(f.T, 3*time.Minute), func() error {
		check(f.T, f.cluster.alive())
		if !done() {
			return errors.New("waiting for " + what)
		}
		return nil
	})
	if err != nil {
		f.stop()
		f.Fatalf("%v; %d MiB are free, and the last error was: %v", err, freeMiB(f.T, f.node.DataDir), f.lastErr)
	}
}

// alarms returns the alarms of all nodes.
func (f *overload) alarms() (all []string) {
	var status struct{ Nodes []struct{ Alarms []string } }
	getJSON(f.T, f.node, "/api/cluster", &status)
	for _, n := range status.Nodes {
		all = append(all, n.Alarms...)
	}
	return all
}

// otherTenant returns a function that waits for one confirm in the virtual host "other", and the
// notices that the tenant's connection was blocked.
func (f *overload) otherTenant() (confirm func(), blocked <-chan amqp.Blocking) {
	conn := f.dial("other")
	ch := must(conn.Channel())(f.T)
	must(ch.QueueDeclare("q", true, false, false, false, nil))(f.T)
	check(f.T, ch.Confirm(false))
	confirm = func() { publishAndConfirm(f.T, ch, "q", amqp.Publishing{}) }
	return confirm, conn.NotifyBlocked(make(chan amqp.Blocking, 1000))
}

func (f *overload) dial(vhost string) *amqp.Connection {
	conn := must(amqp.DialConfig(f.node.URL(), amqp.Config{Vhost: vhost, Heartbeat: time.Hour}))(f.T)
	f.Cleanup(func() { conn.CloseDeadline(time.Now()) })
	return conn
}

// must sends a request to the management API that has to succeed.
func (f *overload) must(method, path, body string) {
	f.Helper()
	if status, text := request(f.T, f.node, method, "/api/"+path, body); status >= 300 {
		f.Fatalf("%s %.100s = %d %s, want success", method, path, status, text)
	}
}

func (f *overload) declare(queue string, args amqp.Table) {
	check(f.T, f.onChannel(func(ch *amqp.Channel) error {
		_, err := ch.QueueDeclare(queue, true, false, false, false, args)
		return err
	})())
}

// fanOut binds overloadCopies queues or streams to an exchange.
func (f *overload) fanOut(exchange string, args amqp.Table) {
	for i := range overloadCopies {
		f.declare(fmt.Sprint("copy", i), args)
		f.must("POST", fmt.Sprintf("bindings/%%2F/e/%s/q/copy%d", exchange, i), "{}")
	}
}

func (f *overload) restartAll() {
	c := f.cluster.c
	for _, n := range c.Nodes {
		n.Kill()
	}
	for _, n := range c.Nodes {
		check(f.T, n.Start())
	}
	check(f.T, c.AwaitReady(within(f.T, time.Minute)))
	keepFaultFor(f.T, 3*time.Second)
}

func (f *overload) deleteQueues() {
	var queues []struct{ Name string }
	getJSON(f.T, f.node, "/api/queues/%2F", &queues)
	for _, q := range queues {
		f.must("DELETE", "queues/%2F/"+q.Name, "")
	}
}

// onChannel returns a step that runs on a new channel, because a refusal may close it.
func (f *overload) onChannel(step func(*amqp.Channel) error) func() error {
	return func() error {
		ch, err := f.conn.Channel()
		if err != nil {
			return err
		}
		defer ch.Close()
		return step(ch)
	}
}

// publisher returns a step that publishes count messages, and waits for the last confirm.
func (f *overload) publisher(exchange, key string, count int, p amqp.Publishing) func() error {
	return f.onChannel(func(ch *amqp.Channel) error {
		var last *amqp.DeferredConfirmation
		err := ch.Confirm(false)
		for i := 0; i < count && err == nil; i++ {
			last, err = ch.PublishWithDeferredConfirm(exchange, key, false, false, p)
		}
		if err == nil && !last.Wait() {
			return errors.New("the publish was nacked")
		}
		return err
	})
}

// consume handles deliveries on a connection of its own, which no alarm blocks.
func (f *overload) consume(queue string, handle func(amqp.Delivery)) {
	conn := f.dial("/")
	context.AfterFunc(f.ctx, func() { conn.CloseDeadline(time.Now()) })
	deliveries := must(must(conn.Channel())(f.T).Consume(queue, "", false, false, false, false, nil))(f.T)
	f.clients.Go(func() {
		for d := range deliveries {
			handle(d)
		}
	})
}
