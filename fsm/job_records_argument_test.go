package fsm

import (
	"testing"

	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
)

// newUnrecordedDriver returns a driver whose virtual host has never kept records.
func newUnrecordedDriver(t *testing.T, level uint32) *jobDriver {
	d := newJobDriverWithoutRecords(t, level)
	d.declare("q", table(arguments.ArgJobRecords, true))
	d.declare("plain", nil)
	return d
}

func (d *jobDriver) wantLastPeriod(millis int64) {
	d.t.Helper()
	events := d.events()
	if got := int64(events[len(events)-1].KeepSeconds) * 1000; got != millis {
		d.t.Errorf("the last record is kept for %d ms, want %d", got, millis)
	}
}

func TestArgumentKeepsRecordsForADay(t *testing.T) {
	d := newUnrecordedDriver(t, feature.QueueJobRecords)
	d.run("plain", "unrecorded")
	d.run("q", "a")
	d.wantEvents("q a acked")
	d.wantLastPeriod(dayMillis)
	if got := d.state.QueuesAskingForRecords("/"); got != 1 {
		t.Errorf("%d queues ask for records, want 1", got)
	}
	d.advance(dayMillis - 1)
	d.wantEvents("q a acked")
	d.advance(1)
	if view := d.records(); view.Stream.Bytes != 0 {
		t.Errorf("%d bytes of records are left after a day", view.Stream.Bytes)
	}
}

func TestShorterPolicyOfAnotherQueueDoesNotShortenTheDay(t *testing.T) {
	d := newUnrecordedDriver(t, feature.QueueJobRecords)
	d.keepByPolicy("^plain", 1000)
	d.run("plain", "brief")
	d.run("q", "a")
	d.advance(dayMillis / 2)
	d.wantEvents("plain brief acked", "q a acked")
}

func TestOperatorsPeriodWinsOverTheArgument(t *testing.T) {
	d := newUnrecordedDriver(t, feature.QueueJobRecords)
	d.keep(command.JobKeeping{ForMillis: hourMillis})
	d.run("q", "a")
	d.wantLastPeriod(hourMillis)
	d.keepByPolicy("^q", 0)
	d.run("q", "unrecorded")
	d.wantEvents("q a acked")
	if got := d.state.QueuesAskingForRecords("/"); got != 0 {
		t.Errorf("%d queues ask for records, want 0", got)
	}
}

func TestRecordsArgumentWaitsForItsLevel(t *testing.T) {
	d := newUnrecordedDriver(t, feature.QueueJobRecords-1)
	d.run("q", "early")
	d.applyItems(command.AppendFeatureLevel(nil, feature.QueueJobRecords))
	d.run("q", "a")
	d.wantEvents("q a acked")
}

func TestRecordsArgumentMustBeAFlagOfAQueue(t *testing.T) {
	for name, given := range map[string]content.Table{
		"text":   table(arguments.ArgJobRecords, "true"),
		"stream": streamTable().With(arguments.ArgJobRecords, true),
	} {
		for level, want := range map[uint32]bool{feature.QueueJobRecords - 1: true, feature.QueueJobRecords: false} {
			d := newJobDriverWithoutRecords(t, level)
			d.apply(&command.DeclareQueue{Ref: driverChannel, Name: "q", Durable: true, Arguments: given.Append(nil)})
			if _, exists := d.state.Queue("/", "q"); exists != want {
				t.Errorf("%s at level %d: the queue exists: %v, want %v", name, level, exists, want)
			}
		}
	}
}
