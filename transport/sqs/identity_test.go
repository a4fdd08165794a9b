package sqs

import (
	"regexp"
	"slices"
	"testing"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/transport/sqs/message"
)

// overAMQP runs commands on a new channel, and waits until they have been applied.
func (c *testClient) overAMQP(build func(ref command.Ref) []command.Command) {
	c.t.Helper()
	h := replyHandler{make(chan struct{})}
	s, err := c.node.OpenSession(c.ctx, broker.SessionSpec{VHost: "/", User: "guest"}, h)
	c.check(err)
	ref := command.Ref{Conn: s.Conn(), Channel: 1, Incarnation: 1}
	encoded := (&command.OpenChannel{Ref: ref}).Append(nil)
	for _, one := range build(ref) {
		encoded = one.Append(encoded)
	}
	last := command.DeclareQueue{Ref: ref, Name: "end-of-commands", Durable: true}
	c.check(s.Submit(c.ctx, last.Append(encoded)))
	<-h.declared
}

// wantDistinctIDs receives the given bodies twice, checks their IDs, and returns them.
func wantDistinctIDs(c *testClient, queue string, bodies ...string) (ids []string) {
	c.t.Helper()
	uuid := regexp.MustCompile(`^[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$`)
	request := upToTen(queue)
	request.VisibilityTimeout = new(0)
	for _, m := range wantReceive(c, request, bodies...) {
		if !uuid.MatchString(m.MessageID) {
			c.t.Errorf("the MessageId %q is not a UUID", m.MessageID)
		}
		if slices.Contains(ids, m.MessageID) {
			c.t.Errorf("two messages in %s have the MessageId %s", queue, m.MessageID)
		}
		ids = append(ids, m.MessageID)
	}
	for i, m := range wantReceive(c, request, bodies...) {
		if m.MessageID != ids[i] {
			c.t.Errorf("a MessageId changed from %s to %s", ids[i], m.MessageID)
		}
	}
	return ids
}

func redriveTo(arn, count string) textMap {
	return textMap{"RedrivePolicy": `{"deadLetterTargetArn":"` + arn + `","maxReceiveCount":` + count + `}`}
}

func TestCopiesOfANotificationHaveTheirOwnIDs(t *testing.T) {
	c := startServer(t, protocolQuery)
	topic := c.sns().addTopic("t")
	c.addQueue("dead")
	for _, queue := range []string{"a", "b"} {
		c.sns().addSubscriber(topic, queue, "RawMessageDelivery", "true")
		c.must("SetQueueAttributes", setQueueAttributesRequest{queue, redriveTo(c.arn("dead"), "2")}, nil)
	}
	c.sns().publishTo(topic, notification{Message: "m"})
	before := slices.Concat(wantDistinctIDs(c, "a", "m"), wantDistinctIDs(c, "b", "m"))
	wantReceive(c, upToTen("a"))
	wantReceive(c, upToTen("b"))
	if after := wantDistinctIDs(c, "dead", "m", "m"); !slices.Equal(after, before) {
		t.Errorf("the dead letters have the IDs %v, want %v", after, before)
	}
	request := upToTen("dead")
	request.AttributeNames = []string{"All"}
	if m := wantReceive(c, request, "m", "m")[0]; m.Attributes != nil {
		t.Errorf("a notification without attributes has %v", m.Attributes)
	}
}

func TestRepublishedMessagesHaveTheirOwnIDs(t *testing.T) {
	c := startServer(t, protocolJSON)
	c.addQueue("q")
	var sent sendMessageResult
	c.must("SendMessage", sendMessageRequest{"q", outgoingMessage{Body: "sent"}}, &sent)
	copied, _ := (&message.Message{ID: sent.MessageID, SenderID: "guest"}).Content()
	plain := (&content.Properties{Has: content.HasMessageID, MessageID: sent.MessageID}).Append(nil)
	c.overAMQP(func(ref command.Ref) (commands []command.Command) {
		for _, properties := range [][]byte{copied, copied, plain, plain} {
			commands = append(commands, &command.Publish{Ref: ref, RoutingKey: []byte("q"), Properties: properties, Body: []byte("again")})
		}
		return commands
	})
	if ids := wantDistinctIDs(c, "q", "sent", "again", "again", "again", "again"); ids[0] != sent.MessageID {
		t.Errorf("the sent message has the ID %s, want %s", ids[0], sent.MessageID)
	}
}

