package sim

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/triagemq/triagemq/fsm"
)

// Trace is what the state machines of a run have applied: with it another one does again what they did.
type Trace struct {
	Seed    uint64
	Entries []Entry           // by log index; raft's own have no Data
	Digests map[uint64]Digest // of states, by the index of the last entry in them; not of all
}

// Entry is an entry of the log.
type Entry struct {
	Term uint64
	Data []byte
	By   string // the first node to apply it, or to go on behind it; "": none has come so far
}

// Digest is that of a state, and whose state it was.
type Digest struct {
	Sum []byte
	By  string
}

// note keeps an entry, or compares it with what another node has applied at its index, which it returns.
func (t *Trace) note(index, term uint64, data []byte, by string) (known Entry, same bool) {
	t.reach(index)
	known = t.Entries[index]
	if known.By == "" {
		t.Entries[index] = Entry{term, bytes.Clone(data), by}
		return known, true
	}
	return known, known.Term == term && bytes.Equal(known.Data, data)
}

// skip notes that a node has applied nothing between two indexes: what is there is raft's own. It returns what another node has applied there.
func (t *Trace) skip(from, to uint64, by string) (index uint64, same bool) {
	t.reach(to)
	for i := from + 1; i < to; i++ {
		if t.Entries[i].Data != nil {
			return i, false
		}
		t.Entries[i].By = by
	}
	return 0, true
}

func (t *Trace) reach(index uint64) {
	for uint64(len(t.Entries)) <= index {
		t.Entries = append(t.Entries, Entry{})
	}
}

// traceLine is one line of a trace in a file: JSON, bytes in base64. The first has the seed.
type traceLine struct {
	Seed   uint64 `json:"seed,omitempty"`
	Index  uint64 `json:"index,omitempty"`
	Term   uint64 `json:"term,omitempty"`
	Entry  []byte `json:"entry,omitempty"`
	By     string `json:"by,omitempty"`
	Digest []byte `json:"digest,omitempty"` // of the state behind Entry
	Of     string `json:"of,omitempty"`     // whose it was
}

// Write writes a trace as lines that ReadTrace reads.
func (t *Trace) Write(w io.Writer) error {
	b := bufio.NewWriterSize(w, 1<<20)
	encoder := json.NewEncoder(b)
	if err := encoder.Encode(traceLine{Seed: t.Seed}); err != nil {
		return err
	}
	for i, e := range t.Entries {
		if e.Data == nil {
			continue
		}
		d := t.Digests[uint64(i)]
		if err := encoder.Encode(traceLine{Index: uint64(i), Term: e.Term, Entry: e.Data, By: e.By, Digest: d.Sum, Of: d.By}); err != nil {
			return err
		}
	}
	return b.Flush()
}

// ReadTrace reads what Write wrote.
func ReadTrace(r io.Reader) (*Trace, error) {
	decoder := json.NewDecoder(bufio.NewReaderSize(r, 1<<20))
	var first traceLine
	if err := decoder.Decode(&first); err != nil {
		return nil, fmt.Errorf("sim: not a trace: %w", err)
	}
	t := &Trace{Seed: first.Seed, Digests: map[uint64]Digest{}}
	for {
		var l traceLine
		err := decoder.Decode(&l)
		if errors.Is(err, io.EOF) {
			return t, nil
		}
		if err != nil {
			return nil, fmt.Errorf("sim: trace behind index %d: %w", len(t.Entries), err)
		}
		t.note(l.Index, l.Term, l.Entry, l.By)
		if l.Digest != nil {
			t.Digests[l.Index] = Digest{l.Digest, l.Of}
		}
	}
}

// Replay has one state machine apply a trace, alone, and look at its invariants every so many entries; 0: never. The error says where its state is not the one that the
// nodes had, or has lost an invariant. It panics where a state machine of the run did.
func Replay(t *Trace, checkEvery int) (*fsm.State, error) {
	s := fsm.New(fsm.Options{})
	applied := 0
	for i, e := range t.Entries {
		if e.Data == nil {
			continue
		}
		index := uint64(i)
		s.Apply(index, e.Data)
		applied++
		if sum := s.Digest(); t.Digests[index].Sum != nil && !bytes.Equal(sum[:], t.Digests[index].Sum) {
			return s, fmt.Errorf("sim: the state at index %d is not the one that %s had", index, t.Digests[index].By)
		}
		if checkEvery == 0 || applied%checkEvery != 0 {
			continue
		}
		if err := s.Check(); err != nil {
			return s, fmt.Errorf("sim: at index %d: %w", index, err)
		}
	}
	return s, nil
}
