package fsm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/group"
	"github.com/triagemq/triagemq/fsm/internal/consumergroup"
	"github.com/triagemq/triagemq/fsm/internal/transaction"
	"github.com/triagemq/triagemq/fsm/stream"
)

func TestStagedOffsetsNeedTheCurrentGeneration(t *testing.T) {
	p := newTransactionDriver(t).newTransactor("id")
	as := func(member string, generation int64) *command.StageOffsets {
		c := p.staging(0, 1)
		c.MemberID, c.Generation = member, generation
		return c
	}
	p.expectGroup(as("a", 1), group.IllegalGeneration)
	p.activateGroup()
	p.expectGroup(as("a", 0), group.IllegalGeneration)
	p.expectGroup(as("b", 1), group.UnknownMember)
	p.expectGroup(as("b", -1), group.UnknownMember)
	p.expectGroup(as("", 1), group.UnknownMember)
	p.expectTransactionState("id", TransactionEmpty)
	p.expectGroup(as("", -1), group.OK)
	p.expectGroup(p.staging(2, 1), group.UnknownTopicOrPartition)
	p.expectGroup(as("a", 1), group.OK)
	p.expireMember(1)
	p.end(true)
	p.expectFetched(0, 1)
}

func TestStagedOffsetIsUnstableUntilAllItsTransactionsEnd(t *testing.T) {
	d := newTransactionDriver(t)
	expectStaged := func(want string) {
		t.Helper()
		offsets, _ := d.state.FetchGroupOffsets(Principal{VHost: "/"}, "g", nil)
		if got := fmt.Sprint(offsets[0].Offset, offsets[0].Staged, offsets[1].Staged); got != want {
			t.Fatalf("got %s, want %s", got, want)
		}
	}
	d.expectGroup(groupCommitOf(0, 1), group.OK)
	d.expectGroup(groupCommitOf(1, 1), group.OK)
	a, b := d.newTransactor("a"), d.newTransactor("b")
	a.stage(0, 2)
	a.stage(0, 3)
	b.stage(0, 4)
	expectStaged("1 true false")
	a.end(true)
	expectStaged("3 true false")
	b.end(false)
	expectStaged("3 false false")
}

func namedConsume(name string) *command.Consume {
	c := consumeAll("t")
	c.Arguments = table(stream.ArgConsumerName, name, stream.ArgPartition, int32(0)).Append(nil)
	return c
}

func TestOthersWaitForStagedOffsets(t *testing.T) {
	p := newTransactionDriver(t).newTransactor("id")
	p.stage(0, 1)
	p.expectGroup(&command.DeleteGroup{Ref: driverSession, Group: "g"}, group.NotEmpty)
	deletion := &command.DeleteGroupOffsets{Ref: driverSession, Group: "g", Partitions: p.joining(0).Partitions}
	p.expectGroup(deletion, group.SubscribedToTopic)
	p.expectGroup(groupCommitOf(0, 5), group.Busy)
	p.expectGroup(groupCommitOf(1, 5), group.OK)

	reset, consume := &command.ResetOffset{Queue: "t", Name: "g", Create: true}, namedConsume("g")
	reset.Ref, consume.Ref = command.Ref{Conn: 1, Channel: 2}, command.Ref{Conn: 1, Channel: 3}
	p.apply(&command.OpenChannel{Ref: reset.Ref}, &command.OpenChannel{Ref: consume.Ref}, &command.SetQos{Ref: consume.Ref, Count: 1})
	p.expectCode(reset, PreconditionFailed, "open Kafka transaction")
	p.expectCode(consume, PreconditionFailed, "open Kafka transaction")

	p.end(true)
	p.expectFetched(0, 1)
	p.apply(&command.SetQos{Ref: driverChannel, Count: 1})
	p.expectCode(namedConsume("g"), OK, "")
	p.expectGroup(p.staging(0, 2), group.InconsistentProtocol)
}

func TestOffsetThatWasSentLastWins(t *testing.T) {
	p := newTransactionDriver(t).newTransactor("id")
	p.activateGroup()
	p.stage(0, 1)
	commit := groupCommitOf(0, 5)
	commit.MemberID, commit.Generation = "a", 1
	p.expectGroup(commit, group.OK)
	p.end(true)
	p.expectFetched(0, 5)

	later := p.newTransactor("later")
	p.stage(0, 6)
	later.stage(0, 7)
	later.end(true)
	p.end(true)
	p.expectFetched(0, 7)
}

