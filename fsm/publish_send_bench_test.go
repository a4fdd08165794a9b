package fsm

import (
	"fmt"
	"strings"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
)

// These are the worst cases of longestEntries for attributes and Send.

// stringTable encodes pairs of names and values.
func stringTable(pairs ...string) []byte {
	var t content.Table
	for i := 0; i < len(pairs); i += 2 {
		t = append(t, content.Field{Name: pairs[i], Value: pairs[i+1]})
	}
	return t.Append(nil)
}

func fifoQueueNumber(i int) command.Command {
	return &command.CreateObject{Ref: driverSession, Name: fmt.Sprint("q", i), Attributes: stringTable(AttributeFIFOQueue, "true", AttributeRetention, "60")}
}

// fifoCopy returns an empty message of its own group, with the deduplication ID i.
func fifoCopy(i int) command.SendCopy {
	p := content.Properties{Has: content.HasHeaders, Headers: content.Table{
		{Name: HeaderGroup, Value: fmt.Sprint(i)}, {Name: content.HeaderDeduplication, Value: fmt.Sprint(i)},
	}}
	return command.SendCopy{Properties: p.Append(nil)}
}

func fifoSend(i int) command.Command {
	return &command.Send{Ref: driverSession, Name: "q0", Entries: []command.SendEntry{{Copies: []command.SendCopy{fifoCopy(i)}}}}
}

// setUp is like prepare at feature level 4, for commands that may exceed an entry's work limit.
func (l *entryTimer) setUp(n int, make func(i int) command.Command) {
	l.applyItems(command.AppendFeatureLevel(nil, feature.Level4))
	var b []byte
	for i := range n {
		if b = make(i).Append(b); i%1000 == 999 || i == n-1 {
			l.batch(b)
			b = b[:0]
		}
	}
	l.took = 0
}

func (l *entryTimer) createQueues() {
	l.setUp(0, nil)
	l.fill(fifoQueueNumber)
}

func (l *entryTimer) deleteQueues() {
	l.setUp(50_000, fifoQueueNumber)
	l.fill(func(i int) command.Command {
		return &command.DeleteObject{Ref: driverSession, Name: fmt.Sprint("q", i)}
	})
}

func (l *entryTimer) changeLargeAttributes() {
	large := stringTable("Policy", strings.Repeat("p", AttributesBytesMax-100))
	l.setUp(1, func(int) command.Command {
		return &command.CreateObject{Ref: driverSession, Name: "q0", Attributes: large, Tags: large}
	})
	l.fill(func(i int) command.Command {
		return &command.SetAttributes{Ref: driverSession, Name: "q0", Attributes: stringTable(AttributeGroups, fmt.Sprint(i%2 == 0))}
	})
}

func (l *entryTimer) shortenRetention() {
	l.setUp(1, func(int) command.Command { return creation("q0", AttributeGroups, "true") })
	l.setUp(200_000, fifoSend)
	l.nowMillis += 100_000
	l.apply(&command.SetAttributes{Ref: driverSession, Name: "q0", Attributes: stringTable(AttributeRetention, "60")})
	l.tickAll()
}

func (l *entryTimer) sendDuplicates() {
	const ids = 100_000 // all of them are added in the same millisecond
	l.setUp(1, fifoQueueNumber)
	l.setUp(ids, fifoSend)
	l.fill(func(int) command.Command { return fifoSend(ids - 1) })
}

func (l *entryTimer) sendToManyQueues() {
	const queues = 2000
	l.setUp(queues, fifoQueueNumber)
	l.fanout(queues)
	var names []string
	for i := range queues {
		names = append(names, fmt.Sprint("q", i))
	}
	send := &command.Send{Ref: driverSession, Topic: true, Name: "amq.fanout"}
	for i := range sendMessagesMax / queues {
		one := fifoCopy(i)
		one.Queues = names
		send.Entries = append(send.Entries, command.SendEntry{Copies: []command.SendCopy{one}})
	}
	l.apply(send)
}
