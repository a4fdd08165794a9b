package fsm

import (
	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/store"
)

// jobCommand draws a report, or a command that changes which job records are kept.
func (g *entryGenerator) jobCommand(o command.Origin, ref command.Ref) command.Command {
	v, queue := g.state.vhosts["/"], oneOf(g, []string{"a", "a", "b"})
	reported := command.Reported{Queue: queue, Text: oneOf(g, []string{"", "boom", "boom\n  at a.js:1"}), Failed: g.flag("failed")}
	if v != nil && v.queues[queue] != nil && g.state.env.Level >= feature.Level6 && g.chance("found jobs", 40) {
		return g.foundJobsCommand(v.queues[queue], ref)
	}
	switch roll := g.n("job command", 1, 100); {
	case v == nil || v.jobs.ageMillis == 0 || roll <= 4:
		k := command.JobKeeping{ForMillis: oneOf(g, []int64{0, 2000, 60_000, 60_000}), Bodies: g.flag("bodies")}
		k.Bytes = oneOf(g, []int64{0, JobRecordBytesMin})
		return &command.KeepJobs{VHost: "/", JobKeeping: k}
	case roll <= 6:
		return &command.ForgetJobs{VHost: "/"}
	case roll <= 7:
		return &command.ShortenJobs{VHost: "/"}
	case roll <= 10:
		forMillis := oneOf(g, []int64{0, 1000, 90_000})
		definition := table(arguments.PolicyKeepJobsFor, forMillis, arguments.PolicyKeepJobBodies, g.flag("bodies")).Append(nil)
		return &command.PutPolicy{VHost: "/", Name: "jobs", Pattern: "^" + queue, Definition: definition}
	case roll <= 35:
		p := jobFor(queue, oneOf(g, []string{"i", "j"}))
		p.Ref, p.Body = ref, make([]byte, oneOf(g, []int{1, 1500}))
		return p
	case roll <= 55:
		return &command.Get{Ref: ref, Queue: queue}
	case roll <= 70:
		reported.JobID, reported.Type = oneOf(g, []string{"i", "j"}), oneOf(g, []string{"", "email"})
	case roll <= 80 && v.queues[queue] != nil:
		c := command.ReportRequest{Ref: command.Ref{Conn: ref.Conn}, Handle: g.handle(v.queues[queue]), Reported: reported}
		if g.drawsReportExtras() {
			long := &command.LongReportRequest{ReportExtras: g.reportExtras()}
			long.ReportRequest, long.Running = c, long.HasCheckpoint
			return long
		}
		if g.drawsReportOptions() {
			return &command.ExtendedReportRequest{ReportRequest: c, ReportOptions: g.reportOptions()}
		}
		return &c
	}
	c := &command.Report{Ref: ref, Mandatory: g.flag("mandatory"), Reported: reported}
	if origin := g.state.origins[o.Node]; origin != nil && origin.channel(ref) != nil {
		c.Tag = origin.channel(ref).lastTag
	}
	if g.drawsReportExtras() {
		long := &command.LongReport{ReportExtras: g.reportExtras()}
		long.Report, long.Running = *c, long.HasCheckpoint
		long.Failed = c.Failed && !long.Running
		return long
	}
	if g.drawsReportOptions() {
		return &command.ExtendedReport{Report: *c, ReportOptions: g.reportOptions()}
	}
	return c
}

func (g *entryGenerator) drawsReportExtras() bool {
	return g.state.env.Level >= feature.LongReports && g.chance("report extras", 40)
}

func (g *entryGenerator) reportExtras() command.ReportExtras {
	if g.chance("cut", 25) {
		return command.ReportExtras{IsCut: true}
	}
	return command.ReportExtras{HasCheckpoint: true, IsBinary: g.flag("binary"), Checkpoint: oneOf(g, []string{"", "1", "22", "333"})}
}

func (g *entryGenerator) drawsReportOptions() bool {
	return g.state.env.Level >= feature.Level6 && g.chance("report options", 60)
}

// foundJobsCommand draws a command that cancels or renews some of a queue's messages. It prefers
// the unacked ones.
func (g *entryGenerator) foundJobsCommand(q *queue, ref command.Ref) command.Command {
	found := command.FoundJobs{Ref: command.Ref{Conn: ref.Conn}, Queue: q.name}
	from := store.Position{Section: oneOf(g, []store.Section{store.SectionReady, store.SectionDelayed, store.SectionHeld, store.SectionHeld})}
	for _, gen := range q.generations {
		gen.messages.Walk(from, 3, func(e store.Entry, info store.Info) bool {
			if g.flag("found") {
				found.Places = command.AppendPlace(found.Places, command.Place{Index: info.ID.Index, Ordinal: info.ID.Ordinal, Near: uint32(e)})
			}
			return true
		})
	}
	if g.flag("renews") {
		return &command.RenewJobs{FoundJobs: found, Progress: oneOf(g, []string{"", "half"})}
	}
	return &command.CancelJobs{FoundJobs: found, BoundFor: oneOf(g, []string{"", "", "b"})}
}

func (g *entryGenerator) reportOptions() command.ReportOptions {
	if g.chance("running", 40) {
		return command.ReportOptions{Running: true}
	}
	millis := oneOf(g, []int64{0, 0, 300, 300, 5000, -1})
	return command.ReportOptions{Snoozed: g.flag("snoozed"), HasRetryAfter: millis != 0 || g.flag("at once"), RetryAfterMillis: millis}
}
