package fsm

import (
	"bytes"
	"encoding/hex"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
)

var update = flag.Bool("update", false, "write the golden files of snapshots and scripts instead of comparing with them")

// goldenSnapshotScript builds a state with one of everything at level 1. It has open and closed
// origins, every kind of object, shared contents, requeued and unacked messages, stale tags, a
// failed channel, a deadline, and each kind of continuation.
//
// Each element is one block of lines in the language that script_command_test.go defines.
var goldenSnapshotScript = [][]string{
	{"limits moves=1"},
	{"open n1 1", "open n2 4", "put-vhost 0.0#1 team description=people tags=a,b type=quorum", "init-users 0.0#2 alice hash=secret algorithm=slow",
		"put-user 0.0#3 bob tags=management", "user-limits 0.0#4 bob channels=7", "vhost-limits 0.0#5 team connections=9", "permit 0.0#6 bob vhost=team configure=^b write=.* read=.*",
		"permit-topic 0.0#7 bob vhost=team exchange=amq.topic write={username}\\..* read=", "put-user 0.0#8 guest", "permit 0.0#9 guest configure=.* write=.* read=.*",
		"session 1 name=first user=alice", "session 2 user=bob vhost=team cancel-notify", "session n2:1"},
	{"channel 1.1", "channel 1.2", "channel 1.3", "channel 2.1", "channel n2:1.1"},
	{"declare-exchange 1.1 topic type=topic", "declare-exchange 1.1 inner internal auto-delete type=headers args={comment=x}", "bind-exchange 1.1 inner source=topic key=a.#"},
	{"declare-queue 1.1 q args={x-max-priority=9,x-dead-letter-exchange=topic}", "declare-queue 1.1 mine exclusive auto-delete", "bind 1.1 q source=inner args={x-match=any,h=1}",
		"bind 1.1 mine source=topic key=*", "declare-queue 2.1 bq"},
	{"publish 1.1 exchange=topic key=a body=shared headers={h=1}", "publish 1.1 key=q body=plain priority=4", "publish 1.1 key=q body=more-{i} times=4", "publish 2.1 key=bq body=team"},
	{"qos 1.2 count=3", "qos 1.2 count=9 global", "consume 1.2 q tag=c args={x-priority=-2,x-consumer-timeout=60000}", "consume 1.2 mine tag=only exclusive no-ack messages=0"},
	{"nack 1.2 tag=1 requeue", "get 1.1 q", "declare-queue 1.1 gone", "publish 1.1 key=gone body=z", "consume 1.1 gone tag=d", "delete-queue 1.1 gone"},
	{"consume n2:1.1 q tag=e", "cancel 1.2 c", "ack 1.3 tag=77"},
	{"publish 1.1 key=mine body=m times=4", "purge 1.1 mine", "publish 1.1 key=mine body=after"},
	{"declare-queue 1.1 r", "publish 1.1 key=r body=r{i} times=3", "session 3", "channel 3.1", "consume 3.1 r tag=f"},
	{"put-policy 0.0#2 short pattern=^s$ apply-to=queues priority=-1 definition={max-length=1}",
		"put-policy 0.0#3 cap operator vhost=team pattern=^(?!amq\\.) definition={max-length=10,overflow=reject-publish}",
		"put-parameter 0.0#4 cluster_name value=three", "put-parameter 0.0#5 up vhost=team component=federation-upstream value={}"},
	{"close-session 3"},
	{"declare-queue 1.1 s", "publish 1.1 key=s body=s{i} times=3", "consume 1.1 s tag=s messages=3 bytes=100", "publish 1.1 key=s body=t{i} times=3", "cancel 1.1 s"},
	{"recover 1.1"},
	{"consume 2.1 bq tag=g args={x-consumer-timeout=1000}", "publish 2.1 key=bq body=late times=3"},
	{"origin-down n2 4"},
	{"tick +2s"},
}

