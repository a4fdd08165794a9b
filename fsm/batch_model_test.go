package fsm

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/testing/seeds"
)

// batchModel is a simple model of batches. It has no counters. It lists every job that was ever
// published, and derives what a member counts as from the queue in which it is.
type batchModel struct {
	jobs    []*modeledJob
	batches []*modeledBatch
}

type modeledJob struct {
	body     string
	queue    string // empty once it has left the broker
	result   string // what it counts as after that, or while it is in DeletedQueue
	memberOf *modeledBatch
	awaits   *modeledBatch
	headers  string // see outcomeHeaders
	tag      uint64 // of its delivery, or 0
	undo     *modeledMove
}

// modeledMove is the latest move of a job.
type modeledMove struct {
	name, from string
	original   string // the body before an edit; empty for other moves
}

type modeledBatch struct {
	BatchView             // only the name, the seal, Late, Repeated and the results at the end
	job       *modeledJob // its completion job
}

func (j *modeledJob) countsAs() string {
	switch j.queue {
	case "", DeletedQueue:
		return j.result
	case "dlq":
		return "failed"
	}
	return "pending"
}

// leave takes a job to DeletedQueue or out of the broker. result applies if it was pending.
func (j *modeledJob) leave(to, result string) {
	if before := j.countsAs(); before != "pending" {
		result = before
	}
	j.queue, j.result, j.tag = to, result, 0
}

// forgetEdit is called when an edit can no longer be undone.
func (j *modeledJob) forgetEdit() {
	if j.undo != nil && j.undo.original != "" {
		j.undo = nil
	}
}

func (m *batchModel) named(name string) *modeledBatch {
	if i := slices.IndexFunc(m.batches, func(b *modeledBatch) bool { return b.Name == name }); i >= 0 {
		return m.batches[i]
	}
	b := &modeledBatch{BatchView: BatchView{Name: name}}
	m.batches = append(m.batches, b)
	return b
}

func (m *batchModel) join(j *modeledJob, name string) {
	if b := m.named(name); b.HasEnded() {
		b.Late++
	} else {
		j.memberOf = b
	}
}

func (m *batchModel) view(b *modeledBatch) BatchView {
	v, counts := b.BatchView, map[string]int64{}
	for _, j := range m.jobs {
		if j.memberOf == b {
			counts[j.countsAs()]++
		}
		if j.memberOf == b && j.queue == "dlq" {
			v.Dead++
		}
	}
	if !b.HasEnded() {
		v.Counts = BatchCounts{Pending: counts["pending"], Succeeded: counts["succeeded"], Failed: counts["failed"], Canceled: counts["canceled"]}
	}
	return v
}

// endBatches ends the batches that have nothing to wait for.
func (m *batchModel) endBatches() {
	for _, b := range m.batches {
		switch v := m.view(b); {
		case b.job == nil || b.HasEnded() || b.job.queue == DeletedQueue:
		case b.job.queue == "":
			m.end(b, BatchAbandoned)
		case v.Pending > 0 || b.AwaitReplay && v.Dead > 0:
		case v.Succeeded == v.Total():
			m.end(b, BatchSucceeded)
		default:
			m.end(b, BatchIncomplete)
		}
	}
}

func (m *batchModel) end(b *modeledBatch, outcome BatchOutcome) {
	b.Counts = m.view(b).Counts
	b.Outcome = outcome
	b.job.awaits, b.job.headers = nil, expectedHeaders(b.Name, outcome.String(), b.Counts)
	b.job.forgetEdit()
}

// batchModelRun applies the same random operations to a state and to the model. Only "q" has a
// dead-letter queue.
type batchModelRun struct {
	*batchDriver
	batchModel
	random  *rand.Rand
	names   int
	history []string
}

var modeledWorkQueues = []string{"q", "r", "done"}

