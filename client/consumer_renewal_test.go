package client

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/triagemq/triagemq/client/internal/link"
	"github.com/triagemq/triagemq/testing/faketime"
)

func newTestChannel(conf ConsumerConfig) *consumeChannel {
	return newConsumeChannel(context.Background(), nil, &workerPool{conf: conf})
}

func TestRenewalSchedule(t *testing.T) {
	cc := newTestChannel(ConsumerConfig{Timeout: time.Hour})
	defer cc.cancel(nil)
	first, second := &Delivery{channel: cc}, &Delivery{channel: cc}
	_, endFirst := cc.beginJob(first)
	now := first.job.began
	expect := func(what string, after time.Duration, want *renewal) {
		t.Helper()
		now = now.Add(after)
		if got, due := cc.jobs.next(now); due != (want != nil) || due && got != *want {
			t.Fatalf("%s: next() = %+v, %t, want %+v", what, got, due, want)
		}
	}
	expect("a short job", renewCheckInterval-1, nil)
	expect("a long job", 1, &renewal{tag: consumerTag})
	expect("within the interval", renewInterval-1, nil)
	expect("after the interval", 1, &renewal{tag: consumerTag})
	_, endSecond := cc.beginJob(second)
	first.Progress("first")
	second.Progress("second")
	expect("new progress", 0, &renewal{consumerTag, "second"})
	endSecond()
	second.Progress("too late")
	expect("the reporting job has ended", 0, &renewal{consumerTag, "first"})

	hung, cancel := context.WithCancel(t.Context())
	cancel()
	stuck := &job{ctx: hung}
	cc.jobs.add(stuck, nil)
	expect("beside a hung handler", time.Hour, nil)
	cc.jobs.remove(stuck)

	if got, due := cc.jobs.beginDrain(now); !due || got.tag != consumerTag {
		t.Fatalf("beginDrain() = %+v, %t, want a renewal of the consumer", got, due)
	}
	expect("after the cancel", 0, &renewal{})
	endFirst()
	expect("without a job", time.Hour, nil)
}

// The consumer is canceled between the handler's return and its ack.
func TestDrainRenewsAFinishedJob(t *testing.T) {
	cc := newTestChannel(ConsumerConfig{Timeout: time.Hour})
	defer cc.cancel(nil)
	_, end := cc.beginJob(&Delivery{channel: cc})
	end()
	if _, due := cc.jobs.beginDrain(time.Now()); !due {
		t.Error("beginDrain() does not renew, so the queue's timeout can requeue the job before its ack")
	}
}

func TestProgressRestartsTimeoutOnlyIfAsked(t *testing.T) {
	for fromProgress, want := range map[bool]time.Duration{false: time.Minute, true: 110 * time.Second} {
		faketime.Test(t, func(t *testing.T) {
			cc := newTestChannel(ConsumerConfig{Timeout: time.Minute, TimeoutFromProgress: fromProgress})
			d := &Delivery{channel: cc}
			ctx, end := cc.beginJob(d)
			defer end()
			time.AfterFunc(50*time.Second, func() { d.Progress("busy") })
			<-ctx.Done()
			if got := time.Since(d.job.began); got != want || !errors.Is(context.Cause(ctx), errHandlerTimeout) {
				t.Errorf("with TimeoutFromProgress %t, the context ended after %v with %v, want a timeout after %v", fromProgress, got, context.Cause(ctx), want)
			}
		})
	}
}

func TestProgressWithoutConsumer(*testing.T) { new(Delivery).Progress("a handler under test") }

// TestRevocationCancelsOnlyItsJob checks the reuse of a job's parent context.
func TestRevocationCancelsOnlyItsJob(t *testing.T) {
	cc := newTestChannel(ConsumerConfig{Timeout: time.Hour})
	defer cc.cancel(nil)
	begin := func(tag uint64) (context.Context, func()) {
		d := &Delivery{channel: cc, job: &job{tag: tag}}
		ctx, end := cc.beginJob(d)
		cc.jobs.recordReports([]*job{d.job}, time.Now())
		return ctx, end
	}
	revoke := func(key string) {
		cc.jobs.refuse(link.Return{Content: link.Content{Key: key}, Text: textJobCanceled})
	}

	first, endFirst := begin(1)
	endFirst()
	if !errors.Is(first.Err(), context.Canceled) {
		t.Errorf("the context of a finished job has the error %v", first.Err())
	}
	second, endSecond := begin(2)
	third, endThird := begin(3)
	revoke("1")
	if second.Err() != nil {
		t.Errorf("a late refusal of the first job ended the second: %v", context.Cause(second))
	}
	revoke("2")
	if !errors.Is(context.Cause(second), ErrJobCanceled) {
		t.Errorf("the revoked job has the cause %v", context.Cause(second))
	}
	if third.Err() != nil {
		t.Errorf("revoking the second job ended the third: %v", context.Cause(third))
	}
	endThird()
	endSecond()

	fourth, endFourth := begin(4)
	defer endFourth()
	if fourth.Err() != nil {
		t.Errorf("a new job got the context of a revoked one: %v", context.Cause(fourth))
	}
	cc.cancel(ErrTakenAway)
	if !errors.Is(context.Cause(fourth), ErrTakenAway) {
		t.Errorf("after its channel ended, a job has the cause %v", context.Cause(fourth))
	}
}
