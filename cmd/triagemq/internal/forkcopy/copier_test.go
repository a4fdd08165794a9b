package forkcopy

import (
	"errors"
	"fmt"
	"io"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/cmd/internal/exit"
)

func TestOnlyARefusedVirtualHostLetsTheRunContinue(t *testing.T) {
	const continues = -1
	for _, c := range []struct {
		name string
		err  error
		want int
	}{
		{"a refused virtual host", &amqp.Error{Code: amqp.NotAllowed, Server: true}, continues},
		{"a refused virtual host without a reason", amqp.ErrVhost, continues},
		{"a refused login", &amqp.Error{Code: amqp.AccessRefused, Server: true, Recover: true}, exit.Refused},
		{"a refused login without a reason", amqp.ErrCredentials, exit.Refused},
		{"a node that shuts down", &amqp.Error{Code: amqp.ConnectionForced, Server: true}, exit.Failed},
		{"a network failure", io.EOF, exit.Failed},
	} {
		err := explainDialError(fmt.Errorf("host: %w", c.err))
		got := exit.CodeOf(err)
		if _, refused := errors.AsType[*refusal](err); refused {
			got = continues
		}
		if got != c.want {
			t.Errorf("%s: the outcome is %d, want %d", c.name, got, c.want)
		}
	}
}
