package broker

import (
	"testing"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/stream"
)

func TestConsumerNamesSkipPartitionsWithoutASerial(t *testing.T) {
	state := fsm.New(fsm.Options{})
	state.Apply(1, entryWithStream())
	create := &command.ResetOffset{Ref: firstChannel, Queue: "events", Name: "reader", Create: true}
	state.Apply(2, command.AppendEntry(nil, 2000, [][]byte{command.AppendBatch(nil, firstOrigin, 2, create.Append(nil))}))
	names := ConsumerNames(state, "/", "events", []stream.View{{Serial: state.StreamNames()[0].Serial}, {}})
	if len(names) != 1 || len(names[0].Partitions) != 1 {
		t.Errorf("ConsumerNames() = %+v, want one name in one partition", names)
	}
}
