package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/triagemq/triagemq/testing/chaos/checker"
	"github.com/triagemq/triagemq/testing/chaos/history"
)

// subject is a message that an anomaly is about. Ids are unique in a workload.
type subject struct {
	workload string
	id       uint64
}

// stories keeps the events that anomalies are about, and no others.
type stories struct {
	messages map[subject]*account
	events   map[uint64]*history.Event // by index; nil: not seen yet
}

// account is what happened to a message.
type account struct {
	events  []history.Event
	skipped int // from the middle, of more than accountMax
}

// accountMax bounds what a message that is delivered again and again takes.
const accountMax = 100

func newStories(j checker.Judgement) stories {
	s := stories{map[subject]*account{}, map[uint64]*history.Event{}}
	for _, r := range j.Results {
		for _, a := range r.Anomalies {
			if a.ID != 0 {
				s.messages[subject{r.Workload, a.ID}] = &account{}
			}
			if a.Index != 0 {
				s.events[a.Index] = nil
			}
		}
	}
	return s
}

func (s *stories) observe(e *history.Event) {
	if len(s.messages)+len(s.events) == 0 {
		return
	}
	about := subject{e.Workload, e.Value.ID}
	if _, ok := s.events[e.Index]; ok {
		kept := *e
		s.events[e.Index] = &kept
		if about.id != 0 && s.messages[about] == nil { // what judges the run as a whole does not name a workload
			s.messages[about] = &account{}
		}
	}
	if a := s.messages[about]; a != nil {
		a.add(*e)
	}
}

func (a *account) add(e history.Event) {
	if len(a.events) == accountMax {
		a.events = slices.Delete(a.events, accountMax/2, accountMax/2+1)
		a.skipped++
	}
	a.events = append(a.events, e)
}

// of is what is known of an anomaly: the events of its message, or the event that shows it.
func (s *stories) of(workload string, a checker.Anomaly) account {
	e := s.events[a.Index]
	if e != nil && workload == "" {
		workload = e.Workload
	}
	if m := s.messages[subject{workload, a.ID}]; m != nil && len(m.events) > 0 {
		return *m
	}
	if e != nil {
		return account{events: []history.Event{*e}}
	}
	return account{}
}

// when is the time to mark on the timeline.
func (s *stories) when(a checker.Anomaly, told account) time.Duration {
	if e := s.events[a.Index]; e != nil {
		return time.Duration(e.Time)
	}
	if len(told.events) > 0 {
		return time.Duration(told.events[0].Time)
	}
	return 0
}

// scene is a line of an anomaly's story.
type scene struct {
	at    time.Duration
	Class string // of what happened to the cluster meanwhile: fault or leader; shows: the event that shows the anomaly
	At    string
	Since string // the first event of the message
	Node  string
	Text  string
	Note  string
}

// nearby is how long before and after an event of a message a fault is worth telling.
const nearby = 5 * time.Second

// tell puts the events of a message among what was done to the cluster meanwhile.
func (r *run) tell(told account, shows uint64) []scene {
	if len(told.events) == 0 {
		return nil
	}
	var scenes []scene
	for i := range told.events {
		if i == accountMax/2 && told.skipped > 0 {
			scenes = append(scenes, scene{at: time.Duration(told.events[i].Time), Text: things(told.skipped, "event") + " more"})
		}
		scenes = append(scenes, sceneOf(&told.events[i], shows))
	}
	isNear := func(from, to time.Duration) bool {
		return slices.ContainsFunc(told.events, func(e history.Event) bool {
			at := time.Duration(e.Time)
			return from-nearby < at && at < to+nearby
		})
	}
	for _, f := range r.faults {
		if isNear(f.struck, f.until(r.length)) {
			scenes = append(scenes, f.scenes(r.length)...)
		}
	}
	for _, l := range r.leaders {
		if isNear(l.from, l.to) {
			scenes = append(scenes, leaderScene(l))
		}
	}
	slices.SortStableFunc(scenes, func(a, b scene) int { return cmp.Compare(a.at, b.at) })
	began := time.Duration(told.events[0].Time)
	for i := range scenes {
		scenes[i].At, scenes[i].Since = moment(scenes[i].at), since(scenes[i].at-began)
	}
	return scenes
}

