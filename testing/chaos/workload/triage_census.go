package workload

import (
	"bytes"
	"context"
	"encoding/base64"
	"net/http"
	"net/url"
	"strconv"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

const (
	censusPage = 500

	// censusBodyBytes is how much of each body a census compares, besides its length. The whole
	// body is compared whenever the message is delivered.
	censusBodyBytes = 16
)

// listing is a page of the messages in a queue.
type listing struct {
	Messages []listed `json:"messages"`
	Next     string   `json:"next"`
}

type listed struct {
	Properties struct {
		MessageID string `json:"message_id"`
	} `json:"properties"`
	Bytes    uint64 `json:"payload_bytes"`
	Payload  string `json:"payload"`
	Encoding string `json:"payload_encoding"`
}

// list returns a page of the messages in a queue that have the tag.
func (c *console) list(ctx context.Context, queue, tag, after string, limit int) (page listing, err error) {
	query := url.Values{"header": {tagHeader + "=" + tag}, "limit": {strconv.Itoa(limit)}, "truncate": {strconv.Itoa(censusBodyBytes)}}
	if after != "" {
		query.Set("after", after)
	}
	err = c.call(ctx, http.MethodGet, c.messagesPath(queue), query, &page)
	if queue == history.DeletedQueue && isNotFound(err) {
		return listing{}, nil // The broker creates it when it is first needed.
	}
	return page, err
}

// census lists all queues on one node, and records what it found once the list is complete.
func (w *triage) census(ctx context.Context) error {
	var found []history.Value
	err := w.repeat(ctx, func(ctx context.Context, c *console) error {
		return c.current(func() (err error) {
			found, err = w.listAll(ctx, c)
			return err
		})
	})
	if err != nil {
		return err
	}
	w.left = map[string]int64{}
	for _, v := range found {
		w.sees.Saw("found", v)
		w.left[v.Queue]++
	}
	w.sees.Saw("census", history.Value{Count: int64(len(found))})
	return nil
}

func (w *triage) listAll(ctx context.Context, c *console) (found []history.Value, err error) {
	for _, queue := range w.Describe().Queues {
		for page, more := (listing{}), true; more; more = page.Next != "" {
			if page, err = c.list(ctx, queue, w.tag, page.Next, censusPage); err != nil {
				return nil, err
			}
			for _, m := range page.Messages {
				id, _ := strconv.ParseUint(m.Properties.MessageID, 10, 64) // The checker reports 0 as a phantom.
				found = append(found, history.Value{ID: id, Queue: queue, Corrupt: !m.hasBodyOf(id, w.padBytes(id))})
			}
		}
	}
	return found, nil
}

// hasBodyOf compares the length and the beginning of the body.
func (m *listed) hasBodyOf(id, padBytes uint64) bool {
	start := []byte(m.Payload)
	if m.Encoding == "base64" {
		var err error
		if start, err = base64.StdEncoding.DecodeString(m.Payload); err != nil {
			return false
		}
	}
	return m.Bytes == bodyBytes(id, padBytes) && bytes.HasPrefix(body(id, 0), start)
}
