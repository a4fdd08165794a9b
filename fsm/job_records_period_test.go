package fsm

import (
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
)

func keepFor(forMillis int64) *command.KeepJobs {
	return &command.KeepJobs{VHost: "/", JobKeeping: command.JobKeeping{ForMillis: forMillis}}
}

func keepPolicy(name, pattern string, forMillis int64) *command.PutPolicy {
	definition := table(arguments.PolicyKeepJobsFor, forMillis).Append(nil)
	return &command.PutPolicy{VHost: "/", Name: name, Pattern: pattern, Definition: definition}
}

func (d *jobDriver) preview(commands ...command.Command) JobRecordLoss {
	d.t.Helper()
	loss, code, reason := d.state.PreviewJobRecords("/", d.nowMillis, commands...)
	if code != OK {
		d.t.Fatalf("the preview was refused: %s", reason)
	}
	return loss
}

// TestRecordsStayForTheirPeriod writes a record for a day, and then lowers every setting to two
// seconds. Level 5 deletes the record, and its preview says so.
func TestRecordsStayForTheirPeriod(t *testing.T) {
	type commands = []command.Command
	byPolicy := commands{keepFor(2000), keepPolicy("long", "^q$", dayMillis)}
	for name, c := range map[string]struct{ before, change commands }{
		"shorter setting":          {nil, commands{keepFor(2000)}},
		"off beside a policy":      {commands{keepPolicy("short", "^logs$", 2000)}, commands{keepFor(0)}},
		"off, and then a policy":   {nil, commands{keepFor(0), keepPolicy("short", "^logs$", 2000)}},
		"shorter policy":           {byPolicy, commands{keepPolicy("long", "^q$", 2000)}},
		"deleted policy":           {byPolicy, commands{&command.DeletePolicy{VHost: "/", Name: "long"}}},
		"deleted queue and policy": {byPolicy, commands{&command.DeleteQueue{Ref: driverChannel, Name: "q"}, &command.DeletePolicy{VHost: "/", Name: "long"}}},
	} {
		for _, levels := range [][2]uint32{{5, 5}, {5, 6}, {6, 6}} {
			t.Run(name, func(t *testing.T) {
				d := newJobDriverAt(t, levels[0], nil)
				d.apply(c.before...)
				d.run("q", "a")
				d.advance(6000)
				d.applyItems(command.AppendFeatureLevel(nil, levels[1]))
				var want JobRecordLoss
				if levels[1] == feature.Level5 {
					want = JobRecordLoss{Events: 1, Bytes: d.records().Stream.Bytes, FromMillis: dayMillis, ToMillis: 2000}
				}
				if got := d.preview(c.change...); got != want {
					t.Errorf("levels %v: loss = %+v, want %+v", levels, got, want)
				}
				d.apply(c.change...)
				if levels[1] == feature.Level6 {
					d.advance(dayMillis - 6001)
					d.wantEvents("q a acked")
					d.advance(1)
				}
				d.wantEvents()
			})
		}
	}
}

func TestAgeLimitFallsAsPeriodsEnd(t *testing.T) {
	d := newJobDriverAt(t, feature.Level6, nil)
	wantAges := func(ageMillis, earlierMillis int64) {
		t.Helper()
		if view := d.records(); view.AgeMillis != ageMillis || view.EarlierMillis != earlierMillis {
			t.Errorf("records = %+v, want the age limit %d and the earlier period %d", view, ageMillis, earlierMillis)
		}
	}
	d.run("q", "day")
	d.apply(keepPolicy("unused", "^none$", 30*dayMillis), &command.DeletePolicy{VHost: "/", Name: "unused"})
	wantAges(dayMillis, 0)
	d.advance(dayMillis - 1000)
	d.apply(keepFor(60_000))
	d.run("q", "minute")
	d.apply(keepFor(2000))
	wantAges(dayMillis, dayMillis)
	d.advance(1000)
	wantAges(60_000, 60_000)
	d.wantEvents("q minute acked")
	d.advance(59_000)
	wantAges(2000, 0)
	d.wantEvents()
}

