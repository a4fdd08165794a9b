package client_test

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/client/clienttest"
)

// batchFixture has a queue for the members and one for the completion job, both named after the
// batch.
type batchFixture struct {
	*testing.T
	broker           *clienttest.Broker
	c                *client.Client
	name, work, done string
}

func (f batchFixture) member(body string) client.Message {
	return client.Message{Key: f.work, Batch: f.name, Body: []byte(body)}
}

func (f batchFixture) completion() client.Message {
	return client.Message{Key: f.done, AfterBatch: f.name}
}

func (f batchFixture) expectResult(want client.BatchResult) {
	f.Helper()
	want.Name = f.name
	if got := clienttest.Next(f, f.c, f.done).BatchResult(); got != want {
		f.Errorf("BatchResult() = %+v, want %+v", got, want)
	}
}

// proxied returns a second client, whose default publisher has connected through a proxy.
func (f batchFixture) proxied() (*client.Client, *proxy) {
	proxy := newProxy(f, f.broker)
	c := open(f, client.Config{Endpoints: []string{proxy.URL()}})
	publish(f, c, client.Message{Key: "nowhere", Optional: true})
	return c, proxy
}

func TestBatch(t *testing.T) {
	b := clienttest.Start(t)
	c := connect(t, b)
	for name, test := range map[string]func(batchFixture){
		"retries":     testBatchCountsRetriesOnce,
		"handlers":    testBatchGrowsOnlyOnRequest,
		"resend":      testBatchCountsResentMembersOnce,
		"overtaking":  testCompletionJobWaitsForOtherPublishers,
		"refusal":     testPublishAllWithholdsTheCompletionJob,
		"timeout":     testBatchTimeout,
		"replay":      testBatchAwaitReplay,
		"nesting":     testNestedBatches,
		"undelivered": testUndeliveredMemberStaysInItsBatch,
		"debounce":    testDebounce,
		"invalid":     testInvalidBatchFields,
		"headers":     testOtherDeliveriesKeepBatchHeaders,
		"hooks":       testBatchNamesInHeaders,
		"capability":  testBatchesNeedTheCapability,
	} {
		t.Run(name, func(t *testing.T) {
			f := batchFixture{t, b, c, name, name + ".work", name + ".done"}
			declare(t, c, client.Topology{Queues: []client.Queue{{Name: f.work}, {Name: f.done}}})
			test(f)
		})
	}
}

func testBatchCountsRetriesOnce(f batchFixture) {
	publish(f, f.c, f.member("retry"), f.member("snooze"), f.member("reject"), f.completion())
	consume(f, f.c, client.ConsumerConfig{Queue: f.work}, func(_ context.Context, d *client.Delivery) error {
		switch body := string(d.Body); {
		case d.Redelivered:
			return nil
		case body == "retry":
			return client.RetryAfter(time.Millisecond, nil)
		case body == "snooze":
			return client.Snooze(time.Millisecond)
		}
		return client.Reject(nil)
	})
	f.expectResult(client.BatchResult{Outcome: client.BatchIncomplete, Succeeded: 2, Failed: 1})
}

func testBatchGrowsOnlyOnRequest(f batchFixture) {
	publish(f, f.c, f.member("parent"), f.completion())
	consume(f, f.c, client.ConsumerConfig{Queue: f.work, Transactional: true}, func(ctx context.Context, d *client.Delivery) error {
		if string(d.Body) != "parent" {
			return nil
		}
		child := client.Message{Key: f.work, Batch: d.Batch}
		forwarded := d.Message
		forwarded.Body = nil
		return errors.Join(f.c.Publish(ctx, child), d.Publish(ctx, child, forwarded))
	})
	f.expectResult(client.BatchResult{Outcome: client.BatchSucceeded, Succeeded: 3})
}

func testBatchCountsResentMembersOnce(f batchFixture) {
	c, proxy := f.proxied()
	const basicAck = "\x00\x3c\x00\x50"
	proxy.Swallow(basicAck)
	result := make(chan error, 1)
	go func() { result <- c.PublishAll(f.Context(), f.member("1"), f.member("2"), f.completion()) }()
	eventually(f, "a confirm to be lost", func() bool { return proxy.Swallowed() > 0 })
	proxy.Swallow("")
	proxy.Cut()
	if err := receive(f, "PublishAll to return", result); err != nil {
		f.Fatal(err)
	}
	expectBodies(f, f.c, f.work, "1", "2")
	f.expectResult(client.BatchResult{Outcome: client.BatchSucceeded, Succeeded: 2})
}

