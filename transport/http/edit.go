package http

import (
	"cmp"
	"context"
	"crypto/rand"
	"slices"
	"strconv"
	"time"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
)

// replayEdited sends an edited copy of a message on, and keeps the message for as long as that can be undone.
func (r *request) replayEdited() (response, error) {
	queue, err := r.readableQueue()
	if err != nil {
		return response{}, err
	}
	body, err := r.body()
	if err != nil {
		return response{}, err
	}
	for name := range body {
		if !slices.Contains([]string{"properties", "payload", "payload_encoding"}, name) {
			return response{}, badRequest("unknown field " + strconv.Quote(name))
		}
	}
	c := command.ReplayEdited{Queue: queue.Name, To: r.query.Get("to"), Name: cmp.Or(r.query.Get("name"), rand.Text()[:10])}
	if max(len(c.To), len(c.Name)) > command.ShortStringBytesMax {
		return response{}, badRequest("to, name: want 255 bytes at most")
	}
	select {
	case r.server.edits <- struct{}{}:
		defer func() { <-r.server.edits }()
	case <-time.After(outcomeBound):
		return response{}, unavailable("this node is busy with other edits; try again")
	case <-r.ctx().Done():
		return response{}, r.ctx().Err()
	}
	err = r.theMessage(func(_ int64, m *fsm.MessageView) {
		c.Index, c.Ordinal, c.Near = m.ID.Index, m.ID.Ordinal, uint32(m.Entry)
		c.Properties, c.Body = slices.Clone(m.Properties), slices.Clone(m.Body)
	})
	if err != nil {
		return response{}, err
	}
	if err := r.edit(&c, body); err != nil {
		return response{}, err
	}
	var o outcome
	err = r.withSession(r.vhost(), func(ctx context.Context, s *session) error {
		o, err = s.do(ctx, func(ref command.Ref) command.Command {
			c.Ref = ref
			return &c
		})
		return err
	})
	if err != nil {
		return response{}, err
	}
	return ok(object{{"name", c.Name}, {"to", o.queue}})
}

// edit changes what was given, and nothing else.
func (r *request) edit(c *command.ReplayEdited, given fields) error {
	if _, has := given["payload"]; has {
		if _, has := given["payload_encoding"]; !has {
			given["payload_encoding"] = "string"
		}
		var err error
		if c.Body, err = payloadOf(given, r.server.cfg.MessageBytesMax); err != nil {
			return err
		}
	}
	changes, err := given.object("properties")
	if err != nil {
		return err
	}
	p, err := content.DecodeProperties(c.Properties)
	if err != nil {
		return badRequest("the message cannot be edited: its headers are too long")
	}
	if err := changeProperties(&p, changes); err != nil {
		return err
	}
	if _, has := changes["user_id"]; has && p.Has&content.HasUserID != 0 && p.UserID != r.who.User {
		return badRequest("user_id: want " + strconv.Quote(r.who.User) + ", who is logged in")
	}
	if _, has := changes["expiration"]; has && p.Has&content.HasExpiration != 0 {
		if _, fault := content.ExpirationMillis([]byte(p.Expiration)); fault != "" {
			return badRequest("invalid expiration " + strconv.Quote(p.Expiration) + ": want a number of milliseconds")
		}
	}
	if err := p.Validate(); err != nil {
		return badRequest(err.Error())
	}
	c.Properties = p.Append(nil)
	return nil
}

// changeProperties sets those that are given, and removes those that are null; so it does with each header.
func changeProperties(p *content.Properties, changes fields) error {
	for name, value := range changes {
		i := slices.IndexFunc(propertyNames, func(n propertyName) bool { return n.name == name })
		if i < 0 {
			return badRequest("unknown property " + strconv.Quote(name))
		}
		flag := propertyNames[i].flag
		p.Has |= flag
		switch {
		case value == nil:
			p.Has &^= flag
		case flag == content.HasHeaders:
			if err := changeHeaders(p, changes); err != nil {
				return err
			}
		default:
			if err := setProperty(p, flag, changes, name); err != nil {
				return err
			}
		}
	}
	return nil
}

func changeHeaders(p *content.Properties, changes fields) error {
	headers, err := changes.object("headers")
	if err != nil {
		return err
	}
	set := fields{}
	for name, value := range headers {
		if value == nil {
			p.Headers = p.Headers.Without(name)
		} else {
			set[name] = value
		}
	}
	table, err := tableOf(set)
	for _, f := range table {
		p.Headers = p.Headers.With(f.Name, f.Value)
	}
	return err
}
