package codec

import (
	"cmp"
	"encoding/base64"
	"errors"
	"net/url"
	"reflect"
	"slices"
	"strconv"
	"strings"
)

// Form holds the parameters of a Query request, in the order in which they were sent.
type Form []parameter

// parameter is one name and value of a form. The name is a path such as Attribute.1.Name.
type parameter struct {
	name, value string
	rest        string // the part of the name that has not been matched yet
}

// Parse adds the parameters of a URL-encoded text to the form.
func (f *Form) Parse(encoded string) error {
	for pair := range strings.SplitSeq(encoded, "&") {
		if pair == "" {
			continue
		}
		if len(*f) == ValuesMax {
			return errTooManyValues()
		}
		name, value, _ := strings.Cut(pair, "=")
		name, nameErr := url.QueryUnescape(name)
		value, valueErr := url.QueryUnescape(value)
		if nameErr != nil || valueErr != nil {
			return errors.New("the form is not percent-encoded correctly")
		}
		*f = append(*f, parameter{name: name, value: value, rest: name})
	}
	return nil
}

// Take removes a parameter from the form and returns its value, or "" if there is none.
func (f *Form) Take(name string) (value string) {
	*f = slices.DeleteFunc(*f, func(p parameter) bool {
		if p.name == name {
			value = cmp.Or(value, p.value)
		}
		return p.name == name
	})
	return value
}

// DecodeForm fills the struct that target points to, and returns the names of the parameters that
// the struct does not have. It consumes the form.
func (s *Schema) DecodeForm(form Form, target any) (ignored []string, err error) {
	var d formDecoder
	err = d.decodeStruct(form, s.root, reflect.ValueOf(target).Elem())
	return d.ignored, err
}

// branch holds the parameters whose names continue with the same segment.
type branch struct {
	segment string
	form    Form
}

// branches groups the parameters by the next segment of their names, and consumes that segment.
func (f Form) branches() (all []branch) {
	next := func(p parameter) string { segment, _, _ := strings.Cut(p.rest, "."); return segment }
	// Shorter segments come first, which puts indexes in numeric order.
	slices.SortStableFunc(f, func(a, b parameter) int {
		x, y := next(a), next(b)
		return cmp.Or(len(x)-len(y), strings.Compare(x, y))
	})
	for start, i := 0, 0; i < len(f); start = i {
		segment := next(f[start])
		for ; i < len(f) && next(f[i]) == segment; i++ {
			_, f[i].rest, _ = strings.Cut(f[i].rest, ".")
		}
		all = append(all, branch{segment, f[start:i]})
	}
	return all
}

// elements splits the parameters of a list or map by their index. As on AWS, indexes may have gaps,
// and a single element needs no index. SDKs send an empty list as a name without a value.
func (f Form) elements() (all []Form) {
	for i := range f {
		p := &f[i]
		if segment, rest, _ := strings.Cut(p.rest, "."); segment == "member" || segment == "entry" {
			p.rest = rest
		}
		if p.rest == "" && p.value == "" {
			continue
		}
		if p.rest == "" || p.rest[0] < '0' || p.rest[0] > '9' {
			p.rest = "0." + p.rest
		}
	}
	for _, b := range f.branches() {
		if b.segment != "" {
			all = append(all, b.form)
		}
	}
	return all
}

// formDecoder holds the state of one call of DecodeForm.
type formDecoder struct {
	ignored []string
	// scalars counts the values that were stored. If decoding a pointer, an element or an entry
	// does not raise it, all its parameters were unknown, and it is left out.
	scalars int
}

// ignore records an unknown segment of a name. A name without a value is not recorded, because it
// may be a piece of a value whose ampersand the client did not encode.
func (d *formDecoder) ignore(b branch) {
	if b.form[0].value != "" {
		d.ignored = appendIgnored(d.ignored, cmp.Or(b.segment, b.form[0].name))
	}
}

