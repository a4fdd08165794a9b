package feed

import (
	"encoding/binary"
	"hash/crc32"
	"os"
	"path/filepath"
	"testing"

	"github.com/triagemq/triagemq/broker/kafkabatch"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/stream"
)

// begin starts a transaction with batches of one record in partition 0, and returns its end.
func (l *leader) begin(batches, valueBytes int) (end func(commit bool)) {
	request := command.TransactionRequest{Ref: command.Ref{Conn: channel.Conn}, TransactionalID: "id"}
	l.apply(&command.InitTransactions{
		Ref: request.Ref, TransactionalID: "id", TimeoutMillis: fsm.TransactionTimeoutMillisMax,
		ProducerEpoch: command.ProducerEpoch{ProducerID: command.NoProducer},
	})
	l.View(func(s *fsm.State) {
		id, _ := s.Transaction("/", "id")
		request.ProducerEpoch = id.ProducerEpoch
	})
	var builder kafkabatch.Builder
	data := builder.Add(nil, 0, &kafkabatch.Entry{Key: []byte("k"), Value: make([]byte, valueBytes)})
	builder.Finish(data)
	data[22] |= 1 << 4 // The batch is transactional.
	binary.BigEndian.PutUint64(data[43:], uint64(request.ProducerID))
	for i := range batches {
		l.apply(&command.AppendBatches{Ref: request.Ref, Batches: []command.TopicBatch{{
			Topic: "t", Count: 1, ProducerID: request.ProducerID, ProducerEpoch: request.Epoch, Sequence: uint32(i),
			TransactionalID: "id", JoinsTransaction: true, Data: data,
		}}})
	}
	return func(commit bool) {
		l.apply(&command.EndTransaction{TransactionRequest: request, Commit: commit, RaisesEpoch: true})
	}
}

func TestFeedPassesALargeAbortedTransactionInSeveralSteps(t *testing.T) {
	onLeader(t, nil, func(t *testing.T, l *leader) {
		end := l.begin(24, turnReadBytesMax/8)
		l.produce(0, "behind", 1)
		l.addFeed("f")
		l.run()
		if f := l.expect("f", 0, fsm.FeedRunning); f.Lag != 25 || f.Partitions[0].Hold.Cause != fsm.FeedRunning {
			t.Errorf("while the transaction is open, the lag is %d and the hold %+v", f.Lag, f.Partitions[0].Hold)
		}
		l.apply(&command.ChangeFeed{VHost: "/", Name: "f", Actor: "root", Action: command.FeedSkip})
		if reads, steps := l.busyMinute(); reads+steps > 0 {
			t.Errorf("the waiting feed has made %d reads and %d steps, want none", reads, steps)
		}
		end(false)
		if f := l.expect("f", 1, fsm.FeedRunning); f.Lag != 0 || f.Missed != 0 || f.Skipped != 0 {
			t.Errorf("the lag is %d and the counts are %+v, want nothing but the job", f.Lag, f.FeedCounts)
		}
		if l.steps < 3 {
			t.Errorf("the feed has made %d steps, want at least 3", l.steps)
		}
	})
}

func TestTransactionThatIsOpenWhenPartitionsAreAddedComesFirst(t *testing.T) {
	onLeader(t, nil, func(t *testing.T, l *leader) {
		end := l.begin(2, 1)
		l.apply(&command.AddPartitions{Ref: command.Ref{Conn: channel.Conn}, Name: "t", Total: 3})
		l.produce(2, "k", 1)
		l.addFeed("f")
		l.run()
		l.expect("f", 0, fsm.FeedRunning)
		end(true)
		if f := l.expect("f", 3, fsm.FeedRunning); f.Lag != 0 || f.Missed != 0 {
			t.Errorf("the lag is %d, and %d records are missed; want neither", f.Lag, f.Missed)
		}
	})
}

func TestFeedTellsLostRecordsFromMarkers(t *testing.T) {
	onLeader(t, nil, func(t *testing.T, l *leader) {
		const lost, valueBytes = 7, 8 // This batch is as large as one lost record for each offset.
		l.begin(1, 1)(true)
		var before, after stream.Segment
		l.View(func(s *fsm.State) { before = s.Streams()[0].Tail })
		l.produceEntries(0, lost, &kafkabatch.Entry{Value: make([]byte, valueBytes)})
		l.View(func(s *fsm.State) { after = s.Streams()[0].Tail })
		l.begin(1, 1)(false)
		l.produce(0, "last", 1)

		reader, _ := l.streams.Read(before.Stream, stream.Position{})
		if _, _, err := reader.TryNextRaw(t.Context()); err != nil { // It waits for the file.
			t.Fatal(err)
		}
		reader.Close()
		replaceWithLost(t, filepath.Join(l.dir, before.Name()), before, after)
		l.addFeed("f")
		l.run()
		if f := l.expect("f", 2, fsm.FeedRunning); f.Missed != lost {
			t.Errorf("%d records are missed, want %d", f.Missed, lost)
		}
	})
}

// replaceWithLost overwrites what a segment has gained with one record of FormatLost per offset.
func replaceWithLost(t *testing.T, path string, before, after stream.Segment) {
	var records []byte
	for offset := before.Next; offset < after.Next; offset++ {
		summed := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, offset), uint64(after.LastMillis))
		summed = binary.BigEndian.AppendUint32(append(summed, byte(stream.FormatLost)), 1)
		records = binary.BigEndian.AppendUint32(records, uint32(8+len(summed)))
		records = binary.BigEndian.AppendUint32(records, crc32.Checksum(summed, crc32.MakeTable(crc32.Castagnoli)))
		records = append(records, summed...)
	}
	file, err := os.ReadFile(path)
	if err != nil || len(records) != int(after.Bytes-before.Bytes) {
		t.Fatalf("%d bytes cannot replace %d (error %v)", len(records), after.Bytes-before.Bytes, err)
	}
	copy(file[before.Bytes:], records)
	if err := os.WriteFile(path, file, 0o600); err != nil {
		t.Fatal(err)
	}
}
