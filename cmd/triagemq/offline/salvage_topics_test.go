package offline

import (
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/stream"
)

func TestRestoreAndRecoverHandlePartitions(t *testing.T) {
	f := newStreamFixture(t)
	session := command.Ref{Conn: 1}
	f.apply(&command.AddPartitions{Ref: session, Name: "s", Total: 2})
	for i := range 3 {
		data := append(make([]byte, stream.BatchHeadBytes), bodyOf("b", i)...)
		batch := command.TopicBatch{Topic: "s", Partition: 1, Count: 10, ProducerID: command.NoProducer, Data: data}
		f.apply(&command.AppendBatches{Ref: session, Batches: []command.TopicBatch{batch}})
	}
	dir, old := f.restored()
	expect(t, 0, "s[1]", "inspect", "snapshot", dir)

	f.corrupt(old.SegmentPath(old.Segments[len(old.Segments)-1].Name), "b", 1)
	expect(t, 0, `offsets 10 to 19 of partition 1 of stream "s"`, "recover", "--data-dir", dir, "--"+confirmation)
}