func (d *formDecoder) decodeStruct(form Form, s *shape, v reflect.Value) error {
	for _, b := range form.branches() {
		i := slices.IndexFunc(s.fields, func(f field) bool { return b.segment == f.queryName || b.segment == f.name })
		if i < 0 {
			d.ignore(b)
			continue
		}
		f := &s.fields[i]
		if err := d.decodeValue(b.form, f, f.shape, v.FieldByIndex(f.index)); err != nil {
			return err
		}
	}
	return nil
}

// decodeValue fills v, which is the field f or a part of it.
func (d *formDecoder) decodeValue(form Form, f *field, s *shape, v reflect.Value) error {
	switch s.kind {
	case kindStruct:
		return d.decodeStruct(form, s, v)
	case kindPointer:
		target, before := reflect.New(v.Type().Elem()), d.scalars
		err := d.decodeValue(form, f, s.elem, target.Elem())
		if d.scalars > before {
			v.Set(target)
		}
		return err
	case kindList:
		for _, element := range form.elements() {
			before := d.scalars
			if err := d.decodeValue(element, f, s.elem, appendZero(v)); err != nil {
				return err
			}
			if d.scalars == before {
				v.SetLen(v.Len() - 1)
			}
		}
		return nil
	case kindMap:
		if v.IsNil() {
			v.Set(reflect.MakeMap(v.Type()))
		}
		for _, element := range form.elements() {
			if err := d.decodeEntry(element, f, s.elem, v); err != nil {
				return err
			}
		}
		return nil
	}
	return d.decodeScalar(form, s.kind, v)
}

// decodeScalar sets v from the parameters that have its name. A value may be repeated, for example
// in both the URL and the body. Different values are refused, because either might be wrong.
func (d *formDecoder) decodeScalar(form Form, k kind, v reflect.Value) error {
	var first *parameter
	for i, p := range form {
		switch {
		case p.rest != "":
			d.ignore(branch{form: form[i:]})
		case first == nil:
			first = &form[i]
		case p.value != first.value:
			return errAmbiguous(p.name)
		}
	}
	if first == nil {
		return nil
	}
	if !setScalar(v, k, first.value) {
		return k.wrongType(first.name)
	}
	d.scalars++
	return nil
}

func errAmbiguous(name string) error {
	return &ParameterError{name, "is given more than once, with different values"}
}

// decodeEntry adds one entry to the map m.
func (d *formDecoder) decodeEntry(form Form, f *field, s *shape, m reflect.Value) error {
	key, value := reflect.New(m.Type().Key()).Elem(), reflect.New(m.Type().Elem()).Elem()
	before := d.scalars
	for _, b := range form.branches() {
		var err error
		switch {
		case strings.EqualFold(b.segment, f.keyName):
			err = d.decodeScalar(b.form, kindString, key)
		case strings.EqualFold(b.segment, f.valueName):
			err = d.decodeValue(b.form, f, s, value)
		default:
			d.ignore(b)
		}
		if err != nil {
			return err
		}
	}
	if d.scalars == before {
		return nil
	}
	earlier := m.MapIndex(key)
	if earlier.IsValid() && !reflect.DeepEqual(earlier.Interface(), value.Interface()) {
		return errAmbiguous(f.queryName + " " + key.String())
	}
	m.SetMapIndex(key, value)
	return nil
}

// setScalar sets v from its text form, and reports whether the text is valid.
func setScalar(v reflect.Value, k kind, text string) (ok bool) {
	switch k {
	case kindBytes:
		b, err := base64.StdEncoding.DecodeString(text)
		v.SetBytes(b)
		return err == nil
	case kindBool:
		v.SetBool(strings.EqualFold(text, "true"))
		return v.Bool() || strings.EqualFold(text, "false")
	case kindInt:
		n, err := strconv.ParseInt(text, 10, v.Type().Bits())
		v.SetInt(n)
		return err == nil
	}
	v.SetString(text)
	return true
}

// appendZero extends a slice by one element, and returns the element.
func appendZero(list reflect.Value) reflect.Value {
	n := list.Len()
	list.Grow(1)
	list.SetLen(n + 1)
	return list.Index(n)
}
