package report

import "github.com/triagemq/triagemq/testing/chaos/history"

// work is what the clients of a workload did.
type work struct {
	published, confirmed, refused int // what is left of published has no known outcome
	delivered, redelivered        int
	others                        int // other operations that took effect: of a topology, all
}

// workRow is a workload in the table.
type workRow struct {
	history.Workload
	Promise string
	Figures []string // published, confirmed, refused, unknown, delivered, redelivered; none of a topology
	Others  string   // of a topology
}

// promises says what the publishes of a kind of workload must come to.
var promises = map[history.Kind]string{
	history.KindQueue:    "each message reaches every queue once",
	history.KindDead:     "each message is acknowledged or dead-lettered: never both, never neither",
	history.KindDelay:    "each message comes once, when its delay is over",
	history.KindExpire:   "each message expires into the dead letters, on time",
	history.KindOnce:     "publishes of unknown outcome are repeated, and still enqueued once",
	history.KindMove:     "each message is moved to the next queue by a transaction, once",
	history.KindSingle:   "one consumer at a time is served",
	history.KindTriage:   "each message is exactly where replays, moves, deletions and undos put it",
	history.KindTopology: "queues are created, removed and looked for as if one at a time",
}

func (r *run) workRows() (rows []workRow) {
	for i, w := range r.header.Workloads {
		did := r.works[i]
		row := workRow{Workload: w, Promise: promises[w.Kind], Others: things(did.others, "operation")}
		if w.Kind != history.KindTopology {
			for _, n := range []int{did.published, did.confirmed, did.refused, did.published - did.confirmed - did.refused, did.delivered, did.redelivered} {
				row.Figures = append(row.Figures, count(n))
			}
		}
		rows = append(rows, row)
	}
	return rows
}
