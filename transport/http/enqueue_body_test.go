package http

import (
	"bytes"
	"encoding/json"
	"slices"
	"testing"
)

// FuzzJSONParts checks that jsonParts splits a text as encoding/json does.
func FuzzJSONParts(f *testing.F) {
	for _, seed := range []string{`[]`, `{ }`, `[1 , "a\\",{"b":[2,"]"]} ,null]`, `{"a\":":{"b":1}, "" : [ ],"a":1,"a":"é"}`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		b = bytes.Trim(b, jsonSpace)
		if !json.Valid(b) || b[0] != '[' && b[0] != '{' {
			return
		}
		parts := slices.Collect(jsonParts(b))
		decoder := json.NewDecoder(bytes.NewReader(b))
		_, _ = decoder.Token() // the opening bracket
		for decoder.More() {
			if b[0] == '{' {
				_, _ = decoder.Token() // the name
				parts = parts[1:]
			}
			var want json.RawMessage
			if err := decoder.Decode(&want); err != nil {
				t.Fatal(err)
			}
			if !bytes.Equal(parts[0], want) {
				t.Fatalf("a part of %s is %s, want %s", b, parts[0], want)
			}
			parts = parts[1:]
		}
		if len(parts) > 0 {
			t.Fatalf("%s has the further parts %q", b, parts)
		}
	})
}
