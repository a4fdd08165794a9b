package fsm

import (
	"strconv"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/schedule"
)

// scheduleDriver has the queue "q", the administrator "root", and the user "ann" who may do
// everything in the virtual host. It compares a restored replica after every entry.
type scheduleDriver struct{ *driver }

func newScheduleDriver(t *testing.T) scheduleDriver {
	d := scheduleDriver{newReplicatedDriver(t, feature.Level4)}
	d.declare("q", nil)
	d.apply(&command.InitUsers{Name: "root"})
	d.addUser("ann", ".*", ".*")
	d.apply(&command.OpenSession{Ref: command.Ref{Conn: 2}, VHost: "/", User: "root"}, &command.OpenChannel{Ref: rootChannel})
	return d
}

var rootChannel = command.Ref{Conn: 2, Channel: 1, Incarnation: 1}

func (d scheduleDriver) addUser(name, write, read string) {
	d.apply(&command.PutUser{Name: name}, &command.PutPermission{VHost: "/", User: name, Write: write, Read: read})
}

// annsSchedule returns the schedule "s", which publishes to the queue "q".
func annsSchedule(changes ...func(c *command.PutSchedule)) *command.PutSchedule {
	c := &command.PutSchedule{VHost: "/", Name: "s", Actor: "ann", Owner: "ann", ScheduleDefinition: command.ScheduleDefinition{
		Cron: "not read by apply", RoutingKey: "q", Properties: []byte{0, 0}, Body: []byte("job"),
	}}
	for _, change := range changes {
		change(c)
	}
	return c
}

func scheduleWith(p content.Properties) func(c *command.PutSchedule) {
	return func(c *command.PutSchedule) { c.Properties = p.Append(nil) }
}

func scheduleTo(exchange string) func(c *command.PutSchedule) {
	return func(c *command.PutSchedule) { c.Exchange = exchange }
}

// importedFor returns the schedule "s" as root imports it for a user, who need not exist.
func importedFor(owner string) *command.PutSchedule {
	return annsSchedule(func(c *command.PutSchedule) { c.Actor, c.Owner, c.Imported = "root", owner, true })
}

// expect applies an administrative command and checks the code of its reply.
func (d scheduleDriver) expect(c command.Command, want Code) {
	d.t.Helper()
	d.apply(c)
	for _, e := range d.effects {
		if e.Kind == Replied && e.Code == want {
			return
		}
	}
	d.t.Fatalf("effects of %T = %+v, want a reply with code %d", c, d.effects, want)
}

func (d scheduleDriver) schedule() ScheduleView {
	view, _ := d.state.Schedule("/", "s")
	return view
}

// dueRun advances the clock by a minute, and returns the command for a run that is due then.
func (d scheduleDriver) dueRun() *command.FireSchedule {
	d.nowMillis += 60_000
	sc := d.schedule()
	return &command.FireSchedule{VHost: "/", Name: "s", Version: sc.Version, StoredMillis: sc.NextMillis, DueMillis: d.nowMillis, NextMillis: d.nowMillis + 60_000}
}

func TestScheduleRunsOnce(t *testing.T) {
	d := newScheduleDriver(t)
	d.expect(annsSchedule(), OK)
	for range 2 {
		run := d.dueRun()
		d.nowMillis--
		d.expect(run, PreconditionFailed) // proposed by a leader whose clock is ahead
		d.nowMillis++
		d.expect(annsSchedule(), OK) // neither voids the run before it, nor repeats it afterward
		d.expect(run, OK)
		d.expect(annsSchedule(), OK)
		d.expect(run, PreconditionFailed)
	}
	if sc := d.schedule(); d.bodies("q") != "job job" || sc.Runs != 2 || sc.NextMillis != d.nowMillis+60_000 || sc.StartMillis != 1_000_000 {
		t.Errorf("queue = %q and schedule = %+v, want two runs and unchanged times", d.bodies("q"), sc)
	}
	p, _ := content.DecodeProperties(d.messages("q")[1].Properties)
	name, _ := p.Headers.Get(schedule.HeaderName)
	if due, _ := p.Headers.Get(schedule.HeaderDue); name != "s" || due != d.nowMillis || len(p.Headers) != 2 {
		t.Errorf("headers = %v, want the name and the due time", p.Headers)
	}
}

