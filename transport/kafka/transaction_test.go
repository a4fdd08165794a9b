package kafka

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/memory"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/testing/faketime"
)

func transactionalBatch(producer int64, epoch int16, sequence int32) []byte {
	return changedBatch(func(b *kmsg.RecordBatch) {
		b.Attributes, b.ProducerID, b.ProducerEpoch, b.FirstSequence = 0x10, producer, epoch, sequence
	})
}

// rawTransactor sends the requests of the old protocol for partition 0 of the topic "t".
type rawTransactor struct {
	recordTopic
	name     string
	producer int64
	epoch    int16
	sequence int32
}

func initRequest(id string) *kmsg.InitProducerIDRequest {
	request := kmsg.NewPtrInitProducerIDRequest()
	request.TransactionalID, request.TransactionTimeoutMillis = &id, fsm.TransactionTimeoutMillisMax
	return request
}

func (c recordTopic) transactor(id string) *rawTransactor {
	c.t.Helper()
	response := ask[*kmsg.InitProducerIDResponse](c.rawClient, 4, initRequest(id))
	wantCode(c.t, "InitProducerId", response.ErrorCode, nil)
	return &rawTransactor{recordTopic: c, name: id, producer: response.ProducerID, epoch: response.ProducerEpoch}
}

// on returns the same producer on another connection, which has sent its first request.
func (p *rawTransactor) on(c *rawClient) *rawTransactor {
	other := *p
	other.rawClient = c
	ask[*kmsg.ApiVersionsResponse](c, 3, kmsg.NewPtrApiVersionsRequest())
	return &other
}

func (p *rawTransactor) addRequest(topic string, partitions ...int32) *kmsg.AddPartitionsToTxnRequest {
	return &kmsg.AddPartitionsToTxnRequest{
		TransactionalID: p.name, ProducerID: p.producer, ProducerEpoch: p.epoch,
		Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: topic, Partitions: partitions}},
	}
}

func (p *rawTransactor) add(version int16, topic string, partitions ...int32) (lastCode int16) {
	results := ask[*kmsg.AddPartitionsToTxnResponse](p.rawClient, version, p.addRequest(topic, partitions...)).Topics[0].Partitions
	return results[len(results)-1].ErrorCode
}

func (p *rawTransactor) addGroup(version int16, name string) int16 {
	request := &kmsg.AddOffsetsToTxnRequest{TransactionalID: p.name, ProducerID: p.producer, ProducerEpoch: p.epoch, Group: name}
	return ask[*kmsg.AddOffsetsToTxnResponse](p.rawClient, version, request).ErrorCode
}

func (p *rawTransactor) write(version int16) int16 {
	request := p.produceRequest(0, transactionalBatch(p.producer, p.epoch, p.sequence))
	request.TransactionID = &p.name
	code := ask[*kmsg.ProduceResponse](p.rawClient, version, request).Topics[0].Partitions[0].ErrorCode
	if code == 0 {
		p.sequence++
	}
	return code
}

func (p *rawTransactor) begin() {
	p.t.Helper()
	wantCode(p.t, "AddPartitionsToTxn", p.add(0, "t", 0), nil)
	wantCode(p.t, "Produce", p.write(8), nil)
}

func (p *rawTransactor) stageRequest(offset int64) *kmsg.TxnOffsetCommitRequest {
	partitions := []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: offset}}
	return &kmsg.TxnOffsetCommitRequest{
		TransactionalID: p.name, ProducerID: p.producer, ProducerEpoch: p.epoch, Group: "g", Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: "t", Partitions: partitions}},
	}
}

func (p *rawTransactor) stage(version int16, request *kmsg.TxnOffsetCommitRequest) int16 {
	return ask[*kmsg.TxnOffsetCommitResponse](p.rawClient, version, request).Topics[0].Partitions[0].ErrorCode
}

func (p *rawTransactor) endRequest(commit bool) *kmsg.EndTxnRequest {
	return &kmsg.EndTxnRequest{TransactionalID: p.name, ProducerID: p.producer, ProducerEpoch: p.epoch, Commit: commit}
}

