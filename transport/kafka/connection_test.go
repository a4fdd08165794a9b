package kafka

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/testing/faketime"
)

// These tests replace Produce and Fetch, so that they decide when a handler returns.

func withAPI(a api) func(*setup) { return func(s *setup) { s.apis = append(s.apis, a) } }

// gatedProduce reports each request on started, and answers it once gate is closed.
func gatedProduce(started chan<- struct{}, gate <-chan struct{}) func(*setup) {
	return withAPI(servePipelined(3, 13, func(c *call, request *kmsg.ProduceRequest) (finish, error) {
		started <- struct{}{}
		return func() (kmsg.Response, error) {
			select {
			case <-gate:
			case <-c.ctx.Done():
			}
			if request.Acks == 0 {
				return nil, nil
			}
			return kmsg.NewPtrProduceResponse(), nil
		}, nil
	}))
}

// waitingFetch waits for as long as it may, and counts the requests that are doing so.
func waitingFetch(waiting *atomic.Int32) func(*setup) {
	return withAPI(serve(4, 13, func(c *call, _ *kmsg.FetchRequest) (*kmsg.FetchResponse, error) {
		ctx, done := c.longWait(time.Hour)
		defer done()
		if ctx.Err() == nil {
			waiting.Add(1)
			defer waiting.Add(-1)
		}
		<-ctx.Done()
		return kmsg.NewPtrFetchResponse(), nil
	}))
}

// fixedFetch answers with one partition for each list of chunks.
func fixedFetch(partitions ...[][]byte) func(*setup) {
	return withAPI(serve(4, 13, func(c *call, _ *kmsg.FetchRequest) (*kmsg.FetchResponse, error) {
		var topic kmsg.FetchResponseTopic
		for _, chunks := range partitions {
			c.reserveResponse(totalBytes(chunks))
			p := kmsg.NewFetchResponseTopicPartition()
			p.RecordBatches = c.attach(chunks...)
			topic.Partitions = append(topic.Partitions, p)
		}
		return &kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{topic}}, nil
	}))
}

func produceOfSize(sizeBytes int) *kmsg.ProduceRequest {
	partitions := []kmsg.ProduceRequestTopicPartition{{Records: make([]byte, sizeBytes)}}
	return &kmsg.ProduceRequest{Acks: -1, Topics: []kmsg.ProduceRequestTopic{{Topic: "t", Partitions: partitions}}}
}

func (f *fixture) budgetUsed(kind budgetKind) int { return f.server.budgets[kind].usedBytes() }

func (c *rawClient) ping() {
	c.t.Helper()
	ask[*kmsg.DescribeClusterResponse](c, 0, kmsg.NewPtrDescribeClusterRequest())
}

func TestPipelinedRequestsStartAtOnceAndAreAnsweredInOrder(t *testing.T) {
	started, gate := make(chan struct{}, 3), make(chan struct{})
	c := start(t, gatedProduce(started, gate)).dial()
	acked, unacked, last := &kmsg.ProduceRequest{Acks: -1}, &kmsg.ProduceRequest{}, kmsg.NewPtrApiVersionsRequest()
	c.send(9, acked)
	c.send(9, unacked)
	c.send(9, acked)
	c.send(3, last)
	c.eventually("all requests have started", func() bool { return len(started) == 3 })
	close(gate)
	c.receive(acked)
	c.skipResponse()
	c.receive(acked)
	c.receive(last)
}

func TestStoppingServerAnswersWhatItHasAccepted(t *testing.T) {
	started, gate := make(chan struct{}, 1), make(chan struct{})
	var waiting atomic.Int32
	patient := func(s *setup) { s.kafka.StopTimeout = testTimeout }
	f := start(t, gatedProduce(started, gate), waitingFetch(&waiting), patient)
	producer, consumer := f.dial(), f.dial()
	produce, fetch := produceOfSize(10), kmsg.NewPtrFetchRequest()
	producer.send(9, produce)
	consumer.send(12, fetch)
	f.eventually("both are waiting", func() bool { return len(started) == 1 && waiting.Load() == 1 })
	var closing sync.WaitGroup
	defer closing.Wait()
	closing.Go(func() { f.server.Close(f.ctx) })
	consumer.receive(fetch)
	consumer.wantClosed()
	close(gate)
	producer.receive(produce)
	producer.wantClosed()
}

