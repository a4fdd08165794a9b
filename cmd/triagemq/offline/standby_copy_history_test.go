package offline

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/testing/harness"
)

// Only these headers tell the jobs of a history apart.
const (
	headerJob = "x-test-job"
	headerKey = "x-test-key"
)

// history performs random operations on its own queues, and keeps a ledger of its jobs.
type history struct {
	t      *testing.T
	seed   uint64
	random *rand.Rand
	site   *testSite
	ch     *amqp.Channel
	jobs   []*testJob // by number
	moves  []string   // the names of the moves that can be undone
	steps  int
}

type testJob struct {
	key, body string
	route     string // where it was published
	shared    bool   // it was published before the fork
	done      bool   // a consumer in either site has acknowledged it, or it is in the trash
	failed    bool   // it was dead-lettered
	moved     bool   // an operator has moved, deleted or edited it
}

var historyQueues = []string{"work", "ordered", "fed", "failed"}

func (h *history) name(object string) string { return fmt.Sprintf("h%d.%s", h.seed, object) }

func (h *history) pick(from ...string) string { return from[h.random.IntN(len(from))] }

// enter makes the following operations act on a site.
func (h *history) enter(site *testSite) {
	h.site, h.ch = site, site.channel()
	check(h.t, h.ch.Confirm(false))
}

func (h *history) declare() {
	for _, queue := range historyQueues {
		arguments := amqp.Table{
			"x-delayed-retry-type": "all", "x-delayed-retry-min": 3_600_000, "x-delayed-retry-max": 3_600_000,
			"x-dead-letter-exchange": "", "x-dead-letter-routing-key": h.name("failed"),
		}
		if queue == "ordered" || queue == "fed" {
			arguments["x-key-from"], arguments["x-key-ordered"] = "header:"+headerKey, true
		}
		must(h.ch.QueueDeclare(h.name(queue), true, false, false, false, arguments))(h.t)
	}
	must(h.ch.QueueDeclare(h.name("events"), true, false, false, false, amqp.Table{"x-queue-type": "stream"}))(h.t)
	fanout := amqp.Table{"x-delayed-type": "fanout"}
	check(h.t, h.ch.ExchangeDeclare(h.name("later"), fsm.DelayedExchangeType, true, false, false, false, fanout))
	check(h.t, h.ch.QueueBind(h.name("work"), "", h.name("later"), false, nil))
	feed := fmt.Sprintf(`{"topic": %q, "queue": %q}`, h.name("events"), h.name("fed"))
	h.site.call(http.MethodPut, "feeds/%2F/"+h.name("feed"), feed, nil)
}

// run performs random operations.
func (h *history) run(steps int) {
	for range steps {
		h.steps++
		switch n := h.random.IntN(20); {
		case n < 9:
			h.publish(h.pick("work", "ordered", "ordered", "later", "events"))
		case n < 15:
			h.consume(h.pick(historyQueues...))
		case n < 16:
			h.hurry(fsm.DelayedPrefix+h.name("later"), "?limit=1")
		case n < 19:
			h.move(h.pick("work", "ordered", "failed"))
		default:
			h.undo()
		}
	}
}

func (h *history) publish(route string) {
	job := &testJob{key: h.pick("a", "b"), body: h.pick("{}", "order-42"), route: route}
	m := amqp.Publishing{Body: []byte(job.body), Headers: amqp.Table{headerJob: int32(len(h.jobs)), headerKey: job.key}}
	exchange := ""
	if route == "later" {
		exchange, m.Headers["x-delay"] = h.name(route), 3_600_000
	}
	if !must(h.ch.PublishWithDeferredConfirm(exchange, h.name(route), false, false, m))(h.t).Wait() {
		h.t.Fatalf("seed %d: a publish to %s was not confirmed", h.seed, route)
	}
	h.jobs = append(h.jobs, job)
	if route == "events" {
		h.awaitFeed()
	}
}

func (h *history) awaitFeed() {
	check(h.t, harness.Poll(h.site.ctx, func() error {
		var feed struct{ Lag int }
		h.site.call(http.MethodGet, "feeds/%2F/"+h.name("feed"), "", &feed)
		if feed.Lag > 0 {
			return fmt.Errorf("the feed has %d records left", feed.Lag)
		}
		return nil
	}))
}

