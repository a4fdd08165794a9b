package fsm

import (
	"fmt"
	"slices"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
)

// runTyped runs a job of a type that takes the given time.
func (d *driver) runTyped(queue, name string, runMillis int64) {
	p := content.Properties{Has: content.HasType, Type: name}
	d.apply(&command.Publish{Ref: driverChannel, RoutingKey: []byte(queue), Properties: p.Append(nil)}, getFrom(queue))
	d.nowMillis += runMillis
	d.apply(ackAll())
}

func TestRunTimesOfAJobType(t *testing.T) {
	d := newLevel4Driver(t)
	d.declare("q", nil)
	for range 19 {
		d.runTyped("q", "email", 40)
	}
	d.runTyped("q", "email", 7000)
	d.runTyped("q", "", 1)
	views := d.state.JobTypes("/", d.nowMillis)
	if len(views) != 1 {
		t.Fatalf("JobTypes() = %+v, want one row", views)
	}
	c := views[0].Recent
	if c.Attempts != 20 || c.RunMillis != 19*40+7000 {
		t.Errorf("counts = %+v, want 20 attempts with their total time", c)
	}
	if median := c.PercentileMillis(50); median <= 25 || median > 50 {
		t.Errorf("median = %d ms, want it in the bucket of 40 ms", median)
	}
	if longest := c.PercentileMillis(100); longest != 7000 {
		t.Errorf("100th percentile = %d ms, want 7000", longest)
	}
	if other := d.state.JobTypes("other", d.nowMillis); len(other) > 0 {
		t.Errorf("another virtual host has the rows %+v, want none", other)
	}
	later := d.state.JobTypes("/", d.nowMillis+3600_000)[0]
	if median := later.Recent.PercentileMillis(50); median != 0 {
		t.Errorf("median of no attempts = %d ms, want 0", median)
	}
	if later.Recent.Attempts != 0 || later.Total.Attempts != 20 {
		t.Errorf("an hour later, the row is %+v, want only the total", later)
	}
}

func TestJobTypesAreCountedAfterARestore(t *testing.T) {
	d := newLevel4Driver(t)
	d.declare("q", nil)
	p := content.Properties{Has: content.HasType, Type: "email"}
	d.apply(&command.Publish{Ref: driverChannel, RoutingKey: []byte("q"), Properties: p.Append(nil)}, getFrom("q"))
	restoreDriver(t, d)
	d.apply(ackAll())
	if views := d.state.JobTypes("/", d.nowMillis); len(views) != 1 || views[0].Total.Attempts != 1 {
		t.Errorf("JobTypes() = %+v, want one attempt", views)
	}
}

func TestJobTypesAreBounded(t *testing.T) {
	const queues, types = 8, 60
	d := newLevel4Driver(t)
	for q := range queues {
		name := fmt.Sprint("q", q)
		d.declare(name, nil)
		for i := range types {
			d.runTyped(name, fmt.Sprint("type\xff", i), 0)
		}
	}
	views := d.state.JobTypes("", d.nowMillis)
	var attempts uint64
	for _, view := range views {
		attempts += view.Total.Attempts
	}
	if len(views) != JobTypesPerVHostMax+1 || attempts != queues*types {
		t.Errorf("%d rows count %d attempts, want %d rows that count all", len(views), attempts, JobTypesPerVHostMax+1)
	}
	d.apply(&command.DeleteQueue{Ref: driverChannel, Name: "q0"})
	d.runTyped("q7", "new", 0)
	if rows := d.state.vhosts["/"].queues["q7"].jobTypes.rows; rows["new"] == nil {
		t.Errorf("the rows of a deleted queue were not freed; q7 has %v", rows)
	}
}

func TestIdleJobTypesMakeRoom(t *testing.T) {
	const hourMillis = jobTypePeriods * jobTypePeriodMillis
	for name, c := range map[string]struct {
		level          uint32
		fullQueues     int // with JobTypesPerQueueMax types each
		rowsElsewhere  int
		idleMillis     int64
		queue          string // of the new type
		wantRow, stays bool   // the new type gets a row; the queue "small" keeps its idle row
	}{
		"at the queue's limit": {level: feature.Level7, fullQueues: 1, idleMillis: hourMillis, queue: "q0", wantRow: true, stays: true},
		"within the hour":      {level: feature.Level7, fullQueues: 1, idleMillis: hourMillis - jobTypePeriodMillis, queue: "q0", stays: true},
		"before the level":     {level: feature.Level6, fullQueues: 1, idleMillis: hourMillis, queue: "q0", stays: true},
		"below all limits":     {level: feature.Level7, fullQueues: 1, idleMillis: hourMillis, queue: "late", wantRow: true, stays: true},
		"at the vhost's limit": {level: feature.Level7, fullQueues: 5, idleMillis: hourMillis, queue: "late", wantRow: true},
		"at the limit for all": {level: feature.Level7, rowsElsewhere: JobTypesMax - 1, idleMillis: hourMillis, queue: "late", wantRow: true},
	} {
		t.Run(name, func(t *testing.T) {
			d := newDriverAtLevel(t, c.level)
			d.nowMillis += jobTypePeriodMillis - d.nowMillis%jobTypePeriodMillis
			d.declare("small", nil)
			d.declare("late", nil)
			d.runTyped("small", "nightly", 0)
			for q := range c.fullQueues {
				d.declare(fmt.Sprint("q", q), nil)
				for i := range JobTypesPerQueueMax {
					d.runTyped(fmt.Sprint("q", q), fmt.Sprint("type", i), 0)
				}
			}
			d.state.jobTypeRows += c.rowsElsewhere
			d.nowMillis += c.idleMillis
			d.runTyped(c.queue, "new", 0)

			v := d.state.vhosts["/"]
			if got := v.queues[c.queue].jobTypes.rows["new"] != nil; got != c.wantRow {
				t.Errorf("the new type has a row: %t, want %t", got, c.wantRow)
			}
			if got := v.queues["small"].jobTypes.rows["nightly"] != nil; got != c.stays {
				t.Errorf("the other queue's idle type has a row: %t, want %t", got, c.stays)
			}
			d.runTyped("small", "nightly", 0)
			views := slices.DeleteFunc(d.state.JobTypes("/", d.nowMillis), func(view JobTypeView) bool { return view.Queue == "" })
			if len(views) != v.jobTypes.rows || len(views) != d.state.jobTypeRows-c.rowsElsewhere {
				t.Errorf("there are %d rows, but the limits count %d and %d", len(views), v.jobTypes.rows, d.state.jobTypeRows-c.rowsElsewhere)
			}
		})
	}
}
