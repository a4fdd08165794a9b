package cli

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/client/clienttest"
	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/transport/http/schema"
)

func TestTransactionCommandsWithoutTransactions(t *testing.T) {
	runSteps(t,
		step{"transaction list --open --json", exit.OK, "[]"},
		step{"transaction list --vhost none", exit.Refused, `virtual host "none" does not exist`},
		step{"transaction show t", exit.Refused, `transactional ID "t" does not exist`},
		step{"transaction show t --vhost none", exit.Refused, `virtual host "none" does not exist`},
		step{"transaction abort t --yes", exit.Refused, `transactional ID "t" does not exist`},
		step{"transaction delete t --yes", exit.Refused, `transactional ID "t" does not exist`},
		step{"stream add c --config cleanup.policy=compact", exit.OK, ""},
		step{"stream list", exit.OK, "compacted"},
		step{"stream set c --config cleanup.policy=compact,delete --config retention.ms=60000", exit.OK, ""},
		step{"stream show c", exit.OK, ", compacted"},
		step{"stream show c", exit.OK, "LAST PASS COMPACTION 0 0 0 B 0 B never idle"},
	)
}

// runStepsAgainst runs commands against a node that answers only the given requests.
func runStepsAgainst(t *testing.T, responses map[string]string, steps ...step) {
	t.Helper()
	node := &clienttest.Broker{HTTP: serveHTTP(t, func(w http.ResponseWriter, r *http.Request) {
		body, isKnown := responses[r.Method+" "+r.URL.RequestURI()]
		if !isKnown {
			w.WriteHeader(http.StatusNotFound)
			body = `{"error":"Object Not Found","reason":"Not Found"}`
		}
		fmt.Fprint(w, body)
	})}
	for _, s := range steps {
		var out strings.Builder
		code, stderr := runAt(t, node, strings.NewReader(""), &out, strings.Fields(s.line)...)
		if got := strings.Join(strings.Fields(out.String()+stderr), " "); code != s.code || !strings.Contains(got, s.want) {
			t.Errorf("%s: exit code %d, output %q; want %d and %q", s.line, code, got, s.code, s.want)
		}
	}
}

func TestTransactionCommands(t *testing.T) {
	const open = `{"name":"t","vhost":"/","user":"ann","state":"open","producer_id":"4611686018427387905","producer_epoch":3,
		"timeout_ms":60000,"started_at":"2026-01-02T03:04:05.060Z","partition_count":2,
		"partitions":[{"topic":"c","partition":0,"first_offset":-1},{"topic":"c","partition":1,"first_offset":7,"hidden_offsets":5}],
		"offsets":[{"group":"g","topic":"in","partition":4,"offset":9}]}`
	const idle = `{"name":"idle","vhost":"/","user":"ann","state":"committed","ended_at":"2026-01-02T03:04:05.060Z"}`
	responses := map[string]string{
		"GET /api/transactions":             "[" + open + "," + idle + "]",
		"GET /api/transactions?state=open":  "[" + open + "]",
		"GET /api/transactions/%2F/t":       open,
		"GET /api/transactions/%2F/idle":    idle,
		"DELETE /api/transactions/%2F/idle": "",

		"POST /api/transactions/%2F/t/abort?started_at=2026-01-02T03%3A04%3A05.06Z": "",
	}
	runStepsAgainst(t, responses,
		step{"transaction list", exit.OK, "idle / ann committed -"},
		step{"transaction list --open", exit.OK, "t / ann open"},
		step{"transaction show t", exit.OK, "4611686018427387905, epoch 3"},
		step{"transaction show t", exit.OK, "c 0 - 0 c 1 7 5 GROUP TOPIC PARTITION PENDING OFFSET g in 4 9"},
		step{"transaction show t --json", exit.OK, `"hidden_offsets": 5`},
		step{"transaction show idle", exit.OK, "State committed Idle since"},
		step{"transaction abort idle --yes", exit.Refused, "has no open transaction; its state is committed"},
		step{"transaction abort t --yes --started-at 2026-01-02T03:04:05Z", exit.Refused, "is another one"},
		step{"transaction abort t --yes --started-at 2026-01-02T04:04:05.06+01:00", exit.OK, "Aborted the transaction of t."},
		step{"transaction abort t --yes", exit.OK, "Aborted the transaction of t."},
		step{"transaction delete idle --yes", exit.OK, "Deleted transactional ID idle."},
	)
}

func TestTransactionCommandsExplainAnOldNode(t *testing.T) {
	runStepsAgainst(t, map[string]string{"GET /api/vhosts/%2F": "{}"},
		step{"transaction list", exit.Refused, "version 0.6.0"},
		step{"transaction abort t --yes", exit.Refused, "version 0.6.0"},
	)
}

func TestStreamShowsCompactionAndOpenTransactions(t *testing.T) {
	partitions := []schema.Partition{
		{Partition: 0, Compaction: &schema.Compaction{State: schema.CompactionRunning, PassPercent: 40}},
		{
			Partition: 1, ReadableEnd: 7, Next: 12, Transaction: &schema.OpenTransaction{Started: time.Now()},
			Compaction: &schema.Compaction{State: schema.CompactionHeld, Reason: "a transaction is open"},
		},
	}
	var out strings.Builder
	printCompaction(&out, []schema.Partition{{}})
	printOpenTransactions(&out, partitions[:1])
	if out.Len() > 0 {
		t.Errorf("a plain topic has the tables %q", &out)
	}
	printCompaction(&out, partitions)
	printOpenTransactions(&out, partitions)
	got := strings.Join(strings.Fields(out.String()), " ")
	for _, want := range []string{"running, 40% done", "held: a transaction is open", "1 (of another user) -", "7 to 11"} {
		if !strings.Contains(got, want) {
			t.Errorf("the tables lack %q: %s", want, got)
		}
	}
}

func TestTransactionWhoseRecordsHaveExpiredHidesNone(t *testing.T) {
	if got := hiddenOffsets(&schema.Partition{First: 1, ReadableEnd: 1, Next: 1}); got != "none" {
		t.Errorf("the hidden offsets are %q, want none", got)
	}
}
