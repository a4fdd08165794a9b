package codec

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// Layout says how the Query protocol represents lists and maps.
type Layout uint8

const (
	// Flattened is the layout of SQS: X.1 in a form, and repeated X elements in XML.
	Flattened Layout = iota
	// Wrapped is the layout of SNS: X.member.1 or X.entry.1 in a form, and the same nesting in XML.
	Wrapped
)

// ValuesMax limits the number of values in a request, which take many times their size in memory.
// The largest valid request, a batch with all attributes, has about 500.
const ValuesMax = 4096

// A decoder reports at most ignoredMax ignored names, and cuts each to ignoredBytesMax bytes.
const (
	ignoredMax      = 16
	ignoredBytesMax = 64
)

// Schema describes a struct type on the wire. It is immutable and safe for concurrent use.
type Schema struct {
	root   *shape
	layout Layout
}

type kind uint8

const (
	kindString kind = iota
	kindBytes
	kindBool
	kindInt
	kindStruct
	kindPointer
	kindList
	kindMap
)

// shape describes one type.
type shape struct {
	kind   kind
	elem   *shape  // of a pointer, list or map
	fields []field // of a struct
	// hasNestedNil says that an element or a field, at any depth, can be a nil slice or map that is
	// not omitted. If it is false, as for the result of a receive, the encoder skips the search for
	// nil values.
	hasNestedNil bool
}

func (s *shape) isCollection() bool {
	return s.kind == kindBytes || s.kind == kindList || s.kind == kindMap
}

// field describes one field of a struct.
type field struct {
	*shape
	index     []int
	name      string
	queryName string
	// keyName and valueName name the parts of a map's entry in the Query protocol.
	keyName, valueName string
	omitEmpty          bool
}

// SchemaOf returns the schema of a struct type. It panics if a field has an unsupported type.
func SchemaOf[T any](layout Layout) *Schema {
	return &Schema{root: shapeOf(reflect.TypeFor[T](), layout), layout: layout}
}

func shapeOf(t reflect.Type, layout Layout) *shape {
	switch k := t.Kind(); {
	case k == reflect.String:
		return &shape{kind: kindString}
	case k == reflect.Bool:
		return &shape{kind: kindBool}
	case k == reflect.Int, k == reflect.Int64:
		return &shape{kind: kindInt}
	case k == reflect.Slice && t.Elem().Kind() == reflect.Uint8:
		return &shape{kind: kindBytes}
	case k == reflect.Slice:
		return containerShape(kindList, shapeOf(t.Elem(), layout))
	case k == reflect.Pointer:
		return containerShape(kindPointer, shapeOf(t.Elem(), layout))
	case k == reflect.Map && t.Key() == reflect.TypeFor[string]():
		return containerShape(kindMap, shapeOf(t.Elem(), layout))
	case k == reflect.Struct:
		return structShape(fieldsOf(t, layout))
	}
	panic(fmt.Sprintf("codec: the type %v is not supported", t))
}

func containerShape(k kind, elem *shape) *shape {
	return &shape{kind: k, elem: elem, hasNestedNil: elem.hasNestedNil || elem.isCollection()}
}

func structShape(fields []field) *shape {
	canBeNil := func(f field) bool { return f.hasNestedNil || f.isCollection() && !f.omitEmpty }
	return &shape{kind: kindStruct, fields: fields, hasNestedNil: slices.ContainsFunc(fields, canBeNil)}
}

// fieldsOf lists the exported fields of a struct, including those of embedded structs.
func fieldsOf(t reflect.Type, layout Layout) (fields []field) {
	for _, sf := range reflect.VisibleFields(t) {
		if sf.Anonymous || !sf.IsExported() {
			continue
		}
		name, option, _ := strings.Cut(sf.Tag.Get("json"), ",")
		f := field{shape: shapeOf(sf.Type, layout), index: sf.Index, name: cmp.Or(name, sf.Name), omitEmpty: option == "omitempty"}
		if f.keyName, f.valueName = "Name", "Value"; layout == Wrapped {
			f.keyName, f.valueName = "key", "value"
		}
		query := strings.Split(sf.Tag.Get("query"), ",")
		if f.queryName = cmp.Or(query[0], f.name); len(query) == 3 {
			f.keyName, f.valueName = query[1], query[2]
		}
		fields = append(fields, f)
	}
	return fields
}

// omitted reports whether a result leaves out the field, whose value is v.
func (f *field) omitted(v reflect.Value) bool {
	switch f.kind {
	case kindPointer:
		return v.IsNil()
	case kindBytes, kindList, kindMap:
		return f.omitEmpty && v.Len() == 0
	}
	return f.omitEmpty && f.kind != kindStruct && v.IsZero()
}

// ParameterError reports a request that is well-formed, but whose parameter has the wrong type
// or two different values.
type ParameterError struct {
	Name    string
	Problem string // completes the sentence "The parameter Name ..."
}

// Error implements error.
func (e *ParameterError) Error() string {
	return fmt.Sprintf("the parameter %.80s %s", e.Name, e.Problem)
}

// appendIgnored adds a name to the list of ignored parameters, unless the list has it or is full.
// It copies the name, so that the list does not keep the request's body in memory.
func appendIgnored[Text string | []byte](ignored []string, name Text) []string {
	if len(ignored) == ignoredMax {
		return ignored
	}
	cut := string(name[:min(len(name), ignoredBytesMax)])
	if slices.Contains(ignored, cut) {
		return ignored
	}
	return append(ignored, strings.Clone(cut))
}

func (k kind) wrongType(name string) error {
	expected := [...]string{
		kindString: "a string", kindBytes: "in base64", kindBool: "true or false", kindInt: "an integer",
	}
	return &ParameterError{name, "must be " + expected[k]}
}

func errTooManyValues() error { return fmt.Errorf("the request has more than %d values", ValuesMax) }
