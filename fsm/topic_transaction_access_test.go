package fsm

import (
	"fmt"
	"slices"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/group"
	"github.com/triagemq/triagemq/fsm/internal/transaction"
)

// openAs creates a user who may read and write the topics that match pattern, and opens a session.
func (d *driver) openAs(user, pattern string, conn uint32) command.Ref {
	d.apply(&command.InitUsers{Name: "admin"}, &command.PutUser{Name: user},
		&command.PutPermission{VHost: "/", User: user, Write: pattern, Read: pattern},
		&command.OpenSession{Ref: sessionRef(conn), VHost: "/", User: user})
	return sessionRef(conn)
}

func TestOtherUsersCannotTouchATransaction(t *testing.T) {
	d := newTransactionDriver(t)
	p := d.transactorOn(d.openAs("ann", ".*", 2), "id")
	stored := p.appending(0)
	p.write(0, 0)
	token := &command.OpenTokenSession{
		OpenSession: command.OpenSession{Ref: sessionRef(4), VHost: "/", User: "ann"}, Scopes: "read:*/* write:*/*",
	}
	d.apply(token)
	for _, session := range []command.Ref{d.openAs("bob", ".*", 3), token.Ref} {
		other := p.zombie()
		other.Ref, other.ConnectedAt, stored.Ref = session, d.index, session
		init := initOf("id")
		init.Ref = session
		for _, c := range []command.Command{
			init, other.reinit(), other.joining(1), other.appending(0), stored, other.staging(0, 1), other.ending(true), other.ending(false),
		} {
			d.expectRefusal(c, TransactionAccessRefused, "belongs to another user")
		}
	}
	p.end(true)
	d.expectStable("2/2 0/0")
}

func TestIDOfAFormerUserCanBeTakenOver(t *testing.T) {
	for name, removal := range map[string][]command.Command{
		"deleted":        {&command.DeleteUser{Name: "ann"}},
		"no permissions": {&command.DeletePermission{VHost: "/", User: "ann"}},
		"created again":  {&command.DeleteUser{Name: "ann"}, &command.PutUser{Name: "ann"}, &command.PutPermission{VHost: "/", User: "ann"}},
	} {
		d := newTransactionDriver(t)
		d.transactorOn(d.openAs("ann", ".*", 2), "id").write(0, 0)
		d.apply(removal...)
		init := initOf("id")
		init.Ref = d.openAs("eve", "^u$", 3)
		d.expectRefusal(init, TransactionAccessRefused, "has no permission")
		d.transactorOn(d.openAs("bob", ".*", 4), "id").write(0, 2)
		if got, _ := d.state.Transaction("/", "id"); got.User != "bob" {
			t.Errorf("%s: the owner is %s", name, got.User)
		}
	}
}

func TestIDOfATokenStaysWithItsHolder(t *testing.T) {
	d := newTransactionDriver(t)
	bob := d.openAs("bob", ".*", 2)
	d.apply(&command.OpenTokenSession{
		OpenSession: command.OpenSession{Ref: sessionRef(3), VHost: "/", User: "service"}, Scopes: "read:*/* write:*/*",
	})
	init := d.transactorOn(sessionRef(3), "id").reinit()
	init.Ref = bob
	d.expectRefusal(init, TransactionAccessRefused, "belongs to another user")
}

func TestTransactionNeedsPermissionsForItsTopics(t *testing.T) {
	d := newTransactionDriver(t)
	p := d.transactorOn(d.openAs("ann", "^u$", 2), "id")
	grant := func(write, read string) {
		d.apply(&command.PutPermission{VHost: "/", User: "ann", Write: write, Read: read})
	}
	d.expectRefusal(p.joining(0), TopicAccessRefused, "")
	d.expectRefusal(p.appending(0), TopicAccessRefused, "write access")
	d.expectGroup(p.staging(0, 1), group.TopicAccessRefused)
	grant("^t$", "^t$")
	p.write(0, 0)
	p.stage(0, 1)
	for _, patterns := range [][2]string{{"^u$", "^t$"}, {"^t$", "^u$"}} {
		grant(patterns[0], patterns[1])
		d.expectRefusal(p.ending(true), TransactionAccessRefused, "has no permission")
		d.expectRefusal(p.reinit(), TransactionAccessRefused, "has no permission")
	}
	grant("^amq.default$", "^t$")
	p.end(true)
}

func TestStagedOffsetsFollowTheRightsOfTheirGroup(t *testing.T) {
	d := newTeamDriver(t, 6)
	stage := func(user, topic string, want group.Code) {
		t.Helper()
		c := d.transactorOn(d.sessions[user], user).staging(0, 1)
		c.Offsets[0].Topic = topic
		d.expectGroup(c, want)
	}
	d.expectGroup(d.commit("u", "u"), group.OK)
	d.expectGroup(d.join("t t"), group.OK)
	stage("none", "t", group.GroupAccessRefused)
	stage("u", "u", group.OK) // The members may not read this topic.
}

func TestWhoSeesATransactionalID(t *testing.T) {
	d := newTransactionDriver(t)
	ann := d.openAs("ann", ".*", 2)
	d.transactorOn(ann, "id")
	d.transactorOn(ann, "other")
	d.apply(&command.PutUser{Name: "bob"}, &command.PutUser{Name: "watcher", Tags: []string{"monitoring"}})
	for user, want := range map[string]Code{"ann": OK, "admin": OK, "watcher": OK, "bob": AccessRefused} {
		who := Principal{VHost: "/", User: user}
		_, code := d.state.TransactionFor(who, "id")
		if listed := slices.Collect(d.state.TransactionsFor(who)); code != want || (len(listed) == 2) != (want == OK) {
			t.Errorf("%s gets the code %d and lists %d IDs", user, code, len(listed))
		}
		for range d.state.TransactionsFor(who) {
			break // The iterator must stop.
		}
		if _, code := d.state.TransactionFor(who, "missing"); code != NotFound {
			t.Errorf("%s gets the code %d for an unknown ID", user, code)
		}
	}
}

