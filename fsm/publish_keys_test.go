package fsm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
)

func keyedJob(id string, key any, headers ...any) *command.Publish {
	return jobWithHeaders("q", id, append(headers, content.HeaderIdempotencyKey, key)...)
}

func uniqueJob(id string, key any, headers ...any) *command.Publish {
	return jobWithHeaders("q", id, append(headers, content.HeaderUniqueKey, key)...)
}

func ownSeriesJob(id string, headers ...any) *command.Publish {
	return seriesJob(id, append(headers, content.HeaderDebounceFor, int32(1000))...)
}

func addressedTo(queue string, p *command.Publish) *command.Publish {
	p.RoutingKey = []byte(queue)
	return p
}

// newKeysDriver returns a driver with one replica, whose limits a test may change.
func newKeysDriver(t *testing.T, arguments ...any) *batchDriver {
	d := newSingleBatchDriver(t, arguments...)
	d.applyItems(command.AppendFeatureLevel(nil, feature.JobKeys))
	return d
}

func runKeySteps(t *testing.T, cases map[string][]batchStep) {
	for name, steps := range cases {
		t.Run(name, func(t *testing.T) {
			d := newNewestBatchDriver(t)
			for _, step := range steps {
				step(d)
			}
		})
	}
}

var plainHeadersStep = applyStep(&command.PutParameter{
	VHost: "/", Component: JobHeadersComponent, Name: JobHeadersParameter, Value: []byte("false"),
})

func batchIs(want string) batchStep { return func(d *batchDriver) { d.wantBatch("b", want) } }

func TestIdempotencyKey(t *testing.T) {
	var (
		a, b     = applyStep(keyedJob("a", "7")), applyStep(keyedJob("b", "7"))
		has      = func(want string) batchStep { return hasStep("q", want) }
		toFanout = applyStep(throughExchange("amq.fanout", keyedJob("f", "7")))
		toLater  = applyStep(throughExchange("later", keyedJob("l", "7", headerDelay, int32(10))))
		member   = applyStep(keyedJob("m", "7", content.HeaderBatch, "b"))
	)
	runKeySteps(t, map[string][]batchStep{
		"drops a repetition":             {a, b, applyStep(keyedJob("c", "8")), has("a, c")},
		"takes an integer as its digits": {a, applyStep(keyedJob("b", int32(7))), has("a")},
		"ignores a void key":             {applyStep(keyedJob("a", nil), keyedJob("b", nil)), has("a, b")},
		"outlasts the job":               {a, workStep("q"), b, has("")},
		"outlasts a purge":               {a, applyStep(purging("q")), b, has("")},
		"lasts for a day":                {a, waitStep(idempotencyMillis - 1), b, has("a"), waitStep(1), b, has("a, b")},
		"keeps queues apart":             {a, applyStep(addressedTo("done", keyedJob("b", "7"))), hasStep("done", "b")},
		"keeps routing keys apart": {
			fanoutStep("q"), toFanout, applyStep(throughExchange("amq.fanout", addressedTo("other", keyedJob("g", "7")))), has("f, g"),
		},
		"keeps an exchange apart from a queue": {fanoutStep("q"), a, toFanout, has("a, f")},
		"starts again in a new queue": {
			a, applyStep(&command.DeleteQueue{Ref: driverChannel, Name: "q"}, durableQueue("q", nil)), b, has("b"),
		},
		"covers every queue of an exchange": {fanoutStep("q", "done"), toFanout, toFanout, has("f"), hasStep("done", "f")},
		"covers a delayed exchange":         {delayStep("q"), toLater, toLater, waitStep(10), has("l")},
		"is not used up without a route":    {toFanout, fanoutStep("q"), toFanout, has("f")},
		"is not used up by a refusal": {
			policyStep("q", "max-length", int32(1), "overflow", "reject-publish"), applyStep(jobFor("q", "first")),
			applyStep(askingForConfirm(keyedJob("a", "7"))), workStep("q"), b, has("b"),
		},
		"confirms a repetition in a full queue": {
			policyStep("q", "max-length", int32(1), "overflow", "reject-publish"), a,
			func(d *batchDriver) { d.wantAnswer(askingForConfirm(keyedJob("b", "7")), OK, "") },
			applyStep(committing(keyedJob("c", "7"))), workStep("q"), b, has(""), applyStep(jobFor("q", "open")), has("open"),
		},
		"applies within a transaction":      {applyStep(committing(keyedJob("a", "7"), keyedJob("b", "7"))), b, has("a")},
		"is shared with SQS":                {a, applyStep(sendWithDelay(keyedJob("b", "7"), 0)), has("a")},
		"counts a member once":              {member, member, batchIs("pending=1")},
		"does not replace a debounced job":  {applyStep(ownSeriesJob("a", content.HeaderIdempotencyKey, "7"), ownSeriesJob("b"), ownSeriesJob("c", content.HeaderIdempotencyKey, "7")), has("b waits")},
		"is off with the other job headers": {plainHeadersStep, a, b, has("a, b")},
	})
}

