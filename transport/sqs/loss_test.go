package sqs

import (
	"fmt"
	"slices"
	"testing"
)

func TestMessagesWithoutADestinationAreCounted(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, c *testClient) {
		queueForSends(c, "q")
		c.mustFail("SendMessage", sendMessageRequest{"q", outgoingMessage{Body: "\x00"}}, codeInvalidMessageContents, "")
		c.mustFail("SendMessageBatch", batchOfBodies("missing", "a", "b"), codeQueueDoesNotExist, "")
		stranger := &call{node: c.node, ctx: t.Context()}
		stranger.who.VHost, stranger.who.User = "/", "nobody"
		stranger.reportNoQueue("forbidden", 1, errNoQueue())
		var got []string
		for _, s := range c.node.Losses() {
			got = append(got, fmt.Sprint(s.Cause, " ", s.RoutingKey, " ", s.Messages))
		}
		if want := []string{"no_queue missing 2"}; !slices.Equal(got, want) {
			t.Errorf("the losses are %q, want %q", got, want)
		}
	})
}