func TestLongWaitEndsWhenTheClientLeaves(t *testing.T) {
	var waiting atomic.Int32
	f := start(t, waitingFetch(&waiting))
	c := f.dial()
	c.send(12, kmsg.NewPtrFetchRequest())
	c.send(3, kmsg.NewPtrApiVersionsRequest())
	f.eventually("the fetch waits", func() bool { return waiting.Load() == 1 })
	c.conn.Close()
	f.eventually("the session is closed", func() bool { return len(f.node.Sessions()) == 0 })
}

func TestLargeWaitingRequestsShareABudgetAndBlockNobody(t *testing.T) {
	var waiting atomic.Int32
	f := start(t, waitingFetch(&waiting), func(s *setup) { s.kafka.BudgetBytes = 1 << 20 })
	fetch := kmsg.NewPtrFetchRequest()
	fetch.Topics = []kmsg.FetchRequestTopic{{Topic: "t", Partitions: make([]kmsg.FetchRequestTopicPartition, 3000)}}
	first, second, small := f.dial(), f.dial(), f.dial()
	first.send(11, fetch)
	f.eventually("the first fetch waits", func() bool { return waiting.Load() == 1 })
	ask[*kmsg.FetchResponse](second, 11, fetch)
	small.send(11, kmsg.NewPtrFetchRequest())
	f.eventually("the small fetch waits too", func() bool { return waiting.Load() == 2 })
	first.conn.Close()
	f.eventually("the budget is free", func() bool { return f.budgetUsed(forWaiting) == 0 })
}

func TestFetchThatWaitsAgainIsChargedOnce(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		f := start(t, simulated)
		topic := f.recordTopic(1)
		request := topic.fetchRequest(0)
		request.MinBytes, request.Rack = 1<<20, strings.Repeat("r", allowanceBytes/2)
		f.dial().send(18, request)
		synctest.Wait()
		charged := f.budgetUsed(forWaiting)
		topic.produce(0, batchAt(1, 1))
		synctest.Wait()
		if got := f.budgetUsed(forWaiting); got != charged || got == 0 {
			t.Errorf("the first wait has reserved %d bytes, and the second %d", charged, got)
		}
	})
}

func TestAttachmentsArriveInPlace(t *testing.T) {
	a, b := bytes.Repeat([]byte("ab"), stepBytes), bytes.Repeat([]byte("c"), attachedBytesMin)
	partitions := [][][]byte{{a, nil, b}, {[]byte("small")}, {}, {b}}
	c := start(t, fixedFetch(partitions...)).dial()
	for _, version := range []int16{11, 12, 13} {
		response := ask[*kmsg.FetchResponse](c, version, kmsg.NewPtrFetchRequest())
		for i, p := range response.Topics[0].Partitions {
			if !bytes.Equal(p.RecordBatches, bytes.Join(partitions[i], nil)) {
				t.Errorf("version %d: partition %d has the wrong %d bytes", version, i, len(p.RecordBatches))
			}
		}
	}
}

func TestResponseThatExceedsAFrameClosesTheConnection(t *testing.T) {
	c := start(t, fixedFetch(slices.Repeat([][]byte{make([]byte, 1<<20)}, 2<<10))).dial()
	c.send(12, kmsg.NewPtrFetchRequest())
	c.wantClosed()
}

func TestClientTakesNothingFromABudgetBeforeItsLogin(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		f := start(t, simulated)
		f.server.budgets[forDecoding].add(f.server.config.BudgetBytes)
		greeting := &kmsg.ApiVersionsRequest{ClientSoftwareName: strings.Repeat("n", greetingStructureBytesMax-10)}
		wantCode(t, "the largest greeting", ask[*kmsg.ApiVersionsResponse](f.dial(), 3, greeting).ErrorCode, nil)
	})
}

func TestSlowSenderLosesTheBudgetToOthers(t *testing.T) {
	t.Parallel()
	gate := make(chan struct{})
	close(gate)
	f := start(t, gatedProduce(make(chan struct{}, 2), gate), func(s *setup) { s.kafka.BudgetBytes = 1 << 20 })
	slow, produce := f.dial(), produceOfSize(1<<20)
	_, err := slow.conn.Write(encodeRequest(9, produce, 1)[:64<<10])
	f.must(err)
	f.eventually("the slow client holds the budget", func() bool { return f.budgetUsed(forRequests) > 0 })
	ask[*kmsg.ProduceResponse](f.dial(), 9, produce)
	slow.wantClosed()
}

