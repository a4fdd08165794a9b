package content

import (
	"bytes"
	"testing"
)

func TestAppendWithInteger(t *testing.T) {
	headers := Table{{Name: "n", Value: "old"}, {Name: "other", Value: Array{true}}, {Name: "n", Value: int32(1)}}
	for _, p := range []Properties{
		{},
		{Has: HasContentType | HasMessageID, ContentType: "text/plain", MessageID: "id"},
		{Has: HasContentEncoding | HasHeaders | HasPriority, ContentEncoding: "gzip", Headers: headers, Priority: 3},
	} {
		got := AppendWithInteger([]byte("before"), p.Append(nil), "n", -2)
		p.Has, p.Headers = p.Has|HasHeaders, p.Headers.Without("n").With("n", int64(-2))
		if want := p.Append([]byte("before")); !bytes.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	if got, want := AppendWithInteger(nil, nil, "n", 1), AppendWithInteger(nil, []byte{0, 0}, "n", 1); !bytes.Equal(got, want) {
		t.Errorf("got %q for empty properties, want %q", got, want)
	}
}