// Steady traffic keeps the short period running, so only the deletion itself can lower the limit.
func TestForgottenRecordsDoNotProlongLaterOnes(t *testing.T) {
	d := newJobDriverAt(t, feature.Level6, nil)
	d.run("q", "day")
	d.apply(keepFor(2000), &command.ForgetJobs{VHost: "/"})
	for _, id := range []string{"a", "b", "c"} {
		d.advance(1500)
		d.run("q", id)
	}
	if got := d.records().AgeMillis; got != 2000 {
		t.Errorf("the age limit is %d ms, want 2000", got)
	}
	d.wantEvents("q b acked", "q c acked")
}

func TestUpgradeAdoptsNoPeriodWithoutRecords(t *testing.T) {
	d := newJobDriver(t, nil)
	d.run("q", "a")
	d.setQuota(command.QuotaBytes, 1)
	d.wantEvents()
	d.applyItems(command.AppendFeatureLevel(nil, feature.Level6))
	d.apply(keepFor(2000))
	if got := d.records().AgeMillis; got != 2000 {
		t.Errorf("the age limit is %d ms, want 2000", got)
	}
}

// Both streams are due in one entry, and the client's stream comes first.
func TestEndOfAPeriodLeavesOtherStreamsAlone(t *testing.T) {
	d := newJobDriverAt(t, feature.Level6, nil)
	d.declare("s", streamTable("x-max-age", "10s"))
	d.apply(keepFor(5000), publishTo("s", 0, "old"))
	d.advance(9000)
	d.apply(publishTo("s", 0, "new"))
	d.run("q", "a")
	d.advance(6000)
	d.wantEvents()
	if s := d.segments.views[d.state.QueueSerial("/", "s")]; s.Messages() != 1 {
		t.Errorf("the stream has %d messages, want only the new one", s.Messages())
	}
}

func TestExpiredRecordsGoAlthoughTheAgeLimitIsLonger(t *testing.T) {
	d := newJobDriverAt(t, feature.Level6, nil)
	d.apply(keepPolicy("short", "^q$", 2000))
	d.run("q", "a")
	d.advance(2000)
	if got := d.preview(keepFor(1), &command.ShortenJobs{VHost: "/"}); got != (JobRecordLoss{}) {
		t.Errorf("loss = %+v, want none", got)
	}
	d.wantEvents()
}

func TestManyPeriodsAreMergedWithoutShorteningAny(t *testing.T) {
	var periods, written jobPeriods
	for i := range int64(3 * jobPeriodsMax) {
		p := jobPeriod{forMillis: 1000 - i, untilMillis: 10*i + 1000 - i}
		periods, written = periods.with(p), append(written, p)
	}
	if len(periods) != jobPeriodsMax {
		t.Errorf("there are %d periods, want %d", len(periods), jobPeriodsMax)
	}
	for _, p := range written {
		if got := periods.runningAt(p.untilMillis - 1).longest(); got.forMillis < p.forMillis {
			t.Errorf("just before %+v ends, the longest period is %+v", p, got)
		}
	}
	if got := slices.Clone(periods).with(jobPeriod{1, 1000}); !slices.Equal(got, periods) {
		t.Errorf("a period that ends within the others has changed them to %v", got)
	}
}

func TestShortenJobs(t *testing.T) {
	shorten := &command.ShortenJobs{VHost: "/"}
	d := newJobDriverAt(t, feature.Level6, nil)
	d.apply(shorten) // There is no stream yet.
	d.run("q", "old")
	d.advance(dayMillis / 2)
	oldBytes := d.records().Stream.Bytes
	d.run("q", "new")
	if got := d.preview(keepFor(2*dayMillis), shorten); got != (JobRecordLoss{}) {
		t.Errorf("with a longer period, loss = %+v, want none", got)
	}
	got := d.preview(keepFor(60_000), shorten)
	if got.Events != 1 || got.Bytes < oldBytes || got.FromMillis != dayMillis || got.ToMillis != 60_000 {
		t.Errorf("loss = %+v, want one event, and a minute instead of a day", got)
	}
	d.apply(keepFor(60_000), shorten, keepFor(1000))
	d.advance(59_999)
	d.wantEvents("q new acked")
	d.advance(1)
	d.wantEvents()

	d.apply(keepFor(0))
	d.expectCode(shorten, PreconditionFailed, "no period")
	d.expectCode(&command.ShortenJobs{VHost: "nowhere"}, NotFound, "nowhere")
	newJobDriver(t, nil).expectCode(shorten, NotYet, "version 0.6.0")
}

