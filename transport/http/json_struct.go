package http

import (
	"reflect"
	"slices"
	"strings"
	"time"
)

// objectOf converts a struct of package schema, which documents the tags, to an object. Unlike the
// output of encoding/json, the result supports the sort and columns parameters, and its strings are
// escaped like those of every other response.
func objectOf(v any) object { return appendFields(nil, reflect.ValueOf(v)) }

// objectsOf is like objectOf for a list.
func objectsOf[T any](items []T) []object {
	objects := make([]object, len(items))
	for i := range items {
		objects[i] = objectOf(items[i])
	}
	return objects
}

func appendFields(o object, v reflect.Value) object {
	o = slices.Grow(o, v.NumField())
	for f, value := range v.Fields() {
		name, omitEmpty := strings.CutSuffix(f.Tag.Get("json"), ",omitempty")
		switch {
		case f.Anonymous && value.Kind() == reflect.Pointer && value.IsNil():
		case f.Anonymous:
			o = appendFields(o, reflect.Indirect(value))
		case !omitEmpty || !value.IsZero():
			o = append(o, field{name, fieldValue(value, f.Tag.Get("api"))})
		}
	}
	return o
}

func fieldValue(v reflect.Value, tag string) any {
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
		return objectOf(v.Interface())
	case v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Struct && !v.IsNil():
		objects := make([]object, v.Len())
		for i := range objects {
			objects[i] = objectOf(v.Index(i).Interface())
		}
		return objects
	}
	return v.Interface()
}
