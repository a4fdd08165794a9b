package fsm

import (
	"fmt"
	"reflect"
	"slices"
	"sync"

	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/store"
)

// stateComparison compares two states field by field, except for the localFields. It follows
// pointers, and it follows slots of the store to the records that they name.
type stateComparison struct {
	a, b   *State
	paired map[any]any // pointers into a, and their counterparts in b
	visit  func(name string, owner any, field reflect.Value)
}

// compareStates describes the first difference between two states, or returns nil.
func compareStates(a, b *State) error {
	c := stateComparison{a: a, b: b, paired: map[any]any{}}
	return c.values(reflect.ValueOf(a), reflect.ValueOf(b))
}

// walkState calls visit for every field that a comparison reaches, including the local ones.
func walkState(s *State, visit func(name string, owner any, field reflect.Value)) {
	c := stateComparison{a: s, b: s, paired: map[any]any{}, visit: visit}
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
	case reflect.Pointer, reflect.Interface:
		return c.references(a, b)
	case reflect.Struct:
		return c.structs(addressable(a), addressable(b))
	case reflect.Slice, reflect.Array:
		return c.lists(a, b)
	case reflect.Map:
		return c.maps(a, b)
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
		if counterpart, met := c.paired[a.Interface()]; met {
			if counterpart != b.Interface() {
				return fmt.Errorf("the two %v point to different objects", a.Type())
			}
			return nil
		}
		c.paired[a.Interface()] = b.Interface()
	}
	return c.values(a.Elem(), b.Elem())
}

func (c *stateComparison) structs(a, b reflect.Value) error {
	owner := a.Addr().Interface()
	for _, f := range fieldsOf(a.Type()) {
		if err := c.field(f, owner, a.Field(f.index), b.Field(f.index)); err != nil {
			return fmt.Errorf("%s: %w", f.name, err)
		}
	}
	if list, ok := entriesOf(owner); ok {
		other, _ := entriesOf(b.Addr().Interface())
		return c.lists(reflect.ValueOf(list), reflect.ValueOf(other))
	}
	return nil
}

func (c *stateComparison) field(f structField, owner any, a, b reflect.Value) error {
	if c.visit != nil {
		c.visit(f.name, owner, exposed(a))
	}
	switch {
	case f.local && isLocal(c.a, f.name, owner):
		return nil
	case f.transient:
		if c.visit == nil && !(isEmpty(a) && isEmpty(b)) {
			return fmt.Errorf("the field is in transientFields and must be empty between entries, but its values are %v and %v", a, b)
		}
		return nil
	case a.CanInt() || a.CanUint() || a.Kind() == reflect.Bool || a.Kind() == reflect.String:
		return c.values(a, b) // scalars are readable without the cost of exposed
	}
	return c.values(exposed(a), exposed(b))
}

// entriesOf lists the elements of one of the store's containers, in order.
func entriesOf(container any) (list []any, ok bool) {
	switch container := container.(type) {
	case *store.Queue:
		add := func(e store.Entry, _ store.Info) bool {
			list = append(list, e)
			return true
		}
		container.Each(add)
		container.EachHeld(add)
		container.EachDelayed(add)
		return list, true
	case *store.Unacked:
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
	return c.values(recordIn(c.a.store, "entries", int(a)), recordIn(c.b.store, "entries", int(b)))
}

func (c *stateComparison) messages(a, b store.Message) error {
	if x, y := c.a.store.Content(a), c.b.store.Content(b); !reflect.DeepEqual(x, y) {
		return fmt.Errorf("message contents differ: %q and %q", x, y)
	}
	return c.values(recordIn(c.a.store, "messages", int(a)), recordIn(c.b.store, "messages", int(b)))
}

// recordIn returns a pointer to the record at a slot (index) of one of the store's slabs (arrays of
// records).
func recordIn(s *store.Store, slab string, slot int) reflect.Value {
	pages := exposed(reflect.ValueOf(s).Elem().FieldByName(slab).FieldByName("pages"))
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
	index            int
	name             string // package.type.field
	local, transient bool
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
			_, local := localFields[name]
			fields = append(fields, structField{i, name, local, slices.Contains(transientFields, name)})
		}
	}
	fieldsByType.Store(t, fields)
	return fields
}

// exposed makes an unexported field readable and writable.
func exposed(field reflect.Value) reflect.Value {
	return reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem()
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
