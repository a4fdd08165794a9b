package fsm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
)

// newSkipDriver returns a driver with the queue "q", whose messages expire into "dead" after a
// second. It checks the invariants after each entry.
func newSkipDriver(t *testing.T, level uint32) *driver {
	d := newDriver(t)
	d.state.options.Check = true
	d.applyItems(command.AppendFeatureLevel(nil, level))
	d.declare("dead", nil)
	d.declare("q", deadLettersTo("dead", "x-message-ttl", int32(1000)))
	return d
}

// entryError returns the value with which apply panics, or nil.
func entryError(apply func()) (e *EntryError) {
	defer func() {
		if recovered := recover(); recovered != nil {
			e = recovered.(*EntryError)
		}
	}()
	apply()
	return nil
}

// applyBadBatch applies a batch whose second of three commands cannot be applied.
func (d *driver) applyBadBatch() {
	unknown := (&command.Recover{Ref: driverChannel}).Append(nil)
	unknown[4] = 200 // the command's kind
	d.seq++
	d.applyItems(command.AppendBatch(nil, driverOrigin, d.seq, publishTo("q", 0, "before").Append(nil), unknown, publishTo("q", 0, "after").Append(nil)))
}

func (d *driver) resumeTimers() {
	d.t.Helper()
	origin, paused := d.state.TimerPause()
	if !paused {
		d.t.Fatal("the timers are not paused")
	}
	d.applyItems(command.AppendOriginDown(nil, origin))
}

func TestSkipKeepsTheCommandsBeforeTheFailure(t *testing.T) {
	failing := newSkipDriver(t, feature.LevelMax)
	failure := entryError(failing.applyBadBatch)
	want := "Entry 6 of the log cannot be applied at command 1 (command kind 200) of batch 4 of n1, boot 1, from connection '' of user '' in vhost '/': "
	if failure == nil || !strings.HasPrefix(failure.Error(), want) {
		t.Fatalf("failure = %v, want %q", failure, want)
	}
	if failure.Skip.String() != "6:1" || failure.Skipped {
		t.Fatalf("failure = %+v, want the skip 6:1", *failure)
	}

	d := newSkipDriver(t, feature.LevelMax)
	d.state.options.Skips = []Skip{{Index: 1000}, failure.Skip}
	other := command.Origin{Node: "n2", Boot: 1}
	d.state.openOrigin(other)
	d.applyBadBatch()
	d.applyBadBatch() // It was already on its way.
	if got := d.bodies("q"); got != "before" {
		t.Errorf("messages = %q, want only the one that was confirmed before the failure", got)
	}
	for _, o := range d.state.Origins() {
		if o.Open {
			t.Errorf("the origin %s is still open", o.Node)
		}
	}
}

func TestSkipPausesTheTimers(t *testing.T) {
	for _, c := range []struct {
		level     uint32
		indexOnly bool
	}{{feature.SkipsPauseTimers, true}, {feature.SkipsPauseTimers, false}, {feature.Level6, false}} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			d := newSkipDriver(t, c.level)
			d.declare("unused", table("x-expires", int32(1000)))
			d.apply(publishTo("q", 0, "m"))
			d.state.options.Skips = []Skip{{Index: d.index + 1, IndexOnly: c.indexOnly}}
			d.advance(2000)
			restoreDriver(t, d)
			d.advance(2000)
			if _, exists := d.state.Queue("/", "unused"); !exists || d.bodies("dead") != "" {
				t.Fatal("a timer ran in the skipped entry or after it")
			}
			if _, due := d.state.NextDeadline(); due {
				t.Error("NextDeadline() asks for a Tick that would do nothing")
			}
			if d.state.NowMillis() != d.nowMillis {
				t.Errorf("NowMillis() = %d, want the clock to have advanced to %d", d.state.NowMillis(), d.nowMillis)
			}
			d.resumeTimers()
			d.tickAll()
			if _, exists := d.state.Queue("/", "unused"); exists || d.bodies("dead") != "m" {
				t.Error("the timers did not catch up after the pause")
			}
		})
	}
}