// goldenLevelTwoScript covers feature level 2. It has producers with consecutive numbers, with gaps
// and with a later epoch, and deduplication IDs in an exchange and in both kinds of queue.
var goldenLevelTwoScript = [][]string{
	{"open n1 1", "level 2", "session 1", "channel 1.1", "declare-queue 1.1 q"},
	{"publish 1.1 key=q body=a headers={x-producer-id=ordered,x-producer-seq=1}", "publish 1.1 key=q body=b headers={x-producer-id=ordered,x-producer-seq=2}"},
	{"publish 1.1 key=q body=c headers={x-producer-id=gaps,x-producer-seq=5000,x-producer-epoch=7}", "publish 1.1 key=q body=d headers={x-producer-id=gaps,x-producer-seq=4900,x-producer-epoch=7}"},
	{"tick +1s", "publish 1.1 key=q body=e headers={x-producer-id=ordered,x-producer-seq=2}"},
	{"declare-exchange 1.1 x type=fanout args={x-message-deduplication=true,x-cache-ttl=1000}", "declare-queue 1.1 t args={x-message-deduplication=true,x-cache-ttl=2000,x-cache-size=9}",
		"declare-queue 1.1 p args={x-message-deduplication=true}", "bind 1.1 t source=x", "bind 1.1 p source=x"},
	{"publish 1.1 exchange=x body=f headers={x-deduplication-header=f}", "publish 1.1 exchange=x body=f headers={x-deduplication-header=f}", "publish 1.1 key=t body=g headers={x-deduplication-header=g}"},
}

// goldenLevelThreeScript covers feature level 3. It has a poison candidate, a message that waits
// for a retry, a paused queue, long moves in several states, and the audit log.
var goldenLevelThreeScript = [][]string{
	{"open n1 1", "level 2"},
	{"level 3", "session 1", "channel 1.1", "declare-queue 1.1 q", "declare-queue 1.1 to", "publish 1.1 key=q body=a", "publish 1.1 key=q body=b", "publish 1.1 key=q body=c"},
	{"session 2", "channel 2.1", "consume 2.1 q messages=2", "nack 2.1 tag=1 requeue because=\"no mail today\" pause=5000"},
	{"close-session 2", "pause 1.1 q"},
	{"start-move 1.1 running queue=q to=to expected=4 plan=some", "start-move 1.1 done queue=q", "start-move 1.1 failed queue=q"},
	{"step-move 0.0#1 running left=2 next=there", "step-move 0.0#2 done last", "step-move 0.0#3 failed fault=why"},
	{"note-act 0.0#4 /api/users/a id=7 user=guest from=127.0.0.1 query=x=y", "note-act 0.0#5 /api/users/b id=8 user=guest from=127.0.0.1", "note-act 0.0#6 /api/users/b id=8 refused=404"},
}

// goldenLevelFourScript covers feature level 4. It has a queue with a pending search for poison
// candidates, a dead letter in a triagemq.dead without a length limit, pending and refused audit
// entries, and an ended browser session.
var goldenLevelFourScript = [][]string{
	{"open n1 1", "level 4", "session 1", "channel 1.1", "declare-queue 1.1 q args={x-delivery-limit=0}", "publish 1.1 key=q body=m{i} times=3"},
	{"get 1.1 q", "nack 1.1 tag=1 requeue"},
	{"session 2", "channel 2.1", "consume 2.1 q", "close-session 2"},
	{"note-act 0.0#1 /api/users/a id=7 user=ann stage=pending", "note-act 0.0#2 /api/users/b id=8 user=ann refused=401 stage=refused"},
	{"put-user 0.0#3 ann", "sign-out 0.0#4 ann session=9"},
	{"vhost-defaults 0.0#5 / definition={delivery-limit=5,keep-rejected=true}"},
}

// goldenSchedulingScript covers the scheduling objects of feature level 4. It has open, closed and
// sleeping keys, a queue that is reindexing, renewals, a hash exchange and a schedule that has run.
var goldenSchedulingScript = [][]string{
	{"open n1 1", "level 4", "session 1", "channel 1.1", "declare-queue 1.1 q args={x-key-from=header:k,x-key-rate=1/1m,x-rate=9/1s,x-burst=5,x-key-rules={c={weight=3}}}"},
	{"publish 1.1 key=q body=a{i} headers={k=a} times=2", "publish 1.1 key=q body=b headers={k=b,x-key-weight=2}", "publish 1.1 key=q body=c headers={k=c}"},
	{"consume 1.1 q tag=c messages=1", "get 1.1 q"},
	{"tick +1s", "renew 1.1 c progress=half", "renew 1.1"},
	{"declare-exchange 1.1 ring type=x-consistent-hash", "declare-queue 1.1 full", "bind 1.1 full source=ring key=2", "publish 1.1 exchange=ring key=r body=r{i} times=4"},
	{"put-schedule 0.0#1 nightly cron=@daily zone=Europe/Berlin key=full body=report", "run-schedule 0.0#2 nightly"},
	{"limits moves=1"},
	{"put-policy 0.0#3 keys pattern=^full$ definition={key-from=routing-key,key-ordered=true}"},
}

