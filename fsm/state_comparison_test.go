package fsm

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"unsafe"

	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/store"
)

// stateComparison compares two states field by field, except for the localFields. It follows
// pointers, and it follows slots of the store to the records that they name. It runs after every
// entry of most tests, so it avoids the costly operations of package reflect where it can.
type stateComparison struct {
	a, b           *State
	aSlabs, bSlabs storeSlabs
	paired         map[typedPointer]unsafe.Pointer // pointers into a, and their counterparts in b
	visit          fieldVisitor
	wanted         func(f *structField) bool // selects the fields for visit
}

// typedPointer tells a struct apart from its first field, which has the same address.
type typedPointer struct {
	typ     reflect.Type
	address unsafe.Pointer
}

// fieldVisitor is called with a field's description, the struct that has it, and its value.
type fieldVisitor func(f *structField, owner, field reflect.Value)

func newStateComparison(a, b *State) *stateComparison {
	return &stateComparison{
		a: a, b: b, aSlabs: slabsOf(a.store), bSlabs: slabsOf(b.store),
		paired: make(map[typedPointer]unsafe.Pointer, 100),
	}
}

// compareStates describes the first difference between two states, or returns nil.
func compareStates(a, b *State) error {
	return newStateComparison(a, b).values(reflect.ValueOf(a), reflect.ValueOf(b))
}

// walkState calls visit for every wanted field that a comparison reaches, including local ones.
func walkState(s *State, wanted func(f *structField) bool, visit fieldVisitor) {
	c := newStateComparison(s, s)
	c.wanted, c.visit = wanted, visit
	if err := c.values(reflect.ValueOf(s), reflect.ValueOf(s)); err != nil {
		panic(err)
	}
}

// values compares a value of state a with its counterpart in state b. The methods below do the same
// for one kind of value each.
func (c *stateComparison) values(a, b reflect.Value) error {
	switch a.Type() {
	case reflect.TypeFor[store.Entry]():
		return c.entries(store.Entry(a.Uint()), store.Entry(b.Uint()))
	case reflect.TypeFor[store.Message]():
		return c.messages(store.Message(a.Uint()), store.Message(b.Uint()))
	case reflect.TypeFor[[]byte]():
		return same(string(a.Bytes()), string(b.Bytes()))
	}
	switch a.Kind() {
	case reflect.Pointer:
		return c.references(a, b)
	case reflect.Interface:
		return c.references(exposed(a), exposed(b))
	case reflect.Struct:
		return c.structs(addressable(a), addressable(b))
	case reflect.Slice, reflect.Array:
		return c.lists(a, b)
	case reflect.Map:
		if a.Len() == 0 && b.Len() == 0 {
			return nil
		}
		return c.maps(exposed(a), exposed(b))
	}
	if !a.Equal(b) {
		return fmt.Errorf("values differ: %v and %v", a, b)
	}
	return nil
}

func (c *stateComparison) references(a, b reflect.Value) error {
	if a.IsNil() || b.IsNil() || a.Elem().Type() != b.Elem().Type() {
		if a.IsNil() && b.IsNil() {
			return nil
		}
		return fmt.Errorf("only one of the two %v values is nil, or their types differ", a.Type())
	}
	// Key rules are immutable, and replicas differ in which queues share them.
	if a.Kind() == reflect.Pointer && a.Type() != reflect.TypeFor[*arguments.KeyRules]() {
		pointer := typedPointer{a.Type(), a.UnsafePointer()}
		if counterpart, met := c.paired[pointer]; met {
			if counterpart != b.UnsafePointer() {
				return fmt.Errorf("the two %v point to different objects", a.Type())
			}
			return nil
		}
		c.paired[pointer] = b.UnsafePointer()
	}
	return c.values(a.Elem(), b.Elem())
}

func (c *stateComparison) structs(a, b reflect.Value) error {
	fields := fieldsOf(a.Type())
	aStart, bStart := unsafe.Pointer(a.UnsafeAddr()), unsafe.Pointer(b.UnsafeAddr())
	for i := range fields {
		f := &fields[i]
		if c.visit != nil && c.wanted(f) {
			c.visit(f, a, a.Field(f.index))
		}
		if f.plainlyAgrees(aStart, bStart) {
			continue
		}
		if err := c.field(f, a, a.Field(f.index), b.Field(f.index)); err != nil {
			return fmt.Errorf("%s: %w", f.name, err)
		}
	}
	if list, ok := entriesOf(a); ok {
		other, _ := entriesOf(b)
		return c.lists(reflect.ValueOf(list), reflect.ValueOf(other))
	}
	return nil
}

