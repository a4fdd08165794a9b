package kafka

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/triagemq/triagemq/fsm/command"
)

func (f *fixture) setLocked(locked bool) {
	f.t.Helper()
	_, err := f.node.Operate(f.ctx, func(ref command.Ref) command.Command {
		return &command.LockVHost{Ref: ref, Name: "/", Unlock: !locked}
	})
	f.must(err)
}

// Any error in the answer to a login would make clients give up.
func TestLockClosesConnectionsWithoutAnAnswer(t *testing.T) {
	f := start(t)
	open := f.dial()
	ask[*kmsg.MetadataResponse](open, 1, kmsg.NewPtrMetadataRequest())
	f.setLocked(true)
	open.wantClosedBecause("is locked")

	anonymous := f.dial()
	anonymous.send(1, kmsg.NewPtrMetadataRequest())
	anonymous.wantClosedBecause("is locked")

	withSASL := f.dial()
	ask[*kmsg.SASLHandshakeResponse](withSASL, 1, &kmsg.SASLHandshakeRequest{Mechanism: mechanismPlain})
	withSASL.send(2, &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00guest\x00guest")})
	withSASL.wantClosedBecause("is locked")
}

func TestProducerOutlastsALock(t *testing.T) {
	f := start(t)
	topic := f.recordTopic(1)
	producer := f.client(kgo.DefaultProduceTopic("t"), kgo.SASL(plain.Auth{User: "guest", Pass: "guest"}.AsMechanism()))
	defer producer.Close()
	f.must(producer.ProduceSync(f.ctx, kgo.StringRecord("before")).FirstErr())
	f.setLocked(true)
	result := make(chan error, 1)
	producer.Produce(f.ctx, kgo.StringRecord("during"), func(_ *kgo.Record, err error) { result <- err })
	var logged string
	f.eventually("the producer has been refused", func() bool {
		logged += f.log.take()
		return strings.Count(logged, "is locked") > strings.Count(logged, "has ended the session")
	})
	topic.wantRecords(1)
	f.setLocked(false)
	f.must(<-result)
	topic.wantRecords(2)
}
