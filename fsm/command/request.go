package command

// Request is a command that needs a session but no channel. Only the Conn of its Ref is used. It is
// answered by any number of effects and then one reply, which all carry its number. A refusal is
// part of the reply and does not end the session, so many clients can share one session.
type Request interface {
	Command

	// RequestNumber returns the number by which the sender recognizes the answer.
	RequestNumber() uint64
}
