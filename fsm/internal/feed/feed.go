package feed

import (
	"cmp"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/auth"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/stream"
)

const (
	// workChange is the work to look up a feed and to check its owner's permissions.
	workChange = 1000
	// workPartition is the work to compare the position of a feed with a partition.
	workPartition = 2
)

// feed turns each record of a topic into a job. Feeds exist from feature level 5 on.
//
// The state machine cannot read a topic, whose records are in files. The leader reads them and
// proposes steps (see step.go). A feed refers to its topic and its destination by name, so it
// outlives both and continues when they are declared again.
type feed struct {
	kernel.DigestState
	kernel.Key
	owner      auth.Actor
	definition command.FeedDefinition
	version    uint64 // a serial that is replaced whenever the steps in flight become void
	paused     bool
	// resumedMillis is when the feed was last resumed, or 0. See View.ResumedMillis.
	resumedMillis int64

	// positions is indexed by partition, and may be shorter than the topic. The offsets are not
	// consumer names, because any reader of the topic could move those.
	positions []position
	counts    Counts
}

// Counts says what has become of the records that a feed has passed.
type Counts struct {
	Jobs    uint64 // became jobs
	Skipped uint64 // were unroutable or duplicates, or an operator skipped them
	Missed  uint64 // were removed from the topic before the feed reached them
}

// position is the progress of a feed in one partition.
type position struct {
	stream uint64          // the serial of the partition
	next   stream.Position // has a time only until the feed has found its first record
	hold   Hold            // why the feed has stopped at that record
}

// positionIn returns the position in a partition. The feed reads a partition that is newer than
// itself from the start, and so also a topic that was deleted and declared again.
func (f *feed) positionIn(index int, serial uint64) position {
	if index < len(f.positions) && f.positions[index].stream == serial {
		return f.positions[index]
	}
	return position{stream: serial}
}

func (f *feed) setPosition(index int, p position) {
	for len(f.positions) <= index {
		f.positions = append(f.positions, position{})
	}
	f.positions[index] = p
}

func (f *feed) label() string { return label(f.Name, f.VHost) }

func label(name, vhost string) string { return "feed '" + name + "' in vhost '" + vhost + "'" }

// Put creates a feed, or changes its definition and its owner.
func (t *Table) Put(c *command.PutFeed) *kernel.Refusal {
	work, r := t.validatePut(c)
	t.env.Work += workChange + auth.WorkScopeByte*len(c.Scopes) + work
	if r != nil {
		return r
	}
	f := t.feeds.Named(c.VHost, c.Name)
	if f == nil {
		f = &feed{Key: kernel.Key{VHost: c.VHost, Name: c.Name}, definition: c.FeedDefinition}
		t.add(f)
		t.start(f)
	}
	fromMillis := f.definition.FromMillis
	f.owner, f.definition = t.users.StoredUser(f.VHost, c.Owner).Actor(), c.FeedDefinition
	f.definition.FromMillis = fromMillis
	if c.Pause || c.Resume {
		t.setPaused(f, c.Pause)
	}
	t.restart(f)
	return nil
}

func (t *Table) setPaused(f *feed, paused bool) {
	f.paused = paused
	if !paused && t.env.Level >= feature.Level6 {
		f.resumedMillis = max(t.env.NowMillis, 0)
	}
}

// start sets the first positions of a new feed.
func (t *Table) start(f *feed) {
	topic, count := t.topicOf(f)
	for i := range count {
		serial, view := topic.Partition(i)
		next := stream.Position{Offset: view.ReadableEnd()}
		if f.definition.FromMillis != command.FeedFromNext {
			next = t.startAt(f.definition.FromMillis, view)
		}
		f.setPosition(i, position{stream: serial, next: next})
	}
}

// restart voids the steps in flight, and forgets the holds, which may no longer apply.
func (t *Table) restart(f *feed) {
	f.version = t.env.NextSerial()
	for i := range f.positions {
		f.positions[i].hold = Hold{}
	}
	t.env.MarkDirty(f)
}

// validatePut changes nothing, not even a cache, so that views can call it.
func (t *Table) validatePut(c *command.PutFeed) (work int, r *kernel.Refusal) {
	if !t.host.HasVHost(c.VHost) {
		return 0, kernel.NoVHost(c.VHost)
	}
	old := t.feeds.Named(c.VHost, c.Name)
	r = cmp.Or(t.checkMaySave(c, old), t.checkDefinition(c.Name, &c.FeedDefinition), t.checkRoom(c, old))
	if r != nil || c.Imported {
		return 0, r
	}
	hold := t.checkCanRun(t.users.StoredUser(c.VHost, c.Owner), &c.FeedDefinition)
	if hold.Cause == Running {
		hold, work = t.host.FindFeedLoop(c.VHost, &c.FeedDefinition)
	}
	return work, hold.refusal()
}

