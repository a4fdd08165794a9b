package kafka

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/testing/faketime"
)

// sendTogether sends a request several times in one write.
func (c *rawClient) sendTogether(count int, version int16, request kmsg.Request) {
	c.t.Helper()
	var all []byte
	for range count {
		c.sent++
		all = append(all, encodeRequest(version, request, c.sent)...)
	}
	_, err := c.conn.Write(all)
	c.must(err)
}

func (c *rawClient) produceCode(request *kmsg.ProduceRequest) int16 {
	c.t.Helper()
	return c.receive(request).(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode
}

func (c recordTopic) wantRecords(want uint64) {
	c.t.Helper()
	var view fsm.PartitionView
	c.node.View(func(s *fsm.State) { view, _ = s.Partition(c.guestCall().who, "t", 0) })
	if view.Next != want {
		c.t.Errorf("the topic has %d records, want %d", view.Next, want)
	}
}

func TestRequestsThatArriveTogetherShareADeadline(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		const sent = 20
		c := start(t, simulated).recordTopic(1)
		c.setPublishRate(1)
		request := c.produceRequest(0, batchAt(1, 1))
		began := time.Now()
		c.sendTogether(sent, 13, request)
		accepted := 0
		for i := range sent {
			code := c.produceCode(request)
			if code == 0 && accepted == i {
				accepted++
				continue
			}
			wantCode(t, "a request after the deadline", code, kerr.NotEnoughReplicas)
		}
		if waited := time.Since(began); waited > 10*time.Second || accepted < 9 {
			t.Errorf("the node has accepted %d requests and answered the last after %v", accepted, waited)
		}
		c.wantRecords(uint64(accepted))
		wantCode(t, "a retry, which has its own deadline", c.tryProduce(1).ErrorCode, nil)
	})
}

func TestThrottledProducerWithoutAcksLosesNothing(t *testing.T) {
	for _, version := range []int16{8, 13} {
		faketime.Test(t, func(t *testing.T) {
			c := start(t, simulated).recordTopic(1)
			c.setPublishRate(1)
			request := c.produceRequest(0, batchAt(1, 1))
			request.Acks = 0
			c.sendTogether(15, version, request)
			c.conn.Close()
			time.Sleep(20 * time.Second)
			c.wantRecords(15)
		})
	}
}

func TestRequestDoesNotOvertakeARefusedOne(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		c := start(t, simulated).recordTopic(1)
		c.setPublishRate(0)
		request := c.produceRequest(0, batchAt(1, 1))
		c.send(13, request)
		time.Sleep(c.server.config.BlockedTimeout)
		synctest.Wait()
		c.setPublishRate(command.NoLimit)
		c.sendTogether(2, 13, request)
		for range 3 {
			wantCode(t, "a request from before the refusal", c.produceCode(request), kerr.NotEnoughReplicas)
		}
		c.wantRecords(0)
		wantCode(t, "the retry", c.tryProduce(1).ErrorCode, nil)
	})
}

func TestRefusalsEndForAProducerThatNeverPauses(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		c := start(t, simulated).recordTopic(1)
		c.setPublishRate(0)
		request := c.produceRequest(0, batchAt(1, 1))
		c.sendTogether(2, 13, request)
		time.Sleep(c.server.config.BlockedTimeout)
		synctest.Wait()
		c.setPublishRate(command.NoLimit)
		began := time.Now()
		for code := c.produceCode(request); code != 0; code = c.produceCode(request) {
			wantCode(t, "a request behind a refused one", code, kerr.NotEnoughReplicas)
			time.Sleep(pipelineGap / 2)
			c.send(13, request)
		}
		if lasted := time.Since(began); lasted < refusalRunMax {
			t.Errorf("the refusals ended after %v, want %v", lasted, refusalRunMax)
		}
	})
}

func TestRequestAfterAPauseHasItsOwnDeadline(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		c := start(t, simulated).recordTopic(1)
		c.produce(0, batchAt(1, 1))
		synctest.Wait()
		c.server.allConnections()[0].unread.end += 1000 // as if it included the overhead of TLS
		time.Sleep(10 * time.Second)
		c.setPublishRate(1)
		for range 3 {
			c.produce(0, batchAt(1, 1))
		}
	})
}

func TestTransactionalRequestWithALongIDIsAnswered(t *testing.T) {
	c := start(t).recordTopic(1)
	request := c.produceRequest(0, transactionalBatch(1, 0, 0))
	request.TransactionID = new(strings.Repeat("t", acksPeekBytes))
	c.send(13, request)
	wantCode(t, "Produce", c.produceCode(request), kerr.InvalidProducerIDMapping)
}