func TestSlowReaderLosesTheBudgetToOthers(t *testing.T) {
	t.Parallel()
	// The response is larger than the kernel's buffers.
	f := start(t, fixedFetch([][]byte{make([]byte, 32<<20)}), func(s *setup) { s.kafka.BudgetBytes = 40 << 20 })
	f.dial().send(12, kmsg.NewPtrFetchRequest())
	f.eventually("the slow client holds the budget", func() bool { return f.budgetUsed(forResponses) > 0 })
	ask[*kmsg.FetchResponse](f.dial(), 12, kmsg.NewPtrFetchRequest())
	f.eventually("the slow client is gone", func() bool { return f.server.ConnectionCount() == 1 })
}

func TestSlowClientKeepsABudgetThatNobodyElseNeeds(t *testing.T) {
	s := new(Server)
	s.budgets[forResponses].maxBytes = 1 << 20
	slow, other := &connection{server: s}, &connection{server: s}
	slow.charge(new(hold), forResponses, 2<<20)
	if slow.holdsNeededMemory() {
		t.Error("the only user of the budget would be disconnected")
	}
	other.charge(new(hold), forResponses, 1<<20)
	if !slow.holdsNeededMemory() {
		t.Error("one of two users of an overdrawn budget would stay connected")
	}
	if bystander := (&connection{server: s}); bystander.holdsNeededMemory() {
		t.Error("a client that holds nothing would be disconnected")
	}
}

func TestBadRequestsCloseTheConnection(t *testing.T) {
	withSize := func(request []byte, size uint32) []byte {
		binary.BigEndian.PutUint32(request, size)
		return request
	}
	hugeCount := encodeRequest(8, kmsg.NewPtrMetadataRequest(), 1)
	binary.BigEndian.PutUint32(hugeCount[fixedHeaderBytes+len("test"):], 1<<31-1)
	hugeHeaderTag := encodeRequest(12, kmsg.NewPtrMetadataRequest(), 1)
	tagsAt := fixedHeaderBytes + len("test")
	hugeHeaderTag = slices.Replace(hugeHeaderTag, tagsAt, tagsAt+1, 1, 0, 100) // Tag 0 claims 100 bytes.
	tagged := kmsg.NewPtrSASLAuthenticateRequest()
	for i := range uint32(5000) {
		tagged.UnknownTags.Set(i, nil)
	}
	manyPartitions := produceOfSize(0)
	manyPartitions.Topics[0].Partitions = make([]kmsg.ProduceRequestTopicPartition, 200_000)
	f := start(t, gatedProduce(make(chan struct{}, 1), nil), func(s *setup) { s.kafka.BudgetBytes = 1 << 20 })
	const tooLarge, tooComplex = "exceeds the limit", "besides its payload"
	for _, test := range []struct {
		name   string
		input  []byte
		reason string
	}{
		{"HTTP", []byte("GET / HTTP/1.1\r\nHost: localhost\r\n\r\n"), "does not use the Kafka protocol"},
		{"a negative size", withSize(encodeRequest(3, kmsg.NewPtrApiVersionsRequest(), 1), 1<<31), "shorter than its header"},
		{"a large greeting", withSize(encodeRequest(3, kmsg.NewPtrApiVersionsRequest(), 1), 5<<10), tooLarge},
		{"a large Metadata", withSize(encodeRequest(8, kmsg.NewPtrMetadataRequest(), 1), 2<<20), tooLarge},
		{"a large Produce", withSize(encodeRequest(8, produceOfSize(1), 1), 1<<30), tooLarge},
		{"a huge array count", hugeCount, "is malformed"},
		{"a header tag beyond the end", withSize(hugeHeaderTag, uint32(len(hugeHeaderTag)-4)), "is malformed"},
		{"many tags before login", encodeRequest(2, tagged, 1), tooComplex},
		{"many empty partitions", encodeRequest(8, manyPartitions, 1), tooComplex},
		{"a version too new", encodeRequest(99, kmsg.NewPtrMetadataRequest(), 1), "version 99 of Metadata is not supported"},
		{"a version too old", encodeRequest(3, kmsg.NewPtrFetchRequest(), 1), "version 3 of Fetch is not supported"},
		{"a share group", encodeRequest(0, kmsg.NewPtrShareFetchRequest(), 1), "ShareFetch request, which is not supported"},
	} {
		t.Log(test.name)
		c := f.dial()
		_, err := c.conn.Write(test.input)
		f.must(err)
		c.wantClosedBecause(test.reason)
	}
	f.eventually("all are gone", func() bool { return f.server.ConnectionCount() == 0 })
	f.wantFreeBudgets()
}

