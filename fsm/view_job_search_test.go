package fsm

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/testing/seeds"
)

// newSearchDriver returns a driver with a job "a" in many kinds of places.
func newSearchDriver(t *testing.T) *driver {
	d := newDriverAt(t, feature.Level6)
	for _, queue := range []string{"q", "other"} {
		d.declare(queue, nil)
		d.declare("to-"+queue, deadLettersTo(queue, "x-message-ttl", int32(1000)))
		d.apply(jobFor(queue, "a"), jobFor(queue, "b"), jobFor("to-"+queue, "a"), jobFor("to-"+queue, "b"))
	}
	d.apply(jobFor("q", "a"))
	d.moveFirst("q", command.WayTrash, "")
	private := deadLettersTo("q", "x-message-ttl", int32(1000)).Append(nil)
	d.apply(getFrom("other"), &command.DeclareQueue{Ref: driverChannel, Name: "private", Exclusive: true, Arguments: private})
	d.apply(jobFor("private", "a"))
	elsewhere := command.Ref{Conn: 2, Channel: 1, Incarnation: 1}
	foreign := jobFor("q", "a")
	foreign.Ref = elsewhere
	d.apply(&command.PutVHost{Name: "v"}, &command.OpenSession{Ref: command.Ref{Conn: 2}, VHost: "v"}, &command.OpenChannel{Ref: elsewhere},
		&command.DeclareQueue{Ref: elsewhere, Name: "q"}, foreign)
	return d
}

func (d *driver) wantSearch(c JobSearch, want string) {
	d.t.Helper()
	var got []string
	for _, found := range d.search(c) {
		got = append(got, strings.TrimSuffix(found.Queue+">"+found.BoundFor, ">"))
	}
	slices.Sort(got)
	if strings.Join(got, " ") != want {
		d.t.Errorf("the search %+v found %q, want %q", c, got, want)
	}
}

func (d *driver) wantSearchRefused(c JobSearch, want Code, wantText string) {
	d.t.Helper()
	found, done, code, text := d.state.SearchJobs(&c)
	if len(found) > 0 || !done || code != want || !strings.Contains(text, wantText) {
		d.t.Errorf("the search %+v found %v with the code %d and the text %q, want %d and %q", c, found, code, text, want, wantText)
	}
}

func TestScopeOfAJobSearch(t *testing.T) {
	d, root := newSearchDriver(t), inRoot("")
	d.wantSearch(JobSearch{Who: root, ID: "a"}, "other q to-other to-q")
	d.wantSearch(JobSearch{Who: root, ID: "a", Queue: "q"}, "q to-q>q")
	d.wantSearch(JobSearch{Who: root, ID: "a", Queue: "to-q"}, "to-q")
	d.wantSearch(JobSearch{Who: root, ID: d.messages("to-q")[1].ID.Text()}, "to-q")
	d.wantSearch(JobSearch{Who: root, ID: "a", Queue: "other", OnlyRunning: true}, "other")
	d.wantSearch(JobSearch{Who: root, ID: "a", Queue: "other\n", OnlyRunning: true}, "other")
	d.wantSearch(JobSearch{Who: root, ID: "a", Queue: "q", OnlyRunning: true}, "")
	d.wantSearchRefused(JobSearch{Who: root, ID: "a", Queue: "missing"}, NotFound, "no queue 'missing'")
	d.wantSearchRefused(JobSearch{Who: Principal{VHost: "missing"}, ID: "a"}, NotFound, "missing")

	d.switchUser("ada", ".*", "^q$")
	d.wantSearch(JobSearch{Who: inRoot("ada"), ID: "a"}, "q to-q>q")
	d.wantSearchRefused(JobSearch{Who: inRoot("ada"), ID: "a", Queue: "other"}, AccessRefused, "queue 'other'")
}

func TestJobThatIsBoundForSeveralQueuesIsNotCanceledForOne(t *testing.T) {
	d := newDriverAt(t, feature.Level6)
	d.declareDelayed("later")
	for _, queue := range []string{"q", "other"} {
		d.declare(queue, nil)
		d.apply(&command.Bind{Ref: driverChannel, Source: "later", Destination: queue})
	}
	delayed := jobWithHeaders("", "a", headerDelay, int32(1000))
	delayed.Exchange = []byte("later")
	d.apply(delayed)
	d.wantSkipped("for several queues")
	d.wantSearch(JobSearch{Who: inRoot(""), ID: "a", Queue: DelayedPrefix + "later"}, DelayedPrefix+"later")
}

func (d *driver) wantSkipped(text string) {
	d.t.Helper()
	search := JobSearch{Who: inRoot(""), ID: "a", Queue: "q"}
	if found, _, _, _ := d.state.SearchJobs(&search); len(found) > 0 || !strings.Contains(search.Skipped, text) {
		d.t.Errorf("the search found %v and says %q, want nothing and %q", found, search.Skipped, text)
	}
}

func TestJobSearchSkipsAnExchangeThatNoCommandCanName(t *testing.T) {
	d, name := newDriverAt(t, feature.Level6), strings.Repeat("x", 250)
	d.declareDelayed(name)
	d.declare("q", nil)
	delayed := jobWithHeaders("", "a", headerDelay, int32(1000))
	delayed.Exchange = []byte(name)
	d.apply(&command.Bind{Ref: driverChannel, Source: name, Destination: "q"}, delayed)
	d.wantSkipped("too long")
}

