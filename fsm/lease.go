package fsm

import "github.com/triagemq/triagemq/fsm/command"

func (s *State) receive(ses *session, c *command.Receive) (Effect, *refusal) {
	return Effect{}, refuse(NotImplemented, "leases are not implemented")
}

func (s *State) settleLeases(ses *session, c *command.Settle) (Effect, *refusal) {
	return Effect{}, refuse(NotImplemented, "leases are not implemented")
}

func (s *State) extendLeases(ses *session, c *command.Extend) (Effect, *refusal) {
	return Effect{}, refuse(NotImplemented, "leases are not implemented")
}
