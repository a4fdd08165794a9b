package library

import (
	"errors"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// TestAlarm checks that an alarm makes enqueues wait, and that the same process keeps running jobs.
func TestAlarm(t *testing.T) {
	t.Parallel()
	forEachLanguage(t, func(t *testing.T, l language) {
		s := newScene(t, l, startNode(t))
		d, work := s.start(), s.queue+".work"
		d.enqueue(newEcho(s.queue, 1, Options{}))
		backlog := d.enqueue(newJob(work, "hold", `{}`))

		s.restartWith("--disk-free-low", "100000GiB")
		s.awaitAlarm()
		waiting := d.send(newEcho(s.queue, 2, Options{}))
		impatient := newEcho(work, 3, Options{})
		impatient.TimeoutMillis = 200
		d.expectOutcome(d.send(impatient), NotSent, Unknown)
		d.work(work, "hold", "echo")
		d.pass(backlog, "hold")
		s.awaitQueue(1, 0)

		s.restartWith("--disk-free-low", "1MiB")
		d.expectOutcome(waiting, Confirmed)
		s.expectValues(1, 2)
	})
}

func (s *scene) restartWith(args ...string) {
	s.Helper()
	s.node.Kill()
	s.node.AddArgs(args...)
	check(s.T, s.node.Start())
	eventually(s.T, func() error { return s.node.Ready(s.Context()) })
}

// awaitAlarm waits until the node blocks publishers.
func (s *scene) awaitAlarm() {
	s.Helper()
	conn := must(amqp.Dial(s.node.URL()))(s.T)
	defer conn.CloseDeadline(time.Now())
	notices, probe := conn.NotifyBlocked(make(chan amqp.Blocking, 8)), must(conn.Channel())(s.T)
	eventually(s.T, func() error {
		if len(notices) > 0 {
			return nil
		}
		return errors.Join(errors.New("no alarm blocks publishers yet"), probe.Publish("", "nowhere", false, false, amqp.Publishing{}))
	})
}