func (p *rawTransactor) end(version int16, commit bool) int16 {
	return ask[*kmsg.EndTxnResponse](p.rawClient, version, p.endRequest(commit)).ErrorCode
}

func (f *fixture) transactionalID(id string) (d fsm.TransactionDetail) {
	f.node.View(func(s *fsm.State) { d, _ = s.Transaction("/", id) })
	return d
}

// inBothProtocols runs a test with the options of a franz-go client for each protocol.
func inBothProtocols(t *testing.T, test func(t *testing.T, isOld bool, options ...kgo.Opt)) {
	common := []kgo.Opt{
		kgo.TransactionalID("id"), kgo.TransactionTimeout(15 * time.Minute), kgo.ProducerLinger(0),
		kgo.RequestTimeoutOverhead(time.Minute), // A repeated InitProducerId would raise the epoch.
	}
	t.Run("old", func(t *testing.T) { test(t, true, append(common, kgo.MaxVersions(kversion.V2_8_0()))...) })
	t.Run("KIP-890", func(t *testing.T) { test(t, false, common...) })
}

// readUntil returns the values in a topic that committed readers see, up to the value last.
func (f *fixture) readUntil(topic, last string) (values []string) {
	f.t.Helper()
	client := f.client(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	for !slices.Contains(values, last) {
		fetches := client.PollFetches(f.ctx)
		f.must(fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { values = append(values, string(r.Value)) })
	}
	return values
}

func TestFranzGoCommitsAndAborts(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, isOld bool, options ...kgo.Opt) {
		f := start(t)
		f.recordTopic(1)
		client := f.client(options...)
		for _, value := range []string{"kept", "aborted", "last"} {
			f.must(client.BeginTransaction())
			f.must(client.ProduceSync(f.ctx, &kgo.Record{Topic: "t", Value: []byte(value)}).FirstErr())
			f.must(client.EndTransaction(f.ctx, value != "aborted"))
		}
		if got := f.transactionalID("id"); got.State != fsm.TransactionCommitted || (got.Epoch == 0) != isOld {
			t.Errorf("the ID is %+v", got)
		}
		if got := f.readUntil("t", "last"); !slices.Equal(got, []string{"kept", "last"}) {
			t.Errorf("read %q", got)
		}
	})
}

func TestFranzGoIsFenced(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, _ bool, options ...kgo.Opt) {
		f := start(t)
		topic, zombie := f.recordTopic(1), f.client(options...)
		f.must(zombie.BeginTransaction())
		f.must(zombie.ProduceSync(f.ctx, &kgo.Record{Topic: "t"}).FirstErr())
		topic.rawClient = f.dial() // A producer that starts has a new connection.
		topic.transactor("id")
		if err := zombie.EndTransaction(f.ctx, kgo.TryCommit); err != kerr.ProducerFenced {
			t.Errorf("the commit has the error %v, want %v", err, kerr.ProducerFenced)
		}
	})
}

func TestFranzGoTransformsEachRecordOnce(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, _ bool, options ...kgo.Opt) {
		f := start(t)
		f.recordTopic(1).produce(0, batchAt(1, 1, 1, 1))
		ask[*kmsg.CreateTopicsResponse](f.dial(), 7, &kmsg.CreateTopicsRequest{
			Topics: []kmsg.CreateTopicsRequestTopic{{Topic: "out", NumPartitions: 1, ReplicationFactor: -1}},
		})
		session, err := kgo.NewGroupTransactSession(append(slices.Clone(options),
			kgo.SeedBrokers(f.addr), kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.FetchMaxWait(10*time.Millisecond))...)
		f.must(err)
		defer session.Close()
		for _, commit := range []kgo.TransactionEndTry{true, false, true, true} {
			fetches := session.PollRecords(f.ctx, 1)
			f.must(fetches.Err())
			f.must(session.Begin())
			f.must(session.ProduceSync(f.ctx, &kgo.Record{Topic: "out", Value: fmt.Append(nil, fetches.Records()[0].Offset)}).FirstErr())
			_, err := session.End(f.ctx, commit)
			f.must(err)
		}
		if got := f.dial().fetchOffset(true); got.Offset != 3 {
			t.Errorf("the group's offset is %+v, want 3", got)
		}
		if got := f.readUntil("out", "2"); !slices.Equal(got, []string{"0", "1", "2"}) {
			t.Errorf("read %q", got)
		}
	})
}

