package cursor

import (
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
)

func TestCommitIsDueOnlyIfTheStoredOffsetWouldMove(t *testing.T) {
	p := NewProgress(command.CommitOffset{Epoch: 1, Offset: 5})
	want := func(when string, offset uint64, due bool) {
		t.Helper()
		commit, got := p.Commit()
		if got != due || due && commit.Offset != offset {
			t.Errorf("%s, Commit() = offset %d, %v; want %d, %v", when, commit.Offset, got, offset, due)
		}
	}
	p.Delivered(5)
	p.Delivered(6)
	p.Advance(7)
	p.Processed(6)
	want("while the first message is unacked", 5, false)
	p.Processed(5)
	want("after both acks", 7, true)
	p.Committed(7)
	want("after the commit", 7, false)
	p.Abandon()
	p.Advance(8)
	want("after a reset", 0, false)
}