func TestBatchesMatchASimpleModel(t *testing.T) {
	outcomes := map[BatchOutcome]int{}
	for seed := range seeds.Range(t, 30) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			r := &batchModelRun{random: rand.New(rand.NewPCG(seed, 0))}
			r.batchDriver = newSingleBatchDriver(t, "x-dead-letter-exchange", "", "x-dead-letter-routing-key", "dlq")
			r.apply(durableQueue("r", nil), durableQueue("dlq", nil))
			for range 150 {
				r.step()
				r.endBatches()
				r.compare()
			}
			for _, b := range r.batches {
				outcomes[b.Outcome]++
			}
		})
	}
	t.Logf("batches by outcome: %v", outcomes)
}

func (r *batchModelRun) step() {
	operations := []struct {
		weight int
		run    func()
	}{
		{8, func() { r.apply(r.newMember()) }}, {3, r.seal}, {12, r.deliver}, {12, r.settleOne}, {2, r.transact},
		{3, r.moveOne}, {2, r.replay}, {2, r.edit}, {3, r.deleteOne}, {5, r.undoOne}, {1, r.cancel}, {1, r.purge}, {1, r.force},
		{4, r.wait}, {2, func() { restoreDriver(r.t.(*testing.T), r.driver) }},
	}
	var choices []func()
	for _, o := range operations {
		choices = append(choices, slices.Repeat([]func(){o.run}, o.weight)...)
	}
	pickFrom(r.random, choices...)()
}

func (r *batchModelRun) note(values ...any) { r.history = append(r.history, fmt.Sprintln(values...)) }

func (r *batchModelRun) newName() string {
	r.names++
	return fmt.Sprint("n", r.names)
}

// batchName returns the name of a recent batch, so that batches end and new ones begin.
func (r *batchModelRun) batchName() string {
	return fmt.Sprint("b", len(r.history)/20+r.random.IntN(2))
}

// pick returns a random job that is in a queue and meets a condition, or nil.
func (r *batchModelRun) pick(condition func(*modeledJob) bool) *modeledJob {
	found := slices.DeleteFunc(slices.Clone(r.jobs), func(j *modeledJob) bool { return j.queue == "" || !condition(j) })
	if len(found) == 0 {
		return nil
	}
	return pickFrom(r.random, found...)
}

func (j *modeledJob) isQueued() bool  { return j.tag == 0 && j.queue != DeletedQueue }
func (j *modeledJob) isRunning() bool { return j.tag != 0 }

func (r *batchModelRun) find(queue, body string) *MessageView {
	messages := r.messages(queue)
	return &messages[slices.IndexFunc(messages, func(m MessageView) bool { return string(m.Body) == body })]
}

func (r *batchModelRun) placeOf(queue, body string) []byte {
	id := r.find(queue, body).ID
	return command.AppendPlace(nil, command.Place{Index: id.Index, Ordinal: id.Ordinal})
}

func (r *batchModelRun) submitMove(queue, body string, way command.Way, to, name string) {
	r.note("move", body, "from", queue, scriptWays[way], to, name)
	r.apply(&command.MoveMessages{Ref: driverChannel, Queue: queue, Way: way, To: to, Name: name, Places: r.placeOf(queue, body)})
}

func (r *batchModelRun) newMember() command.Command {
	j, name := &modeledJob{body: r.newName(), queue: pickFrom(r.random, "q", "q", "r")}, r.batchName()
	r.note("publish", j.body, "to", j.queue, "in", name)
	r.join(j, name)
	r.jobs = append(r.jobs, j)
	return jobWithHeaders(j.queue, j.body, content.HeaderBatch, name)
}

