package http

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"github.com/triagemq/triagemq/fsm/command"
)

// fields is a decoded JSON object from a request. Numbers are json.Number.
type fields map[string]any

// require returns an error in RabbitMQ's format that lists the missing keys, or nil.
func (f fields) require(keys ...string) error {
	var terms, texts []string
	for _, key := range keys {
		if _, has := f[key]; !has {
			terms, texts = append(terms, "{key_missing,"+key+"}"), append(texts, fmt.Sprintf("%q is missing", key))
		}
	}
	if len(terms) > 0 {
		return badTerm("["+strings.Join(terms, ",")+"]", strings.Join(texts, ", "))
	}
	return nil
}

// bool returns a boolean, or defaultValue if the key is missing. It also accepts the strings "true"
// and "false".
func (f fields) bool(key string, defaultValue bool) (bool, error) {
	switch v := f[key].(type) {
	case nil:
		return defaultValue, nil
	case bool:
		return v, nil
	case string:
		if v == "true" || v == "false" {
			return v == "true", nil
		}
	}
	return false, badTerm([]any{"not_boolean", f[key]}, fmt.Sprintf("%q must be true or false", key))
}

// text returns a string, or "" if the key is missing.
func (f fields) text(key string) (string, error) {
	switch v := f[key].(type) {
	case nil:
		return "", nil
	case string:
		return v, nil
	}
	return "", wrongType("not_string", key, "a string")
}

// textOrEmpty returns a string, or "" if the key is missing or has another type.
func (f fields) textOrEmpty(key string) string {
	value, _ := f[key].(string)
	return value
}

// shortString is like text, but enforces the 255-byte limit of an AMQP short string.
func (f fields) shortString(key string) (string, error) {
	v, err := f.text(key)
	if err == nil && len(v) > command.ShortStringBytesMax {
		err = badRequest(fmt.Sprintf("%s is longer than %d bytes", key, command.ShortStringBytesMax))
	}
	return v, err
}

// integer returns an integer, or defaultValue if the key is missing. It also accepts a decimal
// string.
func (f fields) integer(key string, defaultValue int64) (int64, error) {
	switch v := f[key].(type) {
	case nil:
		return defaultValue, nil
	case json.Number:
		if n, err := v.Int64(); err == nil {
			return n, nil
		}
	case string:
		if n, err := strconv.ParseInt(v, 10, 64); err == nil {
			return n, nil
		}
	}
	return 0, wrongType("not_int", key, "a whole number")
}

// object returns a nested object, or nil if the key is missing. An empty array counts as an empty
// object, because PHP and Erlang encode it that way.
func (f fields) object(key string) (fields, error) {
	switch v := f[key].(type) {
	case nil:
		return nil, nil
	case map[string]any:
		return v, nil
	case []any:
		if len(v) == 0 {
			return fields{}, nil
		}
	}
	return nil, wrongType("not_object", key, "an object")
}

// table returns a nested object as an encoded AMQP field table.
func (f fields) table(key string) ([]byte, error) {
	o, err := f.object(key)
	if err != nil {
		return nil, err
	}
	return encodedTable(o)
}

// stringList returns an array of strings, or splits a comma-separated string. ok is false if the
// key is missing.
func (f fields) stringList(key string) (list []string, ok bool, err error) {
	switch v := f[key].(type) {
	case nil:
		return nil, false, nil
	case string:
		for item := range strings.SplitSeq(v, ",") {
			if item = strings.TrimSpace(item); item != "" {
				list = append(list, item)
			}
		}
		return list, true, nil
	case []any:
		for _, element := range v {
			item, isText := element.(string)
			if !isText {
				return nil, true, wrongType("not_string", key, "a list of strings")
			}
			list = append(list, item)
		}
		return list, true, nil
	}
	return nil, true, wrongType("not_string", key, "a list of strings")
}
