package history

import (
	"slices"
	"strconv"
	"testing"
)

func (r *recorder) tickReaders(readers ...Reader) {
	r.now = r.now.Add(Interval)
	r.Record(r.now, Interval, []Entry{holding(7, 1)}, nil, readers...)
}

func (r *recorder) checkLags(t *testing.T, stream uint64, name string, want ...int) {
	t.Helper()
	_, lags := r.Readers(stream, []string{name}, 3*Interval)
	if got := readyOf(lags[0]); !slices.Equal(got, want) {
		t.Errorf("the lags of %s in stream %d = %v, want %v", name, stream, got, want)
	}
}

func TestReadersHaveTheirOwnHistories(t *testing.T) {
	r := newRecorder()
	r.tickReaders(Reader{7, "a", 5}, Reader{7, "b", 0}, Reader{8, "a", 9})
	r.skip()
	r.tickReaders(Reader{7, "a", 0}, Reader{7, "b", 2}, Reader{8, "a", 9})
	r.checkLags(t, 7, "a", 5, gap, 0)
	r.checkLags(t, 7, "b", 0, gap, 2)
	r.checkLags(t, 8, "a", 9, gap, 9)
	if queues, _ := r.Serials(); !slices.Equal(queues, []uint64{7}) {
		t.Errorf("the queues with a history are %v, want only 7", queues)
	}

	r.KeepReaders([]Reader{{Stream: 7, Name: "a"}})
	r.checkLags(t, 7, "a", 5, gap, 0)
	r.checkLags(t, 8, "a", 0, gap, 0)
	if got := readyOf(r.Queue(7, Interval)); !slices.Equal(got, []int{1}) {
		t.Errorf("the depths of the queue = %v, want [1]", got)
	}
}

func TestReadersStayWithinTheMemoryLimit(t *testing.T) {
	r := newRecorder()
	r.queues.budgetBytes = reserveBytes + 100_000
	readers := make([]Reader, 1000)
	last := strconv.Itoa(len(readers) - 1)
	r.Readers(7, []string{last}, Interval)
	for tick := range uint32(20) {
		for i := range readers {
			readers[i] = Reader{7, strconv.Itoa(i), tick + 1}
		}
		r.tickReaders(readers...)
	}
	if used := r.queues.usedBytes; used > r.queues.budgetBytes {
		t.Errorf("the history uses %d bytes, want at most %d", used, r.queues.budgetBytes)
	}
	r.checkLags(t, 7, last, 18, 19, 20)
	if _, lags := r.Readers(7, []string{"900"}, 20*Interval); !lags[0].Shortened {
		t.Error("the chart of a reader that found no room is not marked as shortened")
	}
}
