package cli

import (
	"testing"

	"github.com/triagemq/triagemq/cmd/internal/exit"
)

// sealBatch publishes a member of a batch to emails, and a completion job with the batch's name as
// its ID.
func (s *jobScene) sealBatch(name string) {
	s.t.Helper()
	s.publishWithHeaders("emails", "member", `"x-batch":"`+name+`"`)
	s.publishWithHeaders("done", name, `"x-after-batch":"`+name+`"`)
}

func TestOnlyANamedCompletionJobIsHurried(t *testing.T) {
	s := newJobScene(t)
	s.call("PUT", "queues/%2F/done", `{"durable":true}`)
	for _, name := range []string{"a", "b", "c"} {
		s.sealBatch(name)
	}
	s.publishWithHeaders("done", "later", `"x-run-in":3600000`)
	s.expect("message hurry done --dry-run", exit.OK, `Would skip 3 messages \(not delayed, waiting for a batch`)
	s.expect("message hurry done --yes", exit.OK, `Released 1 message\..*Skipped 3 messages`)
	s.expect("batch list --state ended", exit.OK, `No batches found`)

	s.expect("job run-now a", exit.OK, `Ended the wait of job a`)
	s.expect("message hurry done --message-id b --yes", exit.OK, `Released 1 message\.`)
	ready := s.expect("message list done --message-id a --json", exit.OK, `"id": "([^"]+)"`)[1]
	waiting := s.expect("message list done --message-id c --json", exit.OK, `"id": "([^"]+)"`)[1]
	s.expect("message hurry done --yes --id "+ready+" --id "+waiting, exit.OK, `Released 1 message\.`)
	s.expect("batch list", exit.OK, `\nc +forced .*\nb +forced .*\na +forced `)
}

func TestShowABatchWithADeletedCompletionJob(t *testing.T) {
	s := newJobScene(t)
	s.call("PUT", "queues/%2F/done", `{"durable":true}`)
	s.sealBatch("b")
	s.expect("message delete done --yes", exit.OK, `Deleted 1 message`)
	s.publishWithHeaders("done", "b", `"x-after-batch":"b"`)
	s.expect("batch show b", exit.OK, `\nThe completion job has been deleted\..*abandoned.*does not help.*: triagemq message moves\n`+
		`The broker dropped 1 further completion job, because a batch has only one\.\n\nPENDING IN [^\n]+\nemails [^\n]+\n$`)
	name := s.expect("message moves", exit.OK, `\n(\w+) [^\n]+delete done`)[1]
	s.expect("message undo "+name, exit.OK, `1 message`)
	s.expect("batch show b", exit.OK, `The completion job is waiting for 1 pending member`)
}

func TestShowABatchWhoseCompletionJobIsNotDue(t *testing.T) {
	s := newJobScene(t)
	s.publishWithHeaders("emails", "mail", `"x-after-batch":"b","x-run-in":3600000`)
	s.expect("batch show b", exit.OK, `succeeded, so the completion job no longer waits for the batch\.\n$`)
	s.expect("message hurry emails --yes", exit.OK, `Released 1 message\.`)
}
