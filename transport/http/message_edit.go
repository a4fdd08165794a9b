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
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/piecewise"
	"github.com/triagemq/triagemq/fsm/store"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// replayEdited enqueues an edited copy of a message. The original is kept in fsm.DeletedQueue for
// as long as the edit can be undone.
func (h *messageHandlers) replayEdited(r *request) (response, error) {
	queue, err := r.readableQueue()
	if err != nil {
		return response{}, err
	}
	if err := r.refuseStream(toParam.get(r), adviceTarget); err != nil {
		return response{}, err
	}
	body := r.fields
	for name := range body {
		if !slices.Contains([]string{"properties", "payload", "payload_encoding"}, name) {
			return response{}, badRequest("unknown field " + strconv.Quote(excerpt(name)))
		}
	}
	c := command.ReplayEdited{Queue: queue.Name, To: toParam.get(r), Name: cmp.Or(moveNameParam.get(r), rand.Text()[:10])}
	select {
	case r.server.editSlot <- struct{}{}:
		defer func() { <-r.server.editSlot }()
	case <-time.After(outcomeTimeout):
		return response{}, unavailable("this node is busy with other edits; try again later")
	case <-r.ctx().Done():
		return response{}, r.ctx().Err()
	}
	var original store.Content
	var isOrdered bool
	_, newBody := body["payload"]
	err = h.visitMessage(r, func(_ int64, m *fsm.MessageView) {
		c.Index, c.Ordinal, c.Near = m.ID.Index, m.ID.Ordinal, uint32(m.Entry)
		isOrdered = m.IsOrdered()
		if c.To == "" && isOrdered && !m.IsReplayable() {
			c.To = queue.Name // The job is edited in its place.
		}
		original = store.Content{Exchange: slices.Clone(m.Exchange), RoutingKey: slices.Clone(m.RoutingKey), Properties: slices.Clone(m.Properties)}
		if !newBody {
			c.Body = piecewise.Clone(m.Body)
		}
		// Only one edit runs at a time, so it can take memory without waiting for the budget.
		r.exchange.Memory.Add(len(c.Body) + len(m.Properties))
	})
	if err != nil {
		return response{}, err
	}
	removedUserID, err := r.applyEdit(&c, original.Properties, body)
	if err != nil {
		return response{}, err
	}
	preview, err := r.checkEdit(&c, original)
	if err != nil {
		return response{}, err
	}
	var o outcome
	err = r.withSession(r.vhost(), func(ctx context.Context, s *session) error {
		if err := s.awaitPublish(ctx); err != nil {
			return err
		}
		o, err = s.do(ctx, func(ref command.Ref) command.Command {
			c.Ref = ref
			return &c
		})
		return err
	})
	if err != nil {
		return response{}, err
	}
	result := schema.EditResult{Name: c.Name, To: o.queue, RemovedUserID: removedUserID}
	if isOrdered {
		result.KeptPlace = &preview.KeepsPlace
	}
	return ok(objectOf(result))
}

// applyEdit sets the body and properties of the edited copy in c, from the original properties and
// the given changes.
//
// Consumers trust user_id to name the author, so the copy loses another user's ID. Replacing it
// with the editor's name would make an operator vouch for every dead letter that they repair.
func (r *request) applyEdit(c *command.ReplayEdited, properties []byte, given fields) (removedUserID string, err error) {
	if _, has := given["payload"]; has {
		if _, has := given["payload_encoding"]; !has {
			given["payload_encoding"] = "string"
		}
		if c.Body, err = takePayload(given, r.server.cfg.MessageBytesMax); err != nil {
			return "", err
		}
	}
	changes, err := given.object("properties")
	if err != nil {
		return "", err
	}
	p, err := content.DecodeProperties(properties)
	if err != nil {
		return "", badRequest("the message cannot be edited because it has too many headers")
	}
	if r.isForeignUserID(&p) {
		if _, has := changes["user_id"]; !has {
			removedUserID = p.UserID
		}
		p.Has &^= content.HasUserID
	}
	originalHeaders := slices.Clone(p.Headers)
	if err := changeProperties(&p, changes); err != nil {
		return "", err
	}
	if err := r.checkBatchUnchanged(originalHeaders, p.Headers); err != nil {
		return "", err
	}
	if err := r.checkNewDueTime(changedByEdit(originalHeaders, p.Headers)); err != nil {
		return "", err
	}
	if c.Properties, err = r.encodeProperties(&p, len(c.Body)); err != nil {
		return "", err
	}
	// Remove the headers for exactly-once publishing, as an ordinary publish does.
	if found, _ := content.Scan(c.Properties); found.Sequence {
		c.Properties = content.AppendWithoutSequence(nil, c.Properties)
	}
	return removedUserID, nil
}

// checkBatchUnchanged refuses an edit of the batch headers. The copy stays in the batches of the
// original whatever its headers say, so such a change would only mislead.
func (r *request) checkBatchUnchanged(original, edited content.Table) error {
	for _, name := range r.batchHeaders() {
		before, _ := original.Get(name)
		after, _ := edited.Get(name)
		if !content.Equal(before, after) {
			return badRequest("an edit cannot add, change or remove the header '" + name +
				"', because the broker acts on it only when a job is published" + fsm.JobHeadersAdvice)
		}
	}
	return nil
}

// batchHeaders returns the headers of batches, unless they are ordinary headers because of the
// feature level or the virtual host's setting.
func (r *request) batchHeaders() []string {
	if r.levelNow() < feature.Level6 || r.hasPlainHeaders(r.vhost()) {
		return nil
	}
	return content.BatchHeaders()
}

// checkEdit checks the copy as consumers would receive it. The state machine checks topic
// permissions too, but only from feature level 4 on.
func (r *request) checkEdit(c *command.ReplayEdited, original store.Content) (fsm.EditPreview, error) {
	var preview fsm.EditPreview
	r.view(func(s *fsm.State) { preview = s.PreviewEdit(r.principal(r.vhost()), c, original) })
	if preview.TopicRefused != "" {
		return preview, accessRefused(preview.TopicRefused)
	}
	return preview, checkPropertiesSize(preview.PropertiesBytes)
}

// changeProperties sets the properties in changes, and removes those whose value is null. Headers
// are changed one by one in the same way.
func changeProperties(p *content.Properties, changes fields) error {
	for name, value := range changes {
		i := slices.IndexFunc(propertyNames, func(n propertyName) bool { return n.name == name })
		if i < 0 {
			return badRequest("unknown property " + strconv.Quote(excerpt(name)))
		}
		flag := propertyNames[i].flag
		p.Has |= flag
		switch {
		case value == nil && flag == content.HasHeaders:
			p.Has, p.Headers = p.Has&^flag, nil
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
		if value != nil {
			set[name] = value
		}
	}
	p.Headers = slices.DeleteFunc(p.Headers, func(f content.Field) bool {
		value, given := headers[f.Name]
		return given && value == nil
	})
	table, err := parseTable(set)
	for _, f := range table {
		p.Headers = p.Headers.With(f.Name, f.Value)
	}
	return err
}