// doneWhenAwaited is a context that ends as soon as a call starts to wait for it.
type doneWhenAwaited struct {
	context.Context
	cancel context.CancelFunc
}

func (c doneWhenAwaited) Done() <-chan struct{} {
	c.cancel()
	return c.Context.Done()
}

func testCompletionJobWaitsForOtherPublishers(f batchFixture) {
	c, proxy := f.proxied()
	other, err := c.Publisher(client.PublisherConfig{})
	if err != nil {
		f.Fatal(err)
	}
	proxy.Stall()
	defer proxy.Resume()
	headers := client.Headers{"x-batch": f.name}
	if _, err := other.Send(f.Context(), client.Message{Key: f.work, Headers: headers}); err != nil {
		f.Fatal(err)
	}
	clear(headers) // The caller may reuse the map.
	send := func(m client.Message) error {
		ctx, cancel := context.WithCancel(f.Context())
		defer cancel()
		_, err := c.Send(doneWhenAwaited{ctx, cancel}, m)
		return err
	}
	if err := send(f.completion()); err == nil || !strings.Contains(err.Error(), "has unconfirmed members") {
		f.Errorf("Send() = %v, want it to wait for the member", err)
	}
	if err := send(client.Message{Key: f.work, AfterBatch: "unrelated"}); err != nil {
		f.Errorf("Send() for another batch = %v, want it not to wait", err)
	}
	proxy.Resume()
	publish(f, c, f.completion())
	drainQueue(f, f.c, f.work)
	f.expectResult(client.BatchResult{Outcome: client.BatchSucceeded, Succeeded: 1})
}

func testPublishAllWithholdsTheCompletionJob(f batchFixture) {
	manage(f, f.broker, http.MethodPut, "policies/%2F/full",
		`{"pattern":"^refusal.work$","definition":{"max-length":1,"overflow":"reject-publish"}}`)
	unrelated := client.Message{Key: f.done, AfterBatch: "empty", Body: []byte("unrelated")}
	err := f.c.PublishAll(f.Context(), f.member("fits"), f.member("refused"), f.completion(), unrelated)
	expectError(f, err, client.ErrRefused)
	if !strings.Contains(err.Error(), "message 2: client: message not sent: publishing a member") {
		f.Errorf("PublishAll() = %v, want an error for the completion job", err)
	}
	clienttest.Next(f, f.c, f.work)
	expectBodies(f, f.c, f.done, "unrelated")
}

func testBatchTimeout(f batchFixture) {
	completion := f.completion()
	completion.BatchTimeout = time.Microsecond
	publish(f, f.c, f.member("never runs"), completion)
	f.expectResult(client.BatchResult{Outcome: client.BatchTimedOut, Pending: 1})
}

func testBatchAwaitReplay(f batchFixture) {
	completion := f.completion()
	completion.BatchAwaitReplay = true
	publish(f, f.c, f.member("fails"), f.member("canceled"), completion)
	rejected := make(chan bool, 1)
	consume(f, f.c, client.ConsumerConfig{Queue: f.work, Concurrency: 1, Prefetch: 1}, func(_ context.Context, d *client.Delivery) error {
		if string(d.Body) == "fails" {
			return client.Reject(nil)
		}
		rejected <- true
		return client.Snooze(time.Hour)
	}).wait(f, rejected)
	eventually(f, "the snooze", func() bool {
		s, err := f.c.QueueState(f.Context(), f.work)
		return err == nil && s.Unacknowledged == 0
	})
	if _, err := f.c.Purge(f.Context(), f.work); err != nil {
		f.Fatal(err)
	}
	expectBodies(f, f.c, f.done)
	if _, err := f.c.Purge(f.Context(), "triagemq.dead"); err != nil {
		f.Fatal(err)
	}
	f.expectResult(client.BatchResult{Outcome: client.BatchIncomplete, Failed: 1, Canceled: 1})
}

