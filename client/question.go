package client

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/triagemq/triagemq/fsm/content"
)

// answerTimeout is the time beyond a question's wait after which its answer counts as lost.
const answerTimeout = 25 * time.Second

// question is a publish that the broker answers with JSON in a direct reply.
type question struct {
	exchange string // also the capability, and the type of an answer
	subject  string // for an error
	queue    string
	headers  content.Table
	wait     time.Duration // how long the broker may delay its answer
}

// ask repeats a question until it gets an answer or a lasting refusal.
func (c *Client) ask(ctx context.Context, q *question, answer any) error {
	backoff := Backoff{Min: 20 * time.Millisecond, Max: time.Second}
	for failures := 1; ; failures++ {
		err := c.askOnce(ctx, q, answer)
		if err == nil || errors.Is(err, ErrRefused) || errors.Is(err, ErrClosed) || ctx.Err() != nil {
			return err
		}
		select {
		case <-time.After(backoff.delay(failures)):
		case <-ctx.Done():
			return fmt.Errorf("%w (the last error was: %v)", context.Cause(ctx), err)
		}
	}
}

func (c *Client) askOnce(ctx context.Context, q *question, answer any) error {
	rc, err := c.replies.get(ctx, c)
	if err != nil {
		return err
	}
	if !rc.conn.Server.Has(q.exchange) {
		return &Refusal{Code: preconditionFailed, Reason: q.subject + " needs TriageMQ 0.7.0 or newer", kind: ErrRefused}
	}
	p := content.Properties{
		Has:     content.HasHeaders | content.HasReplyTo | content.HasCorrelationID,
		ReplyTo: directReplyTo, CorrelationID: rand.Text(), Headers: q.headers,
	}
	request := encodedMessage{outgoing{Exchange: q.exchange, Key: q.queue}, "", p.Append(nil)}
	reply, err := rc.sendRequest(p.CorrelationID, request)
	if err != nil {
		return err
	}
	defer rc.cancel(p.CorrelationID)
	select {
	case a := <-reply:
		switch {
		case a.delivery == nil: // The channel has ended, perhaps because of a call of Request.
			return fmt.Errorf("no answer: %v", a.err)
		case a.delivery.Type == q.exchange:
			return json.Unmarshal(a.delivery.Body, answer)
		}
		return decodeRefusal(a.delivery)
	case <-time.After(q.wait + answerTimeout):
		return errors.New("the broker has not answered")
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// decodeRefusal returns an error that wraps ErrRefused, unless the question should be repeated.
func decodeRefusal(d *Delivery) error {
	var refusal struct{ Error, Reason string }
	if err := json.Unmarshal(d.Body, &refusal); err != nil {
		return err
	}
	switch refusal.Error {
	case "unavailable", "too_many_requests":
		return errors.New(refusal.Reason)
	case "job_not_found":
		return &Refusal{Code: notFound, Reason: refusal.Reason, kind: ErrJobNotFound}
	case "queue_not_found":
		return newRefusal(notFound, refusal.Reason)
	case "not_authorised":
		return newRefusal(accessRefused, refusal.Reason)
	}
	return newRefusal(preconditionFailed, refusal.Reason)
}
