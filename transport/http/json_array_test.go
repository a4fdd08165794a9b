package http

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
)

func TestArrayWriterKeepsItemsApartAcrossFlushes(t *testing.T) {
	text := strings.Repeat("x", streamFlushBytes/2)
	for count := range 6 {
		var out bytes.Buffer
		array := newArrayWriter(&out)
		for range count {
			array.add(object{{"text", text}})
		}
		if count >= 2 && out.Len() == 0 {
			t.Errorf("%d items were all kept in the buffer", count)
		}
		array.finish()
		var items []struct{ Text string }
		if err := json.Unmarshal(out.Bytes(), &items); err != nil || len(items) != count {
			t.Errorf("got %d items and error %v, want %d items", len(items), err, count)
		}
	}
}