// fetchOffset returns the offset of the group "g" on partition 0 of "t".
func (c *rawClient) fetchOffset(requireStable bool) kmsg.OffsetFetchResponseTopicPartition {
	request := &kmsg.OffsetFetchRequest{
		Group: "g", Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "t", Partitions: []int32{0}}}, RequireStable: requireStable,
	}
	return ask[*kmsg.OffsetFetchResponse](c, 7, request).Topics[0].Partitions[0]
}

func TestStableFetchWaitsForStagedOffsets(t *testing.T) {
	p := start(t).recordTopic(1).transactor("id")
	wantCode(t, "without AddOffsetsToTxn", p.stage(4, p.stageRequest(5)), kerr.InvalidTxnState)
	wantCode(t, "AddOffsetsToTxn", p.addGroup(0, "g"), nil)
	wantCode(t, "TxnOffsetCommit", p.stage(0, p.stageRequest(5)), nil)
	wantCode(t, "a stable fetch", p.fetchOffset(true).ErrorCode, kerr.UnstableOffsetCommit)
	wantCode(t, "another fetch", p.fetchOffset(false).ErrorCode, nil)
	wantCode(t, "EndTxn", p.end(0, true), nil)
	if got := p.fetchOffset(true); got.Offset != 5 {
		t.Errorf("the offset is %+v, want 5", got)
	}
}

// The requests on the first connection stand for ones that are stuck in the network or in a node.
func TestDelayedRequestsCloseTheirConnection(t *testing.T) {
	for name, late := range map[string]func(*rawTransactor) kmsg.Request{
		"EndTxn":             func(p *rawTransactor) kmsg.Request { return p.endRequest(true) },
		"InitProducerID":     func(p *rawTransactor) kmsg.Request { return initRequest("id") },
		"AddPartitionsToTxn": func(p *rawTransactor) kmsg.Request { return p.addRequest("t", 1) },
		"TxnOffsetCommit":    func(p *rawTransactor) kmsg.Request { return p.stageRequest(1) },
	} {
		f := start(t)
		first := f.recordTopic(2).transactor("id")
		first.begin()
		stuck := encodeRequest(1, late(first), first.sent+1)
		_, err := first.conn.Write(stuck[:len(stuck)-1])
		f.must(err)

		p := first.on(f.dial())
		wantCode(t, "the retry", p.end(1, true), nil)
		if name == "InitProducerID" {
			p = p.transactor("id")
		}
		p.begin()
		wantCode(t, "AddOffsetsToTxn", p.addGroup(0, "g"), nil)
		wantCode(t, "TxnOffsetCommit", p.stage(1, p.stageRequest(2)), nil)

		_, err = first.conn.Write(stuck[len(stuck)-1:])
		f.must(err)
		first.wantClosedBecause(name + " refused: the request may be outdated")
		if got := f.transactionalID("id"); got.State != fsm.TransactionOpen || got.PartitionCount != 1 || got.Offsets[0].Offset != 2 {
			t.Errorf("a late %s has changed the transaction to %+v", name, got)
		}
		wantCode(t, "EndTxn on a new connection", p.on(f.dial()).end(1, false), nil)
	}
}

// KafkaJS cannot repeat a TxnOffsetCommit, so it aborts and begins again on the same connection.
func TestOffsetsAreAcceptedOnTheConnectionThatAborted(t *testing.T) {
	p := start(t).recordTopic(1).transactor("id")
	p.abandonOffsets()
	wantCode(t, "TxnOffsetCommit", p.stage(1, p.stageRequest(5)), nil)
	wantCode(t, "EndTxn", p.end(1, true), nil)
	if got := p.fetchOffset(true); got.Offset != 5 {
		t.Errorf("the offset is %+v, want 5", got)
	}
}

