package fsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/group"
	"github.com/triagemq/triagemq/fsm/internal/consumergroup"
)

// assignmentOfU assigns partition 0 of "u".
const assignmentOfU = "\x00\x00" + "\x00\x00\x00\x01" + "\x00\x01u" + "\x00\x00\x00\x01" + "\x00\x00\x00\x00"

// newLagDriver returns a driver whose partitions have 10 and 5,000 records in "t", and 7 in "u".
func newLagDriver(t *testing.T) *driver {
	d := newLevel5Driver(t)
	d.expectTopic(topicCreation("t", 2), 0)
	d.expectTopic(topicCreation("u", 1), 0)
	inU := batchOf(0, 7)
	inU.Topic = "u"
	d.expectTopic(appendOf(batchOf(0, 10), batchOf(1, 5000), inU), 0)
	return d
}

// stabilize makes "a" the only member of the group "g".
func (d *driver) stabilize(protocolType string, subscription []byte, assignment string) {
	d.t.Helper()
	join := joinOf("a")
	join.ProtocolType, join.Protocols[0].Data = protocolType, subscription
	d.expectGroup(join, group.OK)
	d.advance(group.InitialDelayMillis)
	d.expectGroup(&command.SyncGroup{
		Ref: driverSession, Group: "g", GroupMember: command.GroupMember{MemberID: "a"}, Generation: 1,
		Assignments: []command.NamedBytes{{Name: "a", Data: []byte(assignment)}},
	}, group.OK)
}

// describeLags lists partitions with their lags. A question mark means that there is no offset.
func describeLags(g GroupDetail) string {
	var lags []string
	for _, o := range g.Offsets {
		lags = append(lags, fmt.Sprintf("%s-%d=%d%s", o.Topic, o.Partition, o.Lag, map[bool]string{true: "?"}[o.Uncommitted]))
	}
	return fmt.Sprintf("%v %d %d? %v", g.Topics, g.Lag, g.UncommittedLag, lags)
}