func TestUniqueKey(t *testing.T) {
	var (
		a, b   = applyStep(uniqueJob("a", "7")), applyStep(uniqueJob("b", "7"))
		has    = func(want string) batchStep { return hasStep("q", want) }
		toDone = applyStep(addressedTo("done", uniqueJob("d", "7")))
		member = applyStep(uniqueJob("m", "7", content.HeaderBatch, "b"))
		cancel = func(want command.CancelOutcome) batchStep { return func(d *batchDriver) { d.cancelJob("a", want) } }
		retry  = applyStep(getFrom("q"), &command.NackBecause{Ref: driverChannel, Multiple: true, Requeue: true, PauseMillis: 5000})
	)
	runKeySteps(t, map[string][]batchStep{
		"is held by a ready job":     {a, b, applyStep(uniqueJob("c", "8")), has("a, c")},
		"is held by a scheduled job": {applyStep(uniqueJob("a", "7", content.HeaderRunIn, int32(10))), b, waitStep(10), b, has("a")},
		"is held by a running job":   {a, applyStep(getFrom("q")), b, has("a")},
		"is held by a retry":         {a, retry, b, has("a waits")},
		"ends with an ack":           {a, workStep("q"), b, has("b")},
		"ends with a rejection":      {a, rejectStep("q"), b, has("b")},
		"ends when its dead letter is postponed": {
			policyStep("q", "message-ttl", int32(500), "dead-letter-exchange", "", "dead-letter-routing-key", "log"), declareStep("log", streamTable()), a,
			func(d *batchDriver) { d.setResources(command.Resources{DiskAlarm: true}) }, waitStep(500), b, has("a waits, b"),
		},
		"ends when its inner batch is canceled": {
			applyStep(batchMember("done", "first"), uniqueJob("a", "7", content.HeaderBatch, "inner")),
			func(d *batchDriver) { d.markCanceled("b") }, applyStep(batchMember("done", "inner end", content.HeaderAfterBatch, "inner")),
			b, applyStep(getFrom("q")), has("b"),
		},
		"ends with a purge":        {a, applyStep(purging("q"), uniqueJob("b", "7")), a, has("b")},
		"ends with a cancellation": {a, cancel(command.CancelRemoved), b, has("b")},
		"ends when a running job is canceled": {
			a, applyStep(getFrom("q")), cancel(command.CancelMarked), b, has("a, b"), applyStep(ackAll()), a, has("b"),
		},
		"keeps queues apart": {
			a, fanoutStep("q", "done"), applyStep(throughExchange("amq.fanout", uniqueJob("b", "7"))), toDone, has("a"), hasStep("done", "b"),
		},
		"follows a move":         {a, moveStep("q", command.WayTo, "done"), toDone, hasStep("done", "a"), b, has("b")},
		"stays with its holder":  {a, toDone, moveStep("done", command.WayTo, "q"), has("a, d"), workStep("q"), b, has("d, b")},
		"follows an edit":        {a, editStep("q", "q"), b, has("edited")},
		"follows an undo":        {a, moveStep("q", command.WayTrash, ""), moveStep(DeletedQueue, command.WayBack, ""), b, has("a")},
		"survives an early run":  {applyStep(uniqueJob("a", "7", content.HeaderRunIn, int32(10))), moveStep("q", command.WayNow, ""), b, has("a")},
		"applies in a commit":    {applyStep(committing(uniqueJob("a", "7"), uniqueJob("b", "7"))), has("a")},
		"passes to a successor":  {a, applyStep(getFrom("q"), committing(ackAll(), uniqueJob("b", "7"))), a, has("b")},
		"applies to a schedule":  {a, func(d *batchDriver) { d.runSchedule(uniqueJob("b", "7")) }, has("a")},
		"counts a member once":   {member, member, batchIs("pending=1")},
		"fails a foreign member": {a, member, batchIs("failed=1")},
		"confirms a duplicate in a full queue": {
			policyStep("q", "max-length", int32(1), "overflow", "reject-publish"), a,
			func(d *batchDriver) { d.wantAnswer(askingForConfirm(uniqueJob("b", "7")), OK, "") },
		},
	})
}