func TestAbandonedOffsetsAreRefusedOnAnotherConnection(t *testing.T) {
	for name, between := range map[string]func(first *rawTransactor){
		"no request": func(*rawTransactor) {},
		"a failed EndTxn": func(first *rawTransactor) {
			fenced := *first
			fenced.epoch++
			wantCode(t, "the EndTxn", fenced.end(1, false), kerr.InvalidProducerEpoch)
		},
		"an EndTxn of another ID": func(first *rawTransactor) {
			other := first.transactor("other")
			other.begin()
			wantCode(t, "the other EndTxn", other.end(1, true), nil)
		},
	} {
		f := start(t)
		first := f.recordTopic(1).transactor("id")
		first.abandonOffsets()
		first.on(f.dial()).abandonOffsets()
		between(first)
		first.send(1, first.stageRequest(1))
		first.wantClosedBecause("TxnOffsetCommit refused: the request may be outdated")
		if got := f.transactionalID("id").Offsets; len(got) != 0 {
			t.Errorf("after %s, the transaction has the offsets %+v", name, got)
		}
	}
}

// abandonOffsets announces offsets, aborts without sending them, and announces them again.
func (p *rawTransactor) abandonOffsets() {
	wantCode(p.t, "AddOffsetsToTxn", p.addGroup(1, "g"), nil)
	wantCode(p.t, "the abort", p.end(1, false), nil)
	wantCode(p.t, "AddOffsetsToTxn after the abort", p.addGroup(1, "g"), nil)
}

func TestFencedCodeDependsOnTheVersion(t *testing.T) {
	topic := start(t).recordTopic(1)
	zombie := topic.transactor("id")
	topic.transactor("id")
	reinit := func(version int16) int16 {
		request := initRequest("id")
		request.ProducerID, request.ProducerEpoch = zombie.producer, zombie.epoch
		return ask[*kmsg.InitProducerIDResponse](zombie.rawClient, version, request).ErrorCode
	}
	for i, code := range []int16{
		reinit(3), zombie.add(1, "t", 0), zombie.addGroup(1, "g"), zombie.end(1, true), zombie.write(13), zombie.stage(5, zombie.stageRequest(1)),
	} {
		wantCode(t, fmt.Sprint("old request ", i), code, kerr.InvalidProducerEpoch)
	}
	for i, code := range []int16{reinit(4), zombie.add(2, "t", 0), zombie.addGroup(2, "g"), zombie.end(2, true)} {
		wantCode(t, fmt.Sprint("new request ", i), code, kerr.ProducerFenced)
	}
	if reported := fmt.Sprint(topic.node.Refusals()); !strings.Contains(reported, "kafka exclusive") || !strings.Contains(reported, "has a newer epoch") {
		t.Errorf("the refusals %s lack the reason", reported)
	}
}