func since(d time.Duration) string {
	if d < 0 {
		return "−" + took(-d)
	}
	return "+" + took(d)
}

func (f *fault) scenes(end time.Duration) []scene {
	name := fmt.Sprintf("fault %d, %s,", f.Number, f.Kind)
	both := []scene{{at: f.struck, Class: "fault", Node: f.Node, Text: name + " begins", Note: f.Role}}
	if f.ended <= end {
		both = append(both, scene{at: f.ended, Class: "fault", Node: f.Node, Text: name + " is over", Note: f.Error})
	}
	return both
}

func leaderScene(l span) scene {
	if l.name == "" {
		return scene{at: l.from, Class: "leader", Text: "nobody leads"}
	}
	return scene{at: l.from, Class: "leader", Node: l.name, Text: "leads", Note: fmt.Sprintf("term %d", l.number)}
}

// happened says what an event is to its message.
var happened = map[string]map[history.Type]string{
	"publish": {history.Invoke: "is published", history.OK: "is confirmed", history.Fail: "is refused"},
	"fill":    {history.Invoke: "is published", history.OK: "is confirmed", history.Fail: "is refused"},
	"found":   {history.OK: "is listed"},
	"oom":     {history.OK: "is killed for memory"},
	"deliver": {history.OK: "is delivered"},
	"ack":     {history.Invoke: "is acknowledged", history.OK: "its acknowledgement has taken effect"},
	"nack":    {history.Invoke: "is given back", history.OK: "its return has taken effect"},
	"reject":  {history.Invoke: "is rejected", history.OK: "its rejection has taken effect"},
	"move":    {history.Invoke: "is to be moved on in a transaction", history.OK: "is moved on", history.Fail: "is not moved"},
}

func sceneOf(e *history.Event, shows uint64) scene {
	s := scene{at: time.Duration(e.Time), Node: e.Node, Text: happened[e.F][e.Type], Note: noteOf(e)}
	switch {
	case s.Text != "":
	case e.Type == history.Info:
		s.Text = e.F + ": nobody knows the outcome"
	case e.Type == history.OK:
		s.Text = e.F
	default:
		s.Text = e.F + ": " + string(e.Type)
	}
	if e.Index == shows {
		s.Class = "shows"
	}
	return s
}

// noteOf has the fields of an event that say more than that it happened.
func noteOf(e *history.Event) string {
	var notes []string
	note := func(worth bool, format string, args ...any) {
		if worth {
			notes = append(notes, fmt.Sprintf(format, args...))
		}
	}
	v := &e.Value
	asked := e.F == "publish" && e.Type == history.Invoke
	note(asked && v.Producer != 0, "by producer %d", v.Producer)
	note(asked && v.Priority != 0, "priority %d", v.Priority)
	note(asked && v.DelayMillis != 0, "to be delayed by %d ms", v.DelayMillis)
	note(asked && v.ExpiryMillis != 0, "expires after %d ms", v.ExpiryMillis)
	note(v.Queue != "" && e.Type != history.OK || e.F == "deliver", "from %s", v.Queue)
	note(e.F == "found", "in %s", v.Queue)
	note(v.Corrupt, "with a corrupt body")
	note(v.Operation != nil, "%v", v.Operation)
	note(v.Redelivered, "marked as redelivered")
	note(v.Token != 0, "fencing token %d", v.Token)
	note(v.Reason != "", "a dead letter: %s", v.Reason)
	note(e.F == "fill", "group %s, %d bytes", v.Key, v.Count)
	note(v.Key != "" && e.F != "fill", "key %s, present: %t", v.Key, v.Present)
	note(v.Phase != "", "%s", v.Phase)
	note(v.Digest != "", "%s at log index %d", v.Digest, v.Count)
	note(e.F == "memory", "%d bytes", v.Count)
	note(e.Process != 0, "process %d", e.Process)
	note(e.Error != "", "%s", e.Error)
	return strings.Join(notes, ", ")
}
