package http

import (
	"fmt"
	"math"

	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/feature"
)

// This file warns of a change after which jobs would expire during a wait that their queue imposes.

// debounceWarning says that debounced jobs would begin to expire while they wait, or returns "".
func debounceWarning(c *queueChange, level uint32) string {
	if level >= feature.LimitsFromDueTime { // The TTL starts after the quiet period.
		return ""
	}
	outlastsTTL := func(a *arguments.Queue) bool {
		return a.Debounce.On() && a.MessageTTL >= 0 && quietMillis(a) >= a.MessageTTL
	}
	if !outlastsTTL(&c.next) || outlastsTTL(&c.current) {
		return ""
	}
	return fmt.Sprintf("A debounced job in queue %s will expire before it runs, because it waits for %s and the TTL is %s.",
		c.Queue, exactPeriod(quietMillis(&c.next)), exactPeriod(c.next.MessageTTL))
}

func quietMillis(a *arguments.Queue) int64 {
	return min(a.Debounce.QuietMillis, limitIf(a.Debounce.MaxMillis > 0, a.Debounce.MaxMillis))
}

// backOffWarning says that failed jobs would expire with retries left, or returns "". It reports
// only a change that makes them expire at an earlier retry than they do now.
func backOffWarning(c *queueChange) string {
	if c.OnlyDelays && c.next.DeadLetter {
		return ""
	}
	currentMillis, _ := lifetimeOf(&c.current, c.RetentionMillis)
	nextMillis, limitName := lifetimeOf(&c.next, c.RetentionMillis)
	retry := firstExpiredRetry(c.next, nextMillis)
	if retry >= firstExpiredRetry(c.current, currentMillis) {
		return ""
	}
	if retry == 1 {
		return fmt.Sprintf("A job that fails in queue %s will expire before it is retried, because the back-off starts at %s and the %s is %s.",
			c.Queue, exactPeriod(firstDelayMillis(&c.next)), limitName, exactPeriod(nextMillis))
	}
	return fmt.Sprintf("A job that keeps failing in queue %s can expire before retry %d of %d, because its delays add up to the %s of %s.",
		c.Queue, retry, c.next.DeliveryLimit, limitName, exactPeriod(nextMillis))
}

func firstDelayMillis(a *arguments.Queue) int64 {
	return min(a.DelayedRetryMin, limitIf(a.DelayedRetryMax > 0, a.DelayedRetryMax))
}

// unlimited stands for a lifetime that never ends, and for a retry that never comes.
const unlimited = math.MaxInt64

// lifetimeOf returns the TTL or the SQS retention period, whichever is shorter, and its name.
func lifetimeOf(a *arguments.Queue, retentionMillis int64) (millis int64, name string) {
	ttlMillis := limitIf(a.MessageTTL >= 0, a.MessageTTL)
	if retentionMillis > 0 && retentionMillis < ttlMillis {
		return retentionMillis, "SQS retention period"
	}
	return ttlMillis, "TTL"
}

// growingDelaysMax bounds the work for a linear back-off with a very high delivery limit. Later
// delays are assumed to grow no further.
const growingDelaysMax = 1000

// firstExpiredRetry returns the number of the first retry that a job misses because its delays,
// without jitter, have used up its lifetime. It returns unlimited if there is no such retry.
func firstExpiredRetry(a arguments.Queue, lifetimeMillis int64) int64 {
	if a.DelayedRetry == arguments.RetryAtOnce || a.DelayedRetryMin == 0 || lifetimeMillis == unlimited {
		return unlimited
	}
	retries := a.DeliveryLimit
	if retries < 0 { // Expiry is the intended end of endless retries, so only the first one matters.
		retries = 1
	}
	a.RetryJitterPercent = 0
	leftMillis := max(lifetimeMillis, 1)
	var retry, delayMillis int64
	for leftMillis > 0 && retry < growingDelaysMax {
		nextMillis := a.BackOffMillis(retry+1, 0)
		if nextMillis == delayMillis {
			break
		}
		retry, delayMillis = retry+1, nextMillis
		leftMillis -= delayMillis
	}
	if leftMillis > 0 { // The remaining delays are equal.
		retry += (leftMillis + delayMillis - 1) / delayMillis
	}
	if retry > retries {
		return unlimited
	}
	return retry
}
