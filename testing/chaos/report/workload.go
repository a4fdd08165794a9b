package report

import "github.com/triagemq/triagemq/testing/chaos/history"

// workloadStats counts the operations of one workload.
type workloadStats struct {
	published, confirmed, refused int // the other publishes are indeterminate
	delivered, redelivered        int
	others                        int // other successful operations, such as those on the topology
}

// workloadRow is a row in the table of workloads.
type workloadRow struct {
	history.Workload
	Guarantee string
	// Figures holds the counts of published, confirmed, refused, indeterminate, delivered and
	// redelivered messages. It is empty for a topology workload.
	Figures []string
	Others  string // shown instead of Figures for a topology workload
}

// guarantees describes the guarantee that each kind of workload tests.
var guarantees = map[history.Kind]string{
	history.KindQueue:    "each message reaches every queue once",
	history.KindDead:     "each message is either acknowledged or dead-lettered, never both",
	history.KindDelay:    "each message arrives once, after its delay",
	history.KindExpire:   "each message expires on time and is dead-lettered",
	history.KindOnce:     "publishes with an unknown outcome are retried and still enqueued only once",
	history.KindMove:     "a transaction moves each message to the next queue exactly once",
	history.KindSingle:   "only one consumer at a time receives messages",
	history.KindTriage:   "each message is exactly where replays, moves, deletions and undos put it",
	history.KindTopology: "declarations, deletions and lookups are linearizable",

	history.KindOrdered:     "the messages of a key are delivered one at a time, in order of arrival",
	history.KindConcurrency: "no key and no queue has more unacked messages than its limit allows",
	history.KindRate:        "no key and no queue delivers faster than its rate allows",
	history.KindSchedule:    "each scheduled run is published exactly once, unless it is missed in an outage",

	history.KindOrderedTriage: "the messages of a key keep their order through moves, replays, deletions, edits and undos",

	history.KindSQS:  "each message is enqueued once, and is invisible during its visibility timeout",
	history.KindFIFO: "the messages of a group are received in order, and a retried send is enqueued only once",
	history.KindSNS:  "each message reaches all subscribed queues or none",

	history.KindStream: "every reader on every node sees the same gapless sequence, with each confirmed message once",

	history.KindKafka: "each acknowledged record is stored once and in order, and reaches a group and a feed",

	history.KindTransform: "each input is transformed once, and readers see exactly the committed transactions",
	history.KindTable:     "compaction keeps the latest value of each key, and a deleted key stays deleted",

	history.KindCancel: "no delivery of a job starts after its cancellation was confirmed",
	history.KindBatch:  "each completion job runs once, after the members of its batch, and with the right counts",

	history.KindCheckpoint: "each attempt of a job receives its latest confirmed checkpoint",

	history.KindRecords: "each acknowledged or expired job has exactly one record, which is the same on every node",
}

func (r *run) workloadRows() (rows []workloadRow) {
	for i, w := range r.header.Workloads {
		stats := r.stats[i]
		row := workloadRow{Workload: w, Guarantee: guarantees[w.Kind], Others: pluralize(stats.others, "operation")}
		if w.Kind != history.KindTopology {
			for _, n := range []int{stats.published, stats.confirmed, stats.refused, stats.published - stats.confirmed - stats.refused, stats.delivered, stats.redelivered} {
				row.Figures = append(row.Figures, formatCount(n))
			}
		}
		rows = append(rows, row)
	}
	return rows
}