func TestOwnDebouncePeriod(t *testing.T) {
	var (
		a, b    = applyStep(ownSeriesJob("a")), applyStep(ownSeriesJob("b"))
		has     = func(want string) batchStep { return hasStep("q", want) }
		bounded = applyStep(ownSeriesJob("m", content.HeaderDebounceMax, "1500"))
	)
	runKeySteps(t, map[string][]batchStep{
		"keeps the newest job":          {a, waitStep(999), b, waitStep(999), has("b waits"), waitStep(1), has("b")},
		"ends at the longest wait":      {bounded, waitStep(900), bounded, waitStep(599), has("m waits"), waitStep(1), has("m")},
		"leaves a lone ID as it was":    {a, applyStep(seriesJob("plain")), b, has("plain, b waits")},
		"overrides the queue's period":  {func(d *batchDriver) { d.debounce(5000, 0) }, applyStep(seriesJob("a")), b, waitStep(1000), has("b")},
		"applies in a transaction":      {a, applyStep(committing(ownSeriesJob("b"), ownSeriesJob("c"))), has("c waits")},
		"applies to a message from SQS": {a, applyStep(sendWithDelay(ownSeriesJob("b"), 0)), has("b waits")},
	})
}

func TestKeysAndCheckpointAreNotStored(t *testing.T) {
	for level, want := range map[uint32]int{feature.Level6: 5, feature.JobKeys: 1} {
		d := withBatchQueues(newReplicatedDriver(t, level))
		d.apply(uniqueJob("a", "7", "tenant", "t", content.HeaderIdempotencyKey, "8", content.HeaderDebounceFor, nil, content.HeaderCheckpoint, "c"))
		p, _ := content.DecodeProperties(d.messages("q")[0].Properties)
		if len(p.Headers) != want || textField(p.Headers, "tenant") != "t" {
			t.Errorf("at level %d the stored headers are %v, want %d with the tenant", level, p.Headers, want)
		}
	}
}

func TestInvalidJobKeysAreRefused(t *testing.T) {
	longest := strings.Repeat("k", JobKeyBytesMax)
	newNewestBatchDriver(t).wantAnswer(askingForConfirm(keyedJob("a", longest, content.HeaderUniqueKey, longest)), OK, "")
	for i, c := range []struct {
		publish *command.Publish
		want    string
	}{
		{keyedJob("a", ""), "'x-job-idempotency-key': expected 1 to 255 bytes"},
		{keyedJob("a", true), "'x-job-idempotency-key': expected a string or an integer"},
		{uniqueJob("a", longest+"k"), "'x-job-unique-key': expected 1 to 255 bytes"},
		{seriesJob("a", content.HeaderDebounceFor, "1s"), "'x-job-debounce-for': expected a number"},
		{seriesJob("a", content.HeaderDebounceFor, int32(0)), "'x-job-debounce-for': expected a number"},
		{ownSeriesJob("a", content.HeaderDebounceMax, int64(1)<<50), "'x-job-debounce-max': expected a number"},
		{seriesJob("a", content.HeaderDebounceMax, int32(5)), "'x-job-debounce-max' needs 'x-job-debounce-for'"},
		{jobWithHeaders("q", "a", content.HeaderDebounceFor, int32(5)), "'x-job-debounce-for' needs 'x-debounce-id'"},
		{seriesJob("a", content.HeaderUniqueKey, "7"), "'x-job-unique-key' cannot be combined with 'x-debounce-id'"},
		{batchSeal(content.HeaderUniqueKey, "7"), "'x-job-unique-key' cannot be combined with 'x-after-batch'"},
		{addressedTo("log", ownSeriesJob("a")), "x-job-debounce-for has no effect in queue 'log'"},
		{throughExchange("later", uniqueJob("a", "7", headerDelay, int32(5))), "cannot wait in a delayed exchange"},
	} {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			d := newKeysDriver(t)
			d.apply(durableQueue("log", streamTable()))
			d.delayTo("q")
			if string(c.publish.RoutingKey) != "log" && len(c.publish.Exchange) == 0 {
				send := sendWithDelay(c.publish, 0)
				send.Name = string(c.publish.RoutingKey)
				d.expectCode(send, PreconditionFailed, c.want)
			}
			d.wantRefused(c.publish, c.want)
		})
	}
}

