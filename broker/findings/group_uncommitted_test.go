package findings

import (
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/fsm/command"
)

// groupMember is the only member of the group "billing". It subscribes to "orders" and "audit".
type groupMember struct {
	*scene
	member     command.GroupMember
	generation int64
}

func (c *groupMember) request(build func(ref command.Ref, request uint64) command.Command) {
	_, err := c.node.Request(c.ctx, guest, build)
	c.check(err)
}

func (c *groupMember) join() {
	subscription := []byte("\x00\x00" + "\x00\x00\x00\x02" + "\x00\x06orders" + "\x00\x05audit")
	c.request(func(ref command.Ref, request uint64) command.Command {
		return &command.JoinGroup{
			Ref: ref, Request: request, Group: "billing", NewMemberID: c.member.MemberID, ProtocolType: "consumer",
			SessionMillis: 1_800_000, RebalanceMillis: 600_000,
			Protocols: []command.NamedBytes{{Name: "range", Data: subscription}},
		}
	})
	c.pause(time.Second)
	c.generation++
}

func (c *groupMember) sync() {
	c.request(func(ref command.Ref, request uint64) command.Command {
		return &command.SyncGroup{Ref: ref, Request: request, Group: "billing", GroupMember: c.member, Generation: c.generation}
	})
	c.pause(2 * workInterval)
}

func (c *groupMember) start() {
	c.join()
	c.sync()
}

func (c *groupMember) stop() {
	c.request(func(ref command.Ref, request uint64) command.Command {
		return &command.LeaveGroup{Ref: ref, Request: request, Group: "billing", Members: []command.GroupMember{c.member}}
	})
	c.generation++
	c.pause(2 * workInterval)
}

func (c *groupMember) commit(partition uint32, offset int64) {
	o := command.GroupOffset{GroupPartition: command.GroupPartition{Topic: "orders", Partition: partition}, Offset: offset}
	c.request(func(ref command.Ref, request uint64) command.Command {
		return &command.CommitGroupOffsets{
			Ref: ref, Request: request, Group: "billing", GroupMember: c.member, Generation: c.generation,
			Offsets: []command.GroupOffset{o},
		}
	})
}

func (c *groupMember) write(topic string, partition, records uint32) {
	b := command.TopicBatch{
		Topic: topic, Partition: partition, Count: records, ProducerID: command.NoProducer, Data: make([]byte, 100),
	}
	c.request(func(ref command.Ref, request uint64) command.Command {
		return &command.AppendBatches{Ref: ref, Request: request, Batches: []command.TopicBatch{b}}
	})
}

func (c *groupMember) expect(after time.Duration, codes string, texts ...string) {
	c.Helper()
	c.expectAfter(after, "billing", codes)
	text := textAbout(c.monitor.Work(), "billing", true)
	for _, want := range texts {
		if !strings.Contains(text, want) {
			c.Errorf("the finding lacks %q:\n%s", want, text)
		}
	}
}

func TestPartitionsWithoutAnOffset(t *testing.T) {
	const note, warning, patience = "group_uncommitted?", "group_uncommitted", 2*lateAfterDefault + 2*workInterval
	for name, story := range map[string]func(c *groupMember){
		"a consumer starts at the end": func(c *groupMember) {
			c.write("orders", 0, 3)
			c.write("orders", 1, 5000)
			c.start()
			c.expect(0, "")
			c.expect(patience, note, "partition 1 of topic orders (lag 5000)", "This is normal")
			for offset := range int64(40) { // It keeps up with another partition.
				c.write("orders", 2, 1)
				c.pause(2 * workInterval)
				c.commit(2, offset+1)
			}
			c.expect(0, note)
			c.expectAfter(0, "orders", "")
			c.commit(0, 3)
			c.commit(1, 5000)
			c.expect(0, "")
			c.write("audit", 0, 1)
			c.expect(workInterval, "")
		},
		"a consumer is stuck on its first record": func(c *groupMember) {
			c.start()
			c.feed("orders", time.Second, "record")
			c.expect(lateAfterDefault, "")
			c.expect(patience, warning, "of topic orders", "may be stuck on its first record")
			if public := textAbout(c.monitor.Work(), "billing", false); strings.Contains(public, "orders") {
				c.Errorf("a user who may not read the topic sees its name:\n%s", public)
			}
		},
		"records arrive during the first rebalance": func(c *groupMember) {
			c.join()
			c.pause(2 * workInterval)
			c.write("orders", 1, 1)
			c.pause(2 * workInterval)
			c.sync()
			c.expect(patience, note)
		},
		"a stuck consumer is restarted": func(c *groupMember) {
			c.start()
			c.commit(0, 0)
			c.write("orders", 1, 1)
			c.expect(patience, warning)
			c.stop()
			c.expect(0, warning, "no member is running")
			c.start()
			c.expect(0, warning)
			c.commit(1, 1)
			c.expect(0, "")
		},
		"one topic may wait for longer": func(c *groupMember) {
			c.setPolicy("audit", "late-after", 3_600_000)
			c.start()
			c.write("audit", 0, 1)
			c.expect(patience, "")
			c.write("orders", 1, 1)
			c.expect(patience, warning, "of topic orders")
		},
	} {
		t.Run(name, func(t *testing.T) {
			inScene(t, func(s *scene) {
				s.addTopic("orders")
				s.addTopic("audit")
				story(&groupMember{scene: s, member: command.GroupMember{MemberID: "m"}})
			})
		})
	}
}
