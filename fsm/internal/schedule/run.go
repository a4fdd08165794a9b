package schedule

import (
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/auth"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"math"
)

// Every message of a schedule has the first two of these headers.
const (
	HeaderName   = "x-schedule"        // the name of the schedule
	HeaderDue    = "x-schedule-due"    // when the run was due, in Unix milliseconds
	HeaderManual = "x-schedule-manual" // true if a user asked for the run
)

// FireSlackMillis is how long a FireSchedule stays valid after the run that follows it has come
// due. An older one was held up by an outage, and the leader must merge it with the later runs.
// Without any slack, a schedule would never run while proposals take longer than its interval.
const FireSlackMillis = 5000

// Run describes one run of a schedule.
type Run struct {
	DueMillis, AtMillis int64
	Manual              bool // a user asked for the run
	Outcome             Outcome
	Reason              string // why the message was not published, or ""
	// JobID is the message ID that the run gave to its job. It is empty if the run queued nothing,
	// if the schedule's message has an ID of its own, and below feature level 6.
	JobID string
}

// Outcome says what became of a run. The numbers are part of the snapshot format.
type Outcome uint8

// These are the outcomes of a run. Those from RunUnroutable on are failures.
const (
	RunNone            Outcome = iota // the schedule has not run yet
	RunPublished                      // a queue or a delayed exchange has the message
	RunDuplicate                      // deduplication dropped the message
	RunSkipped                        // the run was later than the late limit
	RunUnroutable                     // no queue is bound
	RunExchangeMissing                // the exchange does not exist
	RunQueueFull                      // at least one queue refused the message
	RunPermissionLost                 // the owner may not publish the message
	RunUserDeleted                    // the owner does not exist
	RunRejected                       // the exchange refused the message for another reason
	RunQuotaExceeded                  // the virtual host is at its quota for bytes or messages
	outcomeCount
)

var outcomeNames = [outcomeCount]string{
	"none", "published", "duplicate", "skipped", "unroutable", "exchange_missing", "queue_full", "permission_lost", "user_deleted", "rejected",
	"quota_exceeded",
}

// String returns the name of the outcome in the management API.
func (o Outcome) String() string { return outcomeNames[o] }

// Failed reports whether the run was lost for a reason that the schedule's owner did not ask for.
func (o Outcome) Failed() bool { return o >= RunUnroutable }

// Fire executes a regular run and stores the time of the next one in the same step. A second
// command for the same run, from this leader or another, no longer matches the stored time.
func (t *Table) Fire(c *command.FireSchedule) *kernel.Refusal {
	sc := t.schedules.Named(c.VHost, c.Name)
	if sc == nil || !sc.progress.accepts(c, t.env.NowMillis, t.env.Level) || t.waitsForClock(sc) {
		return kernel.Refuse(kernel.PreconditionFailed, "this run of %s is not the one that is due", label(c.Name, c.VHost))
	}
	p := &sc.progress
	p.nextMillis = c.NextMillis
	t.env.MarkDirty(p)
	if c.DueMillis != 0 {
		p.afterMillis = c.DueMillis
		p.missed += uint64(c.Missed)
		t.executeRun(sc, Run{DueMillis: c.DueMillis})
	}
	return nil
}

// waitsForClock reports whether a step of the clock has made a run due, and may still be undone.
func (t *Table) waitsForClock(sc *schedule) bool {
	millis := sc.progress.earliestRunMillis()
	return t.env.PausedUntil(millis) != millis
}

// earliestRunMillis is a lower bound for the next run, even before the leader has planned it.
func (p *progress) earliestRunMillis() int64 {
	if p.paused {
		return math.MaxInt64
	}
	return max(p.nextMillis, p.afterMillis)
}

// EarliestRunMillis returns a lower bound for the next run of any schedule, or math.MaxInt64.
func (t *Table) EarliestRunMillis() int64 {
	earliest := int64(math.MaxInt64)
	for _, sc := range t.schedules {
		earliest = min(earliest, sc.progress.earliestRunMillis())
	}
	return earliest
}

