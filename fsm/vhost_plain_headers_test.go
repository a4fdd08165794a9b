package fsm

import (
	"bytes"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
)

// newPlainHeadersDriver returns a driver whose virtual host has turned off the job headers, and
// whose queue "q" debounces jobs from level 6 on. It restores a replica after every entry.
func newPlainHeadersDriver(t *testing.T, level uint32) *batchDriver {
	d := withBatchQueues(newReplicatedDriver(t, level))
	if level >= feature.Level6 {
		d.setQueuePolicy("q", arguments.PolicyDebounce, int32(longWaitMillis))
	}
	d.setJobHeaders(false)
	return d
}

func (d *batchDriver) setJobHeaders(on bool) {
	d.t.Helper()
	value := strconv.AppendBool(nil, on)
	d.expectCode(&command.PutParameter{VHost: "/", Component: JobHeadersComponent, Name: JobHeadersParameter, Value: value}, OK, "")
}

// plainHeaderWaysIn sends a message to "q" in each way that reads its headers.
var plainHeaderWaysIn = map[string]func(d *batchDriver, p *command.Publish){
	"publish":     func(d *batchDriver, p *command.Publish) { d.apply(p) },
	"transaction": func(d *batchDriver, p *command.Publish) { d.apply(committing(p)) },
	"send":        func(d *batchDriver, p *command.Publish) { d.apply(sendWithDelay(p, command.QueueDelay)) },
	"feed":        (*batchDriver).runFeed,
	"schedule":    (*batchDriver).runSchedule,
}

func TestPlainHeadersReachTheQueueUnchanged(t *testing.T) {
	for way, send := range plainHeaderWaysIn {
		for name, headers := range map[string][]any{
			"relative time":  {"x-run-in", int32(longWaitMillis)},
			"absolute time":  {"x-run-at", "2030-01-31T09:00:00Z"},
			"member":         {"x-batch", "b"},
			"completion job": {"x-after-batch", "b", "x-batch-timeout", int32(1000), "x-batch-outcome", "mine"},
			"debounced":      {"x-debounce-id", "d"},
			"invalid values": {"x-run-in", "soon", "x-batch", true, "x-debounce-id", true},
		} {
			t.Run(way+"/"+name, func(t *testing.T) {
				d := newPlainHeadersDriver(t, feature.PlainHeaders)
				send(d, jobWithHeaders("q", "a", headers...))
				d.tickAll()
				d.expectWaits("q", 0)
				d.wantBatch("b", "unknown")
				for _, m := range d.messages("q") {
					if m.Delayed {
						t.Error("the message waits")
					}
					wantHeadersKept(t, m.Properties, table(headers...))
				}
			})
		}
	}
}

// wantHeadersKept allows further headers, because a schedule adds its own.
func wantHeadersKept(t *testing.T, properties []byte, want content.Table) {
	t.Helper()
	p, _ := content.DecodeProperties(properties)
	got := slices.DeleteFunc(p.Headers, func(f content.Field) bool { return content.ClassSource.Has(f.Name) })
	if !bytes.Equal(got.Append(nil), want.Append(nil)) {
		t.Errorf("headers = %v, want %v", got, want)
	}
}

func TestPlainRunAtDoesNotWaitAfterADelayedExchange(t *testing.T) {
	d := newPlainHeadersDriver(t, feature.PlainHeaders)
	d.delayTo("q")
	p := jobWithHeaders("", "a", headerDelay, int32(1000), "x-run-at", "2030-01-31T09:00:00Z", "x-debounce-id", "d")
	d.apply(throughExchange("later", p))
	d.nowMillis += 1000
	d.tick()
	d.tickAll()
	d.wantQueue("q", "a")
}

func TestPlainDebounceIDReplacesNothing(t *testing.T) {
	d := newPlainHeadersDriver(t, feature.PlainHeaders)
	job := func(id string) *command.Publish { return jobWithHeaders("q", id, "x-debounce-id", "d") }
	d.apply(job("a"), job("b"))
	d.wantQueue("q", "a, b")
	d.setJobHeaders(true)
	d.apply(job("c"), job("d"))
	d.wantQueue("q", "a, b, d waits")
}