func TestJobSearchFindsAJobThatAnAlarmKeepsFromItsQueue(t *testing.T) {
	d := newDriverAt(t, feature.Level6)
	d.declare("q", nil)
	d.declare("history", streamTable())
	d.bindToFanout("q", "history")
	d.declare("wait", table("x-dead-letter-exchange", "amq.fanout", "x-message-ttl", int32(1000)))
	d.apply(jobFor("wait", "a"))
	d.setResources(command.Resources{DiskAlarm: true})
	d.advance(1000)
	d.wantPostponed("wait", 1)
	d.wantSkipped("name 'wait'")
	d.wantCancellation(cancellationOf(d.findJob("wait", "a")), cancelRemoved)
	d.endAlarm()
	d.check()
	d.wantBodies("q", "")
}

func TestStepOfAJobSearchIsBounded(t *testing.T) {
	d := newDriverAt(t, feature.Level6)
	for _, c := range []struct {
		queue                          string
		jobs, unacked, bodyBytes, most int
	}{
		{"ready", 1200, 0, 0, searchStepMessages},
		{"unacked", 1200, 1200, 0, searchStepMessages},
		{"large", 6, 0, 1 << 20, 4},
	} {
		d.declare(c.queue, nil)
		p := jobFor(c.queue, "a")
		p.Body = make([]byte, c.bodyBytes)
		d.apply(slices.Repeat([]command.Command{p}, c.jobs)...)
		d.apply(slices.Repeat([]command.Command{getFrom(c.queue)}, c.unacked+1)[1:]...)
		search, total := JobSearch{Who: inRoot(""), Queue: c.queue, ID: "a"}, 0
		for done := false; !done; {
			var found []FoundJob
			found, done, _, _ = d.state.SearchJobs(&search)
			if len(found) > c.most {
				t.Errorf("a step found %d jobs in %s, want at most %d", len(found), c.queue, c.most)
			}
			total += len(found)
		}
		if total != c.jobs {
			t.Errorf("the search found %d jobs in %s, want %d", total, c.queue, c.jobs)
		}
	}
}

func TestJobSearchAmongManyQueuesTakesSeveralSteps(t *testing.T) {
	d := newDriverAt(t, feature.Level6)
	for i := range searchStepMessages + 1 {
		d.declare(fmt.Sprint("q", i), nil)
	}
	search := JobSearch{Who: inRoot(""), ID: "a", Queue: "q0"}
	if _, done, _, _ := d.state.SearchJobs(&search); done {
		t.Error("one step has looked at all queues")
	}
	running := JobSearch{Who: inRoot(""), ID: "a", Queue: "q0", OnlyRunning: true}
	if _, done, _, _ := d.state.SearchJobs(&running); !done {
		t.Error("a search for a running job has looked at other queues")
	}
}

func TestJobSearchEndsAlthoughPublishersAreFaster(t *testing.T) {
	d := newDriverAt(t, feature.Level6)
	d.declare("q", nil)
	search := JobSearch{Who: inRoot(""), ID: "a", Queue: "q"}
	for range 40 {
		d.publishMany("q", searchStepMessages+100)
		if _, done, _, _ := d.state.SearchJobs(&search); done {
			return
		}
	}
	t.Error("the search has not ended")
}

// The job has the highest priority, and waits behind a backlog in the order of arrival. Between the
// steps, it is delivered, requeued, or sent through a delay queue.
func TestJobSearchFindsAJobThatKeepsMoving(t *testing.T) {
	for seed := range seeds.Range(t, 30) {
		random := rand.New(rand.NewPCG(seed, 1))
		d := newDriverAt(t, feature.Level6)
		d.declare("q", deadLettersTo("wait", argMaxPriority, int32(1)))
		d.declare("wait", deadLettersTo("q", "x-message-ttl", int32(1000)))
		backlog := slices.Repeat([]command.Command{jobFor("q", "other")}, 2*searchStepMessages)
		sought := jobFor("q", "a")
		sought.Priority = 1
		d.apply(slices.Concat(backlog, []command.Command{sought}, backlog)...)
		search, history := JobSearch{Who: inRoot(""), Queue: "q", ID: "a"}, ""
		var found []FoundJob
		for done := false; !done && len(found) == 0; {
			found, done, _, _ = d.state.SearchJobs(&search)
			action := random.IntN(6)
			history += fmt.Sprint(action)
			switch isRunning := d.queue("q").Held > 0; {
			case action == 0:
			case d.queue("wait").Ready > 0:
				d.advance(1000)
			case isRunning:
				d.apply(nackAll(action > 1))
			default:
				d.apply(getFrom("q"))
			}
		}
		if len(found) == 0 {
			t.Errorf("seed %d: the search missed the job after the actions %s", seed, history)
		}
	}
}

func TestJobSearchFollowsAJobThatHasMoved(t *testing.T) {
	d := newDriverAt(t, feature.Level6)
	d.declare("q", nil)
	d.declare("wait", deadLettersTo("q", "x-message-ttl", int32(1000)))
	d.apply(jobFor("wait", "a"))
	search := JobSearch{Who: inRoot(""), Queue: "q", ID: "a"}
	first, _, _, _ := d.state.SearchJobs(&search)
	d.advance(1000)
	d.wantCancellation(cancellationOf(first...), cancelMissed)
	search.Continue()
	second, _, _, _ := d.state.SearchJobs(&search)
	d.wantCancellation(cancellationOf(second...), cancelRemoved)
}
