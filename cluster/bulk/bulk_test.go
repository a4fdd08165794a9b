package bulk

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// handler adapts a function to the Handler interface.
type handler func(*raft.AppendEntriesRequest) (*raft.AppendEntriesResponse, error)

func (h handler) Append(req *raft.AppendEntriesRequest) (*raft.AppendEntriesResponse, error) {
	return h(req)
}

func (h handler) Notify(req *raft.AppendEntriesRequest) { _, _ = h(req) }

// connect returns a Sender whose peer runs Serve. served receives the result of Serve.
func connect(t testing.TB, h handler) (s *Sender, served <-chan error) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	out, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	in, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan error, 1)
	go func() {
		defer in.Close()
		done <- Serve(in, h, new(Cache))
	}()
	t.Cleanup(func() { out.Close() })
	return NewSender(out, new(Cache)), done
}

// request returns a request with one entry of each size.
func request(sizes ...int) *raft.AppendEntriesRequest {
	req := &raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: 3, ID: []byte("n1-abc"), Addr: []byte("10.0.0.1:7672")},
		Term:      7, PrevLogEntry: 41, PrevLogTerm: 6, LeaderCommitIndex: 40,
	}
	for i, size := range sizes {
		req.Entries = append(req.Entries, &raft.Log{
			Index: 42 + uint64(i), Term: 7, Type: raft.LogCommand, Data: bytes.Repeat([]byte{byte(i + 1)}, size), Extensions: []byte{1, 2, 3, 4, byte(i)},
			AppendedAt: time.Unix(0, int64(1e18+i)),
		})
	}
	return req
}

// equalRequests compares two requests, and treats nil and empty data as equal.
func equalRequests(a, b *raft.AppendEntriesRequest) bool {
	x, y := *a, *b
	x.Entries, y.Entries = nil, nil
	return reflect.DeepEqual(x, y) && slices.EqualFunc(a.Entries, b.Entries, func(a, b *raft.Log) bool {
		return a.Index == b.Index && a.Term == b.Term && a.Type == b.Type && bytes.Equal(a.Data, b.Data) && bytes.Equal(a.Extensions, b.Extensions) && a.AppendedAt.Equal(b.AppendedAt)
	})
}

func TestRequestsArriveWhole(t *testing.T) {
	var got *raft.AppendEntriesRequest
	want := &raft.AppendEntriesResponse{RPCHeader: raft.RPCHeader{ProtocolVersion: 3, ID: []byte("n2"), Addr: []byte("b")}, Term: 8, LastLog: 44, Success: true, NoRetryBackoff: true}
	s, served := connect(t, func(req *raft.AppendEntriesRequest) (*raft.AppendEntriesResponse, error) {
		got = req
		return want, nil
	})
	for _, sizes := range [][]int{{}, {0}, {1}, {maxChunkBytes}, {0, maxChunkBytes + 1, 0, 5, 0}, {16 << 20}, slices.Repeat([]int{1000}, 1024)} {
		req := request(sizes...)
		var resp raft.AppendEntriesResponse
		if err := s.Append(req, &resp); err != nil {
			t.Fatalf("Append(entries of sizes %.5v) failed: %v", sizes, err)
		}
		if !equalRequests(got, req) {
			t.Errorf("entries of sizes %.5v: the received request differs from the one sent", sizes)
		}
		if !reflect.DeepEqual(&resp, want) {
			t.Errorf("entries of sizes %.5v: response = %+v, want %+v", sizes, resp, want)
		}
	}
	s.c.Close()
	if err := <-served; !errors.Is(err, io.EOF) {
		t.Errorf("Serve() after the sender closed the connection = %v, want EOF", err)
	}
}

// TestNoticeFollowsItsRequest checks that a notice is sent while the receiver is still handling the
// request, that it arrives after the request, and that it gets no response.
func TestNoticeFollowsItsRequest(t *testing.T) {
	noticeAsked := make(chan struct{}, 1)
	received := make(chan *raft.AppendEntriesRequest, 2)
	s, _ := connect(t, func(req *raft.AppendEntriesRequest) (*raft.AppendEntriesResponse, error) {
		if len(req.Entries) > 0 {
			<-noticeAsked
		}
		received <- req
		return &raft.AppendEntriesResponse{LastLog: uint64(len(req.Entries))}, nil
	})
	for _, sizes := range [][]int{{1}, {10, 3 * maxChunkBytes}, {1, 2, 3}} {
		req, notice := request(sizes...), request()
		var resp raft.AppendEntriesResponse
		err := s.AppendWithNotice(req, &resp, func() *raft.AppendEntriesRequest {
			if len(s.pacer.inFlight) > 1 {
				t.Errorf("sizes %v: acknowledgments of chunks wait for the notice", sizes)
			}
			noticeAsked <- struct{}{}
			return notice
		})
		if err != nil {
			t.Fatal(err)
		}
		if resp.LastLog != uint64(len(sizes)) {
			t.Errorf("sizes %v: got the response to a request with %d entries", sizes, resp.LastLog)
		}
		if !equalRequests(<-received, req) || !equalRequests(<-received, notice) {
			t.Errorf("sizes %v: the receiver did not get the request and then the notice", sizes)
		}
	}
	if !s.TakesNotices() {
		t.Error("TakesNotices() = false after a response of this version")
	}
}

