package fsm

import (
	"testing"

	"github.com/triagemq/triagemq/fsm/stream"
)

func TestSerialFindsAPartitionOnlyUnderItsOwnName(t *testing.T) {
	d := newKafkaDriver(t, 2)
	d.consumeTopic("c", stream.ArgPartition, int64(1), stream.ArgConsumerName, "n")
	serial := d.topicView().Partitions[1].Serial
	for name, want := range map[ObjectName]int{
		{VHost: "/", Name: "t", Serial: serial}:     1,
		{VHost: "/", Name: "other", Serial: serial}: 0,
		{VHost: "other", Name: "t", Serial: serial}: 0,
	} {
		if got := d.state.StoredOffsets(name); len(got) != want {
			t.Errorf("%+v has the stored offsets %+v, want %d", name, got, want)
		}
	}
}

func TestInspectPartitionOfAMissingVirtualHost(t *testing.T) {
	d := newKafkaDriver(t, 1)
	if _, code, text := d.state.InspectPartition(Principal{VHost: "other"}, "t", 0); code != NotFound {
		t.Errorf("the code is %v (%s), want %v", code, text, NotFound)
	}
}