func TestStaleRunsAreRefused(t *testing.T) {
	pause := command.PauseSchedule{VHost: "/", Name: "s", Actor: "ann"}
	resume := pause
	resume.Resume = true
	for name, meanwhile := range map[string]func(d scheduleDriver){
		"paused":   func(d scheduleDriver) { d.apply(&pause) },
		"resumed":  func(d scheduleDriver) { d.apply(&pause, &resume) },
		"new zone": func(d scheduleDriver) { d.apply(annsSchedule(func(c *command.PutSchedule) { c.Zone = "other" })) },
		"recreated": func(d scheduleDriver) {
			d.apply(&command.DeleteSchedule{VHost: "/", Name: "s", Actor: "ann"}, annsSchedule())
		},
		"outage": func(d scheduleDriver) { d.nowMillis += 60_000 + schedule.FireSlackMillis },
	} {
		t.Run(name, func(t *testing.T) {
			d := newScheduleDriver(t)
			d.expect(annsSchedule(), OK)
			run := d.dueRun()
			meanwhile(d)
			d.expect(run, PreconditionFailed)
		})
	}
}

func TestRunOutcomes(t *testing.T) {
	headers := func(pairs ...any) func(c *command.PutSchedule) {
		return scheduleWith(content.Properties{Has: content.HasHeaders, Headers: table(pairs...)})
	}
	declare := func(name string, pairs ...any) command.Command {
		return &command.DeclareQueue{Ref: rootChannel, Name: name, Durable: true, Arguments: table(pairs...).Append(nil)}
	}
	run := &command.RunSchedule{VHost: "/", Name: "s", Actor: "ann"}
	deleteQueue := &command.DeleteQueue{Ref: rootChannel, Name: "q"}
	for _, c := range []struct {
		want          RunOutcome
		put           *command.PutSchedule
		before, after []command.Command
	}{
		{RunPublished, annsSchedule(), nil, nil},
		{RunSkipped, annsSchedule(func(c *command.PutSchedule) { c.LateLimitMillis = 999 }), nil, nil},
		{RunUnroutable, annsSchedule(), nil, []command.Command{deleteQueue}},
		{RunQueueFull, annsSchedule(), []command.Command{deleteQueue, declare("q", "x-max-length", int32(1), "x-overflow", "reject-publish")}, []command.Command{run}},
		{RunDuplicate, annsSchedule(headers(content.HeaderDeduplication, "id")), []command.Command{deleteQueue, declare("q", "x-message-deduplication", true)}, []command.Command{run}},
		{RunRejected, annsSchedule(headers(content.HeaderDeduplication, true)), []command.Command{deleteQueue, declare("q", "x-message-deduplication", true)}, nil},
		{
			RunExchangeMissing, annsSchedule(scheduleTo("x")), []command.Command{&command.DeclareExchange{Ref: rootChannel, Name: "x", Type: "fanout"}},
			[]command.Command{&command.DeleteExchange{Ref: rootChannel, Name: "x"}},
		},
		{RunPermissionLost, annsSchedule(), nil, []command.Command{&command.DeletePermission{VHost: "/", User: "ann"}}},
		{RunPermissionLost, annsSchedule(scheduleTo("amq.topic")), nil, []command.Command{&command.PutTopicPermission{VHost: "/", User: "ann", Exchange: "amq.topic", Write: "^other$"}}},
		{
			RunPermissionLost, annsSchedule(scheduleWith(content.Properties{Has: content.HasUserID, UserID: "root"})),
			[]command.Command{&command.PutUser{Name: "ann", Tags: []string{"impersonator"}}}, []command.Command{&command.PutUser{Name: "ann"}},
		},
		{
			RunPermissionLost, annsSchedule(scheduleTo("amq.topic"), headers(headerBCC, content.Array{"secret"})),
			nil, []command.Command{&command.PutTopicPermission{VHost: "/", User: "ann", Exchange: "amq.topic", Write: "^q$"}},
		},
		{RunUserDeleted, importedFor("nobody"), nil, nil},
		{RunUserDeleted, annsSchedule(), nil, []command.Command{
			&command.DeleteUser{Name: "ann"}, &command.PutUser{Name: "ann"}, &command.PutPermission{VHost: "/", User: "ann", Write: ".*"},
		}},
	} {
		t.Run(c.want.String(), func(t *testing.T) {
			d := newScheduleDriver(t)
			d.apply(append(c.before, c.put)...)
			d.apply(append(c.after, &command.PutVHostLimits{VHost: "/", MaxConnections: -1, MaxQueues: -1})...)
			before, fire := d.schedule(), d.dueRun()
			d.nowMillis += 1000
			d.expect(fire, OK)
			sc := d.schedule()
			if sc.Last.Outcome != c.want || (sc.Last.Reason == "") != (c.want == RunPublished) || sc.NextMillis != fire.NextMillis {
				t.Errorf("schedule = %+v, want the outcome %v with its reason, and a next run", sc, c.want)
			}
			if strings.Contains(sc.Last.Reason, "secret") {
				t.Errorf("the reason %q shows a header", sc.Last.Reason)
			}
			if q, _ := d.state.Queue("/", "q"); uint64(q.Ready) != sc.Runs || sc.Runs+sc.Failed+sc.Missed != before.Runs+1 || (sc.Failed == 1) != c.want.Failed() {
				t.Errorf("schedule = %+v with %d messages, want each run to be counted once", sc, q.Ready)
			}
		})
	}
}