func TestIdleIDMakesWayForAnotherOfItsUser(t *testing.T) {
	d := newLevel6Driver(t)
	d.expectTopic(topicCreation("t", 2), 0)
	ann, bob := d.openAs("ann", ".*", 2), d.openAs("bob", ".*", 3)
	for i := range transaction.PerVHostMax {
		d.nowMillis += int64(min(i, 2) % 2) // The first ID is older than the others.
		d.transactorOn(ann, fmt.Sprint(transaction.PerVHostMax-i))
	}
	if got, want := d.state.Limits(), (LimitView{Name: "transactional_ids", VHost: "/", Used: 10_000, Limit: 10_000}); !slices.Contains(got, want) {
		t.Errorf("the limits %+v lack %+v", got, want)
	}
	refuse := func(session command.Ref, id string) {
		t.Helper()
		init := initOf(id)
		init.Ref = session
		d.expectRefusal(init, TopicPolicyViolation, "has 10000 transactional IDs")
	}
	d.nowMillis += transaction.EvictMillis - 2
	refuse(ann, "new")
	d.nowMillis++
	refuse(bob, "new")
	d.transactorOn(ann, "new")
	refuse(ann, "newer")
	if d.state.HasTransactionalID("/", "10000") {
		t.Error("the oldest ID is still there")
	}
	d.check()
}

func TestOpenTransactionsHaveALimitedNumberOfPartitions(t *testing.T) {
	const partitionsEach = 250
	d := newLevel6Driver(t)
	d.expectTopic(topicCreation("t", PartitionsMax), 0)
	var numbers []uint32
	for number := range uint32(partitionsEach) {
		numbers = append(numbers, number)
	}
	var p *transactor
	for i := range transaction.VHostMembersMax / partitionsEach {
		p = d.newOldTransactor(fmt.Sprint(i))
		d.expectTopic(p.joining(numbers...), 0)
	}
	next := d.newTransactor("next")
	d.expectRefusal(next.joining(0), TopicPolicyViolation, "have 100000 partitions and groups")
	d.expectRefusal(next.joiningGroup("g"), TopicPolicyViolation, "have 100000 partitions and groups")
	p.write(0, 0)
	p.end(true)
	next.write(0, 2)
}

func TestPartitionsOfATransactionCountTowardTheMetadataQuota(t *testing.T) {
	d := newLevel6Driver(t)
	d.expectTopic(topicCreation("t", 2), 0)
	p := d.newOldTransactor("id")
	p.write(0, 0)
	for i := range 100 { // These use up the reserve.
		d.newTransactor(fmt.Sprint(i))
	}
	d.setQuota(command.QuotaMetadataBytes, 1)
	d.expectRefusal(p.joining(1), TopicPolicyViolation, command.QuotaMetadataBytes)
	p.end(true)
}

func TestManyIdleIDsMakeRoomForOneLargeJoin(t *testing.T) {
	d := newLevel6Driver(t)
	d.expectTopic(topicCreation("t", PartitionsMax), 0)
	for i := range 200 {
		d.newTransactor(fmt.Sprint(i))
	}
	d.nowMillis += transaction.EvictMillis
	p := d.newOldTransactor("large")
	d.setQuota(command.QuotaMetadataBytes, 300<<10)
	var numbers []uint32
	for number := range uint32(PartitionsMax) {
		numbers = append(numbers, number)
	}
	d.expectTopic(p.joining(numbers...), 0)
	if left := len(slices.Collect(d.state.Transactions("/"))); left > 160 {
		t.Errorf("%d IDs are left, so the quota was not full", left)
	}
	d.check()
}

func TestIdleIDsMakeRoomInTheMetadataQuota(t *testing.T) {
	d := newLevel6Driver(t)
	d.expectTopic(topicCreation("t", 2), 0)
	ann, former, bob := d.openAs("ann", ".*", 2), d.openAs("former", ".*", 3), d.openAs("bob", ".*", 4)
	d.transactorOn(ann, "overdue").write(1, 0) // No Tick aborts it, and it must not be evicted open.
	p := d.transactorOn(ann, "oldest")
	d.transactorOn(bob, "of bob")
	d.nowMillis++
	for i := range 100 { // These exceed the reserve.
		d.transactorOn(former, fmt.Sprint(i))
	}
	d.apply(&command.DeleteUser{Name: "former"})
	d.nowMillis += transaction.EvictMillis
	count := func() int { return len(slices.Collect(d.state.Transactions("/"))) }
	d.setQuota(command.QuotaMetadataBytes, 200<<10)
	d.transactorOn(d.openAs("eve", ".*", 5), "new")
	if count() != 102 {
		t.Errorf("there are %d IDs, want a new one instead of two orphaned ones", count())
	}
	d.setQuota(command.QuotaMetadataBytes, 1)
	p.write(0, 0)
	if !d.state.HasTransactionalID("/", "of bob") || count() != 84 {
		t.Errorf("there are %d IDs, want as many as fit the reserve, and that of bob", count())
	}
	d.check()
}