func (p *progress) accepts(c *command.FireSchedule, nowMillis int64, level uint32) bool {
	switch {
	case p.paused || c.Version != p.version || c.StoredMillis != p.nextMillis:
		return false
	case c.DueMillis == 0:
		// New zone rules can move a stored run to an earlier time.
		isEarlier := level >= feature.Level5 && c.NextMillis < p.nextMillis
		return (p.nextMillis == 0 || isEarlier) && c.NextMillis > p.afterMillis
	}
	return c.DueMillis > p.afterMillis && c.DueMillis >= p.nextMillis && c.DueMillis <= nowMillis &&
		c.NextMillis > c.DueMillis && c.NextMillis > nowMillis-FireSlackMillis
}

// RunNow executes an extra run, even of a paused schedule. The regular runs stay as they are.
func (t *Table) RunNow(c *command.RunSchedule) *kernel.Refusal {
	return t.runAs(auth.Principal{VHost: c.VHost, User: c.Actor}, c.Name)
}

func (t *Table) runAs(who auth.Principal, name string) *kernel.Refusal {
	sc, r := t.findToChange(who, name)
	if r == nil {
		t.executeRun(sc, Run{DueMillis: t.env.NowMillis, Manual: true})
	}
	return r
}

// executeRun publishes the message of a run if it can, and records the outcome.
func (t *Table) executeRun(sc *schedule, run Run) {
	run.AtMillis = t.env.NowMillis
	if t.env.Level >= feature.Level6 && !sc.hasOwnMessageID() {
		run.JobID = t.host.NextRunID()
	}
	run.Outcome, run.Reason = t.publishRun(sc, run)
	// A full queue does not keep the message from the other queues.
	if run.Outcome != RunPublished && run.Outcome != RunQueueFull {
		run.JobID = ""
	}
	p := &sc.progress
	p.recordRun(run, t.env.Level)
	switch {
	case run.Outcome == RunPublished:
		p.runs++
	case run.Outcome.Failed():
		p.failed++
	default:
		p.missed++
	}
	t.env.MarkDirty(p)
}

func (t *Table) publishRun(sc *schedule, run Run) (outcome Outcome, reason string) {
	d := &sc.definition
	t.env.Work += workRun + len(d.Properties)
	t.env.Charge(sizeOf(d) / kernel.ContentBytesPerUnit)
	if d.LateLimitMillis > 0 && run.AtMillis-run.DueMillis > d.LateLimitMillis {
		return RunSkipped, "the run was later than the late limit allows"
	}
	owner := t.users.StoredUser(sc.VHost, sc.owner.Name)
	outcome, reason = t.checkRun(sc, owner)
	if outcome.Failed() {
		return outcome, reason
	}
	return t.host.PublishRun(owner, sc.message(run))
}

// checkRun returns a failure if the owner of a schedule cannot publish to its exchange.
func (t *Table) checkRun(sc *schedule, owner *auth.Rights) (outcome Outcome, reason string) {
	if !t.owns(sc, owner) {
		return RunUserDeleted, "user '" + sc.owner.Name + "' was deleted; set another user as the schedule's owner"
	}
	switch r := t.checkCanRun(owner, &sc.definition); {
	case r == nil:
		return RunNone, ""
	case r.Code == kernel.NotFound:
		return RunExchangeMissing, r.Text
	default:
		return RunPermissionLost, r.Text
	}
}

func (sc *schedule) hasOwnMessageID() bool {
	var id content.Identity
	id.Scan(sc.definition.Properties)
	return len(id.MessageID) > 0
}

// message returns what a run publishes. It cannot fail, because checkDefinition has tried to add
// the headers.
func (sc *schedule) message(run Run) Message {
	d := &sc.definition
	properties, _ := runProperties(d.Properties, sc.Name, run)
	return Message{Schedule: sc.Name, Exchange: d.Exchange, RoutingKey: d.RoutingKey, Properties: properties, Body: d.Body}
}

// runProperties adds the headers and the ID of a run to the encoded properties of a schedule.
func runProperties(encoded []byte, name string, run Run) ([]byte, error) {
	p, err := content.DecodeProperties(encoded)
	if err != nil {
		return nil, err
	}
	p.Has |= content.HasHeaders
	p.Headers = p.Headers.Without(HeaderManual).With(HeaderName, name).With(HeaderDue, run.DueMillis)
	if run.Manual {
		p.Headers = p.Headers.With(HeaderManual, true)
	}
	if run.JobID != "" {
		p.Has |= content.HasMessageID
		p.MessageID = run.JobID
	}
	if err := p.Validate(); err != nil {
		return nil, err
	}
	return p.Append(nil), nil
}