func TestRunTakesThePublishPath(t *testing.T) {
	d := newScheduleDriver(t)
	d.apply(
		&command.DeclareQueue{Ref: rootChannel, Name: "trace", Durable: true},
		&command.Bind{Ref: rootChannel, Source: TraceExchange, Destination: "trace", Key: "publish.#"},
		&command.PutParameter{VHost: "/", Component: TraceComponent, Name: TraceParameter, Value: []byte("true")},
		annsSchedule(scheduleWith(content.Properties{Has: content.HasExpiration, Expiration: "500"})),
	)
	d.expect(d.dueRun(), OK)
	if d.bodies("q") != "job" || d.bodies("trace") != "job" {
		t.Errorf("queue = %q and trace = %q, want the message in both", d.bodies("q"), d.bodies("trace"))
	}
	if d.advance(501); d.bodies("q") != "" {
		t.Error("the message did not expire")
	}
}

func TestScheduleAccess(t *testing.T) {
	d := newScheduleDriver(t)
	d.addUser("reader", ".*", "^q$")
	d.addUser("writer", ".*", "")
	d.expect(annsSchedule(), OK)
	for user, want := range map[string][2]bool{"ann": {true, true}, "root": {true, true}, "reader": {true, false}, "writer": {}, "nobody": {}} {
		if mayRead, mayChange := d.state.ScheduleAccess(inRoot(user), "s"); [2]bool{mayRead, mayChange} != want {
			t.Errorf("%s may read and change = %v, %v, want %v", user, mayRead, mayChange, want)
		}
	}
	d.expect(annsSchedule(func(c *command.PutSchedule) { c.Actor, c.Owner = "reader", "reader" }), AccessRefused)
	d.expect(annsSchedule(func(c *command.PutSchedule) { c.Owner = "root" }), AccessRefused)
	d.expect(annsSchedule(func(c *command.PutSchedule) { c.Imported = true }), AccessRefused)
	d.expect(annsSchedule(scheduleTo(TraceExchange)), AccessRefused)
	d.expect(&command.RunSchedule{VHost: "/", Name: "s", Actor: "reader"}, AccessRefused)
	d.expect(&command.PauseSchedule{VHost: "/", Name: "s", Actor: "reader"}, AccessRefused)
	d.expect(&command.DeleteSchedule{VHost: "/", Name: "s", Actor: "reader"}, AccessRefused)
	d.expect(&command.DeleteSchedule{VHost: "/", Name: "s", Actor: "root"}, OK)
}

func TestScheduleOfAnExchangeIsVisibleToItsReaders(t *testing.T) {
	d := newScheduleDriver(t)
	d.apply(&command.DeclareExchange{Ref: rootChannel, Name: "x", Type: "topic"})
	d.expect(annsSchedule(scheduleTo("x")), OK)
	d.addUser("stranger", ".*", "^q$")
	for user, topics := range map[string]string{"reader": "^q$", "reader of other topics": "^other$"} {
		d.addUser(user, "", "^x$")
		d.apply(&command.PutTopicPermission{VHost: "/", User: user, Exchange: "x", Read: topics})
	}
	wantReaders := func(want map[string]bool) {
		t.Helper()
		for user, want := range want {
			if got, _ := d.state.ScheduleAccess(inRoot(user), "s"); got != want {
				t.Errorf("%s may read the payload: %t, want %t", user, got, want)
			}
		}
	}
	wantReaders(map[string]bool{"reader": true, "reader of other topics": false, "stranger": false})
	d.apply(&command.DeleteExchange{Ref: rootChannel, Name: "x"})
	wantReaders(map[string]bool{"reader": true, "stranger": false})
}

func TestTokenDoesNotOwnAnImportedSchedule(t *testing.T) {
	d := newTokenDriver(t)
	d.expect(importedFor("later"), OK)
	d.addUser("later", ".*", ".*")
	who := Principal{VHost: "/", User: "later", Scopes: "write:%2F/q"}
	if mayRead, mayChange := d.state.ScheduleAccess(who, "s"); mayRead || mayChange {
		t.Errorf("a token with the owner's name may read and change = %t, %t, want neither", mayRead, mayChange)
	}
}

func TestAnyoneMayChangeSchedulesUntilThereAreUsers(t *testing.T) {
	d := scheduleDriver{newLevel4Driver(t)}
	d.expect(annsSchedule(), OK)
	d.expect(importedFor("bob"), OK)
}