func TestResponseOfAnOldVersionRefusesNotices(t *testing.T) {
	response := encodeResponse(nil, &raft.AppendEntriesResponse{Success: true})
	response[len(response)-1] = flagSuccess
	var resp raft.AppendEntriesResponse
	takesNotices, err := decodeResponse(response, &resp)
	if takesNotices || err != nil || !resp.Success {
		t.Errorf("decodeResponse() = %v, %v with %+v; want false, nil and success", takesNotices, err, resp)
	}
}

func TestNoticeMayBeWithheld(t *testing.T) {
	s, _ := connect(t, func(*raft.AppendEntriesRequest) (*raft.AppendEntriesResponse, error) {
		return &raft.AppendEntriesResponse{Success: true}, nil
	})
	var resp raft.AppendEntriesResponse
	err := s.AppendWithNotice(request(1), &resp, func() *raft.AppendEntriesRequest { return nil })
	if err != nil || !resp.Success {
		t.Errorf("AppendWithNotice() = %v with the response %+v, want a success", err, resp)
	}
}

// replayConn is a connection that discards what is written, and whose peer has sent fixed bytes.
type replayConn struct {
	net.Conn
	received io.Reader
}

func (c replayConn) Read(b []byte) (int, error) { return c.received.Read(b) }
func (replayConn) Write(b []byte) (int, error)  { return len(b), nil }
func (replayConn) SetDeadline(time.Time) error  { return nil }

func TestMalformedResponseIsRejected(t *testing.T) {
	response := func(status byte, size uint32) []byte {
		return append(binary.BigEndian.AppendUint32([]byte{status}, size), make([]byte, size)...)
	}
	for name, test := range map[string]struct {
		sentBytes int
		received  []byte
		want      error
	}{
		"the largest response":           {1, response(statusOK, maxResponseBytes), nil},
		"a larger response":              {1, response(statusOK, maxResponseBytes+1), errMalformed},
		"an unknown status":              {1, response(statusMissing+1, 0), errMalformed},
		"an extra acknowledgment":        {1, response(statusChunkAck, 0), errMalformed},
		"a response before the last ack": {3 * maxChunkBytes, []byte{statusOK}, errMalformed},
	} {
		s := NewSender(replayConn{received: bytes.NewReader(test.received)}, new(Cache))
		if err := s.Ahead(ID{}, make([]byte, test.sentBytes)); !errors.Is(err, test.want) {
			t.Errorf("%s: Ahead() = %v, want %v", name, err, test.want)
		}
	}
}

// TestUnknownKindIsNotTakenForAnAppend sends the header of a valid append with other kinds.
func TestUnknownKindIsNotTakenForAnAppend(t *testing.T) {
	header, err := encodeAppend(nil, request(), nil)
	if err != nil {
		t.Fatal(err)
	}
	h := handler(func(*raft.AppendEntriesRequest) (*raft.AppendEntriesResponse, error) {
		return &raft.AppendEntriesResponse{}, nil
	})
	for kind, want := range map[byte]error{kindAppend: io.EOF, 0: errMalformed, kindNotice + 1: errMalformed} {
		sent := append(binary.BigEndian.AppendUint32([]byte{kind}, uint32(len(header))), header...)
		if err := Serve(replayConn{received: bytes.NewReader(sent)}, h, new(Cache)); !errors.Is(err, want) {
			t.Errorf("kind %d: Serve() = %v, want %v", kind, err, want)
		}
	}
}

func TestHandlerErrorKeepsTheConnection(t *testing.T) {
	fails := true
	s, _ := connect(t, func(*raft.AppendEntriesRequest) (*raft.AppendEntriesResponse, error) {
		if fails {
			return nil, errors.New(strings.Repeat("damaged", maxResponseBytes))
		}
		return &raft.AppendEntriesResponse{Success: true}, nil
	})
	var resp raft.AppendEntriesResponse
	var remote *RemoteError
	if err := s.Append(request(100_000), &resp); !errors.As(err, &remote) || !strings.HasPrefix(remote.Text, "damaged") {
		t.Errorf("Append() to a failing handler = %v, want a RemoteError that starts with \"damaged\"", err)
	}
	fails = false
	if err := s.Append(request(100_000), &resp); err != nil || !resp.Success {
		t.Errorf("Append() after a remote error = %v with response %+v, want success", err, resp)
	}
}