func (r *batchModelRun) seal() {
	j, b, outer := &modeledJob{body: r.newName(), queue: "done"}, r.named(r.batchName()), r.batchName()
	timeoutMillis, awaitReplay := pickFrom[int64](r.random, 1000, 2000, longWaitMillis), r.random.IntN(2) == 0
	if outer == b.Name {
		outer = ""
	}
	r.note("seal", b.Name, "with", j.body, timeoutMillis, awaitReplay, outer)
	r.apply(jobWithHeaders(j.queue, j.body, content.HeaderAfterBatch, b.Name, content.HeaderBatch, outer,
		content.HeaderBatchTimeout, timeoutMillis, content.HeaderBatchAwaitReplay, awaitReplay))
	if b.job != nil {
		b.Repeated++
		return
	}
	b.job, j.awaits, b.TimeoutMillis, b.AwaitReplay = j, b, r.nowMillis+timeoutMillis, awaitReplay
	if outer != "" {
		r.join(j, outer)
	}
	r.jobs = append(r.jobs, j)
}

func (r *batchModelRun) deliver() {
	ready := r.pick(func(j *modeledJob) bool { return j.isQueued() && j.awaits == nil })
	if ready == nil {
		return
	}
	noAck := r.random.IntN(5) == 0
	r.apply(&command.Get{Ref: driverChannel, Queue: ready.queue, NoAck: noAck})
	e := r.effects[0]
	r.note("deliver", string(e.Body), noAck)
	j := r.pick(func(j *modeledJob) bool { return j.body == string(e.Body) })
	j.tag = e.Tag
	if noAck {
		j.leave("", "succeeded")
	}
}

func (r *batchModelRun) settleOne() {
	j := r.pick((*modeledJob).isRunning)
	if j == nil {
		return
	}
	ack, way := &command.Ack{Ref: driverChannel, Tag: j.tag}, pickFrom(r.random, "ack", "ack", "ack", "report", "retry", "reject", "reject")
	r.note(way, j.body)
	switch way {
	case "ack":
		r.apply(ack)
		j.leave("", "succeeded")
	case "report":
		r.apply(&command.Report{Ref: driverChannel, Tag: j.tag, Reported: command.Reported{Text: "broken", Failed: true}}, ack)
		j.leave("", "failed")
	case "retry":
		r.apply(&command.Nack{Ref: driverChannel, Tag: j.tag, Requeue: true})
		j.tag = 0
	case "reject":
		r.apply(&command.Nack{Ref: driverChannel, Tag: j.tag})
		if j.queue != "q" {
			j.leave("", "failed")
			return
		}
		j.queue, j.tag = "dlq", 0
		j.forgetEdit()
	}
}

// transact acknowledges a job before it publishes the next one.
func (r *batchModelRun) transact() {
	if j := r.pick((*modeledJob).isRunning); j != nil {
		r.note("ack in a transaction", j.body)
		r.apply(committing(&command.Ack{Ref: driverChannel, Tag: j.tag}, r.newMember()))
		j.leave("", "succeeded")
	}
}

func (r *batchModelRun) relocate(j *modeledJob, way command.Way, to string) {
	j.undo = &modeledMove{name: r.newName(), from: j.queue}
	r.submitMove(j.queue, j.body, way, to, j.undo.name)
}

func (r *batchModelRun) moveOne() {
	to := pickFrom(r.random, modeledWorkQueues...)
	if j := r.pick(func(j *modeledJob) bool { return !j.isRunning() && j.queue != to }); j != nil {
		r.relocate(j, command.WayTo, to)
		j.queue = to
	}
}

func (r *batchModelRun) replay() {
	if j := r.pick(func(j *modeledJob) bool { return j.isQueued() && j.queue == "dlq" }); j != nil {
		r.relocate(j, command.WayHome, "")
		j.queue = "q"
	}
}

func (r *batchModelRun) edit() {
	j, to := r.pick((*modeledJob).isQueued), pickFrom(r.random, modeledWorkQueues...)
	if j == nil {
		return
	}
	j.undo = &modeledMove{name: r.newName(), from: j.queue, original: j.body}
	r.note("edit", j.body, "to", j.undo.name, "in", to)
	r.expectCode(editTo(r.find(j.queue, j.body), to, j.undo.name, j.undo.name), OK, "")
	j.queue, j.body = to, j.undo.name
}