func TestInvalidTransactionRequests(t *testing.T) {
	p := start(t).recordTopic(1).transactor("id")
	long := strings.Repeat("x", 256)
	wantCode(t, "a long ID", ask[*kmsg.InitProducerIDResponse](p.rawClient, 4, initRequest(long)).ErrorCode, kerr.InvalidRequest)
	wantCode(t, "a long topic", p.add(3, long, 0), kerr.UnknownTopicOrPartition)
	wantCode(t, "beside an unknown partition", p.add(3, "t", 1, 0), kerr.OperationNotAttempted)
	wantCode(t, "too many partitions", p.add(3, "t", make([]int32, 1025)...), kerr.PolicyViolation)
	wantCode(t, "a long group", p.addGroup(3, long), kerr.InvalidGroupID)
	wantCode(t, "Produce 11 without a join", p.write(11), kerr.InvalidTxnState)
	for want, change := range map[*kerr.Error]func(*kmsg.TxnOffsetCommitRequest){
		kerr.InvalidGroupID:          func(r *kmsg.TxnOffsetCommitRequest) { r.Group = long },
		kerr.IllegalGeneration:       func(r *kmsg.TxnOffsetCommitRequest) { r.Generation = 1 },
		kerr.UnknownTopicOrPartition: func(r *kmsg.TxnOffsetCommitRequest) { r.Topics[0].Topic = long },
		kerr.OffsetMetadataTooLarge: func(r *kmsg.TxnOffsetCommitRequest) {
			r.Topics[0].Partitions[0].Metadata = new(strings.Repeat("m", 4097))
		},
	} {
		request := p.stageRequest(1)
		change(request)
		wantCode(t, "TxnOffsetCommit", p.stage(5, request), want)
	}
	wantCode(t, "Produce 12", p.write(12), nil)
	wantCode(t, "the most partitions", p.add(3, "t", make([]int32, 1024)...), nil)
}

func TestKIP890IsAdvertisedFromLevel6(t *testing.T) {
	for level, want := range map[uint32]int{feature.Level5: 0, feature.Level6: 1} {
		response := ask[*kmsg.ApiVersionsResponse](start(t, atLevel(level)).dial(), 3, kmsg.NewPtrApiVersionsRequest())
		if len(response.FinalizedFeatures) != want || (response.FinalizedFeaturesEpoch >= 0) != (want == 1) {
			t.Errorf("level %d has the features %+v with the epoch %d", level, response.FinalizedFeatures, response.FinalizedFeaturesEpoch)
		}
	}
}

func TestTransactionsAreRefusedDuringAnUpgrade(t *testing.T) {
	p := rawTransactor{recordTopic: start(t, atLevel(feature.Level5)).recordTopic(1), name: "id"}
	for i, code := range []int16{p.write(12), p.add(0, "t", 0), p.addGroup(0, "g"), p.stage(5, p.stageRequest(1)), p.end(5, true)} {
		wantCode(t, fmt.Sprint("request ", i), code, kerr.TransactionalIDAuthorizationFailed)
	}
}

func TestListAndDescribeTransactions(t *testing.T) {
	f := start(t)
	f.addUser("ann", "", ".*", "")
	topic := f.recordTopic(2)
	topic.transactor("idle")
	open := topic.transactor("open")
	wantCode(t, "AddPartitionsToTxn", open.add(3, "t", 1, 0), nil)
	for want, change := range map[string]func(*kmsg.ListTransactionsRequest){
		"[idle:Empty open:Ongoing] [] 0": func(*kmsg.ListTransactionsRequest) {},
		"[idle:Empty] [Odd] 0":           func(r *kmsg.ListTransactionsRequest) { r.StateFilters = []string{"Empty", "Dead", "Odd"} },
		"[open:Ongoing] [] 0":            func(r *kmsg.ListTransactionsRequest) { r.DurationFilterMillis = 0 },
		"[idle:Empty] [] 0":              func(r *kmsg.ListTransactionsRequest) { r.TransactionalIDPattern = new("i.*|pe") },
		"[] [] 0":                        func(r *kmsg.ListTransactionsRequest) { r.ProducerIDFilters = []int64{1} },
		"[] [] 128":                      func(r *kmsg.ListTransactionsRequest) { r.TransactionalIDPattern = new("[") },
	} {
		request := kmsg.NewPtrListTransactionsRequest()
		change(request)
		response := ask[*kmsg.ListTransactionsResponse](topic.rawClient, 2, request)
		var listed []string
		for _, s := range response.TransactionStates {
			listed = append(listed, s.TransactionalID+":"+s.TransactionState)
		}
		if got := fmt.Sprint(listed, response.UnknownStateFilters, response.ErrorCode); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	describe := &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{"open", "idle", "missing"}}
	states := ask[*kmsg.DescribeTransactionsResponse](topic.rawClient, 0, describe).TransactionStates
	if s := states[0]; s.ProducerID != open.producer || s.StartTimestamp <= 0 || len(s.Topics) != 1 || len(s.Topics[0].Partitions) != 2 {
		t.Errorf("the open transaction is %+v", s)
	}
	if s := states[1]; s.State != "Empty" || s.StartTimestamp != -1 {
		t.Errorf("the idle ID is %+v", s)
	}
	wantCode(t, "an unknown ID", states[2].ErrorCode, kerr.TransactionalIDNotFound)

	ann := f.dialAs("ann")
	refused := ask[*kmsg.DescribeTransactionsResponse](ann, 0, describe).TransactionStates[0]
	wantCode(t, "another user's ID", refused.ErrorCode, kerr.TransactionalIDAuthorizationFailed)
	if listed := ask[*kmsg.ListTransactionsResponse](ann, 0, kmsg.NewPtrListTransactionsRequest()); len(listed.TransactionStates) != 0 {
		t.Errorf("another user lists %+v", listed.TransactionStates)
	}
	wantCode(t, "another user's EndTxn", open.on(ann).end(3, true), kerr.TransactionalIDAuthorizationFailed)
}