func testNestedBatches(f batchFixture) {
	err := f.c.Tx(f.Context(), func(tx *client.Tx) error {
		return tx.Publish(f.Context(),
			client.Message{Key: f.work, Batch: "inner"},
			client.Message{Key: f.work, AfterBatch: "inner", Batch: f.name},
			f.completion())
	})
	if err != nil {
		f.Fatal(err)
	}
	if d := clienttest.Next(f, f.c, f.work); d.Batch != "inner" || d.BatchResult() != (client.BatchResult{}) {
		f.Errorf("the member has the batch %q and the result %+v, want inner and none", d.Batch, d.BatchResult())
	}
	if d := clienttest.Next(f, f.c, f.work); d.Batch != f.name || d.BatchResult().Name != "inner" {
		f.Errorf("the inner completion job has the batch %q and the result %+v", d.Batch, d.BatchResult())
	}
	f.expectResult(client.BatchResult{Outcome: client.BatchSucceeded, Succeeded: 1})
}

// A program can send such a member by setting the header x-delay itself.
func testUndeliveredMemberStaysInItsBatch(f batchFixture) {
	publish(f, f.c, client.Message{Key: f.done, Delay: time.Hour}) // This starts the redelivery.
	// The delay exchange has no binding for this queue, so the job goes to delayed.undelivered.
	headers := client.Headers{"x-batch": 17, "x-debounce-id": []byte("page"), "x-delay": 1}
	publish(f, f.c, client.Message{Exchange: "delayed.amq.queues", Key: f.work, Headers: headers, Optional: true})
	if d := clienttest.Next(f, f.c, f.work); d.Batch != "17" || d.DebounceID != "page" {
		f.Errorf("the job has the batch %q and the debounce ID %q, want 17 and page", d.Batch, d.DebounceID)
	}
}

func testDebounce(f batchFixture) {
	manage(f, f.broker, http.MethodPut, "policies/%2F/debounce",
		`{"pattern":"^debounce.done$","definition":{"debounce":3600000}}`)
	publish(f, f.c, client.Message{Key: f.work, DebounceID: "page", Body: []byte("forwarded")})
	d := clienttest.Next(f, f.c, f.work)
	if d.DebounceID != "page" {
		f.Errorf("DebounceID = %q, want page", d.DebounceID)
	}
	d.Key = f.done
	publish(f, f.c,
		client.Message{Key: f.done, DebounceID: "page", Batch: f.name},
		client.Message{Key: f.done, DebounceID: "page"},
		d.Message)
	expectBodies(f, f.c, f.done, "forwarded")
	publish(f, f.c, f.completion())
	f.expectResult(client.BatchResult{Outcome: client.BatchIncomplete, Canceled: 1})
}

func testInvalidBatchFields(f batchFixture) {
	for _, tt := range []struct {
		m    client.Message
		want string
	}{
		{client.Message{Batch: strings.Repeat("n", 256)}, "at most 255 bytes"},
		{client.Message{Batch: "\xff"}, "UTF-8"},
		{client.Message{AfterBatch: "a\n"}, "without control characters"},
		{client.Message{Batch: "a\x7f"}, "without control characters"},
		{client.Message{Batch: "a", BatchTimeout: time.Hour}, "require Message.AfterBatch"},
		{client.Message{Batch: "a", BatchAwaitReplay: true}, "require Message.AfterBatch"},
		{client.Message{AfterBatch: "a", BatchTimeout: -1}, "between 0 and 30 days"},
		{client.Message{AfterBatch: "a", BatchTimeout: 30*24*time.Hour + 1}, "between 0 and 30 days"},
		{client.Message{AfterBatch: "a", Batch: "a"}, "cannot be a member"},
		{client.Message{Batch: "a", Delay: time.Hour}, "use RunIn or RunAt"},
		{client.Message{AfterBatch: "a", At: time.Now()}, "use RunIn or RunAt"},
		{client.Message{Headers: client.Headers{"x-batch": "a"}, Delay: time.Hour}, "use RunIn or RunAt"},
		{client.Message{Headers: client.Headers{"x-batch": 17}, At: time.Now()}, "use RunIn or RunAt"},
		{client.Message{Headers: client.Headers{"x-after-batch": "a"}, Delay: time.Hour}, "use RunIn or RunAt"},
	} {
		tt.m.Key = f.work
		if _, err := f.c.Send(f.Context(), tt.m); err == nil || !strings.Contains(err.Error(), tt.want) {
			f.Errorf("Send(%+v) = %v, want an error with %q", tt.m, err, tt.want)
		}
	}
}

