package fsm

import (
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
)

// publishWithID returns a publish to "q" with a body and a deduplication ID.
func publishWithID(body, id string) *command.Publish {
	c := publishWithHeaders("q", table(content.HeaderDeduplication, id))
	c.Body = []byte(body)
	return c
}

// TestRecoveryKeepsConfirmedMessages applies one log to a cluster and to a diverged recovery. The
// cluster has room for the message "b" because "a" was consumed. The recovery still has "a", and
// must keep "b" nevertheless.
func TestRecoveryKeepsConfirmedMessages(t *testing.T) {
	ways := map[string]func(p *command.Publish) command.Command{
		"publish": func(p *command.Publish) command.Command {
			p.Confirm = 1
			return p
		},
		"transaction": func(p *command.Publish) command.Command {
			return &command.Tx{Ref: driverChannel, Commands: txOf(p)}
		},
		"SQS send": func(p *command.Publish) command.Command {
			c := sendOf("q", "")
			c.Entries[0].Copies[0] = command.SendCopy{Properties: p.Properties, Body: p.Body}
			return c
		},
	}
	for name, c := range map[string]struct {
		arguments content.Table
		quota     string // the quota that "a" fills
		idOfB     string // "a" has the ID 1
	}{
		"max-messages": {quota: command.QuotaMessages, idOfB: "2"},
		"max-bytes":    {quota: command.QuotaBytes, idOfB: "2"},
		"max-length":   {arguments: table(argMaxLength, int32(1), argOverflow, "reject-publish"), idOfB: "2"},
		"key-max-length": {
			arguments: table("x-key-from", "routing-key", "x-key-max-length", int32(1), argOverflow, "reject-publish"),
			idOfB:     "2",
		},
		"x-cache-size": {arguments: table(argDeduplication, true, argCacheSize, int32(1)), idOfB: "2"},
		"reused ID":    {arguments: table(argDeduplication, true), idOfB: "1"},
	} {
		for way, send := range ways {
			t.Run(way+" with "+name, func(t *testing.T) {
				for recovering, want := range map[bool]string{false: "b", true: "a b"} {
					d := newLevel5Driver(t)
					d.declare("q", c.arguments)
					d.apply(publishWithID("a", "1"))
					switch c.quota {
					case command.QuotaMessages:
						d.setQuota(c.quota, d.usage().Messages)
					case command.QuotaBytes:
						d.setQuota(c.quota, d.usage().Bytes)
					}
					if recovering {
						d.state.Diverge()
					}
					d.apply(&command.Get{Ref: driverChannel, Queue: "q", NoAck: true})
					d.apply(send(publishWithID("b", c.idOfB)))
					d.wantBodies("q", want)
					d.state.Refound(d.index + 1)
					d.check()
					d.wantBodies("q", want)
				}
			})
		}
	}
}

func TestRecoveryKeepsKafkaRecordsAboveTheQuota(t *testing.T) {
	d := newLevel5Driver(t)
	d.expectTopic(topicCreation("t", 1), 0)
	d.declare("q", nil)
	d.setQuota(command.QuotaMessages, 1)
	d.apply(publishTo("q", 0, "consumed"))
	d.state.Diverge()
	d.apply(&command.Get{Ref: driverChannel, Queue: "q", NoAck: true})
	d.expectBatch(batchOf(0, 1), 0, 0)
}

// In the cluster, the queue "done" was empty when it was deleted, so the channel stayed open.
func TestRecoveryKeepsPublishesAfterDeletingAnEmptyQueue(t *testing.T) {
	d := newLevel5Driver(t)
	d.declare("done", nil)
	d.declare("q", nil)
	d.apply(publishTo("done", 0, "consumed"))
	d.state.Diverge()
	d.apply(&command.Get{Ref: driverChannel, Queue: "done", NoAck: true})
	d.apply(&command.DeleteQueue{Ref: driverChannel, Name: "done", IfEmpty: true})
	d.apply(publishTo("q", 0, "confirmed"))
	d.wantBodies("q", "confirmed")
	d.wantBodies("done", "consumed") // The recovery cannot know that it was.
}

func TestRecoveryDeletesAQueueThatIsCertainlyGone(t *testing.T) {
	d := newLevel5Driver(t)
	d.declare("q", nil)
	d.publishMany("q", 1)
	d.state.Diverge()
	d.apply(&command.DeleteQueue{Ref: driverChannel, Name: "q"})
	if _, exists := d.state.Queue("/", "q"); exists {
		t.Error("the queue exists after its deletion")
	}
}