func TestLagCountsEveryPartitionThatAGroupReads(t *testing.T) {
	commit := func(d *driver) { d.expectGroup(groupCommitOf(0, 8), group.OK) }
	activate := (*driver).activateGroup
	leave := func(d *driver) { d.expireMember(1) }
	apply := func(c command.Command) func(*driver) { return func(d *driver) { d.apply(c) } }
	member := func(protocolType string, subscription []byte, assignment string) func(*driver) {
		return func(d *driver) { d.stabilize(protocolType, subscription, assignment) }
	}
	trim := &command.DeleteRecords{
		Ref: driverSession, Partitions: []command.RecordsBefore{{Topic: "t", Partition: 1, Offset: 4000}},
	}
	reset := &command.ResetOffset{Ref: driverChannel, Queue: "u", Name: "g", Offset: 4, Create: true}
	const (
		none   = "[] 0 0? []"
		whole  = "[t] 5010 5010? [t-0=10? t-1=5000?]"
		partly = "[t] 5002 5000? [t-0=2 t-1=5000?]"
	)
	type steps []func(*driver)
	for name, c := range map[string]struct {
		steps     steps
		want      string
		streamLag uint64 // of the consumer name "g" of "t"
	}{
		"no commit":                     {steps{activate}, whole, 0},
		"a commit in one partition":     {steps{commit, activate}, partly, 5002},
		"the first rebalance":           {steps{apply(joinOf("a"))}, whole, 0},
		"a later rebalance":             {steps{commit, activate, apply(joinOf("b"))}, partly, 5002},
		"the members have left":         {steps{commit, activate, leave}, partly, 5002},
		"they left without a commit":    {steps{activate, leave}, none, 0},
		"there has never been a member": {steps{commit}, "[t] 2 0? [t-0=2]", 2},
		"an added partition": {
			steps{commit, activate, apply(&command.AddPartitions{Ref: driverSession, Name: "t", Total: 3}), apply(appendOf(batchOf(2, 4)))},
			"[t] 5006 5004? [t-0=2 t-1=5000? t-2=4?]", 5006,
		},
		"removed records": {steps{commit, activate, apply(trim)}, "[t] 1002 1000? [t-0=2 t-1=1000?]", 1002},
		"a deleted topic": {steps{commit, activate, apply(&command.DeleteTopic{Ref: driverSession, Name: "t"})}, none, 0},
		"a queue": {
			steps{func(d *driver) { d.declare("q", nil) }, member("consumer", subscriptionTo("q"), "")}, none, 0,
		},
		"an assignment outside the subscription": {
			steps{member("consumer", subscriptionTo("t"), assignmentOfU)}, "[t u] 5017 5017? [t-0=10? t-1=5000? u-0=7?]", 0,
		},
		"an offset that an operator has stored": {
			steps{apply(reset), member("consumer", subscriptionTo("u"), "")}, "[u] 3 0? [u-0=3]", 0,
		},
		"a malformed assignment":   {steps{member("consumer", subscriptionTo("t"), "\x00\x00\x7f\xff\xff\xffxx")}, whole, 0},
		"a malformed subscription": {steps{member("consumer", []byte{0}, assignmentOfU)}, "[u] 7 7? [u-0=7?]", 0},
		"workers of Connect":       {steps{commit, member("connect", subscriptionTo("u"), assignmentOfU)}, "[t] 2 0? [t-0=2]", 2},
	} {
		t.Run(name, func(t *testing.T) {
			d := newLagDriver(t)
			for _, step := range c.steps {
				step(d)
			}
			g, _ := d.state.GroupDetail("/", "g")
			if got := describeLags(g); got != c.want {
				t.Errorf("the group is %q, want %q", got, c.want)
			}
			var uncommitted uint64
			for p := range d.state.UncommittedPartitions("/", "g") {
				uncommitted += p.Lag
			}
			if uncommitted != g.UncommittedLag {
				t.Errorf("the uncommitted partitions have %d records, want %d", uncommitted, g.UncommittedLag)
			}
			if q := d.state.vhosts["/"].topic("t"); q != nil && q.queue.viewStream().LagMax != c.streamLag {
				t.Errorf("the highest lag of the stream = %d, want %d", q.queue.viewStream().LagMax, c.streamLag)
			}
		})
	}
}

// A client that got an offset for such a partition would not apply its auto.offset.reset.
func TestUncommittedPartitionsAreNotFetched(t *testing.T) {
	d := newLagDriver(t)
	d.expectGroup(groupCommitOf(0, 8), group.OK)
	d.activateGroup()
	d.expectFetched(1, -1)
	if offsets, _ := d.state.FetchGroupOffsets(Principal{VHost: "/"}, "g", nil); len(offsets) != 1 {
		t.Errorf("all offsets = %+v, want one", offsets)
	}
}

func TestFetchOfAllOffsetsListsEachOnce(t *testing.T) {
	d := newLagDriver(t)
	inU := groupCommitOf(0, 3)
	inU.Offsets[0].Topic = "u"
	for _, commit := range []*command.CommitGroupOffsets{groupCommitOf(0, 8), groupCommitOf(1, 20), inU} {
		d.expectGroup(commit, group.OK)
	}
	offsets, _ := d.state.FetchGroupOffsets(Principal{VHost: "/"}, "g", nil)
	var got []string
	for _, o := range offsets {
		got = append(got, fmt.Sprintf("%s-%d=%d", o.Topic, o.Partition, o.Offset))
	}
	if want := []string{"t-0=8", "t-1=20", "u-0=3"}; !slices.Equal(got, want) {
		t.Errorf("all offsets = %v, want %v", got, want)
	}
}

