package workload

import (
	"bytes"
	"context"
	"encoding/base64"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

const (
	listingPageSize = 500

	// listingBodyBytes is how much of each body a listing compares, besides its length. The whole
	// body is compared whenever the message is delivered.
	listingBodyBytes = 16
)

// listing is a page of the messages in a queue.
type listing struct {
	Messages []listedMessage `json:"messages"`
	Next     string          `json:"next"`
}

type listedMessage struct {
	ID         string `json:"id"` // the broker's ID
	State      string `json:"state"`
	Properties struct {
		MessageID string         `json:"message_id"`
		Headers   map[string]any `json:"headers"`
	} `json:"properties"`
	Bytes    uint64 `json:"payload_bytes"`
	Payload  string `json:"payload"`
	Encoding string `json:"payload_encoding"`
}

// list returns up to limit messages of a queue that have the given tag, which marks the messages of
// one run. state is "" for all states. after is Next of the previous page, or "" for the first.
func (c *operatorConn) list(ctx context.Context, queue, tag, state, after string, limit int) (page listing, err error) {
	query := url.Values{"header": {tagHeader + "=" + tag}, "limit": {strconv.Itoa(limit)}, "truncate": {strconv.Itoa(listingBodyBytes)}}
	if state != "" {
		query.Set("state", state)
	}
	if after != "" {
		query.Set("after", after)
	}
	err = c.call(ctx, http.MethodGet, c.messagesPath(queue), query, &page)
	if queue == history.DeletedQueue && isNotFound(err) {
		return listing{}, nil // The broker creates this queue on first use.
	}
	return page, err
}

// recordListing lists all queues on one node. Once the listing is complete, it records a "found"
// event for each message and then a "census" event.
func (w *triageWorkload) recordListing(ctx context.Context) error {
	var found []history.Value
	err := w.retry(ctx, func(ctx context.Context, c *operatorConn) error {
		return c.linearizable(func() (err error) {
			found, err = w.listAll(ctx, c)
			return err
		})
	})
	if err != nil {
		return err
	}
	w.listed, w.remaining = found, map[string]int64{}
	for _, v := range found {
		w.observer.Saw("found", v)
		w.remaining[v.Queue]++
	}
	w.observer.Saw("census", history.Value{Count: int64(len(found))})
	return nil
}

func (w *triageWorkload) listAll(ctx context.Context, c *operatorConn) (found []history.Value, err error) {
	for _, queue := range w.Describe().Queues {
		messages, err := w.listQueue(ctx, c, queue)
		if err != nil {
			return nil, err
		}
		for _, m := range messages {
			// An invalid ID becomes 0, which the checker reports as never published.
			id, _ := strconv.ParseUint(m.Properties.MessageID, 10, 64)
			found = append(found, history.Value{
				ID: id, Queue: queue, Corrupt: !m.hasBodyOf(id, w.padBytes(id)),
				Revision: revisionOf(m.Properties.Headers), Retrying: m.State == "delayed",
			})
		}
	}
	return found, nil
}

// listQueue lists the workload's messages in a queue.
//
// The broker lists ready messages before delayed ones, so a listing of several pages misses a
// message whose retry becomes due in between. An earlier listing of only the delayed messages has
// such a message.
func (w *triageWorkload) listQueue(ctx context.Context, c *operatorConn, queue string) ([]listedMessage, error) {
	var delayed []listedMessage
	if w.ordered && (queue == w.work || queue == w.parked) {
		var err error
		if delayed, err = c.listPages(ctx, queue, w.tag, "delayed"); err != nil {
			return nil, err
		}
	}
	all, err := c.listPages(ctx, queue, w.tag, "")
	for _, m := range delayed {
		if !slices.ContainsFunc(all, func(other listedMessage) bool { return other.ID == m.ID }) {
			all = append(all, m)
		}
	}
	return all, err
}

// listPages returns all pages of a listing.
func (c *operatorConn) listPages(ctx context.Context, queue, tag, state string) (all []listedMessage, err error) {
	for page, more := (listing{}), true; more; more = page.Next != "" {
		if page, err = c.list(ctx, queue, tag, state, page.Next, listingPageSize); err != nil {
			return nil, err
		}
		all = append(all, page.Messages...)
	}
	return all, nil
}

// hasBodyOf reports whether the length and the beginning of the body match those of the message
// with the given ID.
func (m *listedMessage) hasBodyOf(id, padBytes uint64) bool {
	start := []byte(m.Payload)
	if m.Encoding == "base64" {
		var err error
		if start, err = base64.StdEncoding.DecodeString(m.Payload); err != nil {
			return false
		}
	}
	return m.Bytes == bodyBytes(id, padBytes) && bytes.HasPrefix(body(id, 0), start)
}