func TestScheduleCannotHaveAnIdempotencyKey(t *testing.T) {
	for level, want := range map[uint32]Code{feature.Level6: OK, feature.JobKeys: PreconditionFailed} {
		d := withBatchQueues(newReplicatedDriver(t, level))
		d.addUser("ann", ".*")
		definition := command.ScheduleDefinition{Cron: "@daily", Zone: "UTC", RoutingKey: "q", Properties: keyedJob("a", "7").Properties}
		text := flagNames(content.HeaderIdempotencyKey, want != OK)
		d.expectCode(&command.PutSchedule{VHost: "/", Name: "s", Actor: "ann", Owner: "ann", ScheduleDefinition: definition}, want, strings.TrimSpace(text))
	}
}

func TestSendNamesTheOriginalOfADuplicate(t *testing.T) {
	d := newNewestBatchDriver(t)
	send := func(p *command.Publish, id byte) string {
		c := sendWithDelay(p, 0)
		c.Entries[0].MessageID[0] = id
		d.apply(c)
		sent := d.effects[0]
		return fmt.Sprintf("%d %d %s", sent.Duplicate, sent.Receipt.MessageID[0], sent.Text)
	}
	got := []string{send(keyedJob("a", "7"), 1), send(keyedJob("b", "7"), 2), send(uniqueJob("c", "7"), 3), send(uniqueJob("d", "7"), 4)}
	want := []string{"0 1 ", fmt.Sprint(RepeatedKey, " 1 "), "0 3 ", fmt.Sprint(DuplicateJob, " 4 c")}
	both := func(id, key string) *command.Publish { return uniqueJob(id, key, content.HeaderIdempotencyKey, id) }
	got = append(got, send(both("e", "7"), 5), send(both("e", "7"), 6), send(both("f", "8"), 7), send(both("f", "8"), 8))
	want = append(want, fmt.Sprint(DuplicateJob, " 5 c"), fmt.Sprint(RepeatedKey, " 5 c"), "0 7 ", fmt.Sprint(RepeatedKey, " 7 "))
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("the answers are %q, want %q", got, want)
	}
}

func TestTopicDropsEveryCopyOfARepeatedMessage(t *testing.T) {
	d := newNewestBatchDriver(t)
	fanoutStep("q", "done")(d)
	p := keyedJob("a", "7")
	for id := range byte(2) {
		d.apply(&command.Send{Ref: sessionRef(1), Topic: true, Name: "amq.fanout", Entries: []command.SendEntry{{
			MessageID: [16]byte{id + 1}, DelayMillis: command.QueueDelay,
			Copies: []command.SendCopy{
				{Queues: []string{"q"}, Properties: p.Properties, Body: []byte("raw")},
				{Queues: []string{"done"}, Properties: p.Properties, Body: []byte("enveloped")},
			},
		}}})
		if got := d.effects[0].Receipt.MessageID[0]; got != 1 {
			t.Errorf("send %d has the ID %d, want that of the first", id, got)
		}
	}
	d.wantQueue("q", "raw")
	d.wantQueue("done", "enveloped")
	if got := len(d.state.vhosts["/"].requests.order); got != 1 {
		t.Errorf("the window has %d keys, want 1", got)
	}
}