func TestDescribeProducersShowsOpenTransactions(t *testing.T) {
	f := start(t)
	f.addUser("writer", "", ".*", "")
	p := f.recordTopic(1).transactor("id")
	p.produce(0, batchAt(1, 1))
	p.begin()
	request := &kmsg.DescribeProducersRequest{Topics: []kmsg.DescribeProducersRequestTopic{{Topic: "t", Partitions: []int32{1, 0}}}}
	got := ask[*kmsg.DescribeProducersResponse](p.rawClient, 0, request).Topics[0].Partitions
	wantCode(t, "an unknown partition", got[0].ErrorCode, kerr.UnknownTopicOrPartition)
	if active := got[1].ActiveProducers; len(active) != 1 || active[0].ProducerID != p.producer || active[0].CurrentTxnStartOffset != 1 {
		t.Errorf("the producers are %+v", active)
	}
	got = ask[*kmsg.DescribeProducersResponse](f.dialAs("writer"), 0, request).Topics[0].Partitions
	wantCode(t, "without the read permission", got[1].ErrorCode, kerr.TopicAuthorizationFailed)
}

func TestTransactionEndsWhileMemoryIsShort(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		var usedBytes atomic.Int64
		f := start(t, simulated, brieflyBlocked, func(s *setup) {
			s.broker.ReadMemory = func() memory.Usage { return memory.Usage{OwnBytes: usedBytes.Load(), LimitBytes: 1 << 40} }
		})
		p := f.recordTopic(1).transactor("id")
		wantCode(t, "AddPartitionsToTxn", p.add(0, "t", 0), nil)
		f.eventually("a batch is stored", func() bool { return p.write(8) == 0 })
		usedBytes.Store(1 << 40)
		f.eventually("memory is short", f.node.MemoryShort)
		f.eventually("batches are refused", func() bool { return p.write(8) == kerr.NotEnoughReplicas.Code })
		wantCode(t, "AddOffsetsToTxn", p.addGroup(0, "g"), nil)
		wantCode(t, "TxnOffsetCommit", p.stage(0, p.stageRequest(1)), nil)
		wantCode(t, "EndTxn", p.end(0, true), nil)
		p.transactor("id")
		wantCode(t, "a new ID", ask[*kmsg.InitProducerIDResponse](p.rawClient, 4, initRequest("new")).ErrorCode, kerr.CoordinatorNotAvailable)
	})
}

// A code that implies an abort would make the application repeat a transaction that may be
// committed.
func TestEndTxnWithoutAnOutcomeIsRetriable(t *testing.T) {
	for _, err := range []error{broker.ErrOutcomeUnknown, broker.ErrSessionOver, broker.ErrNotAccepting, errAbandoned} {
		code, _ := groupError(err)
		wantCode(t, err.Error(), code, kerr.CoordinatorNotAvailable)
	}
}
