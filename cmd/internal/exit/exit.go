// Package exit defines the exit codes of the commands, and an error type that carries a code up to
// main. It has no state.
package exit

import (
	"errors"
	"fmt"
)

// The exit codes of all commands. They are documented in docs/reference/cli.md.
const (
	OK = 0
	// Failed means that the command had no effect. For example, no node responded, a file could not
	// be written, or the node cannot handle the request right now.
	Failed = 1
	// Usage means that the command line is invalid. No request was sent.
	Usage = 2
	// Refused means that the cluster rejected the request, for example because of a failed login, a
	// missing permission, an unknown node, or a removal that would lose the quorum.
	Refused = 3
	// Unhealthy means that the command ran and found a problem, such as messages that an import
	// left behind.
	Unhealthy = 4
	// Unknown means that the request was sent but its effect was not observed in time. It may still
	// take effect.
	Unknown = 5
)

// Error is an error with an exit code. Err is nil if the command has already printed the problem.
type Error struct {
	Code int
	Err  error
}

// Error implements error.
func (e *Error) Error() string {
	if e.Err == nil {
		return ""
	}
	return e.Err.Error()
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }

// UsageErrorf formats an error with the exit code Usage.
func UsageErrorf(format string, args ...any) error {
	return &Error{Code: Usage, Err: fmt.Errorf(format, args...)}
}

// CodeOf returns the code of the outermost Error in err's chain. It returns OK if err is nil, and
// Failed if the chain has no Error.
func CodeOf(err error) int {
	var e *Error
	switch {
	case err == nil:
		return OK
	case errors.As(err, &e):
		return e.Code
	}
	return Failed
}
