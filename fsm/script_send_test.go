package fsm

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
)

// This file defines the script commands that SQS and SNS use to manage objects and to send. The
// flag "topic" selects an exchange instead of a queue.
//
//	create AT NAME [topic] [attributes=TABLE] [tags=TABLE] [args=TABLE]
//	set-attributes AT NAME [topic] [attributes=TABLE] [tags=TABLE]
//	delete-object AT NAME [topic], purge-request AT QUEUE
//	subscribe AT QUEUE source=TOPIC [args=TABLE] [remove]
//	send AT NAME body=a,b [group=G] [dedup=ID] [delay=MILLIS] [version=N] ...
//	send AT NAME topic to=q1,q2/q3 [sequence] ...
//
// A send has one entry for each body, and takes the keys of a publish for its properties. In to=,
// a slash separates the copies. With "sequence", each body ends with its sequence number.

func (c *scriptCluster) sendCommandOf(l *scriptLine, ref command.Ref, name string) command.Command {
	switch l.verb {
	case "create":
		create := &command.CreateObject{
			Ref: ref, Exchange: l.has("topic"), Name: name,
			Arguments: l.table("args"), Attributes: l.stringTable("attributes"), Tags: l.stringTable("tags"),
		}
		if create.Exchange {
			create.Type = SNSExchangeType
		}
		return create
	case "set-attributes":
		return &command.SetAttributes{
			Ref: ref, Exchange: l.has("topic"), Name: name,
			Attributes: l.stringTable("attributes"), Tags: l.stringTable("tags"),
		}
	case "delete-object":
		return &command.DeleteObject{Ref: ref, Exchange: l.has("topic"), Name: name}
	case "purge-request":
		return &command.Purge{Ref: ref, Queue: name}
	case "subscribe":
		return &command.Subscribe{
			Ref: ref, Topic: l.text("source", ""), Queue: name, Remove: l.has("remove"),
			Arguments: l.stringTable("args"),
		}
	case "send":
		send := &command.Send{Ref: ref, Topic: l.has("topic"), Name: name, Version: l.number("version", 0)}
		for _, body := range l.list("body") {
			send.Entries = append(send.Entries, sendEntryOf(l, body))
		}
		return send
	}
	return nil
}

// stringTable is like table, but turns every value that is not void into a string.
func (l *scriptLine) stringTable(key string) []byte {
	fields := parseTable(l.text(key, ""))
	if len(fields) == 0 {
		return nil
	}
	for i, f := range fields {
		if f.Value != nil {
			fields[i].Value = describeValue(f.Value)
		}
	}
	return fields.Append(nil)
}

// sendEntryOf builds the entry of a Send for one body, which is also its message ID.
func sendEntryOf(l *scriptLine, body string) command.SendEntry {
	entry := command.SendEntry{
		DelayMillis: command.QueueDelay, GroupID: l.text("group", ""), DeduplicationID: l.text("dedup", ""),
	}
	copy(entry.MessageID[:], body)
	if l.text("delay", "") != "" {
		entry.DelayMillis = l.integer("delay")
	}
	p := l.properties()
	if entry.GroupID != "" {
		p.Has |= content.HasHeaders
		p.Headers = p.Headers.With(HeaderGroup, entry.GroupID)
	}
	if entry.DeduplicationID != "" {
		p.Has |= content.HasHeaders
		p.Headers = p.Headers.With(content.HeaderDeduplication, entry.DeduplicationID)
	}
	one := command.SendCopy{Properties: p.Append(nil), Body: l.padded(body)}
	if l.has("sequence") {
		one.SequenceOffset = uint32(len(one.Body))
		one.Body = append(one.Body, make([]byte, SequenceDigits)...)
	}
	if !l.has("topic") {
		entry.Copies = []command.SendCopy{one}
		return entry
	}
	for _, queues := range strings.FieldsFunc(l.text("to", ""), func(r rune) bool { return r == '/' }) {
		one.Queues = strings.Split(queues, ",")
		entry.Copies = append(entry.Copies, one)
	}
	return entry
}

func describeSent(e *Effect) string {
	if e.Code != OK {
		return "not sent: " + describeCode(e)
	}
	id := bytes.TrimRight(e.Receipt.MessageID[:], "\x00")
	return fmt.Sprintf("sent id=%s sequence=%s", id, SequenceOfMessage(e.Receipt.Sequence))
}
