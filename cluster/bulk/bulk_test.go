package bulk

import (
	"bytes"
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

// handler answers as it is told.
type handler func(*raft.AppendEntriesRequest) (*raft.AppendEntriesResponse, error)

func (handler) Buffer(size int) []byte { return bytes.Repeat([]byte{0xff}, size) }

func (h handler) Append(req *raft.AppendEntriesRequest) (*raft.AppendEntriesResponse, error) {
	return h(req)
}

// connect is a Sender with Serve at the other end; served tells how that ended.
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
		done <- Serve(in, h, new(Contents))
	}()
	t.Cleanup(func() { out.Close() })
	return NewSender(out, new(Contents)), done
}

// request has entries with so many bytes of data each.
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

// same compares requests; no data and nil are one.
func same(a, b *raft.AppendEntriesRequest) bool {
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
	for _, sizes := range [][]int{{}, {0}, {1}, {pieceBytes}, {0, pieceBytes + 1, 0, 5, 0}, {16 << 20}, slices.Repeat([]int{1000}, 1024)} {
		req := request(sizes...)
		var resp raft.AppendEntriesResponse
		if err := s.Append(req, &resp); err != nil {
			t.Fatalf("%.5v: %v", sizes, err)
		}
		if !same(got, req) {
			t.Errorf("%.5v: another request arrived", sizes)
		}
		if !reflect.DeepEqual(&resp, want) {
			t.Errorf("%.5v: answered %+v", sizes, resp)
		}
	}
	s.c.Close()
	if err := <-served; !errors.Is(err, io.EOF) {
		t.Errorf("the other end: %v", err)
	}
}

// TestAFailureIsAnAnswer: the connection goes on behind it.
func TestAFailureIsAnAnswer(t *testing.T) {
	fails := true
	s, _ := connect(t, func(*raft.AppendEntriesRequest) (*raft.AppendEntriesResponse, error) {
		if fails {
			return nil, errors.New(strings.Repeat("damaged", answerMax))
		}
		return &raft.AppendEntriesResponse{Success: true}, nil
	})
	var resp raft.AppendEntriesResponse
	var answered *AnsweredError
	if err := s.Append(request(100_000), &resp); !errors.As(err, &answered) || !strings.HasPrefix(answered.Text, "damaged") {
		t.Errorf("%v", err)
	}
	fails = false
	if err := s.Append(request(100_000), &resp); err != nil || !resp.Success {
		t.Errorf("%v, %+v", err, resp)
	}
}

// TestTooLarge: nothing is sent of what the other side would refuse.
func TestTooLarge(t *testing.T) {
	s, _ := connect(t, func(*raft.AppendEntriesRequest) (*raft.AppendEntriesResponse, error) {
		return &raft.AppendEntriesResponse{}, nil
	})
	long := request(1)
	long.Entries[0].Extensions = make([]byte, 256)
	many := request(slices.Repeat([]int{0}, headMax/entryHeadLeast)...)
	for name, req := range map[string]*raft.AppendEntriesRequest{"data": request(DataMax, 1), "extensions": long, "entries": many} {
		if err := s.Append(req, &raft.AppendEntriesResponse{}); !errors.Is(err, ErrTooLarge) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if err := s.Append(request(1), &raft.AppendEntriesResponse{}); err != nil {
		t.Errorf("afterwards: %v", err)
	}
}

// TestNonsenseEndsTheConnection: and costs no memory for what it announces.
func TestNonsenseEndsTheConnection(t *testing.T) {
	head, err := encodeAppend(nil, request(100), make([]Known, 1))
	if err != nil {
		t.Fatal(err)
	}
	framed := func(head []byte) []byte { return append([]byte{kindAppend, 0, 0, 0, byte(len(head))}, head...) }
	huge := slices.Clone(head)
	copy(huge[len(huge)-8:], []byte{255, 255, 255, 255})
	for name, b := range map[string][]byte{
		"kind":             {9, 0, 0, 0, 0},
		"a long head":      {kindAppend, 255, 255, 255, 255},
		"no head":          {kindAppend, 0, 0, 0, 0},
		"half a head":      framed(head[:len(head)/2]),
		"much data":        framed(huge),
		"a piece too much": append(framed(head), 0, 0, 0, 101),
		"an empty piece":   append(framed(head), 0, 0, 0, 0),
	} {
		s, served := connect(t, func(*raft.AppendEntriesRequest) (*raft.AppendEntriesResponse, error) {
			t.Errorf("%s: was taken for a request", name)
			return nil, errWire
		})
		if _, err := s.c.Write(b); err != nil {
			t.Fatal(err)
		}
		if err := <-served; !errors.Is(err, errWire) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func FuzzAppendHead(f *testing.F) {
	for _, sizes := range [][]int{{}, {0, 7}, {100_000}} {
		known := make([]Known, len(sizes))
		if len(sizes) > 1 {
			known[1] = Known{ID: ID{1, 2, 3}, At: 2, Size: 4}
		}
		head, err := encodeAppend(nil, request(sizes...), known)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(head)
	}
	f.Fuzz(func(t *testing.T, head []byte) {
		req, shapes, err := decodeAppend(head)
		if err != nil {
			return
		}
		known := make([]Known, len(shapes))
		for i, x := range shapes {
			req.Entries[i].Data, known[i] = make([]byte, x.size), x.known
		}
		if again, err := encodeAppend(nil, req, known); err != nil || !bytes.Equal(again, head) {
			t.Errorf("%x came back as %x, %v", head, again, err)
		}
	})
}

// TestFormatHasAllOfRaft fails where another version of raft has fields that would get lost on the way.
func TestFormatHasAllOfRaft(t *testing.T) {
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
			t.Errorf("%T has the fields %s; encoded are %s", tt.of, got, tt.want)
		}
	}
}

// BenchmarkAppend is a request with one entry on its way over loopback, by this package and by raft's own transport. cpu-ms counts both ends.
func BenchmarkAppend(b *testing.B) {
	for _, size := range []int{64 << 10, 256 << 10, 1 << 20, 15_700_000} {
		for name, send := range map[string]func(*raft.AppendEntriesRequest) error{"bulk": bulkWay(b), "raft": raftsWay(b)} {
			b.Run(fmt.Sprintf("%s/%d", name, size), func(b *testing.B) {
				req := request(size)
				b.SetBytes(int64(size))
				before := cpu(b)
				for b.Loop() {
					if err := send(req); err != nil {
						b.Fatal(err)
					}
				}
				b.ReportMetric(float64((cpu(b)-before).Microseconds())/1000/float64(b.N), "cpu-ms/op")
			})
		}
	}
}
