package library

import (
	"fmt"
	"strings"

	amqp "github.com/rabbitmq/amqp091-go"
)

func result(s *scene, other language) {
	d := s.start()
	other.start(s.T, s.node.URL()).work(s.queue, "echo")
	for _, value := range []string{portableValue, `"` + strings.Repeat("x", 16<<10-2) + `"`} {
		id := d.enqueue(newJob(s.queue, "echo", `{"value":`+value+`}`))
		end := d.expectOutcome(d.send(Request{Op: "wait", Queue: s.queue, ID: id}), Confirmed)
		expectEqual(s.T, "the state", end.State, "succeeded")
		s.expectJSON("the result that the library reads", end.Result, value)
		s.expectJSON("the result that the broker has", s.awaitState(id, "succeeded").Result, value)
	}
	d.expectOutcome(d.send(Request{Op: "wait", Queue: s.queue, ID: "no-such-job"}), Refused)
}

func unknownType(s *scene) {
	s.declareWithoutRetries()
	old := s.start()
	stopped := old.work(s.queue, "hold")
	id := old.enqueue(newEcho(s.queue, 1, Options{}))
	s.awaitState(id, "retrying", "scheduled") // A job that loops without a pause has neither state.
	old.terminate()
	expectEqual(s.T, "the worker's error", old.answer(stopped).Error, "")
	old.expectNoStart()

	deployed := s.start()
	deployed.work(s.queue, "hold", "echo")
	deployed.expectStart(id, 1)
}

func badBody(s *scene) {
	s.declare(amqp.Table{"x-delivery-limit": -1}) // Only a reject can make a dead letter.
	d := s.start()
	d.work(s.queue, "echo")
	for i, p := range []amqp.Publishing{
		{Type: "echo", Body: []byte(`{"value":`)},
		{Type: "echo", Body: []byte(`[1]`)},
		{Type: "echo", Body: []byte(`null`)},
		{Type: "", Body: []byte(`{"value":1}`)},
	} {
		p.MessageId = fmt.Sprint("bad-", i)
		s.publish(p)
		if s.awaitState(p.MessageId, "dead").Error == "" {
			s.Errorf("the job %q with the body %s has no error", p.Type, p.Body)
		}
	}
	d.expectStart(d.enqueue(newEcho(s.queue, 1, Options{})), 1)
	d.expectNoStart()
}

func errorWithTrace(s *scene) {
	s.declare(amqp.Table{"x-delivery-limit": 1})
	d := s.start()
	d.work(s.queue, "fail")
	id := d.enqueue(newJob(s.queue, "fail", `{"message":"out of paper"}`))
	d.expectStart(id, 1)
	d.expectStart(id, 2)
	status := s.awaitState(id, "dead")
	if !strings.Contains(status.Error, "out of paper") || !strings.Contains(status.StackTrace, "fail") {
		s.Errorf("the job is %+v, want the message in its error, and a trace that names the handler", status)
	}
}

func cancellation(s *scene) {
	d := s.start()
	d.work(s.queue, "hold")
	id := d.enqueue(newJob(s.queue, "hold", `{}`))
	d.expectStart(id, 1)
	d.expectWait(id, "hold")
	d.expectOutcome(d.send(Request{Op: "cancel", Queue: s.queue, ID: "no-such-job"}), Refused)
	d.expectOutcome(d.send(Request{Op: "cancel", Queue: s.queue, ID: id}), Confirmed)
	d.jobEvent("canceled", id)
	s.awaitState(id, "canceled")
	d.expectNoStart()
}

// drain checks that SIGTERM lets the running jobs finish, and that the other jobs keep their only
// attempt, whether or not the worker has prefetched them.
func drain(s *scene) {
	const jobs = 40
	s.declareWithoutRetries()
	d := s.start()
	var refs []int
	for range jobs {
		refs = append(refs, d.send(newJob(s.queue, "hold", `{}`)))
	}
	for _, ref := range refs {
		d.expectOutcome(ref, Confirmed)
	}
	stopped := d.work(s.queue, "hold")
	isWaitingOrStopped := func(e Event) bool { return e.Event == "waiting" || e.Ref == stopped }
	e := d.await("a handler", isWaitingOrStopped)
	d.terminate()
	s.awaitNoConsumer()
	finished := 0
	for ; e.Ref != stopped; e = d.await("a handler or the end of the worker", isWaitingOrStopped) {
		d.release(e.ID)
		s.awaitState(e.ID, "succeeded")
		finished++
	}
	expectEqual(s.T, "the worker's error", e.Error, "")
	if finished == jobs {
		s.Error("the worker kept taking jobs after SIGTERM")
	}
	s.awaitQueue(jobs-finished, 0)
}

func stepsAtShutdown(s *scene) {
	s.declareWithoutRetries()
	first := s.start()
	stopped := first.work(s.queue, "steps")
	id := first.enqueue(newJob(s.queue, "steps", `{"items":3}`))
	first.pass(id, "first", "loop 0")
	first.expectWait(id, "loop 1")
	first.terminate()
	s.awaitNoConsumer()
	first.release(id)
	expectEqual(s.T, "the worker's error", first.answer(stopped).Error, "")

	second := s.start()
	second.work(s.queue, "steps")
	second.expectStart(id, 1)
	second.pass(id, "loop 2", "last")
	s.awaitState(id, "succeeded")
}

func stepsAfterKill(s *scene, other language) {
	first := s.start()
	first.work(s.queue, "steps")
	id := first.enqueue(newJob(s.queue, "steps", `{"items":3}`))
	first.pass(id, "first", "loop 0")
	first.expectWait(id, "loop 1")
	first.kill()

	ch := s.channel()
	checkpoint := fmt.Sprintf("%s", s.get(ch).Headers["x-job-checkpoint"]) // a string or a byte array
	s.expectJSON("the checkpoint", checkpoint, `{"done":["first"],"cursors":{"loop":1}}`)
	check(s.T, ch.Close()) // This requeues the job without a failure.

	second := other.start(s.T, s.node.URL())
	second.work(s.queue, "steps")
	second.expectStart(id, 2)
	second.pass(id, "loop 1", "loop 2", "last")
	s.awaitState(id, "succeeded")
}