// checkDefinition checks what does not depend on the state.
func (t *Table) checkDefinition(name string, d *command.FeedDefinition) *kernel.Refusal {
	toQueue := d.Exchange == ""
	switch {
	case name == "":
		return kernel.Refuse(kernel.PreconditionFailed, "the feed name must not be empty")
	case d.Topic == "":
		return kernel.Refuse(kernel.PreconditionFailed, "a feed needs a topic")
	case d.FromMillis < command.FeedFromNext:
		return kernel.Refuse(kernel.PreconditionFailed, "a feed cannot start before 1970")
	case toQueue && d.RoutingKey == "":
		return kernel.Refuse(kernel.PreconditionFailed, "a feed needs a queue or an exchange")
	case toQueue && t.host.IsOwnQueue(d.RoutingKey):
		return kernel.Refuse(kernel.PreconditionFailed, "a feed cannot publish to the built-in queue '%s'", d.RoutingKey)
	case toQueue && (d.RouteByKey || d.SkipUnroutable):
		return kernel.Refuse(kernel.PreconditionFailed, "only a feed to an exchange can route by key or skip unroutable records")
	case d.RouteByKey && d.RoutingKey != "":
		return kernel.Refuse(kernel.PreconditionFailed, "a feed that routes by key cannot have a fixed routing key")
	}
	return nil
}

// Change pauses, resumes or deletes a feed, or skips one record.
func (t *Table) Change(c *command.ChangeFeed) *kernel.Refusal {
	t.env.Work += workChange + auth.WorkScopeByte*len(c.Scopes)
	f := t.feeds.Named(c.VHost, c.Name)
	if f == nil {
		return kernel.Refuse(kernel.NotFound, "no %s", label(c.Name, c.VHost))
	}
	if !t.mayChange(f, t.users.Resolve(auth.Principal{VHost: c.VHost, User: c.Actor, Scopes: c.Scopes})) {
		return f.changeRefused()
	}
	switch c.Action {
	case command.FeedPause, command.FeedResume:
		t.setPaused(f, c.Action == command.FeedPause)
		t.restart(f)
	case command.FeedDelete:
		t.host.Meter(f.VHost).Add(kernel.Feeds, -feedBytes)
		t.env.MarkRemoved(f)
		t.feeds.Delete(f)
	case command.FeedSkip:
		return t.skipRecord(f, int(c.Partition), c.Offset)
	default:
		return kernel.Refuse(kernel.NotImplemented, "a feed has no action %d", c.Action)
	}
	return nil
}

// skipRecord moves a feed past the next record of a partition.
func (t *Table) skipRecord(f *feed, index int, offset uint64) *kernel.Refusal {
	topic, count := t.topicOf(f)
	if index >= count {
		return kernel.Refuse(kernel.NotFound, "topic '%s' has no partition %d", f.definition.Topic, index)
	}
	serial, view := topic.Partition(index)
	p := f.positionIn(index, serial)
	next := view.Nearest(p.next.Offset).Offset
	switch {
	case offset != next:
		return kernel.Refuse(kernel.PreconditionFailed, "%s is at offset %d of partition %d, and can skip only that record",
			f.label(), next, index)
	case offset == view.Next:
		return kernel.Refuse(kernel.PreconditionFailed, "partition %d has no record at offset %d yet", index, offset)
	case offset >= view.ReadableEnd():
		return kernel.Refuse(kernel.PreconditionFailed, "offset %d of partition %d waits for an open transaction", offset, index)
	}
	t.pass(f, &p, offset, gaps{first: view.First()})
	f.counts.Skipped++
	p.next.Offset, p.hold = offset+1, Hold{}
	f.setPosition(index, p)
	t.env.MarkDirty(f)
	return nil
}

func (t *Table) add(f *feed) {
	t.feeds.Insert(f)
	t.host.Meter(f.VHost).Add(kernel.Feeds, feedBytes)
	t.env.MarkDirty(f)
}

// topicOf returns the feed's topic and its number of partitions, which is 0 if it does not exist.
func (t *Table) topicOf(f *feed) (topic kernel.Stream, partitions int) {
	topic = t.host.Stream(f.VHost, f.definition.Topic)
	if topic == nil {
		return nil, 0
	}
	return topic, topic.PartitionCount()
}

// DropVHost removes the feeds of a virtual host that is being deleted.
func (t *Table) DropVHost(vhost string) {
	for _, f := range t.feeds.In(vhost) {
		t.env.MarkRemoved(f)
	}
	t.feeds.DeleteIn(vhost)
}
