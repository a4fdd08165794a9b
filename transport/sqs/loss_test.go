package sqs

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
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

func TestLostNotificationsCountOnlyForAWriter(t *testing.T) {
	c := startSNS(t)
	topic := c.addTopic("t")
	c.mustFail("PublishBatch", notificationBatch(topic+"x", "a", "b"), codeNotFound, "")
	c.setQuota(command.QuotaPublishRate, 0)
	c.mustFail("PublishBatch", notificationBatch(topic, "a"), codeThrottling, "")
	stranger := &call{node: c.node, ctx: t.Context()}
	stranger.who.VHost, stranger.who.User = "/", "nobody"
	stranger.reportNoTopic("forbidden", 1, errNoTopic())
	if _, err := stranger.publishAll(topic, make([]*notification, 1), nil); !strings.Contains(fmt.Sprint(err), "quota") {
		t.Errorf("the stranger got %v, want a refusal by the rate", err)
	}
	var got []string
	for _, s := range c.node.Losses() {
		got = append(got, fmt.Sprint(s.Cause, " ", s.Messages))
	}
	if want := []string{"no_exchange 2", "quota 1"}; !slices.Equal(got, want) {
		t.Errorf("the losses are %q, want %q", got, want)
	}
}