func (c *stateComparison) field(f *structField, owner, a, b reflect.Value) error {
	switch {
	case f.isLocal(c.a, owner):
		return nil
	case f.transient:
		if c.visit == nil && !(isEmpty(a) && isEmpty(b)) {
			return fmt.Errorf("the field is in transientFields and must be empty between entries, but its values are %v and %v", a, b)
		}
		return nil
	}
	return c.values(a, b)
}

// entriesOf lists the elements of one of the store's containers, in order.
func entriesOf(v reflect.Value) (list []any, ok bool) {
	switch v.Type() {
	case reflect.TypeFor[store.Queue]():
		container := addressOfValue(v).(*store.Queue)
		add := func(e store.Entry, _ store.Info) bool {
			list = append(list, e)
			return true
		}
		container.Each(add)
		container.EachHeld(add)
		container.EachDelayed(add)
		return list, true
	case reflect.TypeFor[store.Unacked]():
		container := addressOfValue(v).(*store.Unacked)
		container.Each(func(tag uint64, e store.Entry) bool {
			list = append(list, tag, e)
			return true
		})
		return append(list, container.Voids()), true
	}
	return nil, false
}

func (c *stateComparison) lists(a, b reflect.Value) error {
	if a.Len() != b.Len() {
		return fmt.Errorf("lengths differ: %d and %d elements", a.Len(), b.Len())
	}
	for i := range a.Len() {
		if err := c.values(a.Index(i), b.Index(i)); err != nil {
			return fmt.Errorf("element %d: %w", i, err)
		}
	}
	return nil
}

func (c *stateComparison) maps(a, b reflect.Value) error {
	if a.Len() != b.Len() {
		return fmt.Errorf("map sizes differ: %d and %d keys", a.Len(), b.Len())
	}
	for key, x := range a.Seq2() {
		y := b.MapIndex(key)
		if !y.IsValid() {
			return fmt.Errorf("only the first map has the key %v", key)
		}
		if err := c.values(x, y); err != nil {
			return fmt.Errorf("key %v: %w", key, err)
		}
	}
	return nil
}

func (c *stateComparison) entries(a, b store.Entry) error {
	if a == 0 || b == 0 {
		return same(a, b)
	}
	x, y := c.a.store.Info(a), c.b.store.Info(b)
	x.Message, y.Message = 0, 0
	if err := same(x, y); err != nil {
		return err
	}
	xReceipt, _ := c.a.store.Receipt(a)
	yReceipt, _ := c.b.store.Receipt(b)
	if err := same(xReceipt, yReceipt); err != nil {
		return err
	}
	if err := same(c.a.store.Link(a), c.b.store.Link(b)); err != nil {
		return err
	}
	return c.values(recordIn(c.aSlabs.entries, int(a)), recordIn(c.bSlabs.entries, int(b)))
}

func (c *stateComparison) messages(a, b store.Message) error {
	if x, y := c.a.store.Content(a), c.b.store.Content(b); !reflect.DeepEqual(x, y) {
		return fmt.Errorf("message contents differ: %q and %q", x, y)
	}
	return c.values(recordIn(c.aSlabs.messages, int(a)), recordIn(c.bSlabs.messages, int(b)))
}

// storeSlabs has the pages of two of the store's slabs (arrays of records).
type storeSlabs struct{ entries, messages reflect.Value }

func slabsOf(s *store.Store) storeSlabs {
	pagesOf := func(slab string) reflect.Value {
		return reflect.ValueOf(s).Elem().FieldByName(slab).FieldByName("pages")
	}
	return storeSlabs{entries: pagesOf("entries"), messages: pagesOf("messages")}
}

// recordIn returns a pointer to the record at a slot (index) of a slab.
func recordIn(pages reflect.Value, slot int) reflect.Value {
	records := pages.Type().Elem().Elem().Len()
	return pages.Index(slot / records).Elem().Index(slot % records).Addr()
}

func same[T comparable](a, b T) error {
	if a != b {
		return fmt.Errorf("values differ: %+v and %+v", a, b)
	}
	return nil
}

// structField describes a field of a struct, and whether it is in localFields or transientFields.
type structField struct {
	index     int
	name      string      // package.type.field
	local     *localField // nil if it is not in localFields
	transient bool

	offset, size uintptr
	flat         bool // see isFlat
	nilable      bool
}