// goldenStreamScript covers streams. It has sealed segments, messages that retention has removed,
// and consumers with and without a name.
var goldenStreamScript = [][]string{
	{"open n1 1", "level 4", "session 1", "channel 1.1", "qos 1.1 count=5", "declare-queue 1.1 s args={x-queue-type=stream,x-max-age=4s}"},
	{"consume 1.1 s tag=a args={x-stream-consumer-name=n}", "consume 1.1 s tag=b args={x-stream-consumer-name=n}", "consume 1.1 s tag=c", "publish 1.1 key=s body=old"},
	{"tick +2s", "publish 1.1 key=s body=sealed{i} times=2"},
	{"tick +2s", "publish 1.1 key=s body=new"},
}

// goldenLevelFiveScript covers every tagged field of feature level 5. It has quotas and their
// defaults, an alarm, postponed messages in a queue and in an exchange, an unacked message of a
// deleted queue, and a schedule with an earlier run.
var goldenLevelFiveScript = [][]string{
	{"open n1 1", "level 5", "session 1", "channel 1.1", "quota 0.0#1 max-bytes value=100000", `quota 0.0#2 max-messages vhost="" value=7`},
	{"declare-queue 1.1 s args={x-queue-type=stream}", "declare-exchange 1.1 later type=x-delayed-message args={x-delayed-type=fanout}",
		"bind 1.1 s source=later", "declare-queue 1.1 q args={x-dead-letter-exchange=later}", "declare-queue 1.1 gone"},
	{"publish 1.1 key=s body=stored", "publish 1.1 exchange=later body=due headers={x-delay=100}", "publish 1.1 key=q body=rejected"},
	{"resources disk ceiling=5000", "get 1.1 q", "nack 1.1 tag=1 because=why"},
	{"publish 1.1 key=gone body=orphan", "get 1.1 gone", "delete-queue 1.1 gone"},
	{"tick +100ms"},
	{"put-schedule 0.0#3 nightly cron=@daily key=gone", "run-schedule 0.0#4 nightly times=2"},
}

// goldenJobScript covers job records, a skipped event, and waiting reports of both kinds.
var goldenJobScript = [][]string{
	{"open n1 1", "level 5", "session 1", "channel 1.1", "keep-jobs 0.0#1 / for=60000 bytes=2000000 bodies"},
	{"declare-queue 1.1 q", "publish 1.1 key=q body=job{i} times=2", "get 1.1 q", "ack 1.1 tag=1", "get 1.1 q"},
	{"resources disk", "report 1.1 boom tag=2 failed", "report 1.1 done id=other queue=q"},
}

// goldenTopicScript covers Kafka topics. It has a further partition, settings, deleted records, a
// producer with two batches, and a producer that has been forgotten.
var goldenTopicScript = [][]string{
	{"open n1 1", "level 5", "session 1", "channel 1.1", "init-producer 1.0", "create-topic 1.0 gone"},
	{"append 1.0 gone producer=1", "delete-queue 1.1 gone", "create-topic 1.0 t partitions=2 config={segment.bytes=5000}"},
	{"append 1.0 t partition=1 records=3 producer=1 epoch=2", "append 1.0 t partition=1 producer=1 epoch=2 sequence=3"},
	{"append 1.0 t timestamp=4000000000000", "delete-records 1.0 t partition=1 offset=2"},
}

