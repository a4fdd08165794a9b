package command

import (
	"slices"
	"strings"
	"testing"
)

func TestAppendBatchesCheck(t *testing.T) {
	const mebibyte = 1 << 20
	for name, c := range map[string]struct {
		batches []TopicBatch
		want    string // a part of the error, or "" for none
	}{
		"most batches":     {make([]TopicBatch, TopicPartitionsMax), ""},
		"too many batches": {make([]TopicBatch, TopicPartitionsMax+1), "one request can append"},
		"longest name":     {[]TopicBatch{{Topic: strings.Repeat("t", ShortStringBytesMax)}}, ""},
		"name too long":    {[]TopicBatch{{Topic: strings.Repeat("t", ShortStringBytesMax+1)}}, "the name of a topic"},
		"too many bytes":   {slices.Repeat([]TopicBatch{{Data: make([]byte, mebibyte)}}, BytesMax/mebibyte+1), "bytes together"},
	} {
		err := (&AppendBatches{Batches: c.batches}).Check()
		switch {
		case c.want == "" && err != nil:
			t.Errorf("%s: Check() = %v, want no error", name, err)
		case c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)):
			t.Errorf("%s: Check() = %v, want an error with %q", name, err, c.want)
		}
	}
}