func TestDuplicatesAreRecordedWithTheirKeys(t *testing.T) {
	d := newJobDriverAt(t, feature.JobKeys, nil)
	d.apply(keyedJob("a", "7"), keyedJob("b", "7"), uniqueJob("c", "8"), uniqueJob("d", "8"))
	d.wantEvents("q b duplicate idempotency_key: 7", "q d duplicate unique_key: 8")
	if got := d.state.Dropped()["duplicate"]; got != 2 {
		t.Errorf("%d duplicates were counted, want 2", got)
	}
}

func TestRepeatedRequestInATransactionIsRecorded(t *testing.T) {
	cache := table(argDeduplication, true, argCacheTTL, int32(1000))
	for name, job := range map[string]*command.Publish{
		"with a unique key":       keyedJob("a", "7", content.HeaderUniqueKey, "8"),
		"with a deduplication ID": throughExchange("x", keyedJob("a", "7", content.HeaderDeduplication, "8")),
	} {
		t.Run(name, func(t *testing.T) {
			d := newJobDriverAt(t, feature.JobKeys, nil)
			d.apply(&command.DeclareExchange{Ref: driverChannel, Name: "x", Type: "fanout", Arguments: cache.Append(nil)},
				&command.Bind{Ref: driverChannel, Source: "x", Destination: "q"})
			d.apply(job, committing(job))
			d.wantEvents("q a duplicate idempotency_key: 7")
		})
	}
}

func TestCrowdedWindowForgetsOnlyKeysOlderThanAMinute(t *testing.T) {
	d := newKeysDriver(t)
	d.state.limits.requests = 2
	d.apply(keyedJob("a", "1"))
	d.advance(1000)
	d.apply(keyedJob("b", "2"))
	d.advance(idempotencyMillisMin - 1001)
	d.wantAnswer(askingForConfirm(keyedJob("refused", "3")), ResourceError, "too many idempotency keys")
	d.wantAnswer(askingForConfirm(keyedJob("repeated", "1")), OK, "")
	d.advance(1)
	d.expectCode(&command.TryTx{Ref: driverChannel, Commands: txOf(keyedJob("x", "3"), keyedJob("y", "4"))}, PreconditionFailed, "too many idempotency keys")
	d.apply(keyedJob("c", "3"), keyedJob("repeated", "2"))
	d.advance(1000)
	d.apply(keyedJob("forgotten", "1"))
	d.wantQueue("q", "a, b, c, forgotten")
}

func TestUnroutableMessageNeedsNoRoomForItsIdempotencyKey(t *testing.T) {
	unroutable := func() *command.Publish { return addressedTo("missing", keyedJob("lost", "2")) }
	d := newKeysDriver(t)
	d.state.limits.requests = 2
	d.apply(keyedJob("a", "1"))
	d.expectCode(trying(unroutable(), keyedJob("b", "3")), OK, "")
	d.wantQueue("q", "a, b")

	mandatory := askingForConfirm(unroutable())
	mandatory.Mandatory = true
	d.wantAnswer(mandatory, OK, "")
	if d.count(Returned) != 1 {
		t.Errorf("effects = %+v, want the message to be returned", d.effects)
	}
}

func TestIdempotencyKeyForADeadQueueThatItsTransactionCreates(t *testing.T) {
	d := newKeysDriver(t)
	d.state.limits.requests = 1
	d.apply(keyedJob("a", "1"), getFrom("q"))
	reject := &command.NackBecause{Ref: driverChannel, Tag: 1, Reason: "broken"}
	keyed := func(id string) *command.Publish { return addressedTo(DeadQueue, keyedJob(id, "2")) }
	tx := trying(reject, keyed("b"), keyed("repeated"))
	d.expectCode(tx, PreconditionFailed, "too many idempotency keys")

	d.state.limits.requests = 2
	d.expectCode(tx, OK, "")
	d.apply(keyed("repeated later"))
	d.wantQueue(DeadQueue, "a, b")
}

