package fsm

import (
	"encoding/hex"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/job"
	"github.com/triagemq/triagemq/fsm/stream"
)

// goldenLevelSixScript has a seed, a quota for metadata, a locked and an unlocked virtual host,
// overrides, a resumed feed, and a schedule whose runs have message IDs.
var goldenLevelSixScript = [][]string{
	{"open n1 1", "level 6", "seed 1", "init-users 0.0#1 guest", "session 1", "channel 1.1"},
	{"put-vhost 0.0#2 locked", "lock-vhost 0.0#3 locked", "quota 0.0#4 max-metadata-bytes value=9000000"},
	{"put-vhost 0.0#5 open", "lock-vhost 0.0#6 open", "lock-vhost 0.0#7 open unlock"},
	{"declare-queue 1.1 q", "override 1 q changes={max-length=9,message-ttl=60000}", "create-topic 1 t"},
	{"put-feed 0.0#8 f user=guest topic=t queue=q pause", "resume-feed 0.0#9 f user=guest"},
	{"put-schedule 0.0#10 nightly user=guest cron=@daily key=q", "run-schedule 0.0#11 nightly user=guest times=2"},
}

// goldenBatchScript has an ended batch, a batch with a waiting completion job and members in every
// state, and a debounced job. Its job records have a duplicate and a replaced job.
var goldenBatchScript = [][]string{
	{"open n1 1", "level 6", "init-users 0.0#1 guest", "session 1", "channel 1.1", "keep-jobs 0.0#2 / for=60000 bytes=2000000"},
	{"declare-queue 1.1 q args={x-dead-letter-exchange=,x-dead-letter-routing-key=dead}", "declare-queue 1.1 dead", "declare-queue 1.1 done"},
	{"publish 1.1 key=q body=a headers={x-batch=ended}", "publish 1.1 key=done body=end headers={x-after-batch=ended}", "get 1.1 q no-ack"},
	{"publish 1.1 key=q body=m{i} headers={x-batch=b} times=4", "get 1.1 q times=2", "report 1.1 boom tag=2 failed"},
	{"nack 1.1 tag=3 multiple because=why", "publish 1.1 key=done body=late headers={x-batch=ended}"},
	{"publish 1.1 key=done body=waits message-id=w headers={x-after-batch=b,x-batch-await-replay=true,x-batch-timeout=60000} times=2"},
	{"move 1.1 one queue=dead way=delete messages=m1", "move 1.1 two queue=q way=delete messages=m3"},
	{"put-policy 0.0#3 quiet pattern=^q$ definition={debounce=10000}", "publish 1.1 key=q body=d{i} message-id=d{i} headers={x-debounce-id=d} times=2"},
}

// goldenRunningJobScript has jobs that report progress, are canceled, are snoozed or are not due
// yet, and job records with two periods.
var goldenRunningJobScript = [][]string{
	{"open n1 1", "level 6", "session 1", "channel 1.1", "keep-jobs 0.0#1 / for=60000 bytes=2000000", "declare-queue 1.1 q"},
	{"publish 1.1 key=q body=j{i} message-id=j{i} times=6", "publish 1.1 key=q body=later headers={x-run-in=5000}"},
	{"consume 1.1 q messages=3", "receive 1 q max=2"},
	{"extended-report 1.1 half tag=1 running", "extended-report 1.1 busy tag=2 snoozed retry-after=700"},
	{"report-lease 1 busy queue=q leases=j4 snoozed retry-after=900", "report-lease 1 started queue=q leases=j5 running"},
	{"cancel-jobs 1 queue=q messages=j1,j3,j6"},
	{"extended-report 1.1 more tag=1 running"},
	{"tick +100ms", "keep-jobs 0.0#2 / for=30000 bytes=2000000", "ack 1.1 tag=3"},
}

