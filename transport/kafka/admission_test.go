package kafka

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/triagemq/triagemq/broker/memory"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/testing/faketime"
)

func brieflyBlocked(s *setup) { s.kafka.BlockedTimeout = 20 * time.Millisecond }

func (f *fixture) setPublishRate(perSecond int64) {
	f.t.Helper()
	f.setQuota(command.QuotaPublishRate, perSecond)
}

func (f *fixture) setQuota(name string, value int64) {
	f.t.Helper()
	_, err := f.node.Operate(f.ctx, func(ref command.Ref) command.Command {
		return &command.PutQuota{Ref: ref, VHost: "/", Name: name, Value: value}
	})
	f.must(err)
}

func (f *fixture) awaitBlocked() {
	f.t.Helper()
	f.eventually("the connection is shown as blocked", func() bool {
		for _, traffic := range f.node.Traffic(f.ctx) {
			return traffic.Pending.Blocked != ""
		}
		return false
	})
}

func (c recordTopic) tryProduce(records int) kmsg.ProduceResponseTopicPartition {
	c.t.Helper()
	request := c.produceRequest(0, batchAt(1, make([]int64, records)...))
	return ask[*kmsg.ProduceResponse](c.rawClient, 13, request).Topics[0].Partitions[0]
}

func TestEveryRecordCountsAgainstThePublishRate(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		f := start(t, simulated, brieflyBlocked)
		c := f.recordTopic(1)
		f.setPublishRate(1)
		f.eventually("a batch is accepted", func() bool { return c.tryProduce(1000).ErrorCode == 0 })
		refused := c.tryProduce(1)
		wantCode(t, "the next batch", refused.ErrorCode, kerr.NotEnoughReplicas)
		if !strings.Contains(*refused.ErrorMessage, command.QuotaPublishRate) {
			t.Errorf("the message %q does not name the quota", *refused.ErrorMessage)
		}
	})
}

func TestThrottledProducerWaitsWithoutABudget(t *testing.T) {
	f := start(t, func(s *setup) { s.kafka.BlockedTimeout = testTimeout })
	c := f.recordTopic(1)
	f.setPublishRate(0)
	request := c.produceRequest(0, batchAt(allowanceBytes, 1))
	c.send(13, request)
	f.awaitBlocked()
	f.wantFreeBudgets()
	f.setPublishRate(1000)
	wantCode(t, "Produce", c.receive(request).(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode, nil)
}

func TestAlarmBlocksProducers(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		var usedBytes atomic.Int64
		f := start(t, simulated, brieflyBlocked, func(s *setup) {
			s.broker.ReadMemory = func() memory.Usage { return memory.Usage{OwnBytes: usedBytes.Load(), LimitBytes: 1 << 40} }
		})
		c := f.recordTopic(1)
		usedBytes.Store(7 << 40 / 10)
		f.eventually("batches are refused", func() bool { return c.tryProduce(1).ErrorCode == kerr.NotEnoughReplicas.Code })
		c.ping()
		usedBytes.Store(0)
		f.eventually("batches are accepted", func() bool { return c.tryProduce(1).ErrorCode == 0 })
	})
}
