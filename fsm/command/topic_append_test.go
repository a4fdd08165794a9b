package command

import (
	"encoding/hex"
	"errors"
	"reflect"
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
		"longest ID":       {[]TopicBatch{{TransactionalID: strings.Repeat("t", ShortStringBytesMax)}}, ""},
		"ID too long":      {[]TopicBatch{{TransactionalID: strings.Repeat("t", ShortStringBytesMax+1)}}, "a transactional ID"},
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

// exampleBatches returns a plain batch between two transactional ones.
func exampleBatches() *AppendBatches {
	plain := TopicBatch{
		Topic: "t", Serial: 1, Partition: 2, Keyless: true, Count: 3, MaxTimestampMillis: 4,
		ProducerID: 5, ProducerEpoch: 6, Sequence: 7, Data: []byte("d"),
	}
	explicit, implicit := plain, plain
	explicit.TransactionalID = "a"
	implicit.TransactionalID, implicit.JoinsTransaction = "b", true
	return &AppendBatches{Batches: []TopicBatch{explicit, plain, implicit}}
}

func TestPlainBatchKeepsTheEncodingOfLevel5(t *testing.T) {
	const want = "0000000000000000" + "0001" + "0174" + "0000000000000001" + "00000002" + "01" + "00000003" +
		"0000000000000004" + "0000000000000005" + "0006" + "00000007" + "0000000164"
	c := AppendBatches{Batches: exampleBatches().Batches[1:2]}
	if got := hex.EncodeToString(c.Append(nil)[headSizeBytes:]); got != want {
		t.Errorf("the payload is %s, want %s", got, want)
	}
}

func TestTransactionalBatchesRoundTrip(t *testing.T) {
	want := exampleBatches()
	encoded := want.Append(nil)
	if len(encoded) != want.SizeBytes() {
		t.Errorf("SizeBytes() = %d, but the command has %d bytes", want.SizeBytes(), len(encoded))
	}
	// The state machine decodes into the struct of the previous command.
	got := &AppendBatches{Batches: slices.Repeat(want.Batches[2:], 3)}
	if err := got.Decode(Ref{}, encoded[headSizeBytes:]); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("decoded %+v with the error %v, want %+v", got, err, want)
	}
	withoutID := strings.Replace(string(encoded[headSizeBytes:]), "\x01a", "\x00", 1)
	if err := got.Decode(Ref{}, []byte(withoutID)); !errors.Is(err, errValue) {
		t.Errorf("an empty transactional ID gives the error %v, want %v", err, errValue)
	}
}