// plainlyAgrees reports whether the memory of two structs shows that the field needs no further
// comparison. That is true of most fields, and is much faster to check than with reflection.
func (f *structField) plainlyAgrees(aStart, bStart unsafe.Pointer) bool {
	switch {
	case f.local != nil:
		return f.local.when == nil
	case f.nilable:
		// The first word of such a value is nil only if the value is.
		return *(*unsafe.Pointer)(unsafe.Add(aStart, f.offset)) == nil && *(*unsafe.Pointer)(unsafe.Add(bStart, f.offset)) == nil
	case f.flat && !f.transient:
		return f.memoryIn(aStart) == f.memoryIn(bStart)
	}
	return false
}

func (f *structField) memoryIn(start unsafe.Pointer) string {
	return unsafe.String((*byte)(unsafe.Add(start, f.offset)), f.size)
}

// isFlat reports whether values of a type have no fields, and are equal if their memory is.
func isFlat(t reflect.Type) bool {
	if t == reflect.TypeFor[store.Entry]() || t == reflect.TypeFor[store.Message]() {
		return false // The same slot can hold different records.
	}
	if t.Kind() == reflect.Array {
		return isFlat(t.Elem())
	}
	zero := reflect.Zero(t)
	return zero.CanInt() || zero.CanUint() || t.Kind() == reflect.Bool || t.Kind() == reflect.String
}

// isLocal reports whether the field may differ between replicas in the current state.
func (f *structField) isLocal(s *State, owner reflect.Value) bool {
	return f.local != nil && (f.local.when == nil || f.local.when(s, addressOfValue(owner)))
}

// fieldsByType caches the results of fieldsOf.
var fieldsByType sync.Map

// fieldsOf lists the fields of a struct type, except for blank ones.
func fieldsOf(t reflect.Type) (fields []structField) {
	if known, ok := fieldsByType.Load(t); ok {
		return known.([]structField)
	}
	for i := range t.NumField() {
		if t.Field(i).Name != "_" {
			name := t.String() + "." + t.Field(i).Name
			f := structField{index: i, name: name, transient: slices.Contains(transientFields, name)}
			typ := t.Field(i).Type
			f.offset, f.size, f.flat = t.Field(i).Offset, typ.Size(), isFlat(typ)
			f.nilable = slices.Contains([]reflect.Kind{reflect.Pointer, reflect.Map, reflect.Slice}, typ.Kind())
			if local, listed := localFields[name]; listed {
				f.local = &local
			}
			fields = append(fields, f)
		}
	}
	fieldsByType.Store(t, fields)
	return fields
}

// exposed makes an unexported field readable and writable. A value that has no address came out of
// a map or an interface, which was exposed before.
func exposed(field reflect.Value) reflect.Value {
	if !field.CanAddr() {
		return field
	}
	return reflect.NewAt(field.Type(), unsafe.Pointer(field.UnsafeAddr())).Elem()
}

// addressOfValue returns the address of a value, which may be an unexported field.
func addressOfValue(v reflect.Value) any {
	return reflect.NewAt(v.Type(), unsafe.Pointer(v.UnsafeAddr())).Interface()
}

// addressable copies a value that came out of a map or an interface.
func addressable(v reflect.Value) reflect.Value {
	if v.CanAddr() {
		return v
	}
	c := reflect.New(v.Type()).Elem()
	c.Set(v)
	return c
}

func isEmpty(v reflect.Value) bool {
	if kind := v.Kind(); kind == reflect.Slice || kind == reflect.Map {
		return v.Len() == 0
	}
	return v.IsZero()
}

// TestComparisonNoticesEachKindOfField guards the shortcuts of plainlyAgrees.
func TestComparisonNoticesEachKindOfField(t *testing.T) {
	for field, change := range map[string]func(s *State, q *queue){
		"fsm.State.lastDelivery": func(s *State, _ *queue) { s.lastDelivery += 1 << 60 },
		"fsm.queue.name":         func(_ *State, q *queue) { q.name = "r" },
		"fsm.queue.overrides":    func(_ *State, q *queue) { q.overrides = []byte{1} },
		"fsm.queue.active":       func(_ *State, q *queue) { q.active = &consumer{} },
		"fsm.queue.watched":      func(_ *State, q *queue) { q.watched = true },
	} {
		a, b := newDriver(t), newDriver(t)
		for _, d := range []*driver{a, b} {
			d.declare("q", nil)
			d.state.Digest()
		}
		change(b.state, b.state.vhosts["/"].queues["q"])
		for _, err := range []error{compareStates(a.state, b.state), compareStates(b.state, a.state)} {
			if err == nil || !strings.Contains(err.Error(), field) {
				t.Errorf("after a change to %s, the comparison reports %v", field, err)
			}
		}
	}
}
