package stream

import (
	"testing"

	"github.com/triagemq/triagemq/fsm/content"
)

func TestHeaderChoosesOnlyAPartitionThatItsTopicHas(t *testing.T) {
	const partitions = 8
	byKey := PartitionOf([]byte("key"), partitions)
	for value, want := range map[string]int{
		"t:0": 0, "t:7": 7, "t:8": byKey, "t:-1": byKey, "t:x": byKey, "other:7": byKey, "7": byKey,
	} {
		p := content.Properties{Has: content.HasHeaders, Headers: content.Table{
			{Name: HeaderPartition, Value: value}, {Name: HeaderKafkaKey, Value: "key"},
		}}
		if got := PartitionFor(&Message{Properties: p.Append(nil)}, "t", partitions); got != want {
			t.Errorf("%q chooses partition %d, want %d", value, got, want)
		}
	}
}
