package forkcopy

import (
	"testing"

	"github.com/triagemq/triagemq/fsm/content"
)

func newDryTransfer() *transfer {
	return newTransfer(&copier{dryRun: true, vhost: &vhost{}}, &source{})
}

func TestATransactionEndsAtEitherLimit(t *testing.T) {
	for _, c := range []struct {
		name                      string
		messages, sizeBytes, want int
	}{
		{"small messages", batchMessages + 1, 1, batchMessages},
		{"large messages", 3, batchBytes / 2, 2},
	} {
		transfer := newDryTransfer()
		for range c.messages {
			if err := transfer.add(publication{}, c.sizeBytes); err != nil {
				t.Fatal(err)
			}
		}
		if transfer.row.copied != c.want {
			t.Errorf("%s: %d messages are committed, want %d", c.name, transfer.row.copied, c.want)
		}
	}
}

func TestOnlyARepeatedDeduplicationIDIsHidden(t *testing.T) {
	transfer := newDryTransfer()
	for _, c := range []struct {
		name string
		id   any
		want bool
	}{
		{"no ID", nil, false},
		{"no ID again", nil, false},
		{"an ID", "a", false},
		{"another ID", "b", false},
		{"the first ID again", "a", true},
		{"the second ID as bytes", []byte("b"), true},
	} {
		var m message
		if c.id != nil {
			m.properties.Headers = content.Table{{Name: content.HeaderDeduplication, Value: c.id}}
		}
		if got := transfer.noteID(&m); got != c.want {
			t.Errorf("%s: repeats = %t, want %t", c.name, got, c.want)
		}
	}
}