// consume takes a job, and acknowledges it, retries it, rejects it or keeps it unacked.
func (h *history) consume(queue string) {
	d, found, err := h.ch.Get(h.name(queue), false)
	check(h.t, err)
	if !found {
		return
	}
	job := h.jobs[d.Headers[headerJob].(int32)]
	switch h.pick("ack", "ack", "retry", "retry", "reject", "reject", "hold") {
	case "ack":
		job.done = true
		check(h.t, d.Ack(false))
	case "retry":
		check(h.t, d.Reject(true))
	case "reject":
		job.failed = true
		check(h.t, d.Reject(false))
	}
	must(h.ch.QueueDeclarePassive(h.name(queue), true, false, false, false, nil))(h.t) // This awaits the outcome.
}

func (h *history) hurry(source, query string) {
	h.site.call(http.MethodPost, "queues/%2F/"+source+"/messages/hurry"+query, "", nil)
}

// move moves, deletes or edits a job that is ready.
func (h *history) move(queue string) {
	messages := h.site.list(h.name(queue), "&state=ready")
	if len(messages) == 0 {
		return
	}
	m := messages[h.random.IntN(len(messages))]
	job, path := h.jobs[m.job()], "queues/%2F/"+h.name(queue)+"/messages/"
	name := h.name(fmt.Sprint("move", h.steps))
	job.moved = true
	switch h.pick("move", "delete", "edit") {
	case "move":
		to := h.name(h.pick("work", "failed"))
		h.site.call(http.MethodPost, path+"move?id="+m.ID+"&name="+name+"&to="+to, "", nil)
		h.moves = append(h.moves, name)
	case "delete":
		h.site.call(http.MethodPost, path+"delete?id="+m.ID+"&name="+name, "", nil)
		h.moves = append(h.moves, name)
	case "edit":
		job.body = name
		edit := must(json.Marshal(map[string]string{"payload": job.body}))(h.t)
		h.site.call(http.MethodPost, path+m.ID+"/replay?to="+h.name(queue), string(edit), nil)
	}
}

func (h *history) undo() {
	if len(h.moves) > 0 {
		h.site.call(http.MethodPost, "moves/%2F/"+h.moves[0]+"/undo", "", nil)
		h.moves = h.moves[1:]
	}
}

// noteTrash marks the jobs that an operator has deleted and not restored.
func (h *history) noteTrash() {
	for _, m := range h.site.list(fsm.DeletedQueue, "") {
		if !strings.HasPrefix(m.Properties.Headers.Moved[0].Name, h.name("")) {
			continue
		}
		if job := h.jobs[m.job()]; job.body == m.Payload {
			job.done = true
		}
	}
}

// drain ends all waits, and returns the jobs in the order in which the queues deliver them.
func (h *history) drain() (delivered []amqp.Delivery) {
	h.awaitFeed()
	h.hurry(fsm.DelayedPrefix+h.name("later"), "")
	for _, queue := range historyQueues {
		h.hurry(h.name(queue), "")
		delivered = append(delivered, h.takeAll(queue)...)
		if waiting := fsm.DelayedPrefix + "standby-copy.delayed." + h.name(queue); len(h.site.list(waiting, "")) > 0 {
			h.hurry(waiting, "")
			delivered = append(delivered, h.takeAll(queue)...)
		}
	}
	return delivered
}

func (h *history) takeAll(queue string) (delivered []amqp.Delivery) {
	for {
		d, found, err := h.ch.Get(h.name(queue), true)
		check(h.t, err)
		if !found {
			return delivered
		}
		delivered = append(delivered, d)
	}
}

// verify drains the current site. exact says that the copy knew the state at the fork.
func (h *history) verify(exact bool) {
	copies := map[*testJob]int{}
	latest := map[[2]string]int32{} // by route and key
	for _, d := range h.drain() {
		number := d.Headers[headerJob].(int32)
		job := h.jobs[number]
		if string(d.Body) != job.body {
			continue // It has been edited since.
		}
		copies[job]++
		isOrdered := job.route == "ordered" || job.route == "events"
		if !isOrdered || job.done || job.failed || job.moved || copies[job] > 1 {
			continue
		}
		key := [2]string{job.route, job.key}
		if number < latest[key] {
			h.t.Errorf("seed %d: job %d came after job %d of the key %v", h.seed, number, latest[key], key)
		}
		latest[key] = number
	}
	for number, job := range h.jobs {
		if !job.done && copies[job] == 0 {
			h.t.Errorf("seed %d: job %d is lost: %+v", h.seed, number, *job)
		}
		if exact && job.shared && !job.moved && copies[job] > 1 {
			h.t.Errorf("seed %d: job %d was copied, although the new site had it: %+v", h.seed, number, *job)
		}
	}
}
