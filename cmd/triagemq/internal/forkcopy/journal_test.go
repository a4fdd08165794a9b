package forkcopy

import (
	"errors"
	"io"
	"slices"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

// After a refusal, the copy assumes that nothing was published, and sends the messages again.
func TestOnlyAChannelErrorOfTheBrokerIsARefusal(t *testing.T) {
	for _, c := range []struct {
		name string
		err  error
		want bool
	}{
		{"the broker closes the channel", &amqp.Error{Server: true, Recover: true}, true},
		{"the broker closes the connection", &amqp.Error{Server: true}, false},
		{"the library reports an error", &amqp.Error{Recover: true}, false},
		{"the network fails", io.EOF, false},
	} {
		if _, got := errors.AsType[*refusal](asRefusal(c.err)); got != c.want {
			t.Errorf("%s: refused = %t, want %t", c.name, got, c.want)
		}
	}
}

func TestARecordReplacesOnlyThoseThatItExtends(t *testing.T) {
	first := journalRecord{Position: position{15}, Term: 2, Index: 20}
	for _, c := range []struct {
		name       string
		next       journalRecord
		keepsFirst bool
	}{
		{"a later message of the same log", journalRecord{Position: position{16}, Term: 2, Index: 20}, false},
		{"an earlier message of the same log", journalRecord{Position: position{14}, Term: 2, Index: 20}, true},
		{"a log that ends in another term", journalRecord{Position: position{16}, Term: 3, Index: 20}, true},
		{"a shorter log", journalRecord{Position: position{16}, Term: 2, Index: 19}, true},
	} {
		j := &journal{earlier: map[uint64][]journalRecord{}}
		j.remember(first)
		j.remember(c.next)
		want := []journalRecord{c.next}
		if c.keepsFirst {
			want = []journalRecord{first, c.next}
		}
		if got := j.earlier[0]; !slices.Equal(got, want) {
			t.Errorf("%s: the records are %v, want %v", c.name, got, want)
		}
	}
}