// goldenTransactionScript has committed, aborted and open Kafka transactions, aborted ranges in a
// sealed segment and in the newest one, and staged offsets. It also has a group with a member, a
// topic that has grown, and a topic that was deleted and created again.
var goldenTransactionScript = [][]string{
	{"open n1 1", "level 6", "init-users 0.0#1 guest", "session 1", "init-producer 1", "create-topic 1 gone"},
	{"append 1 gone producer=1", "delete-topic 1 gone", "create-topic 1 gone", "create-topic 1 t config={cleanup.policy=compact}"},
	{"init-transactions 1 committed", "init-transactions 1 aborted", "init-transactions 1 open", "init-transactions 1 empty"},
	{"append-transactional 1 committed", "append-transactional 1 aborted", "stage-offset 1 committed offset=1"},
	{"end-transaction 1 committed commit", "end-transaction 1 aborted abort", "compact 0.0#2 t seal offset=0"},
	{"append-transactional 1 open", "stage-offset 1 open offset=2", "append-transactional 1 aborted", "end-transaction 1 aborted abort"},
	{"join-transaction 1 open partitions=t-0", "add-partitions 1 t total=2", "join-group 1 members new=m", "append 1 t partition=1 producer=1"},
}

// goldenCompactionScript has a compacted segment, a completed pass that met tombstones, and a
// second pass with a failure and a staging segment.
var goldenCompactionScript = [][]string{
	{"open n1 1", "level 6", "session 1", "create-topic 1 t config={cleanup.policy=compact}", "append 1 t records=2 times=3"},
	{"compact 0.0#1 t seal offset=0", "compact 0.0#2 t begin-pass offset=6"},
	{"compact 0.0#3 t begin-staging offset=0"},
	{"stage-segment 0.0#4 t next=6 keep=2", "swap-segment 0.0#5 t next=6 keep=2"},
	{"compact 0.0#6 t complete tombstones", "append 1 t times=2"},
	{"tick +25h", "compact 0.0#7 t seal offset=6", "compact 0.0#8 t begin-pass offset=8"},
	{"compact 0.0#9 t advance offset=6"},
	{"compact 0.0#10 t discard failure=why"},
	{"compact 0.0#11 t begin-staging offset=6"},
	{"stage-segment 0.0#12 t next=8 keep=7"},
}

// TestGoldenSuccessor covers the fields that are set only in a cluster that was founded from the
// state of another one. TestGoldenSnapshot restores the file.
func TestGoldenSuccessor(t *testing.T) {
	s := runGoldenScript(t, goldenTransactionScript).first()
	s.Refound(s.RenewIdentifiers(s.applied+1, testSeed(2)))
	compareGoldenSnapshot(t, "testdata/golden/level6-successor", hex.Dump(snapshotBytes(t, s)))
}

// TestGoldenSegments pins the bytes of stream segments, and the values that they decode to.
func TestGoldenSegments(t *testing.T) {
	for _, name := range []string{"level6-batches", "level6-jobs", "level6-transactions", "level6-compaction"} {
		dir := "testdata/golden/" + name
		c := runGoldenScript(t, goldenSnapshots[dir])
		var text strings.Builder
		if records, ok := c.first().JobRecords("/"); ok {
			c.dumpSegments(&text, &records.Stream)
		}
		if topic := c.first().vhosts["/"].topic("t"); topic != nil {
			c.dumpSegments(&text, topic.log.View())
		}
		compareGoldenFile(t, filepath.Join(dir, "segments.txt"), text.String())
	}
}

// dumpSegments describes the records of a stream, and then prints each of its files.
func (c *scriptCluster) dumpSegments(text *strings.Builder, log *stream.View) {
	for _, r := range c.recordsOf(log) {
		fmt.Fprintf(text, "# %d %s %s\n", r.Offset, scriptTime(r.TimeMillis), c.describeGoldenRecord(&r))
	}
	for s := range log.Files() {
		file := c.segments[s.SegmentID]
		fmt.Fprintf(text, "\n# %s\n", s.Name())
		if s.Sealed() && s.IndexEnd() < s.Bytes {
			aborted, err := stream.ParseAborted(file[s.IndexEnd():])
			if err != nil {
				c.Fatalf("%s: %v", s.Name(), err)
			}
			fmt.Fprintf(text, "# aborted ranges %v\n", aborted)
		}
		text.WriteString(hex.Dump(file))
	}
}

func (c *scriptCluster) describeGoldenRecord(r *stream.Record) string {
	switch {
	case r.IsMarker():
		return fmt.Sprintf("marker %v", *r.Marker)
	case r.IsBatch():
		return fmt.Sprint("batch offsets=", r.Count)
	case r.Compacted > 0:
		return fmt.Sprint("compacted offsets=", r.Compacted)
	}
	var event job.Event
	if err := event.Decode(r.Body); err != nil {
		c.Fatalf("%v", err)
	}
	return describeJobEvent(&event)
}