// An AMQP consumer of another stream may have the name of a group.
func TestAGroupIsAConsumerOnlyOfTopicsWithItsOffsets(t *testing.T) {
	d := newLagDriver(t)
	d.expectGroup(groupCommitOf(0, 8), group.OK)
	for topic, want := range map[string]bool{"t": true, "u": false} {
		if _, got := d.state.GroupOnTopic("/", "g", topic); got != want {
			t.Errorf("GroupOnTopic(%q) found the group: %v, want %v", topic, got, want)
		}
	}
}

func TestAGroupShowsOnlyTheTopicsThatItsViewerMayRead(t *testing.T) {
	d := newLagDriver(t)
	d.stabilize("consumer", subscriptionTo("t"), assignmentOfU)
	for scopes, c := range map[string]struct {
		want       string
		showsBytes bool
	}{
		"read:*/t read:*/u": {"[t u] 5017 5017? [t-0=10? t-1=5000? u-0=7?]", true},
		"read:*/t":          {"[t] 5010 5010? [t-0=10? t-1=5000?]", false},
		"read:*/u":          {"[u] 7 7? [u-0=7?]", false},
		"read:*/other":      {"[] 0 0? []", false},
	} {
		who := Principal{VHost: "/", User: "eve", Scopes: scopes}
		g, _ := d.state.GroupDetailFor(who, "g")
		if got := describeLags(g); got != c.want {
			t.Errorf("%s: the group is %q, want %q", scopes, got, c.want)
		}
		if listed, _ := d.state.GroupFor(who, "g"); listed.Lag != g.Lag || !slices.Equal(listed.Topics, g.Topics) {
			t.Errorf("%s: a list has %+v, want %+v", scopes, listed, g.GroupView)
		}
		if m := g.Members[0]; (m.Metadata != nil) != c.showsBytes || (m.Assignment != nil) != c.showsBytes {
			t.Errorf("%s: the member has the subscription %q and the assignment %q", scopes, m.Metadata, m.Assignment)
		}
	}
}

func TestAGroupListsOnlySomeUncommittedTopicsButCountsAll(t *testing.T) {
	d := newLagDriver(t)
	onU := groupCommitOf(0, 7)
	onU.Offsets[0].Topic = "u"
	d.expectGroup(onU, group.OK)
	subscription := []byte("\x00\x00\x00\x00\x00" + string(rune(consumergroup.UncommittedTopicsMax+1)) + "\x00\x01t")
	for i := range consumergroup.UncommittedTopicsMax {
		name := fmt.Sprintf("%03d", i)
		d.expectTopic(topicCreation(name, 1), 0)
		subscription = append(subscription, "\x00\x03"+name...)
	}
	d.stabilize("consumer", subscription, "")
	g, _ := d.state.Group("/", "g")
	if rest := strings.Join(g.Topics[consumergroup.UncommittedTopicsMax:], " "); rest != "u" || g.Lag != 5010 {
		t.Errorf("the last topics are %q and the lag is %d, want only u and 5010", rest, g.Lag)
	}
}

func TestWalksOverUncommittedPartitionsCanEndEarly(t *testing.T) {
	d := newLagDriver(t)
	d.activateGroup()
	for p := range d.state.UncommittedPartitions("/", "g") {
		if p.NewestMillis != d.nowMillis-group.InitialDelayMillis {
			t.Errorf("the newest record is from %d, want the time of the append", p.NewestMillis)
		}
		break
	}
	for p := range d.state.UncommittedPartitions("/", "deleted") {
		t.Errorf("a deleted group has the partition %+v", p)
	}
}

// BenchmarkListGroups lists the most groups that a virtual host can have, each of which subscribes
// to a topic with the most partitions.
func BenchmarkListGroups(b *testing.B) {
	d := newLevel5Driver(b)
	d.expectTopic(topicCreation("t", PartitionsMax), 0)
	for i := range consumergroup.PerVHostMax {
		join := joinOf("a")
		join.Group = fmt.Sprint("g", i)
		d.apply(join)
	}
	names := d.state.GroupNames("/")
	for b.Loop() {
		for _, name := range names {
			d.state.Group(name.VHost, name.Name)
		}
	}
}
