package workload

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// moveRequest runs one replay, move, deletion or undo through the management API.
//
// All attempts send the same name and the same up_to parameter, which a dry run determines first.
// up_to excludes messages that entered the queue after that dry run. An attempt that the client has
// abandoned may still be executed much later, for example by a paused node. It then finds nothing
// to move, because messages that have returned since are newer than up_to. That does not hold
// after an undo into an ordered queue, which restores the old IDs. There the workload relies on the
// node of an abandoned attempt catching up, or being declared down, before that undo.
type moveRequest struct {
	op    *history.Operation
	query url.Values
}

// moveResponse has the fields of both a foreground response and the status of a background move.
type moveResponse struct {
	UpTo   uint64 `json:"up_to"`
	Next   string `json:"next"`
	State  string `json:"state"`
	Reason string `json:"reason"`
}

const movePollEvery = 50 * time.Millisecond

func (w *triageWorkload) newMoveRequest(op *history.Operation) *moveRequest {
	w.moves++
	query := url.Values{"name": {fmt.Sprint(w.tag, "-", w.moves)}}
	switch op.Action {
	case history.Move:
		query.Set("to", op.To)
		fallthrough
	case history.Replay, history.Delete:
		query.Set("name", op.Name)
	case history.Discard:
		query.Set("forever", "true")
	}
	if op.Group != "" {
		query.Add("header", groupHeader+"="+op.Group)
	}
	if op.From == history.DeletedQueue {
		query.Add("header", tagHeader+"="+w.tag)
	}
	if !op.Background && w.coinFlip() {
		query.Set("limit", "100") // The operation then takes several requests.
	}
	return &moveRequest{op, query}
}

// send makes one attempt, and returns nil when the operation is complete.
func (r *moveRequest) send(ctx context.Context, c *operatorConn) error {
	if !r.query.Has("up_to") {
		var dry moveResponse
		err := c.linearizable(func() (err error) {
			dry, err = r.post(ctx, c, "dry_run", "true")
			return err
		})
		if err != nil {
			return err
		}
		r.query.Set("up_to", strconv.FormatUint(dry.UpTo, 10))
	}
	if r.op.Background {
		return r.inBackground(ctx, c)
	}
	for after := ""; ; {
		answer, err := r.post(ctx, c, "after", after)
		if after = answer.Next; err != nil || after == "" {
			return err
		}
	}
}

func (r *moveRequest) inBackground(ctx context.Context, c *operatorConn) error {
	move, err := r.post(ctx, c, "background", "true")
	for err == nil && move.State == "running" {
		select {
		case <-ctx.Done():
		case <-time.After(movePollEvery):
		}
		err = c.call(ctx, http.MethodGet, c.movePath(r.query.Get("name")), nil, &move)
	}
	if err == nil && move.State != "done" {
		return &refusal{reason: fmt.Sprintf("the move ended as %s: %s", move.State, move.Reason)}
	}
	return err
}

// post sends the request with one more parameter, unless its value is empty.
func (r *moveRequest) post(ctx context.Context, c *operatorConn, name, value string) (answer moveResponse, err error) {
	query := maps.Clone(r.query)
	if value != "" {
		query.Set(name, value)
	}
	path := c.messagesPath(r.op.From) + "/" + string(r.op.Action)
	switch r.op.Action {
	case history.Undo:
		path = c.movePath(r.op.Name) + "/undo"
	case history.Discard:
		path = c.messagesPath(r.op.From) + "/delete"
	}
	err = c.call(ctx, http.MethodPost, path, query, &answer)
	return answer, err
}