// Released versions drop only the batches of the entry, and the replicas may run such a version.
func TestSkipOfAnIndexKeepsItsMeaningAtOlderLevels(t *testing.T) {
	d := newSkipDriver(t, feature.Level6)
	d.apply(publishTo("q", 0, "m"))
	d.state.options.Skips = []Skip{{Index: d.index + 1, IndexOnly: true}}
	d.nowMillis += 2000
	d.applyBadBatch()
	if o, _ := d.state.Origin("n1"); o.Open || d.bodies("q") != "" {
		t.Errorf("origin = %+v, messages = %q; want a closed origin and none", o, d.bodies("q"))
	}
	if d.bodies("dead") != "m" || len(d.state.origins) != 1 {
		t.Error("the skip has paused the timers")
	}
}

func TestPauseTakesEffectBeforeItsEntryRunsTimers(t *testing.T) {
	d := newSkipDriver(t, feature.LevelMax)
	for _, want := range []string{"", "m"} {
		d.apply(publishTo("q", 0, "m"))
		origin, _ := d.state.TimerPause()
		d.nowMillis += 2000
		d.applyItems(command.AppendOriginOpen(nil, origin), command.AppendTick(nil))
		version := d.state.Layout().Version
		d.applyItems(command.AppendLayout(nil, command.Layout{Version: version + 1, Draining: true}))
		d.applyItems(command.AppendLayout(nil, command.Layout{Version: version + 2, Standbys: []string{origin.Node}}))
		if got := d.bodies("dead"); got != want {
			t.Fatalf("dead letters = %q, want %q", got, want)
		}
		d.resumeTimers()
		// The end of the drain has closed the driver's origin.
		d.state.origins["n1"].boot, d.seq = 0, 0
		d.applyItems(command.AppendOriginOpen(nil, driverOrigin))
		d.apply(&command.OpenSession{Ref: command.Ref{Conn: 1}, VHost: "/"}, &command.OpenChannel{Ref: driverChannel})
	}
}

func TestAnExpiredMessageCanBeDeletedDuringAPause(t *testing.T) {
	for way, want := range map[command.Way]string{command.WayGone: "", command.WayTrash: "", command.WayTo: "m"} {
		d := newSkipDriver(t, feature.LevelMax)
		d.declare("other", nil)
		d.apply(publishTo("q", 0, "m"))
		origin, _ := d.state.TimerPause()
		d.applyItems(command.AppendOriginOpen(nil, origin))
		d.advance(2000)
		to := ""
		if way == command.WayTo {
			to = "other"
		}
		d.moveFirst("q", way, to)
		d.resumeTimers()
		if got := d.bodies("dead"); got != want {
			t.Errorf("dead letters after the move %d = %q, want %q", way, got, want)
		}
	}
}

// panickingSink simulates a bug in whatever leads to an effect of one kind.
type panickingSink EffectKind

func (kind panickingSink) Emit(e *Effect) {
	if e.Kind == EffectKind(kind) {
		panic("a bug")
	}
}

func TestFailureNamesTheMessageOfATimer(t *testing.T) {
	d := newSkipDriver(t, feature.LevelMax)
	d.apply(publishTo("q", 0, "m"), consumeAll("dead"))
	id := d.messages("q")[0].ID
	d.state.options.Sink = panickingSink(Delivered)
	failure := entryError(func() { d.advance(2000) })
	want := fmt.Sprintf("Entry 7 of the log cannot be applied at the timer of message %s in queue 'q' in vhost '/': a bug", id.Text())
	if failure == nil || failure.Error() != want || failure.Skip.String() != "7:0" {
		t.Errorf("failure = %v, want %q and the skip 7:0", failure, want)
	}
}

func TestFailureSaysIfTheEntryIsAlreadySkipped(t *testing.T) {
	d := newSkipDriver(t, feature.LevelMax)
	d.state.options.Skips = []Skip{{Index: d.index + 1}}
	d.state.options.Sink = panickingSink(OriginClosed)
	if failure := entryError(d.tick); failure == nil || !failure.Skipped {
		t.Errorf("failure = %v, want one that is marked as skipped", failure)
	}
}