func TestCopiesOfADeadLetterHaveTheirOwnIDs(t *testing.T) {
	c := startServer(t, protocolJSON)
	expireAtOnce := content.Table{{Name: "x-message-ttl", Value: int32(0)}, {Name: "x-dead-letter-exchange", Value: "amq.fanout"}}
	c.addObject(command.CreateObject{Name: "q", Arguments: expireAtOnce.Append(nil)})
	c.addQueue("dead")
	for _, queue := range []string{"a", "b"} {
		c.addQueue(queue, fsm.AttributeDeadLetterQueue, "dead", fsm.AttributeMaxReceives, "1")
		c.overAMQP(func(ref command.Ref) []command.Command {
			return []command.Command{&command.Bind{Ref: ref, Source: "amq.fanout", Destination: queue}}
		})
	}
	enqueue(c, "q", "m")
	for _, queue := range []string{"a", "b"} {
		wantReceive(c, receiveRequest{QueueURL: queue, WaitTimeSeconds: new(20), VisibilityTimeout: new(0)}, "m")
		wantReceive(c, upToTen(queue))
	}
	wantDistinctIDs(c, "dead", "m", "m")
}

// A delayed exchange routes a dead letter only when it is due, so its copies arise later.
func TestCopiesOfADelayedDeadLetterHaveTheirOwnIDs(t *testing.T) {
	c := startServer(t, protocolJSON)
	expireAtOnce := content.Table{
		{Name: "x-message-ttl", Value: int32(0)}, {Name: "x-dead-letter-exchange", Value: "later"},
	}
	c.addObject(command.CreateObject{Name: "q", Arguments: expireAtOnce.Append(nil)})
	c.addQueue("a")
	c.addQueue("b")
	fanout := content.Table{{Name: "x-delayed-type", Value: "fanout"}}.Append(nil)
	c.overAMQP(func(ref command.Ref) []command.Command {
		return []command.Command{
			&command.DeclareExchange{Ref: ref, Name: "later", Type: "x-delayed-message", Arguments: fanout},
			&command.Bind{Ref: ref, Source: "later", Destination: "a"},
			&command.Bind{Ref: ref, Source: "later", Destination: "b"},
		}
	})
	// SendMessage cannot set x-delay, but an operator's move can add it to a message that was sent.
	p := content.Properties{Has: content.HasHeaders | content.HasMessageID, MessageID: newUUID()}
	p.Headers = content.Table{{Name: content.HeaderSQSSender, Value: "guest"}, {Name: "x-delay", Value: int32(1)}}
	entry := command.SendEntry{Copies: []command.SendCopy{{Properties: p.Append(nil), Body: []byte("m")}}}
	c.asGuest(func(ref command.Ref, request uint64) command.Command {
		return &command.Send{Ref: ref, Request: request, Name: "q", Entries: []command.SendEntry{entry}}
	})
	a := wantReceive(c, receiveRequest{QueueURL: "a", WaitTimeSeconds: new(20)}, "m")[0]
	b := wantReceive(c, receiveRequest{QueueURL: "b", WaitTimeSeconds: new(20)}, "m")[0]
	if a.MessageID == b.MessageID {
		t.Errorf("both copies have the MessageId %s", a.MessageID)
	}
}

func TestFIFODeadLetterCanBeSentBack(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, c *testClient) {
		c.addQueue("dead.fifo")
		c.addQueue("q.fifo", "VisibilityTimeout", "0", fsm.AttributeDeadLetterQueue, "dead.fifo", fsm.AttributeMaxReceives, "1")
		enqueue(c, "q.fifo", "job")
		id := "job"
		for range 2 {
			m := wantReceive(c, upToTen("q.fifo"), "job")[0]
			if got := m.SystemAttributes["MessageDeduplicationId"]; got != id {
				t.Errorf("the deduplication ID in the source queue is %s, want %s", got, id)
			}
			wantReceive(c, upToTen("q.fifo"))
			letter := wantReceive(c, upToTen("dead.fifo"), "job")[0]
			id = letter.SystemAttributes["MessageDeduplicationId"]
			if id != m.MessageID {
				t.Errorf("the deduplication ID of the dead letter is %s, want its MessageId %s", id, m.MessageID)
			}
			c.must("SendMessage", sendMessageRequest{"q.fifo", outgoingMessage{Body: "job", GroupID: new("j"), DeduplicationID: &id}}, nil)
			c.must("DeleteMessage", deleteMessageRequest{"dead.fifo", letter.ReceiptHandle}, nil)
		}
	})
}

func TestFIFOTopicPassesItsGroupOnlyToFIFOQueues(t *testing.T) {
	c := startServer(t, protocolQuery)
	fifo, standard := c.sns().addTopic("t.fifo", "FifoTopic", "true"), c.sns().addTopic("t")
	c.sns().addSubscriber(fifo, "a.fifo", "RawMessageDelivery", "true")
	c.sns().addSubscriber(fifo, "b", "RawMessageDelivery", "true")
	c.sns().addSubscriber(standard, "c", "RawMessageDelivery", "true")
	c.sns().publishTo(fifo, notification{Message: "m", GroupID: "g", DeduplicationID: "1"})
	c.sns().publishTo(standard, notification{Message: "m", GroupID: "g"})
	for queue, want := range byName("a.fifo", "g", "b", "", "c", "g") {
		if got := wantReceive(c, upToTen(queue), "m")[0].SystemAttributes["MessageGroupId"]; got != want {
			t.Errorf("the group in %s is %q, want %q", queue, got, want)
		}
	}
}
