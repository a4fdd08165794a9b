package findings

import (
	"slices"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/stream"
)

// queueExaminer examines queues and streams, which the replica lists together.
type queueExaminer struct {
	queues  memories[uint64, queueMemory] // by serial, as are streams
	streams memories[uint64, streamMemory]
}

func (e *queueExaminer) examine(w *workRound) {
	rooms := storageRooms(w.summary.usage, w.nodes.diskRoom)
	transactions := lateTransactions{}
	for names := range slices.Chunk(w.queues, listChunk) {
		for _, q := range readQueues(w.node, names) {
			w.summary.objects += len(q.readers)*len(q.partitions) + len(q.compactions)/probesPerObject
			w.summary.objects += (len(q.work.Unacked) + len(q.work.Returned)) / probesPerObject
			if q.Stream != nil {
				examineStream(w.round, q, e.streams.of(q.Serial), rooms[q.VHost])
				transactions.examine(w.round, q)
				w.countCompacted(q)
			} else {
				examineQueue(w.round, q, e.queues.of(q.Serial), w.nodes.hasAlarm)
			}
		}
	}
	transactions.report(w.round)
	for _, g := range w.node.DeadGroups() {
		examineDeadLetters(w.round, g)
	}
	e.queues.endRound()
	e.streams.endRound()
}

// storageRooms returns the bytes that each virtual host can still store.
func storageRooms(usage []broker.VHostUsage, diskRoom int64) map[string]int64 {
	rooms := map[string]int64{}
	for i := range usage {
		u := &usage[i]
		rooms[u.VHost] = diskRoom
		if u.Bytes.Limit >= 0 {
			rooms[u.VHost] = min(diskRoom, u.Bytes.Limit-u.Bytes.Used)
		}
	}
	return rooms
}

// queueFacts describes a queue or a stream.
type queueFacts struct {
	*fsm.QueueDetail
	work       fsm.WorkView
	readers    []broker.ConsumerName
	partitions []stream.View
	// awaitsCompaction is set for a topic that asks for compaction below the feature level that has
	// it.
	awaitsCompaction bool
	// transactions has the oldest open transaction of each partition, or nil for it.
	transactions []*openTransaction
	compactions  []fsm.CompactionView // nil unless it is a compacted topic
	// ownUnused lists the unused settings that come from the arguments or the policy, and not only
	// from the operator policy.
	ownUnused []string
}

func readQueues(node Node, names []fsm.ObjectName) []*queueFacts {
	var queues []*queueFacts
	details := node.QueueDetails(names)
	for i := range details {
		queues = append(queues, &queueFacts{QueueDetail: &details[i]})
	}
	inChunks(node, queues, examineChunk, func(s *fsm.State, q *queueFacts) {
		name := fsm.ObjectName{VHost: q.VHost, Name: q.Name, Serial: q.Serial}
		q.work = s.Work(name)
		if q.Stream != nil {
			q.partitions = broker.Partitions(q.Stream)
			q.readers = broker.ConsumerNames(s, q.VHost, q.Name, q.partitions)
			q.awaitsCompaction = q.Stream.Topic.Compact && s.FeatureLevel() < feature.Level6
			q.readTopic(s)
		}
		q.ownUnused = ownUnusedSettings(s, q.QueueDetail)
	})
	return queues
}

// readTopic reads the transactions and the compaction of a stream's partitions.
func (q *queueFacts) readTopic(s *fsm.State) {
	for i := range q.partitions {
		q.transactions = append(q.transactions, oldestTransaction(s, q.partitions[i].Serial))
	}
	compactions := s.TopicCompaction(q.VHost, q.Name, 0)
	// Partitions may have been added since the stream was read.
	q.compactions = compactions[:min(len(compactions), len(q.partitions))]
}
