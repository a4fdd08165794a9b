// Package attachment keeps the texts that belong to queued messages without being a part of them:
// a job's checkpoint, and the whole text of its last error.
//
// A message refers to an attachment by its number, which is never reused. The copies of a message
// share its attachments, so forwarding a message takes no room and cannot fail. An attachment never
// changes its text. It leaves with its last reference, or earlier if it is evicted. Its number then
// refers to nothing.
package attachment

import (
	"container/list"
	"math"

	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/internal/record"
)

// Class says what an attachment is for. The numbers are part of the snapshot format.
type Class uint8

// These are the classes.
const (
	Checkpoint Class = iota
	LastError

	ClassCount
)

// Value is the content of an attachment. The zero value stands for no attachment.
type Value struct {
	Value  string
	Binary bool // the client gave a byte array, and not a string
}

// entryBytes estimates the memory of an attachment without its text.
const entryBytes = 256

// MemoryBytes estimates the memory that an attachment with the value takes.
func (v Value) MemoryBytes() int {
	if v.Value == "" {
		return 0
	}
	return entryBytes + len(v.Value)
}

// Table holds the attachments of one class in one virtual host. The zero value is empty.
type Table struct {
	byNumber map[uint64]*entry // nil if it is empty (derived)
	order    *list.List        // sorted by number; nil if it is empty
	bytes    int               // derived
}

type entry struct {
	kernel.DigestState
	Owner
	value      Value
	number     uint64
	references int
	element    *list.Element // in Table.order
}

// Owner identifies a table.
type Owner struct {
	VHost string
	Class Class
}

// MemoryBytes estimates the memory of all attachments.
func (t *Table) MemoryBytes() int { return t.bytes }

// Get returns the value of an attachment, or the zero value.
func (t *Table) Get(number uint64) Value {
	if e := t.byNumber[number]; e != nil {
		return e.value
	}
	return Value{}
}

// References returns the number of messages that share an attachment, or 0 if it does not exist.
func (t *Table) References(number uint64) int {
	if e := t.byNumber[number]; e != nil {
		return e.references
	}
	return 0
}

// Oldest returns the lowest number in the table, or 0 if it is empty.
func (t *Table) Oldest() uint64 {
	if t.order == nil {
		return 0
	}
	return t.order.Front().Value.(*entry).number
}

// Add stores an attachment with one reference. Its number must be above all others.
func (t *Table) Add(env *kernel.Env, owner Owner, number uint64, value Value) {
	if t.order == nil {
		t.byNumber, t.order = map[uint64]*entry{}, list.New()
	}
	e := &entry{Owner: owner, value: value, number: number, references: 1}
	e.element = t.order.PushBack(e)
	t.byNumber[number] = e
	t.bytes += value.MemoryBytes()
	env.MarkDirty(e)
}

// SetReferences sets the number of an attachment's references, and removes it if that is 0. It does
// nothing if the attachment does not exist.
func (t *Table) SetReferences(env *kernel.Env, number uint64, references int) {
	e := t.byNumber[number]
	if e == nil {
		return
	}
	e.references = references
	if references > 0 {
		env.MarkDirty(e)
		return
	}
	delete(t.byNumber, number)
	t.order.Remove(e.element)
	t.bytes -= e.value.MemoryBytes()
	env.MarkRemoved(e)
	if len(t.byNumber) == 0 {
		*t = Table{}
	}
}

// Numbers returns the numbers of all attachments in ascending order.
func (t *Table) Numbers() (numbers []uint64) {
	if t.order == nil {
		return nil
	}
	for e := t.order.Front(); e != nil; e = e.Next() {
		numbers = append(numbers, e.Value.(*entry).number)
	}
	return numbers
}

// AppendObjects appends all attachments in the order of their numbers.
func (t *Table) AppendObjects(objects []kernel.Object) []kernel.Object {
	for _, number := range t.Numbers() {
		objects = append(objects, t.byNumber[number])
	}
	return objects
}

// Encode implements kernel.Object.
func (e *entry) Encode(dst []byte) []byte {
	dst = record.PutText(append(dst, record.KindAttachment), e.VHost)
	dst = record.PutUint(dst, uint64(e.Class))
	dst = record.PutUint(dst, e.number)
	dst = record.PutUint(dst, uint64(e.references))
	return record.PutText(append(dst, record.Bits(e.value.Binary)), e.value.Value)
}

// Restore reads an attachment from a snapshot, and adds it to the table that tableOf returns. That
// is nil for an unknown virtual host. lastNumber is the highest number that has been assigned.
func Restore(env *kernel.Env, r *record.Reader, lastNumber uint64, tableOf func(Owner) *Table) {
	r.Kind(record.KindAttachment)
	owner := Owner{VHost: r.Text(), Class: Class(r.Uint(uint64(ClassCount - 1)))}
	number, references := r.Uint(lastNumber), int(r.Uint(math.MaxInt32))
	flag := r.Flags()
	value := Value{Binary: flag(0), Value: r.Text()}
	if r.Err != nil {
		return
	}
	t := tableOf(owner)
	switch {
	case t == nil:
		r.Fail(record.ErrReference)
	case number <= t.newest() || references == 0 || value.Value == "":
		r.Fail(record.ErrValue)
	default:
		t.Add(env, owner, number, value)
		t.SetReferences(env, number, references)
	}
}

func (t *Table) newest() uint64 {
	if t.order == nil {
		return 0
	}
	return t.order.Back().Value.(*entry).number
}