// goldenSnapshots maps the directory of each golden file to the script that produces it.
var goldenSnapshots = map[string][][]string{
	"testdata/golden/v1":     goldenSnapshotScript,
	"testdata/golden/level2": goldenLevelTwoScript,
	"testdata/golden/level3": goldenLevelThreeScript,
	"testdata/golden/level4": goldenLevelFourScript,

	"testdata/golden/level4-scheduling": goldenSchedulingScript,
	"testdata/golden/level4-streams":    goldenStreamScript,
	"testdata/golden/level5":            goldenLevelFiveScript,
	"testdata/golden/level5-jobs":       goldenJobScript,
	"testdata/golden/level5-topics":     goldenTopicScript,

	"testdata/golden/level6":              goldenLevelSixScript,
	"testdata/golden/level6-batches":      goldenBatchScript,
	"testdata/golden/level6-compaction":   goldenCompactionScript,
	"testdata/golden/level6-jobs":         goldenRunningJobScript,
	"testdata/golden/level6-transactions": goldenTransactionScript,
}

// TestGoldenSnapshot checks that each script produces its golden file, and that the file of every
// version restores to a state that writes the same bytes again. A change in the behavior of Apply
// may affect the first check, but the format must never change.
func TestGoldenSnapshot(t *testing.T) {
	for dir, script := range goldenSnapshots {
		compareGoldenSnapshot(t, dir, hex.Dump(runGoldenScript(t, script).lastSnapshot))
	}
	files, err := filepath.Glob("testdata/golden/*/snapshot.hex")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		checkGoldenSnapshot(t, file)
	}
}

func runGoldenScript(t *testing.T, script [][]string) *scriptCluster {
	c := newScriptCluster(t, []command.Origin{{Node: "n1", Boot: 1}, {Node: "n2", Boot: 4}}, scriptRuns[0])
	c.at = "golden snapshot"
	for _, commands := range script {
		c.run(commands)
	}
	return c
}

// compareGoldenSnapshot compares the hex dump now with the golden file in dir. With -update, it
// writes the file first.
func compareGoldenSnapshot(t *testing.T, dir, now string) {
	compareGoldenFile(t, filepath.Join(dir, "snapshot.hex"), now)
}

func compareGoldenFile(t *testing.T, file, now string) {
	if *update {
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(now), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if want, err := os.ReadFile(file); err != nil || string(want) != now {
		t.Errorf("the encoding does not match %s (read error %v); it is now\n%s", file, err, now)
	}
}

// checkGoldenSnapshot checks that a golden file restores to a state that writes the same bytes.
func checkGoldenSnapshot(t *testing.T, file string) {
	dump, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	encoded := undump(t, string(dump))
	s, err := Restore(Options{Check: true}, bytes.NewReader(encoded))
	if err != nil {
		t.Fatalf("%s: %v", file, err)
	}
	var again bytes.Buffer
	snapshot := s.Freeze()
	defer s.Thaw(snapshot)
	if _, err := snapshot.WriteTo(&again); err != nil || !bytes.Equal(again.Bytes(), encoded) {
		t.Fatalf("%s: the restored state writes different bytes (error %v):\n%s", file, err, hex.Dump(again.Bytes()))
	}
}

// TestGoldenSnapshotCorruption checks that Restore fails for every truncation and for a flipped bit
// in any byte.
func TestGoldenSnapshotCorruption(t *testing.T) {
	for dir := range goldenSnapshots {
		dump, err := os.ReadFile(filepath.Join(dir, "snapshot.hex"))
		if err != nil {
			t.Fatal(err)
		}
		encoded := undump(t, string(dump))
		for i := range encoded {
			if _, err := Restore(Options{}, bytes.NewReader(encoded[:i])); err == nil {
				t.Fatalf("Restore accepted a snapshot truncated to %d of %d bytes", i, len(encoded))
			}
			damaged := bytes.Clone(encoded)
			damaged[i] ^= 1 << (i % 8)
			if _, err := Restore(Options{}, bytes.NewReader(damaged)); err == nil {
				t.Fatalf("Restore accepted a snapshot with byte %d changed", i)
			}
		}
	}
}

// undump parses the output of hex.Dump.
func undump(t *testing.T, dump string) (b []byte) {
	t.Helper()
	for line := range strings.Lines(dump) {
		_, line, _ = strings.Cut(line, " ")
		line, _, _ = strings.Cut(line, "|")
		row, err := hex.DecodeString(strings.ReplaceAll(line, " ", ""))
		if err != nil {
			t.Fatalf("line %q: %v", line, err)
		}
		b = append(b, row...)
	}
	return b
}
