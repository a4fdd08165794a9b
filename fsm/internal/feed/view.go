package feed

import (
	"iter"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/internal/auth"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/stream"
)

// FeedCounts is the name under which a View embeds its Counts.
type FeedCounts = Counts

// View describes a feed.
type View struct {
	VHost, Name, Owner string
	command.FeedDefinition
	Version uint64 // changes whenever the steps in flight become void
	Paused  bool
	// ResumedMillis is when the feed was last resumed, or 0. The leader does not hold older records
	// for ReasonReturned, so that an operator can release them all at once.
	ResumedMillis int64

	// Hold is what holds the feed as a whole, or else the most serious hold of a partition. Its
	// cause is never EarlierRecords, because while one partition waits for earlier records, another
	// one is either reading them or held at one of them.
	Hold Hold
	// Lag is the number of offsets that the feed has yet to pass, including those of open
	// transactions.
	Lag uint64
	FeedCounts
	Partitions []PartitionView // empty if the topic does not exist
}

// PartitionView describes the progress of a feed in one partition.
type PartitionView struct {
	Partition int
	Stream    uint64          // the serial of the partition
	Stored    stream.Position // Retention may have removed the record at this position.
	Offset    uint64          // the next record to read
	Limit     uint64          // a step may go up to here; an open transaction or a barrier keeps it below End
	End       uint64          // the offset that the next new record will get
	Hold      Hold            // what holds the record at Offset
}

// These are the results of View.State.
const (
	StateRunning = "running"
	StatePaused  = "paused"
	StateBlocked = "blocked" // waits for room
	StateFailing = "failing" // needs an operator
)

// State sums up whether the feed is making jobs.
func (v *View) State() string {
	switch {
	case v.Paused:
		return StatePaused
	case v.Hold.Cause.NeedsOperator():
		return StateFailing
	case v.Hold.Cause != Running:
		return StateBlocked
	}
	return StateRunning
}

func (t *Table) view(f *feed) View {
	v := View{
		VHost: f.VHost, Name: f.Name, Owner: f.owner.Name, FeedDefinition: f.definition,
		Version: f.version, Paused: f.paused, ResumedMillis: f.resumedMillis, FeedCounts: f.counts,
	}
	_, v.Hold = t.check(f)
	topic, count := t.topicOf(f)
	var b barrier
	if topic != nil {
		b, _ = t.barrierOf(f, topic)
	}
	for i := range count {
		p := f.viewPartition(topic, i, b)
		v.Partitions = append(v.Partitions, p)
		v.Lag += p.End - p.Offset
		v.Missed += t.missedBefore(p.Stored, p.Offset, p.Offset) // The next step adds them to the state.
		if p.Hold == orderHold {
			continue
		}
		if v.Hold.Cause == Running || !v.Hold.Cause.NeedsOperator() && p.Hold.Cause.NeedsOperator() {
			v.Hold = p.Hold
		}
	}
	if v.Hold.Cause == Running && v.Lag > 0 {
		v.Hold = t.host.FeedsMayPublish(f.VHost)
	}
	return v
}

func (f *feed) viewPartition(topic kernel.Stream, index int, b barrier) PartitionView {
	serial, log := topic.Partition(index)
	p := f.positionIn(index, serial)
	v := PartitionView{
		Partition: index, Stream: p.stream, Stored: p.next,
		Offset: log.Nearest(p.next.Offset).Offset, Limit: b.limit(index, log, p), End: log.Next, Hold: p.hold,
	}
	if v.Offset == v.Limit && v.Limit < log.ReadableEnd() {
		v.Hold = orderHold
	}
	return v
}

// Get returns one feed.
func (t *Table) Get(vhost, name string) (view View, ok bool) {
	f := t.feeds.Named(vhost, name)
	if f == nil {
		return view, false
	}
	return t.view(f), true
}

// In returns the feeds of a virtual host, or of all if vhost is empty, sorted by name.
func (t *Table) In(vhost string) (views []View) {
	feeds := t.feeds
	if vhost != "" {
		feeds = feeds.In(vhost)
	}
	for _, f := range feeds {
		views = append(views, t.view(f))
	}
	return views
}

// Len returns the number of feeds in all virtual hosts.
func (t *Table) Len() int { return len(t.feeds) }

// Stamp identifies the state of a feed and of its topic. While it stays the same, so do the offsets
// in the feed's View.
type Stamp struct {
	VHost, Name string
	Version     uint64
	Counts      Counts
	Topic       uint64 // changes whenever the topic does
}

// AppendStamps appends the stamps of the feeds that are not paused and whose virtual hosts may
// publish, sorted by virtual host. It does not visit partitions.
func (t *Table) AppendStamps(stamps []Stamp) []Stamp {
	for _, f := range t.feeds {
		if f.paused || t.host.FeedsMayPublish(f.VHost).Cause != Running {
			continue
		}
		stamps = append(stamps, Stamp{
			VHost: f.VHost, Name: f.Name, Version: f.version, Counts: f.counts,
			Topic: t.host.TopicChangedAt(f.VHost, f.definition.Topic),
		})
	}
	return stamps
}

// Due returns the feeds that have records to read and that nothing holds as a whole.
func (t *Table) Due() (views []View) {
	for _, f := range t.feeds {
		if f.paused || !t.isBehind(f) || t.host.FeedsMayPublish(f.VHost).Cause != Running {
			continue
		}
		_, hold := t.check(f)
		if hold.Cause == Running {
			views = append(views, t.view(f))
		}
	}
	return views
}

func (t *Table) isBehind(f *feed) bool {
	topic, count := t.topicOf(f)
	for i := range count {
		serial, log := topic.Partition(i)
		if f.positionIn(i, serial).next.Offset < log.ReadableEnd() {
			return true
		}
	}
	return false
}

// MayChange reports whether a principal may change, pause or delete a feed.
func (t *Table) MayChange(who auth.Principal, name string) bool {
	f := t.feeds.Named(who.VHost, name)
	return f != nil && t.mayChange(f, t.users.Resolve(who))
}

// PutRefused returns the error that a command would get now. The code is OK if there is none.
func (t *Table) PutRefused(c *command.PutFeed) (code kernel.Code, text string) {
	_, r := t.validatePut(c)
	if r != nil {
		return r.Code, r.Text
	}
	return kernel.OK, ""
}

// Definitions iterates over the definitions of a virtual host's feeds, which must not be modified.
func (t *Table) Definitions(vhost string) iter.Seq[*command.FeedDefinition] {
	return func(yield func(*command.FeedDefinition) bool) {
		for _, f := range t.feeds.In(vhost) {
			if !yield(&f.definition) {
				return
			}
		}
	}
}

// Inspect returns what a step of a feed would start with. d is nil if there is no such feed.
func (t *Table) Inspect(vhost, name string) (owner *auth.Rights, d *command.FeedDefinition, hold Hold) {
	f := t.feeds.Named(vhost, name)
	if f == nil {
		return nil, nil, Hold{}
	}
	owner, hold = t.check(f)
	return owner, &f.definition, hold
}