func TestGroupWithStagedOffsetsDoesNotExpire(t *testing.T) {
	p := newTransactionDriver(t).newTransactor("id")
	p.expectGroup(groupCommitOf(1, 1), group.OK)
	p.advance(GroupOffsetRetentionMillis - 1)
	p.stage(0, 1)
	p.advance(1)
	p.expectFetched(1, 1)
	p.end(false)
	p.advance(consumergroup.LingerMillis)
	p.expectGroupExists(false)
}

func TestStagedOffsetReservesItsName(t *testing.T) {
	d := newLevel6Driver(t)
	d.expectTopic(topicCreation("t", 2), 0)
	commitAs := func(name string) command.Command {
		c := groupCommitOf(0, 0)
		c.Group = name
		return c
	}
	for i := range StreamNamesMax - 1 {
		d.expectGroup(commitAs(fmt.Sprint(i)), group.OK)
	}
	p := d.newTransactor("id")
	p.stage(0, 1)
	restoreDriver(t, d)
	d.expectGroup(commitAs("last"), group.InvalidCommitSize)
	p.end(false)
	d.expectGroup(commitAs("last"), group.OK)
	d.expectGroup(p.staging(0, 1), group.InvalidCommitSize)
}

func TestStagedOffsetReservesItsMemory(t *testing.T) {
	d := newLevel6Driver(t)
	d.expectTopic(topicCreation("t", 32), 0)
	p := d.newTransactor("id")
	large := func(partition uint32) *command.StageOffsets {
		c := p.staging(partition, 1)
		c.Offsets[0].Metadata = strings.Repeat("m", command.GroupOffsetMetadataBytesMax)
		return c
	}
	d.setQuota(command.QuotaMetadataBytes, 1)
	const fitting = 15 // into the reserve of 64 KiB
	for partition := range uint32(fitting) {
		d.expectGroup(large(partition), group.OK)
	}
	d.expectGroup(large(fitting), group.InvalidCommitSize)
	d.expectGroup(large(0), group.OK) // It replaces an offset of the same size.
	p.end(true)
	d.expectFetched(fitting-1, 1)

	// One transaction at a time can still move an offset that exists.
	d.expectGroup(large(0), group.OK)
	p = d.newTransactor("other")
	d.expectGroup(large(0), group.InvalidCommitSize)
	d.check()
}

func TestLimitsOfOneTransaction(t *testing.T) {
	d := newLevel6Driver(t)
	d.expectTopic(topicCreation("t", 2), 0)
	p := d.newTransactor("id")
	for i := range command.TransactionPartitionsMax / PartitionsMax {
		topic := fmt.Sprint("t", i)
		d.expectTopic(topicCreation(topic, PartitionsMax), 0)
		join, stage := p.joining(), p.staging(0, 0)
		stage.Offsets = nil
		for number := range uint32(PartitionsMax) {
			name := command.GroupPartition{Topic: topic, Partition: number}
			join.Partitions = append(join.Partitions, name)
			stage.Offsets = append(stage.Offsets, command.GroupOffset{GroupPartition: name})
		}
		d.expectTopic(join, 0)
		d.expectTopic(join, 0)
		d.expectGroup(stage, group.OK)
	}
	d.expectRefusal(p.joining(0), TopicPolicyViolation, "at most 1024 partitions")
	d.expectRefusal(p.appending(0), TopicPolicyViolation, "at most 1024 partitions")
	d.expectGroup(p.staging(0, 0), group.InvalidCommitSize)
	for i := range transaction.GroupsMax - 1 {
		d.expectTopic(p.joiningGroup(fmt.Sprint(i)), 0)
	}
	d.expectTopic(p.joiningGroup("g"), 0)
	d.expectRefusal(p.joiningGroup("last"), TopicPolicyViolation, "at most 64 groups")
	stage := p.staging(0, 0)
	stage.Group = "last"
	d.expectRefusal(stage, TopicPolicyViolation, "at most 64 groups")
	restoreDriver(t, d)
	if got, _ := d.state.Transaction("/", "id"); got.PartitionCount != 1024 || got.OffsetCount != 1024 {
		t.Errorf("the transaction has %d partitions and %d offsets", got.PartitionCount, got.OffsetCount)
	}
}