// TestTooLarge checks that the sender rejects a request that the receiver would refuse, and sends
// none of it.
func TestTooLarge(t *testing.T) {
	s, _ := connect(t, func(*raft.AppendEntriesRequest) (*raft.AppendEntriesResponse, error) {
		return &raft.AppendEntriesResponse{}, nil
	})
	long := request(1)
	long.Entries[0].Extensions = make([]byte, 256)
	many := request(slices.Repeat([]int{0}, maxHeaderBytes/minEntryHeaderBytes)...)
	for name, req := range map[string]*raft.AppendEntriesRequest{"data": request(DataMax, 1), "extensions": long, "entries": many} {
		if err := s.Append(req, &raft.AppendEntriesResponse{}); !errors.Is(err, ErrTooLarge) {
			t.Errorf("Append() with oversized %s = %v, want ErrTooLarge", name, err)
		}
	}
	if err := s.Append(request(1), &raft.AppendEntriesResponse{}); err != nil {
		t.Errorf("Append() after the oversized requests = %v, want nil", err)
	}
}

// TestMalformedRequestClosesTheConnection checks that Serve fails on malformed requests. Some of
// them announce huge lengths, which must be rejected before any memory is allocated.
func TestMalformedRequestClosesTheConnection(t *testing.T) {
	head, err := encodeAppend(nil, request(100), make([]Ref, 1))
	if err != nil {
		t.Fatal(err)
	}
	framed := func(head []byte) []byte { return append([]byte{kindAppend, 0, 0, 0, byte(len(head))}, head...) }
	huge := slices.Clone(head)
	copy(huge[len(huge)-8:], []byte{255, 255, 255, 255})
	for name, b := range map[string][]byte{
		"unknown request kind":       {9, 0, 0, 0, 0},
		"oversized header":           {kindAppend, 255, 255, 255, 255},
		"empty header":               {kindAppend, 0, 0, 0, 0},
		"truncated header":           framed(head[:len(head)/2]),
		"oversized entry data":       framed(huge),
		"chunk longer than the data": append(framed(head), 0, 0, 0, 101),
		"notice with an entry":       append([]byte{kindNotice}, framed(head)[1:]...),
		"empty chunk":                append(framed(head), 0, 0, 0, 0),
	} {
		s, served := connect(t, func(*raft.AppendEntriesRequest) (*raft.AppendEntriesResponse, error) {
			t.Errorf("%s: the malformed request reached the handler", name)
			return nil, errMalformed
		})
		if _, err := s.c.Write(b); err != nil {
			t.Fatal(err)
		}
		if err := <-served; !errors.Is(err, errMalformed) {
			t.Errorf("%s: Serve() = %v, want errMalformed", name, err)
		}
	}
}

func FuzzAppendHead(f *testing.F) {
	for _, sizes := range [][]int{{}, {0, 7}, {100_000}} {
		known := make([]Ref, len(sizes))
		if len(sizes) > 1 {
			known[1] = Ref{ID: ID{1, 2, 3}, At: 2, Size: 4}
		}
		head, err := encodeAppend(nil, request(sizes...), known)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(head)
	}
	f.Fuzz(func(t *testing.T, head []byte) {
		req, layouts, err := decodeAppend(head)
		if err != nil {
			return
		}
		known := make([]Ref, len(layouts))
		for i, x := range layouts {
			req.Entries[i].Data, known[i] = make([]byte, x.size), x.ref
		}
		if again, err := encodeAppend(nil, req, known); err != nil || !bytes.Equal(again, head) {
			t.Errorf("header %x was re-encoded as %x, %v; want the same bytes", head, again, err)
		}
	})
}

// TestFormatCoversAllRaftFields fails if a new version of Raft adds fields that the encoding would
// drop.
func TestFormatCoversAllRaftFields(t *testing.T) {
	for _, tt := range []struct {
		of   any
		want string
	}{
		{raft.RPCHeader{}, "ProtocolVersion ID Addr"},
		{raft.AppendEntriesRequest{}, "RPCHeader Term Leader PrevLogEntry PrevLogTerm Entries LeaderCommitIndex"},
		{raft.AppendEntriesResponse{}, "RPCHeader Term LastLog Success NoRetryBackoff"},
		{raft.Log{}, "Index Term Type Data Extensions AppendedAt"},
	} {
		var fields []string
		for f := range reflect.TypeOf(tt.of).Fields() {
			fields = append(fields, f.Name)
		}
		if got := strings.Join(fields, " "); got != tt.want {
			t.Errorf("%T has the fields %s, but the wire format covers %s", tt.of, got, tt.want)
		}
	}
}

// BenchmarkAppend sends a request with one entry over loopback, with this package and with Raft's
// own transport. cpu-ms/op covers both ends.
func BenchmarkAppend(b *testing.B) {
	for _, size := range []int{64 << 10, 256 << 10, 1 << 20, 15_700_000} {
		for name, send := range map[string]func(*raft.AppendEntriesRequest) error{"bulk": bulkSender(b), "raft": raftSender(b)} {
			b.Run(fmt.Sprintf("%s/%d", name, size), func(b *testing.B) {
				req := request(size)
				b.SetBytes(int64(size))
				before := cpuTime(b)
				for b.Loop() {
					if err := send(req); err != nil {
						b.Fatal(err)
					}
				}
				b.ReportMetric(float64((cpuTime(b)-before).Microseconds())/1000/float64(b.N), "cpu-ms/op")
			})
		}
	}
}