func TestScheduleRefusalNamesItsRoutingKey(t *testing.T) {
	d := newScheduleDriver(t)
	d.apply(&command.PutTopicPermission{VHost: "/", User: "ann", Exchange: "amq.topic", Write: "^other$"})
	put := annsSchedule(scheduleTo("amq.topic"))
	if code, text := d.state.PutScheduleRefused(put, ""); code != AccessRefused || !strings.Contains(text, "topic 'q'") {
		t.Errorf("PutScheduleRefused() = %d, %q, want a refusal of the topic q", code, text)
	}
	d.expectCode(put, AccessRefused, "topic 'q'")
}

func TestScheduleLimits(t *testing.T) {
	for _, c := range []struct {
		bodyBytes, vhosts, want int
		reason                  string
	}{
		{ScheduleBodyBytesMax + 1, 1, 0, "the payload has"},
		{0, 1, schedule.PerVHostMax, "a virtual host can have"},
		{0, 10, schedule.CountMax, "a cluster can have"},
		{ScheduleBodyBytesMax - 2, 1, schedule.VHostBytesMax / ScheduleBodyBytesMax, "a virtual host's schedules"},
		{ScheduleBodyBytesMax - 2, 10, schedule.BytesMax / ScheduleBodyBytesMax, "a cluster's schedules"},
	} {
		s := newLevel4Driver(t).state
		put := func(i int) *refusal {
			vhost := "v" + strconv.Itoa(i%c.vhosts)
			s.putVHost(&command.PutVHost{Name: vhost})
			return s.schedules.Put(annsSchedule(func(p *command.PutSchedule) {
				p.VHost, p.Name, p.Body = vhost, strconv.Itoa(i), make([]byte, c.bodyBytes)
			}))
		}
		for i := range c.want {
			if r := put(i); r != nil {
				t.Fatalf("schedule %d of %d bytes: %s", i, c.bodyBytes, r.Text)
			}
		}
		if r := put(c.want); r == nil || !strings.Contains(r.Text, c.reason) {
			t.Errorf("refusal beyond %d schedules = %+v, want %q", c.want, r, c.reason)
		}
		if c.want > 0 && put(0) != nil {
			t.Error("a schedule cannot be replaced at the limit")
		}
	}
}

func TestRunsAreLimitedPerEntry(t *testing.T) {
	d := newLevel4Driver(t)
	d.declare("q", nil)
	d.apply(annsSchedule(func(c *command.PutSchedule) { c.Body = make([]byte, ScheduleBodyBytesMax) }))
	var runs []command.Command
	for range 1000 {
		runs = append(runs, &command.RunSchedule{VHost: "/", Name: "s", Actor: "ann"})
	}
	if d.apply(runs...); d.count(BatchBegun) != 1 || d.queue("q").Ready > 200 {
		t.Errorf("one entry published %d large messages, want at most 200", d.queue("q").Ready)
	}
}

func TestSchedulesSurviveRefoundButNotTheirVHost(t *testing.T) {
	d := newLevel4Driver(t)
	d.apply(&command.PutVHost{Name: "/2"}, annsSchedule(), annsSchedule(func(c *command.PutSchedule) { c.VHost = "/2" }))
	d.apply(&command.DeleteVHost{Name: "/"}, &command.PutVHost{Name: "/"})
	d.state.Refound(d.index + 1)
	restoreDriver(t, d)
	if totals := d.state.ScheduleTotals(); len(totals) != 1 || totals[0] != (ScheduleTotals{VHost: "/2", Schedules: 1}) {
		t.Errorf("ScheduleTotals() = %+v, want one schedule in /2", totals)
	}
}

func TestSchedulesNeedLevel4(t *testing.T) {
	scheduleDriver{newLevel3Driver(t)}.expect(annsSchedule(), NotYet)
}

// TestRunsDoNotOverlap checks the settings that docs/jobs/cron.md recommends.
func TestRunsDoNotOverlap(t *testing.T) {
	d := newScheduleDriver(t)
	policy := table("key-from", "header:"+schedule.HeaderName, "key-concurrency", int32(1), "key-max-length", int32(1))
	d.expect(&command.PutPolicy{VHost: "/", Name: "p", Pattern: "^q$", ApplyTo: "queues", Definition: policy.Append(nil)}, OK)
	d.apply(annsSchedule(), &command.Consume{Ref: rootChannel, Queue: "q", Tag: "worker", GrantMessages: 100, GrantBytes: 1 << 20})
	for range 4 {
		d.expect(d.dueRun(), OK)
	}
	if q := d.queue("q"); q.Held != 1 || q.Ready != 1 {
		t.Errorf("%d jobs are running and %d are waiting, want 1 and 1", q.Held, q.Ready)
	}
}
