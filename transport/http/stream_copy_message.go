package http

import (
	"fmt"
	"slices"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/store"
	"github.com/triagemq/triagemq/fsm/stream"
)

// A copy reaches its queue through the default exchange, so these headers keep the exchange and the
// routing key of the original.
const (
	headerStreamExchange   = "x-stream-exchange"
	headerStreamRoutingKey = "x-stream-routing-key"
)

// copyOf returns the message to publish for a record. It shares the record's body.
func (c *streamCopy) copyOf(record *stream.Record) (store.Content, error) {
	p, err := content.DecodeProperties(record.Properties)
	if err != nil {
		return store.Content{}, cannotCopy(record)
	}
	// A copy must not expire while it waits behind the others. As in a publish, a user cannot send
	// a message in the name of another.
	p.Has = p.Has&^content.HasExpiration | content.HasHeaders
	if c.isForeignUserID(&p) {
		p.Has &^= content.HasUserID
	}
	added := content.Table{
		{Name: stream.ArgOffset, Value: int64(record.Offset)},
		{Name: headerStreamExchange, Value: string(record.Exchange)},
		{Name: headerStreamRoutingKey, Value: string(record.RoutingKey)},
		// The state machine removes these two.
		{Name: content.HeaderProducerID, Value: c.producer},
		{Name: content.HeaderProducerSeq, Value: int64(record.Offset + 1)},
	}
	p.Headers = fsm.FilterHeaders(content.PathStreamCopy, p.Headers, c.plainHeaders)
	p.Headers = append(slices.DeleteFunc(p.Headers, func(f content.Field) bool {
		_, replaced := added.Get(f.Name)
		return replaced
	}), added...)
	properties := p.Append(nil)
	if len(p.Headers) > content.EntriesMax || len(properties) > propertiesBytesMax {
		return store.Content{}, cannotCopy(record)
	}
	return store.Content{RoutingKey: []byte(c.to.Name), Properties: properties, Body: record.Body}, nil
}

func cannotCopy(record *stream.Record) error {
	return badRequest(fmt.Sprintf("the message at offset %d cannot be copied, because it has no room for more headers; to skip it, continue at offset %d", record.Offset, record.Offset+1))
}

// transactionOf returns the command that publishes all the messages or none.
func transactionOf(ref command.Ref, messages []store.Content) command.Command {
	tx := &command.TryTx{Ref: ref}
	for _, m := range messages {
		found, _ := content.Scan(m.Properties) // copyOf has checked the limits that Scan enforces.
		publish := command.Publish{Ref: ref, RoutingKey: m.RoutingKey, Mandatory: true, Priority: found.Priority, Properties: m.Properties, Body: m.Body}
		tx.Commands = publish.Append(tx.Commands)
	}
	return tx
}