func (f *fixture) wantFreeBudgets() {
	f.t.Helper()
	for kind := range budgetKinds {
		if used := f.budgetUsed(kind); used != 0 {
			f.t.Errorf("%d bytes of the budget for %s are still reserved", used, budgetNames[kind])
		}
	}
}

func TestBatchesAreNotChargedForDecoding(t *testing.T) {
	for version := int16(0); version <= 13; version++ {
		request := produceOfSize(1000)
		request.Topics = append(request.Topics, request.Topics[0])
		request.Version = version
		body := scanner{rest: request.AppendTo(nil), flexible: request.IsFlexible()}
		if got := batchBytes(body, version); got != 2000 {
			t.Errorf("version %d: found %d bytes of batches, want 2000", version, got)
		}
		body.rest = body.rest[:len(body.rest)-100]
		if got := batchBytes(body, version); got != 0 {
			t.Errorf("version %d: %d bytes of a truncated request are not charged", version, got)
		}
	}
}

func TestScannerRefusesMalformedLengths(t *testing.T) {
	for name, input := range map[string]string{
		"no length":         "",
		"a truncated one":   "\x80",
		"too many bytes":    "\x81\x80\x80\x80\x80\x00",
		"more than 31 bits": "\x80\x80\x80\x80\x08",
	} {
		s := scanner{rest: []byte(input), flexible: true}
		s.length(4)
		if !s.failed {
			t.Errorf("%s is accepted", name)
		}
	}
}

func TestDecodedSizeOfARequest(t *testing.T) {
	plain, tagged, padded := produceOfSize(0), produceOfSize(0), produceOfSize(1000)
	tagged.UnknownTags.Set(1, nil)
	if decodedBytes(tagged) <= decodedBytes(plain) {
		t.Error("unknown tags are not counted")
	}
	if decodedBytes(padded) != decodedBytes(plain) {
		t.Error("a batch is counted, although decoding does not copy it")
	}
}

func TestConnectionLimits(t *testing.T) {
	f := start(t, func(s *setup) {
		s.kafka.ConnectionsMax, s.kafka.HandshakesPerAddress = 4, 1
		s.kafka.OtherConnections = func() int { return 2 }
	})
	first := f.dial()
	f.dial().wantClosed() // The first has not logged in yet.
	first.ping()
	f.dial().ping()
	f.dial().wantClosed()
}

func TestIdleConnectionIsClosed(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		c := start(t, simulated, func(s *setup) { s.kafka.IdleTimeout = 20 * time.Millisecond }).dial()
		c.ping()
		c.wantClosed()
	})
}

func TestClientThatReadsNoResponseIsDisconnected(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		f := start(t, simulated, func(s *setup) { s.kafka.StallTimeout = time.Second })
		f.dial().send(0, kmsg.NewPtrDescribeClusterRequest())
		time.Sleep(5 * time.Second)
		if got := f.server.ConnectionCount(); got != 0 {
			t.Errorf("%d connections are open, want 0", got)
		}
	})
}

func TestOnlyAClientThatNeedsNoLoginOutlastsTheHandshakeTimeout(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		f := start(t, simulated, func(s *setup) { s.kafka.HandshakeTimeout = time.Second })
		greeted, silent, remote := f.dial(), f.dial(), f.dialFrom(net.IPv4(192, 0, 2, 1))
		ask[*kmsg.ApiVersionsResponse](greeted, 3, kmsg.NewPtrApiVersionsRequest())
		near, far := net.Pipe()
		defer near.Close()
		f.server.admit(pipedSocket{far, net.IPv6loopback}, new(tls.Config))
		remote.wantClosed()
		synctest.Wait()
		if logged := f.log.take(); logged != "" {
			t.Errorf("a socket that sent nothing is logged: %s", logged)
		}
		if got := f.server.ConnectionCount(); got != 2 {
			t.Errorf("%d connections are open, want 2", got)
		}

		halfway := f.dial()
		halfway.login(mechanismSCRAM256, "n,,n=ann,r=x")
		halfway.wantClosedBecause("has not completed its SASL login")
		greeted.ping()
		silent.ping()
	})
}

