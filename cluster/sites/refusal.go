package sites

import (
	"fmt"

	"github.com/triagemq/triagemq/broker/replicated"
)

// refusal is the reason why a request is refused. It matches replicated.ErrRefused.
type refusal string

func (r refusal) Error() string { return string(r) }
func (r refusal) Unwrap() error { return replicated.ErrRefused }

// Refusal returns an error that has the formatted text and matches replicated.ErrRefused.
func Refusal(format string, a ...any) error { return refusal(fmt.Sprintf(format, a...)) }
