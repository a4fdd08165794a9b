package http

import (
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"
)

// objectOf converts a struct of package schema, which documents the tags, to an object. Unlike the
// output of encoding/json, the result supports the sort and columns parameters, and its strings are
// escaped like those of every other response.
func objectOf(v any) object {
	layouts := layoutCaches.Get().(structLayouts)
	defer layoutCaches.Put(layouts)
	return layouts.appendFields(nil, reflect.ValueOf(v))
}

// objectsOf is like objectOf for a list.
func objectsOf[T any](items []T) []object {
	objects := make([]object, len(items))
	for i := range items {
		objects[i] = objectOf(items[i])
	}
	return objects
}

// structLayouts caches the parsed tags of struct types, so that a list does not parse them again
// for each row. Only one goroutine at a time may use it.
type structLayouts map[reflect.Type][]fieldLayout

var layoutCaches = sync.Pool{New: func() any { return structLayouts{} }}

// fieldLayout says how a field of a struct is converted.
type fieldLayout struct {
	name                string
	apiTag              string
	embedded, omitEmpty bool
}

func (layouts structLayouts) of(t reflect.Type) []fieldLayout {
	if fields, found := layouts[t]; found {
		return fields
	}
	var fields []fieldLayout
	for f := range t.Fields() {
		name, omitEmpty := strings.CutSuffix(f.Tag.Get("json"), ",omitempty")
		fields = append(fields, fieldLayout{name, f.Tag.Get("api"), f.Anonymous, omitEmpty})
	}
	layouts[t] = fields
	return fields
}

func (layouts structLayouts) appendFields(o object, v reflect.Value) object {
	o = slices.Grow(o, v.NumField())
	for i, f := range layouts.of(v.Type()) {
		switch value := v.Field(i); {
		case f.embedded && value.Kind() == reflect.Pointer && value.IsNil():
		case f.embedded:
			o = layouts.appendFields(o, reflect.Indirect(value))
		case !f.omitEmpty || !value.IsZero():
			o = append(o, field{f.name, layouts.fieldValue(value, f.apiTag)})
		}
	}
	return o
}

func (layouts structLayouts) fieldValue(v reflect.Value, tag string) any {
	if v.IsZero() && (tag == "null" || v.Kind() == reflect.Pointer) {
		return nil
	}
	v = reflect.Indirect(v)
	switch t, isTime := v.Interface().(time.Time); {
	case isTime && tag == "millis":
		return t.Format(millisLayout)
	case isTime:
		return t.Format(time.RFC3339)
	case v.Kind() == reflect.Struct:
		return layouts.appendFields(nil, v)
	case v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Struct && !v.IsNil():
		objects := make([]object, v.Len())
		for i := range objects {
			objects[i] = layouts.appendFields(nil, v.Index(i))
		}
		return objects
	}
	return v.Interface()
}