func TestClientsWaitUntilTheNodeIsReady(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		var ready atomic.Bool
		f := start(t, simulated, func(s *setup) { s.kafka.Ready, s.kafka.HandshakeTimeout = ready.Load, time.Second })
		addrs := broker.KafkaAddrs{Plain: "n1:9092"}
		f.server.Advertise(addrs)
		isAdvertised := func() bool { return f.node.KafkaNodes(f.ctx)[0].Addrs == addrs }
		f.dial().wantClosed()
		if isAdvertised() {
			t.Error("a node that is not ready is advertised")
		}

		c := f.dial()
		synctest.Wait()
		ready.Store(true)
		c.ping()
		if !isAdvertised() {
			t.Error("a node that is ready is not advertised")
		}

		f.stopNode()
		if isAdvertised() {
			t.Error("a node whose broker accepts no clients is advertised")
		}
	})
}

// The client can then try another node without waiting for a timeout.
func TestStandbyClosesANewConnectionAtOnce(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		f := start(t, simulated, func(s *setup) { s.kafka.HandshakeTimeout = time.Second })
		f.makeStandby(f.node.KafkaNodes(f.ctx)[0].Server)
		began := time.Now()
		f.dial().wantClosed()
		if waited := time.Since(began); waited > 0 {
			t.Errorf("the client has waited for %v", waited)
		}
	})
}

func TestConnectionIsListedAndCanBeClosed(t *testing.T) {
	f := start(t)
	c := f.dial()
	c.ping()
	sessions := f.node.Sessions()
	if len(sessions) != 1 {
		t.Fatalf("got %d sessions, want 1", len(sessions))
	}
	if name := sessions[0].Name; name != "test" {
		t.Errorf("the session is named %q, want the client ID", name)
	}
	details, _, err := content.DecodeTable(sessions[0].Details)
	f.must(err)
	if protocol, _ := details.Get("protocol"); protocol != "Kafka" {
		t.Errorf("the protocol is %v", protocol)
	}
	f.must(f.node.EndSession(f.ctx, sessions[0].Origin, sessions[0].Conn, "closed by a test"))
	c.wantClosed()
}

func TestVirtualHostLimitsConnections(t *testing.T) {
	f := start(t)
	f.must(f.node.PutVHostLimits(f.ctx, "/", 1, -1))
	f.dial().ping()
	refused := f.dial().login(mechanismPlain, "\x00guest\x00guest")
	wantCode(t, "the second login", refused.ErrorCode, kerr.SaslAuthenticationFailed)
}

// FuzzRequests sends arbitrary bytes to a real node. The connection must end when its input does,
// and return all its memory.
func FuzzRequests(f *testing.F) {
	for _, a := range apiTable() {
		for _, version := range []int16{a.versionMin, a.versionMax} {
			f.Add(encodeRequest(version, kmsg.RequestForKey(int16(a.key)), 1))
		}
	}
	f.Add(encodeRequest(9, produceOfSize(100), 1))
	f.Add(encodeRequest(12, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("t")}}}, 1))
	for mechanism, message := range map[string]string{mechanismPlain: "\x00a\x00b", mechanismSCRAM256: "n,,n=guest,r=x"} {
		handshake := encodeRequest(1, &kmsg.SASLHandshakeRequest{Mechanism: mechanism}, 1)
		f.Add(append(handshake, encodeRequest(1, &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte(message)}, 2)...))
	}
	shared := start(f)
	f.Fuzz(func(t *testing.T, input []byte) {
		ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
		defer cancel()
		own := &fixture{t: t, ctx: ctx, server: shared.server}
		own.server.admit(&replayedSocket{input: bytes.NewReader(input)}, nil)
		for own.server.ConnectionCount() > 0 {
			own.must(ctx.Err())
			pause(ctx, 50*time.Microsecond)
		}
		own.wantFreeBudgets()
	})
}

// replayedSocket is a socket on loopback that has a fixed input, and discards its output.
type replayedSocket struct{ input *bytes.Reader }

func (s *replayedSocket) Read(p []byte) (int, error)     { return s.input.Read(p) }
func (*replayedSocket) Write(p []byte) (int, error)      { return len(p), nil }
func (*replayedSocket) Close() error                     { return nil }
func (*replayedSocket) LocalAddr() net.Addr              { return &net.TCPAddr{IP: net.IPv6loopback, Port: 9092} }
func (*replayedSocket) RemoteAddr() net.Addr             { return &net.TCPAddr{IP: net.IPv6loopback, Port: 50000} }
func (*replayedSocket) SetDeadline(time.Time) error      { return nil }
func (*replayedSocket) SetReadDeadline(time.Time) error  { return nil }
func (*replayedSocket) SetWriteDeadline(time.Time) error { return nil }
