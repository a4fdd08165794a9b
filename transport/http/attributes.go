package http

import (
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// attributesOf returns the SQS or SNS attributes and tags of a queue or an exchange. They are
// TriageMQ extensions, and each is left out if it would be empty.
func attributesOf(attributes, tags []byte) (a schema.Attributes) {
	if len(attributes) > 0 {
		a.Attributes = tableJSON(attributes)
	}
	if len(tags) > 0 {
		a.Tags = tableJSON(tags)
	}
	return a
}

// attributeFields is like attributesOf for an object that is built field by field.
func attributeFields(attributes, tags []byte) object {
	if len(attributes) == 0 && len(tags) == 0 {
		return nil // This saves reflection for most queues of a long list.
	}
	return objectOf(attributesOf(attributes, tags))
}

// withAttributes changes the declaration of an imported queue or exchange, so that it also sets the
// attributes and tags of its entry.
func (in *importer) withAttributes(item fields, declare func(ref command.Ref) command.Command) (func(ref command.Ref) command.Command, error) {
	attributes, err := item.table("attributes")
	if err != nil {
		return nil, err
	}
	tags, err := item.table("tags")
	if err != nil {
		return nil, err
	}
	if len(fsm.StringsOf(attributes))+len(fsm.StringsOf(tags)) == 0 {
		return declare, nil
	}
	if durable, _ := item.bool("durable", true); !durable {
		return nil, badRequest("only durable queues and exchanges can have attributes or tags")
	}
	err = in.refuseEarly(func(s *fsm.State) string {
		return command.Early(new(command.CreateObject).Append(nil), s.FeatureLevel())
	})
	return func(ref command.Ref) command.Command {
		create := &command.CreateObject{Ref: ref, Attributes: attributes, Tags: tags}
		var plain bool // CreateObject can describe the object
		declaration := declare(ref)
		switch d := declaration.(type) {
		case *command.DeclareQueue:
			create.Name, create.Arguments = d.Name, d.Arguments
			plain, d.NoWait = !d.AutoDelete, true
		case *command.DeclareExchange:
			create.Exchange, create.Name, create.Type, create.Arguments = true, d.Name, d.Type, d.Arguments
			plain, d.NoWait = !d.AutoDelete && !d.Internal, true
		}
		if plain {
			return create
		}
		return declareThenSet{declaration, command.SetAttributes{Ref: ref, Exchange: create.Exchange, Name: create.Name, Attributes: attributes, Tags: tags}}
	}, err
}

// declareThenSet is two commands that have one outcome, because the declaration asks for no reply.
type declareThenSet struct {
	command.Command
	set command.SetAttributes
}

// Append implements command.Command.
func (c declareThenSet) Append(dst []byte) []byte { return c.set.Append(c.Command.Append(dst)) }
