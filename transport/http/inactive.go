package http

import (
	nethttp "net/http"

	"github.com/triagemq/triagemq/broker"
)

// The management API of a standby or a fenced node is read-only.

// siteBackend is the part of the broker that tells whether the node belongs to the active site.
type siteBackend interface {
	Inactive() *broker.InactiveError
	Connected() (bool, <-chan struct{})
}

// checkActive refuses a change on a standby or a fenced node, unless its route allows that. In
// repair mode, it refuses the requests of applications.
func (r *request) checkActive() error {
	if r.route.method == nethttp.MethodGet || r.route.inactiveAllowed || dryRunParam.get(r) {
		return nil
	}
	if inactive := r.server.broker.Inactive(); inactive != nil {
		return inactive
	}
	if r.route.forClients && r.server.cfg.RepairMode {
		return &apiError{status: nethttp.StatusServiceUnavailable, code: "repair_mode", reason: broker.ErrRepairMode.Error()}
	}
	return nil
}

// checkStranded returns an error on a standby or a fenced node that has no leader. That can last
// for days, so requests must not wait for the log.
func (s *Server) checkStranded() error {
	connected, _ := s.broker.Connected()
	if inactive := s.broker.Inactive(); inactive != nil && !connected {
		return inactive
	}
	return nil
}

func inactiveError(e *broker.InactiveError) *apiError {
	return &apiError{
		status: nethttp.StatusServiceUnavailable, code: inactiveState(e), reason: e.Error(),
		extra: object{{"site", e.Site}, {"active_site", e.ActiveSite}},
	}
}

// inactiveState returns "standby" or "fenced".
func inactiveState(e *broker.InactiveError) string {
	if e.Fence != nil {
		return "fenced"
	}
	return "standby"
}