func TestIdempotencyKeysCountTowardTheQuota(t *testing.T) {
	const reserveKeys = 64 << 10 / dedupIDBytes
	d := newKeysDriver(t)
	d.state.options.Check = false
	d.setQuota(command.QuotaMetadataBytes, 1)
	for i := range int32(reserveKeys) {
		d.apply(keyedJob("a", i))
	}
	d.wantAnswer(askingForConfirm(keyedJob("b", "new")), QuotaExceeded, command.QuotaMetadataBytes)
	d.advance(idempotencyMillisMin)
	d.wantAnswer(askingForConfirm(keyedJob("b", "new")), OK, "")
	usage := &d.state.vhosts["/"].meter.Usage[kernel.DeduplicationIDs]
	if *usage != reserveKeys*dedupIDBytes {
		t.Errorf("the keys take %d bytes, want %d", *usage, reserveKeys*dedupIDBytes)
	}
	d.advance(idempotencyMillis)
	if *usage != 0 {
		t.Errorf("the keys take %d bytes after a day, want 0", *usage)
	}
	d.apply(keyedJob("c", "last"), &command.DeleteVHost{Name: "/"})
	d.check()
}

func TestUniqueJobsHaveALimit(t *testing.T) {
	d := newKeysDriver(t)
	d.state.limits.uniqueJobs = 2
	d.apply(uniqueJob("a", "1"))
	d.expectCode(&command.TryTx{Ref: driverChannel, Commands: txOf(uniqueJob("x", "2"), uniqueJob("y", "3"))}, PreconditionFailed, "too many unique jobs")
	d.apply(uniqueJob("b", "2"))
	d.wantAnswer(askingForConfirm(uniqueJob("refused", "3")), ResourceError, "too many unique jobs")
	d.wantAnswer(askingForConfirm(uniqueJob("duplicate", "2")), OK, "")
	d.wantQueue("q", "a, b")
	if got := d.limit("unique_jobs", "/"); got.Used != 2 || got.Limit != 2 {
		t.Errorf("the limit is %+v, want it reached", got)
	}
}

func TestKeysInARecovery(t *testing.T) {
	diverge := func(d *batchDriver) { d.state.Diverge() }
	again := applyStep(keyedJob("b", "7"), uniqueJob("v", "7"))
	for name, c := range map[string]struct {
		steps []batchStep
		want  string
	}{
		"new cluster":               {nil, "a, u"},
		"diverged state keeps each": {batchSteps(diverge, again), "a, u, b, v"},
		"lost jobs":                 {batchSteps(func(d *batchDriver) { d.lose("q"); d.lose("q") }), "v"},
	} {
		t.Run(name, func(t *testing.T) {
			d := newKeysDriver(t)
			d.apply(keyedJob("a", "7"), uniqueJob("u", "7"))
			for _, step := range c.steps {
				step(d)
			}
			d.refound("")
			again(d)
			d.wantQueue("q", c.want)
		})
	}
}

func TestPurgedJobHoldsNoKeyWhileItAwaitsItsRemoval(t *testing.T) {
	d := newKeysDriver(t)
	d.apply(uniqueJob("a", "7"))
	d.state.limits.bulkBudget = 0
	d.apply(purging("q"), uniqueJob("b", "7"))
	d.state.limits.bulkBudget = 100
	d.advance(0)
	d.apply(uniqueJob("c", "7"))
	d.wantQueue("q", "b")
}

func TestTransactionWithMoreKeysThanTheWindowIsRefused(t *testing.T) {
	d := newKeysDriver(t)
	d.state.limits.requests = 1
	for range 2 { // The window does not exist at first, and then has one old key.
		tx := txOf(keyedJob("x", "x"), keyedJob("y", "y"), keyedJob("z", "z"))
		d.expectCode(&command.TryTx{Ref: driverChannel, Commands: tx}, PreconditionFailed, "too many idempotency keys")
		d.apply(keyedJob("a", "a"))
		d.advance(idempotencyMillisMin)
	}
	d.wantQueue("q", "a")
}

func TestRecoveryRefusesNoJobForLackOfRoomForKeys(t *testing.T) {
	d := newKeysDriver(t)
	d.state.limits.requests, d.state.limits.uniqueJobs = 0, 0
	d.state.Diverge()
	d.apply(keyedJob("a", "7"), uniqueJob("b", "7"))
	d.wantQueue("q", "a, b")
}