func testBatchesNeedTheCapability(f batchFixture) {
	older := newProxy(f, f.broker)
	older.Mask("triagemq.batches")
	c := open(f, client.Config{Endpoints: []string{older.URL()}})
	for _, m := range []client.Message{f.member(""), f.completion(), {Key: f.work, DebounceID: "page"}} {
		err := c.Publish(f.Context(), m)
		if !errors.Is(err, client.ErrRefused) || !strings.Contains(err.Error(), "need TriageMQ 0.6.0") {
			f.Errorf("Publish(%+v) = %v, want a refusal that names the version", m, err)
		}
	}
	// For such a broker, x-batch is an ordinary header.
	publish(f, c, client.Message{Key: f.work, Headers: client.Headers{"x-batch": "a"}, Delay: time.Hour})
}

func testOtherDeliveriesKeepBatchHeaders(f batchFixture) {
	headers := client.Headers{"x-batch": f.name, "x-debounce-id": "page"}
	expectKept := func(what string, d *client.Delivery) {
		f.Helper()
		if d.Headers["x-batch"] != f.name || d.Headers["x-debounce-id"] != "page" {
			f.Errorf("%s has the headers %v, want %v", what, d.Headers, headers)
		}
		if d.Batch != "" || d.DebounceID != "" {
			f.Errorf("%s has the batch %q and the debounce ID %q, want none", what, d.Batch, d.DebounceID)
		}
	}
	ctx, cancel := context.WithTimeout(f.Context(), testTimeout)
	defer cancel()

	older := newProxy(f, f.broker)
	older.Mask("triagemq.batches")
	c := open(f, client.Config{Endpoints: []string{older.URL()}})
	publish(f, c, client.Message{Key: f.work, Headers: headers})
	expectKept("a job from an older broker", clienttest.Next(f, c, f.work))

	consume(f, f.c, client.ConsumerConfig{Queue: f.done}, func(ctx context.Context, d *client.Delivery) error {
		return d.Reply(ctx, client.Message{Headers: headers})
	})
	reply, err := f.c.Request(ctx, client.Message{Key: f.done})
	if err != nil {
		f.Fatal(err)
	}
	expectKept("a reply", reply)

	declare(f, f.c, client.Topology{Streams: []client.Stream{{Name: f.name}}})
	publish(f, f.c, client.Message{Key: f.name, Headers: headers})
	var read *client.Delivery
	err = f.c.ReadStream(ctx, client.ReaderConfig{Stream: f.name, From: client.FromFirst()}, func(_ context.Context, d *client.Delivery) error {
		read = d
		cancel()
		return nil
	})
	if read == nil {
		f.Fatalf("ReadStream() = %v, want a message", err)
	}
	expectKept("a stream message", read)
}

func testBatchNamesInHeaders(f batchFixture) {
	setHeader := func(_ context.Context, m *client.Message) func(error) {
		if m.Type != "" {
			m.Headers[m.Type] = "hooked"
		}
		return nil
	}
	hooks := []func(context.Context, *client.Message) func(error){setHeader}
	c := open(f, client.Config{Endpoints: []string{f.broker.URL}, OnPublish: hooks})
	for _, tt := range []struct{ member, completion client.Message }{
		{client.Message{Headers: client.Headers{"x-batch": 41}}, client.Message{AfterBatch: "41"}},
		{client.Message{Batch: "42"}, client.Message{Headers: client.Headers{"x-after-batch": uint8(42)}}},
		{client.Message{Batch: "43", Headers: client.Headers{"x-batch": "other"}}, client.Message{AfterBatch: "43"}},
		{client.Message{Batch: "44", Sequence: 1}, client.Message{AfterBatch: "44"}},
		{client.Message{Type: "x-batch"}, client.Message{Type: "x-after-batch"}},
	} {
		tt.member.Key, tt.completion.Key = "nowhere", f.done
		err := c.PublishAll(f.Context(), tt.member, tt.completion)
		if err == nil || !strings.Contains(err.Error(), "message 1: client: message not sent: publishing a member") {
			f.Errorf("PublishAll(%+v) = %v, want it to withhold the completion job", tt, err)
		}
	}
}

func TestBatchResultNeedsTheName(t *testing.T) {
	d := client.Delivery{Message: client.Message{Headers: client.Headers{"x-batch-outcome": "succeeded"}}}
	if got := d.BatchResult(); got != (client.BatchResult{}) {
		t.Errorf("BatchResult() without x-batch-done = %+v, want the zero value", got)
	}
}
