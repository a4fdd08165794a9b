package fsm

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
)

// keepJobs turns job records on.
func (l *entryTimer) keepJobs() {
	l.applyItems(command.AppendFeatureLevel(nil, feature.Level5))
	l.driver.apply(&command.KeepJobs{VHost: "/", JobKeeping: command.JobKeeping{ForMillis: dayMillis}})
}

// reportOnMany replaces waiting reports, which removes each from the middle of a full list.
func (l *entryTimer) reportOnMany() {
	l.keepJobs()
	l.queues(1, nil)
	l.consumers(1)
	l.publishMany("q0", 100_000)
	l.fill(func(i int) command.Command { return reportOn(uint64(i*7919%9999+1), "done") })
	l.fill(func(int) command.Command { return ackAll() })
}

func (l *entryTimer) reportByManyIDs() {
	l.keepJobs()
	l.queues(1, nil)
	l.fill(func(i int) command.Command {
		return &command.ReportRequest{Ref: driverSession, Reported: command.Reported{Queue: "q0", JobID: fmt.Sprint(i)}}
	})
}

func (l *entryTimer) snoozeByManyIDs() {
	l.keepJobs()
	l.queues(1, nil)
	l.fill(func(i int) command.Command {
		report := command.Report{Ref: driverChannel, Reported: command.Reported{Queue: "q0", JobID: fmt.Sprint(i)}}
		return &command.ExtendedReport{Report: report, ReportOptions: snoozeFor(1000)}
	})
}

func (l *entryTimer) requestManySnoozes() {
	l.keepJobs()
	l.queues(1, nil)
	l.fill(func(i int) command.Command {
		report := command.ReportRequest{Ref: driverSession, Reported: command.Reported{Queue: "q0", JobID: fmt.Sprint(i)}}
		return &command.ExtendedReportRequest{ReportRequest: report, ReportOptions: snoozeFor(1000)}
	})
}

func (l *entryTimer) storeManyCheckpoints() {
	l.queues(1, nil)
	l.consumers(1)
	l.publishMany("q0", 10_000)
	l.fill(func(i int) command.Command {
		return checkpointOn(uint64(1+i%10_000), longText[:command.CheckpointBytesMax])
	})
}

func (l *entryTimer) requestManyLongReports() {
	l.keepJobs()
	l.queues(1, nil)
	l.fill(func(i int) command.Command {
		c := new(command.LongReportRequest)
		c.Ref, c.Queue, c.JobID, c.Text = driverSession, "q0", fmt.Sprint(i), longText[:command.LongReportBytesMax]
		return c
	})
}

// missingAmongUnacked returns a place that is looked for among many unacked jobs in vain.
func (l *entryTimer) missingAmongUnacked() command.FoundJobs {
	l.keepJobs()
	l.queues(1, nil)
	l.consumers(1)
	l.publishMany("q0", 100_000)
	return placesOf(FoundJob{Queue: "q0", Place: command.Place{Index: 1}})
}

func (l *entryTimer) cancelManyJobs() {
	c := &command.CancelJobs{FoundJobs: l.missingAmongUnacked()}
	l.batch(bytes.Repeat(c.Append(nil), 100))
}

func (l *entryTimer) cancelBatchRepeatedly() {
	l.applyItems(command.AppendFeatureLevel(nil, feature.LastingCancellation))
	l.queues(1, nil)
	l.apply(batchMember("q0", "a"))
	c := &command.CancelBatch{Ref: driverSession, Serial: l.state.batches.Named("/", []byte("b")).Serial}
	l.fill(func(int) command.Command { return c })
}

func (l *entryTimer) renewManyJobs() {
	c := &command.RenewJobs{FoundJobs: l.missingAmongUnacked()}
	l.batch(bytes.Repeat(c.Append(nil), 100))
}

func (l *entryTimer) keepAndForgetJobs() {
	l.keepJobs()
	l.queues(50_000, nil)
	l.fill(func(i int) command.Command {
		switch i % 3 {
		case 0:
			return &command.ForgetJobs{VHost: "/"}
		case 1:
			return &command.ShortenJobs{VHost: "/"}
		}
		return &command.KeepJobs{VHost: "/", JobKeeping: command.JobKeeping{ForMillis: int64(i)}}
	})
}

// BenchmarkJobRecords publishes, delivers and acknowledges jobs that have an ID and a type.
func BenchmarkJobRecords(b *testing.B) {
	const perEntry = 200
	for name, forMillis := range map[string]int64{"off": 0, "on": dayMillis} {
		b.Run(name, func(b *testing.B) {
			d := newDriver(b)
			d.applyItems(command.AppendFeatureLevel(nil, feature.Level5))
			d.declare("q", nil)
			d.apply(&command.KeepJobs{VHost: "/", JobKeeping: command.JobKeeping{ForMillis: forMillis}}, consumeAll("q"))
			d.state.options.Sink = discardSink{}
			p := content.Properties{Has: content.HasMessageID | content.HasType, MessageID: string(make([]byte, 36)), Type: "email"}
			publish := command.Publish{Ref: driverChannel, RoutingKey: []byte("q"), Properties: p.Append(nil), Body: make([]byte, 100)}
			var commands []byte
			for range perEntry {
				commands = publish.Append(commands)
			}
			commands = ackAll().Append(commands)
			b.ReportAllocs()
			for b.Loop() {
				d.seq++
				d.applyItems(command.AppendBatch(nil, driverOrigin, d.seq, commands))
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*perEntry), "ns/job")
		})
	}
}