func TestPlainHeadersNumberNoAttempts(t *testing.T) {
	for way, take := range map[string]command.Command{
		"get":     getFrom("q"),
		"receive": &command.Receive{Ref: driverSession, Queue: "q", Messages: 1, VisibilityMillis: 30_000},
	} {
		for on, want := range map[bool]Attempt{false: {}, true: {Number: 1}} {
			d := newPlainHeadersDriver(t, feature.PlainHeaders)
			d.setJobHeaders(on)
			d.apply(jobFor("q", "a"), take)
			i := slices.IndexFunc(d.effects, func(e Effect) bool { return string(e.Body) == "a" })
			if i < 0 {
				t.Fatalf("%s delivered nothing", way)
			}
			if got := d.effects[i].Attempt; got.Number != want.Number || !on && got != want {
				t.Errorf("%s with job-headers=%t has the attempt %+v, want %+v", way, on, got, want)
			}
		}
	}
}

func TestPlainHeadersAtEachLevel(t *testing.T) {
	d := newPlainHeadersDriver(t, feature.Level5)
	for _, c := range []struct {
		level    uint32
		arePlain bool
		want     string
	}{
		{feature.Level5, true, "5"},
		{feature.Level6, false, "5, 6 waits"},
		{feature.PlainHeaders, true, "5, 6 waits, 7"},
	} {
		d.applyItems(command.AppendFeatureLevel(nil, c.level))
		if got := d.state.HasPlainHeaders("/"); got != c.arePlain {
			t.Errorf("HasPlainHeaders() = %t at level %d", got, c.level)
		}
		if reason := JobHeadersOffEarly(c.level); (reason == "") != c.arePlain {
			t.Errorf("JobHeadersOffEarly(%d) = %q", c.level, reason)
		}
		if !d.state.JobHeadersOff("/") {
			t.Errorf("JobHeadersOff() = false at level %d", c.level)
		}
		d.apply(jobWithHeaders("q", strconv.Itoa(int(c.level)), "x-run-in", int32(longWaitMillis)))
		d.wantQueue("q", c.want)
	}
}

func TestPlainHeadersBelongToOneVHostAndSurviveARestore(t *testing.T) {
	d := newPlainHeadersDriver(t, feature.PlainHeaders)
	d.apply(&command.PutVHost{Name: "other"})
	restored, err := Restore(Options{Check: true}, bytes.NewReader(snapshotBytes(t, d.state)))
	if err != nil {
		t.Fatal(err)
	}
	for vhost, want := range map[string]bool{"/": true, "other": false, "missing": false} {
		if got := restored.HasPlainHeaders(vhost); got != want {
			t.Errorf("HasPlainHeaders(%q) = %t, want %t", vhost, got, want)
		}
		if got := restored.JobHeadersOff(vhost); got != want {
			t.Errorf("JobHeadersOff(%q) = %t, want %t", vhost, got, want)
		}
	}
}

func TestBatchEndsAfterJobHeadersAreTurnedOff(t *testing.T) {
	d := newPlainHeadersDriver(t, feature.PlainHeaders)
	d.setJobHeaders(true)
	d.apply(batchMember("q", "a"), batchSeal())
	d.setJobHeaders(false)
	d.wantQueue("done", "end waits")
	d.work("q")
	d.tickAll()
	d.wantQueue("done", "end b succeeded 1/0/0/0")
}

func TestRefusalOfAJobHeaderNamesTheSetting(t *testing.T) {
	for way, commandFor := range dueWaysIn {
		for _, header := range []string{"x-run-in", "x-batch", "x-debounce-id"} {
			for level, wantAdvice := range map[uint32]bool{feature.Level6: false, feature.PlainHeaders: true} {
				d := newPlainHeadersDriver(t, level)
				d.setJobHeaders(true)
				d.apply(commandFor(jobWithHeaders("q", "a", header, true)))
				i := slices.IndexFunc(d.effects, func(e Effect) bool { return strings.Contains(e.Text, header) })
				if i < 0 {
					t.Fatalf("%s with an invalid %s is not refused at level %d", way, header, level)
				}
				if text := d.effects[i].Text; strings.HasSuffix(text, JobHeadersAdvice) != wantAdvice {
					t.Errorf("%s is refused with %q at level %d", way, text, level)
				}
			}
		}
	}
}

func TestFilterHeadersKeepsPlainHeaders(t *testing.T) {
	plain := []any{"x-run-at", "1", "x-batch", "b", "x-debounce-id", "d", "x-job-attempt", "1", "x-job-retries-left", "2"}
	for arePlain, want := range map[bool][]any{false: nil, true: plain} {
		headers := table(append([]any{"own", "1", "CC", "q", "x-delivery-count", "1"}, plain...)...)
		got := FilterHeaders(content.PathRunAgain, headers, arePlain)
		if want := table(append([]any{"own", "1"}, want...)...); !slices.Equal(got, want) {
			t.Errorf("FilterHeaders(arePlain = %t) = %v, want %v", arePlain, got, want)
		}
	}
}
