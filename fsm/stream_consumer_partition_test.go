package fsm

import (
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/stream"
)

// consumeTopic starts a consumer of "t", and returns its start or the failure of its channel.
func (d *driver) consumeTopic(tag string, arguments ...any) Effect {
	d.apply(&command.SetQos{Ref: driverChannel, Count: 1},
		&command.Consume{Ref: driverChannel, Queue: "t", Tag: tag, Arguments: table(arguments...).Append(nil)})
	return d.effects[slices.IndexFunc(d.effects, func(e Effect) bool {
		return e.Kind == StreamStarted || e.Kind == ChannelFailed
	})]
}

func TestConsumerMustChooseAPartition(t *testing.T) {
	for _, c := range []struct {
		arguments []any
		want      Code
	}{
		{nil, PreconditionFailed},
		{[]any{stream.ArgConsumerName, "n"}, PreconditionFailed},
		{[]any{stream.ArgPartition, int64(2)}, NotFound},
		{[]any{stream.ArgPartition, int64(-1)}, PreconditionFailed},
		{[]any{stream.ArgPartition, "1"}, PreconditionFailed},
		{[]any{stream.ArgPartition, int8(1)}, OK},
	} {
		if got := newKafkaDriver(t, 2).consumeTopic("c", c.arguments...); got.Code != c.want {
			t.Errorf("%v: the code is %d (%s), want %d", c.arguments, got.Code, got.Text, c.want)
		}
	}
}

// The refusal must be that of the release before partitions, whose nodes apply the same entry.
func TestPartitionIsAnUnknownArgumentAtLevel4(t *testing.T) {
	d := newReplicatedDriver(t, feature.Level4)
	d.declare("t", streamTable())
	if got := d.consumeTopic("c", stream.ArgPartition, int64(1)); !strings.Contains(got.Text, "unknown argument") {
		t.Errorf("the answer is %v (%s), want a refusal of an unknown argument", got.Code, got.Text)
	}
}

func TestEachPartitionHasItsOwnStoredOffset(t *testing.T) {
	d := newKafkaDriver(t, 2)
	d.expectTopic(appendOf(batchOf(0, 5), batchOf(1, 5)), 0)
	var starts []StreamStart
	for i, tag := range []string{"a", "b"} {
		e := d.consumeTopic(tag, stream.ArgPartition, int64(i), stream.ArgConsumerName, "n", stream.ArgOffset, "first")
		starts = append(starts, e.Start)
	}
	for i, start := range starts {
		d.apply(&command.CommitOffset{Ref: driverChannel, Queue: "t", Name: "n", Epoch: start.Epoch, Offset: uint64(i + 1)})
	}
	for i, p := range d.topicView().Partitions {
		if starts[i].Stream != p.Serial {
			t.Errorf("consumer %d reads stream %d, want %d", i, starts[i].Stream, p.Serial)
		}
		if got := d.state.StoredOffsets(ObjectName{VHost: "/", Name: "t", Serial: p.Serial})[0].Offset; got != uint64(i+1) {
			t.Errorf("the stored offset of partition %d is %d, want %d", i, got, i+1)
		}
	}
	d.expectTopic(&command.DeleteTopic{Ref: driverSession, Name: "t"}, 0)
	if got := d.count(ConsumerCancelled); got != 2 {
		t.Errorf("the deletion has canceled %d consumers, want 2", got)
	}
}

func TestNewPartitionsCancelConsumersThatExpectEverything(t *testing.T) {
	d := newKafkaDriver(t, 1)
	d.consumeTopic("all")
	d.consumeTopic("one", stream.ArgPartition, int64(0))
	d.expectTopic(&command.AddPartitions{Ref: driverSession, Name: "t", Total: 2}, 0)
	var canceled []string
	for _, e := range d.effects {
		if e.Kind == ConsumerCancelled {
			canceled = append(canceled, e.Consumer)
		}
	}
	if want := []string{"all"}; !slices.Equal(canceled, want) {
		t.Errorf("the canceled consumers are %v, want %v", canceled, want)
	}
}
