package fsm

import (
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
)

// publishTally is a RateMeter that adds up the messages of each virtual host.
type publishTally map[string]int

func (publishTally) SetRate(string, int64) {}

func (m publishTally) PublishedElsewhere(vhost string, messages int) { m[vhost] += messages }

// A node counts the messages of its own clients before they reach the log. It learns of all others
// from the log, or the clients of several nodes could exceed the rate together.
func TestRateCountsEveryMessageOfOtherNodes(t *testing.T) {
	job := publishTo("q", 0, "job")
	otherNode := command.Origin{Node: "n2", Boot: 1}
	for name, c := range map[string]struct {
		command  command.Command
		messages int
	}{
		"publish":                {job, 1},
		"transaction":            {&command.Tx{Ref: driverChannel, Commands: txOf(job, job)}, 2},
		"SQS batch":              {sendOf("q", "a", "b", "c"), 3},
		"records of Kafka":       {appendOf(batchOf(0, 5), batchOf(1, 2)), 7},
		"batch for no SQS queue": {sendOf("nowhere", "a"), 0},
	} {
		for _, node := range []struct {
			name     string
			local    command.Origin
			rate     int64
			messages int
		}{
			{"another node", otherNode, 100, c.messages},
			{"the client's node", driverOrigin, 100, 0},
			{"another node without a rate", otherNode, command.NoLimit, 0},
		} {
			d, tally := newLevel5Driver(t), publishTally{}
			d.declare("q", nil)
			d.expectTopic(topicCreation("t", 2), 0)
			d.setQuota(command.QuotaPublishRate, node.rate)
			d.state.SetLocal(node.local)
			d.apply(c.command) // An offline tool has no RateMeter.
			d.state.options.RateMeter = tally
			d.apply(c.command)
			if got := tally["/"]; got != node.messages {
				t.Errorf("%s: %s counted %d messages, want %d", name, node.name, got, node.messages)
			}
		}
	}
}