func TestPreviewOfALowerSizeLimit(t *testing.T) {
	limit := func(bytes int64) command.Command {
		return &command.KeepJobs{VHost: "/", JobKeeping: command.JobKeeping{ForMillis: dayMillis, Bytes: bytes, Bodies: true}}
	}
	quota := &command.PutQuota{VHost: "/", Name: command.QuotaBytes, Value: 100_000}
	for _, level := range []uint32{feature.Level5, feature.Level6} {
		for _, change := range []command.Command{limit(JobRecordBytesMin), quota} {
			d := newJobDriverAt(t, level, nil)
			d.apply(limit(2 << 20))
			d.runLarge(150)
			before, loss := d.records(), d.preview(change)
			d.apply(change)
			after := d.records()
			want := JobRecordLoss{
				Events: before.Stream.Messages() - after.Stream.Messages(), Bytes: before.Stream.Bytes - after.Stream.Bytes,
				ExcessBytes: max(after.Stream.Bytes-after.LimitBytes, 0),
			}
			if loss != want || want.Events == 0 {
				t.Errorf("level %d, %T: loss = %+v, want %+v, with some events", level, change, loss, want)
			}
		}
	}
}

// TestPreviewOfTheDefaultSizeLimit needs more than 2 GiB of records, so it only describes them.
func TestPreviewOfTheDefaultSizeLimit(t *testing.T) {
	d := newJobDriverAt(t, feature.Level6, nil)
	d.keep(command.JobKeeping{ForMillis: dayMillis, Bytes: 10 << 30})
	d.run("q", "a")
	view := d.state.vhosts["/"].jobs.stream.log.View()
	saved := *view
	defer func() { *view = saved }()
	view.Tail.Bytes, view.Bytes = 3<<30, 3<<30
	if got, want := d.preview(keepFor(dayMillis)), (JobRecordLoss{ExcessBytes: 1 << 30}); got != want {
		t.Errorf("loss = %+v, want %+v", got, want)
	}
}

func TestPreviewFollowsEachCommand(t *testing.T) {
	d := newJobDriver(t, nil)
	d.run("q", "a")
	loss, code, _ := d.state.PreviewJobRecords("/", d.nowMillis, keepFor(-1), keepFor(2000), keepFor(2*dayMillis))
	if want := (JobRecordLoss{FromMillis: dayMillis, ToMillis: 2000}); loss != want || code != PreconditionFailed {
		t.Errorf("loss = %+v with the code %d, want %+v and a refusal", loss, code, want)
	}
}

func TestPreviewReportsRefusals(t *testing.T) {
	d := newJobDriverAt(t, feature.Level6, nil)
	for reason, c := range map[string]struct {
		vhost    string
		commands []command.Command
		want     Code
	}{
		"nowhere":   {"nowhere", []command.Command{keepFor(1000)}, NotFound},
		"no period": {"/", []command.Command{keepFor(0), &command.ShortenJobs{VHost: "/"}}, PreconditionFailed},
		"pattern":   {"/", []command.Command{keepPolicy("p", "(", 1000)}, PreconditionFailed},
	} {
		_, code, text := d.state.PreviewJobRecords(c.vhost, d.nowMillis, c.commands...)
		if code != c.want || !strings.Contains(text, reason) {
			t.Errorf("the preview has the code %d and the text %q, want %d and %q", code, text, c.want, reason)
		}
	}
}

// The replicated clock does not advance in an idle cluster, so the preview uses its own time.
func TestPreviewIgnoresExpiredRecords(t *testing.T) {
	for _, level := range []uint32{feature.Level5, feature.Level6} {
		d := newJobDriverAt(t, level, nil)
		d.run("q", "a")
		d.nowMillis += dayMillis
		quota := &command.PutQuota{VHost: "/", Name: command.QuotaBytes, Value: 1}
		if got := d.preview(keepFor(1000), quota); got != (JobRecordLoss{}) {
			t.Errorf("level %d: loss = %+v, want none", level, got)
		}
	}
}