func (r *batchModelRun) deleteOne() {
	switch j := r.pick((*modeledJob).isQueued); {
	case j == nil:
	case r.random.IntN(4) == 0:
		r.relocate(j, command.WayGone, "")
		j.leave("", "canceled")
	default:
		r.relocate(j, command.WayTrash, "")
		j.leave(DeletedQueue, "canceled")
	}
}

func (r *batchModelRun) undoOne() {
	j := r.pick(func(j *modeledJob) bool { return !j.isRunning() && j.undo != nil && j.undo.from != DeletedQueue })
	if j == nil {
		return
	}
	if j.undo.original == "" {
		r.submitMove(j.queue, j.body, command.WayBack, "", j.undo.name)
	} else {
		r.submitMove(DeletedQueue, j.undo.original, command.WayBack, "", j.undo.name)
	}
	j.queue, j.body, j.undo = j.undo.from, cmp.Or(j.undo.original, j.body), nil
}

func (r *batchModelRun) cancel() {
	j := r.pick(func(j *modeledJob) bool { return j.queue != DeletedQueue })
	if j == nil {
		return
	}
	r.note("cancel", j.body)
	r.apply(&command.CancelJobs{FoundJobs: command.FoundJobs{Ref: driverSession, Queue: j.queue, Places: r.placeOf(j.queue, j.body)}})
	if j.isRunning() {
		r.apply(&command.Nack{Ref: driverChannel, Tag: j.tag, Requeue: true})
	}
	j.leave("", "canceled")
}

func (r *batchModelRun) purge() {
	chosen := r.pick(func(*modeledJob) bool { return true })
	if chosen == nil {
		return
	}
	queue := chosen.queue
	r.note("purge", queue)
	r.apply(purging(queue))
	for _, j := range r.jobs {
		if j.queue == queue && !j.isRunning() {
			j.leave("", "canceled")
		}
		if queue == DeletedQueue {
			j.forgetEdit()
		}
	}
}

func (r *batchModelRun) force() {
	if j := r.pick(func(j *modeledJob) bool { return j.isQueued() && j.awaits != nil }); j != nil {
		r.submitMove(j.queue, j.body, command.WayNow, "", "")
		outcome := BatchForced
		if j.awaits.TimeoutMillis <= r.nowMillis { // The timeout passed while the job was deleted.
			outcome = BatchTimedOut
		}
		r.end(j.awaits, outcome)
	}
}

func (r *batchModelRun) wait() {
	r.note("wait")
	r.advance(1000)
	for _, j := range r.jobs {
		if j.awaits != nil && j.isQueued() && j.awaits.TimeoutMillis <= r.nowMillis {
			r.end(j.awaits, BatchTimedOut)
		}
	}
}

func (r *batchModelRun) compare() {
	for _, b := range r.batches {
		want := r.batchModel.view(b)
		got, _ := r.state.Batch(inRoot(""), b.Name)
		if b.Outcome == BatchAbandoned {
			want.Counts = got.Counts // A purge may remove members before or after the completion job.
		}
		r.wantEqual("batch "+b.Name, summarizeBatch(&got), summarizeBatch(&want))
	}
	for _, queue := range append([]string{"dlq"}, modeledWorkQueues...) {
		var got, want []string
		for _, m := range r.messages(queue) {
			got = append(got, fmt.Sprintln(string(m.Body), m.Delayed, outcomeHeaders(&m)))
		}
		for _, j := range r.jobs {
			if j.queue == queue {
				want = append(want, fmt.Sprintln(j.body, j.awaits != nil, j.headers))
			}
		}
		slices.Sort(got)
		slices.Sort(want)
		r.wantEqual("queue "+queue, strings.Join(got, ""), strings.Join(want, ""))
	}
}

func (r *batchModelRun) wantEqual(subject, got, want string) {
	if got != want {
		r.t.Fatalf("%s is %q, want %q, after these steps:\n%s", subject, got, want, strings.Join(r.history, ""))
	}
}
