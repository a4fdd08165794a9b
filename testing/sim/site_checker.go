package sim

import (
	"context"
	"sync"
	"time"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
)

// siteChecker checks, as clients see it, that two sites never both accept publishes. Once the new
// site has confirmed a publish, the old site must not confirm one that is sent later.
type siteChecker struct {
	mu          sync.Mutex // guards the fields below
	switches    int        // number of switches that have begun
	target      string     // the site of the latest switch
	tookOver    bool       // target has confirmed a publish
	lastConfirm time.Time
	longestGap  time.Duration
	pauses      []time.Duration // see Report.Pauses
}

func (c *siteChecker) begin(target string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.switches++
	c.target, c.tookOver, c.lastConfirm, c.longestGap = target, false, time.Now(), 0
}

func (c *siteChecker) end() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pauses = append(c.pauses, max(c.longestGap, time.Since(c.lastConfirm)))
}

// beginPublish is called before a publish is sent to a machine. The caller must call the result if
// the publish is confirmed.
func (w *World) beginPublish(m *machine) (confirmed func()) {
	c := &w.sites
	c.mu.Lock()
	defer c.mu.Unlock()
	tooLate := c.tookOver && m.host.site != c.target
	sentDuring := c.switches // A node that was cut off may still owe confirms from before a switch.
	return func() {
		if tooLate {
			w.fail("sites", "%s confirms a publish that was sent after the other site had confirmed one", m.name)
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		c.tookOver = c.tookOver || m.host.site == c.target && sentDuring == c.switches
		c.longestGap, c.lastConfirm = max(c.longestGap, time.Since(c.lastConfirm)), time.Now()
	}
}

// scheduleQueue collects the runs of a schedule of the same name. It has no consumer.
const scheduleQueue = "runs"

// startSchedule creates a schedule that runs every second.
func (w *World) startSchedule() bool {
	b, _ := w.leader().components()
	declarer := w.client(&workload{topology: []command.Command{declareQueue(scheduleQueue, nil)}})
	w.clients.Go(func() {
		declarer.prepare(context.Background())
		_, err := b.Operate(context.Background(), func(ref command.Ref) command.Command {
			definition := command.ScheduleDefinition{
				Cron: "@every 1s", Zone: "UTC", RoutingKey: scheduleQueue, Properties: []byte{0, 0},
			}
			return &command.PutSchedule{
				Ref: ref, VHost: "/", Name: scheduleQueue, Actor: "guest", Owner: "guest", ScheduleDefinition: definition,
			}
		})
		if err != nil {
			w.fail("schedule", "cannot create the schedule: %v", err)
		}
	})
	if !w.advanceUntil(readyTimeout, func() bool { return len(w.scheduleRuns()) > 0 }) {
		w.fail("schedule", "the schedule does not run")
	}
	return !w.failed()
}

// checkSchedule checks that no run was repeated, and that the schedule still runs.
func (w *World) checkSchedule() {
	before := len(w.scheduleRuns())
	if !w.advanceUntil(readyTimeout, func() bool { return len(w.scheduleRuns()) > before }) {
		w.fail("schedule", "the schedule has stopped")
	}
	dueMillis := w.scheduleRuns()
	for i := 1; i < len(dueMillis); i++ {
		if dueMillis[i] <= dueMillis[i-1] {
			w.fail("schedule", "the run that was due at %d follows the one that was due at %d", dueMillis[i], dueMillis[i-1])
		}
	}
}

// stopSchedule lets the log become idle. While the schedule writes entries, a standby can stay one
// entry behind, and the nodes would never be at the same index.
func (w *World) stopSchedule() {
	b, _ := w.leader().components()
	w.clients.Go(func() {
		_, err := b.Operate(context.Background(), func(ref command.Ref) command.Command {
			return &command.DeleteSchedule{Ref: ref, VHost: "/", Name: scheduleQueue, Actor: "guest"}
		})
		if err != nil {
			w.fail("schedule", "cannot delete the schedule: %v", err)
		}
	})
}

// scheduleRuns returns the due times of the messages in scheduleQueue, according to the leader.
func (w *World) scheduleRuns() (dueMillis []int64) {
	leader := w.leader()
	if leader == nil {
		return nil
	}
	b, _ := leader.components()
	b.View(func(s *fsm.State) {
		queue := fsm.ObjectName{VHost: "/", Name: scheduleQueue}
		s.WalkMessages(queue, fsm.MessagePosition{}, 1<<20, func(m *fsm.MessageView) bool {
			properties, _ := content.DecodeProperties(m.Properties)
			header, _ := properties.Headers.Get("x-schedule-due")
			due, _ := header.(int64)
			dueMillis = append(dueMillis, due)
			return true
		})
	})
	return dueMillis
}
