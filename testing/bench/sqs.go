package bench

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"sync"

	"github.com/triagemq/triagemq/testing/harness"
)

// SQS is a Client that uses the JSON protocol of SQS, with batches of ten messages. Its URLs are
// the addresses of the nodes' SQS ports. It signs requests as an SDK does, but builds and scans
// their bodies without a JSON library, which leaves more of the machine to the nodes.
type SQS struct{}

const (
	sqsBatch = 10

	// SQSBodyBytesMin is the size of a timestamp in hexadecimal. An SQS message must be text.
	SQSBodyBytesMin = 16
)

// Publish implements Client. It keeps one request in progress for every ten messages of the window.
func (SQS) Publish(ctx context.Context, addr, queue string, l Load, m *Meter) error {
	return sqsWorkers(ctx, addr, l.Window, func(ctx context.Context, c *harness.SQSClient) error {
		var request []byte
		var response bytes.Buffer
		var stamp [8]byte
		padding, size := bytes.Repeat([]byte("x"), l.BodyBytes-SQSBodyBytesMin), min(l.Window, sqsBatch)
		for {
			for range size {
				if !l.Turn(ctx) {
					return nil
				}
			}
			began := Stamp(stamp[:])
			request = fmt.Appendf(request[:0], `{"QueueUrl":%q,"Entries":[`, queue)
			for i := range size {
				request = fmt.Appendf(request, `{"Id":"%d","MessageBody":"%x%s"},`, i, stamp[:], padding)
			}
			if err := postBatch(ctx, c, "SendMessageBatch", request, &response); err != nil {
				return err
			}
			for range size {
				m.Confirmed(Now() - began)
			}
		}
	})
}

// Consume implements Client. Each worker alternates between a long poll and the deletion of its
// messages. That takes two requests for each request of a publisher, so there are three workers for
// every ten messages of the prefetch. With fewer, a backlog would grow.
func (SQS) Consume(ctx context.Context, addr, queue string, prefetch int, m *Meter) error {
	receive := fmt.Appendf(nil, `{"QueueUrl":%q,"MaxNumberOfMessages":%d,"WaitTimeSeconds":20}`, queue, sqsBatch)
	return sqsWorkers(ctx, addr, 3*prefetch, func(ctx context.Context, c *harness.SQSClient) error {
		var request []byte
		var response bytes.Buffer
		for {
			if err := c.Post(ctx, "ReceiveMessage", receive, &response); err != nil {
				return err
			}
			for _, body := range jsonStrings(response.Bytes(), "Body") {
				var stamp [8]byte
				if _, err := hex.Decode(stamp[:], body[:min(len(body), SQSBodyBytesMin)]); err != nil {
					return fmt.Errorf("a message has no timestamp: %w", err)
				}
				m.Delivered(stamp[:])
			}
			handles := jsonStrings(response.Bytes(), "ReceiptHandle")
			if len(handles) == 0 {
				continue
			}
			request = fmt.Appendf(request[:0], `{"QueueUrl":%q,"Entries":[`, queue)
			for i, handle := range handles {
				request = fmt.Appendf(request, `{"Id":"%d","ReceiptHandle":"%s"},`, i, handle)
			}
			if err := postBatch(ctx, c, "DeleteMessageBatch", request, &response); err != nil {
				return err
			}
			m.Acknowledged(int64(len(handles)))
		}
	})
}

// sqsWorkers runs one worker for each batch in a window of messages, until ctx ends or one fails.
func sqsWorkers(ctx context.Context, addr string, window int, work func(context.Context, *harness.SQSClient) error) error {
	c := harness.NewSQSClient(addr)
	defer c.Close()
	run, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var workers sync.WaitGroup
	for range max(1, window/sqsBatch) {
		workers.Go(func() {
			if err := work(run, c); err != nil {
				fail(err)
			}
		})
	}
	workers.Wait()
	return UnlessDone(ctx, context.Cause(run))
}

// postBatch completes a request that ends with an entry and a comma, and sends it. It returns an
// error if any entry fails.
func postBatch(ctx context.Context, c *harness.SQSClient, action string, request []byte, response *bytes.Buffer) error {
	err := c.Post(ctx, action, append(request[:len(request)-1], "]}"...), response)
	if err == nil && bytes.Contains(response.Bytes(), []byte(`"SenderFault"`)) {
		return errors.New(action + ": " + response.String())
	}
	return err
}

// jsonStrings returns the values of all string fields with a name. They must not contain escapes.
func jsonStrings(text []byte, name string) (values [][]byte) {
	prefix := []byte(`"` + name + `":"`)
	for {
		_, after, found := bytes.Cut(text, prefix)
		if !found {
			return values
		}
		var value []byte
		value, text, _ = bytes.Cut(after, []byte(`"`))
		values = append(values, value)
	}
}
