package http

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"maps"
	"net"
	nethttp "net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm/command"
)

// The audit log records who asked for which change, from where, and with what outcome. It never
// contains request bodies, or the search text of a filter on message bodies.

// auditBackend is the part of the broker that records audit entries.
type auditBackend interface {
	Audit(ctx context.Context, entry command.Audit) error
}

// bestEffortAuditTimeout is how long a request waits for an optional audit entry to be recorded.
const bestEffortAuditTimeout = time.Second

// isChange reports whether the request is audited. Dry runs are not. A route that does not declare
// dry_run rejects it, so a client cannot use the parameter to hide a real change.
func (r *request) isChange() bool { return r.route.audited() && r.loggedIn() && !dryRunParam.get(r) }

// handleAudited runs the route's handler. If the request is a change, the handler runs only after
// the audit log has recorded the request, and the outcome is recorded afterwards.
func (r *request) handleAudited() (response, error) {
	if !r.isChange() {
		return r.route.handle(r)
	}
	entry, timeout := r.auditEntry(command.AuditPending), outcomeTimeout
	if r.route.auditOptional {
		timeout = bestEffortAuditTimeout
	}
	if err := r.audit(entry, timeout); err != nil && !r.route.auditOptional {
		r.logChange(toAPIError(err).status, false)
		return response{}, err
	}
	reply, err := r.route.handle(r)
	status := reply.status
	entry.Stage = command.AuditChanged
	if err != nil {
		apiErr := toAPIError(err)
		status, entry.Refused = apiErr.status, uint16(apiErr.status)
		hadNoEffect := apiErr.status < nethttp.StatusInternalServerError || isLockedRefusal(err)
		if hadNoEffect && !apiErr.partial {
			entry.Stage = command.AuditRefused
		}
	}
	// If the outcome cannot be recorded, the pending entry counts as a change.
	_ = r.audit(entry, bestEffortAuditTimeout)
	r.logChange(status, entry.Stage == command.AuditChanged)
	return reply, err
}

// auditRejection records a change that failed the checks of its route.
func (r *request) auditRejection(rejection error) {
	if !r.isChange() {
		return
	}
	status := toAPIError(rejection).status
	r.logChange(status, false)
	if leave, err := r.enterPool(changePool); err == nil {
		defer leave()
		entry := r.auditEntry(command.AuditRefused)
		entry.Refused = uint16(status)
		// The error can be ignored, because logChange has logged the rejection.
		_ = r.audit(entry, bestEffortAuditTimeout)
	}
}

func (r *request) audit(entry command.Audit, timeout time.Duration) error {
	if connected, _ := r.server.broker.Connected(); r.route.leaderless && !connected {
		return broker.ErrNotAccepting
	}
	if err := r.server.checkStranded(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.ctx()), timeout)
	defer cancel()
	return r.server.broker.Audit(ctx, entry)
}

// logChange writes an audited request and its status to the node's log.
func (r *request) logChange(status int, mayHaveChanged bool) {
	if !r.isChange() {
		return
	}
	message := "changed over HTTP"
	switch {
	case !mayHaveChanged:
		message = "refused a change over HTTP"
	case status >= nethttp.StatusBadRequest:
		message = "a change over HTTP failed, and may have been made in part"
	}
	r.server.log.Info(message, "user", r.identity.User, "from", r.http.RemoteAddr, "method", r.http.Method, "path", r.auditPath(), "query", r.auditQuery(), "status", status)
}

func (r *request) auditEntry(stage command.AuditStage) command.Audit {
	var id [8]byte
	_, _ = rand.Read(id[:]) // rand.Read never fails.
	address, _, err := net.SplitHostPort(r.http.RemoteAddr)
	if err != nil {
		address = r.http.RemoteAddr
	}
	return command.Audit{Stage: stage, NoteAct: command.NoteAct{
		ID: binary.BigEndian.Uint64(id[:]), User: r.identity.User, Address: shorten(address, command.ShortStringBytesMax), Method: r.http.Method,
		VHost: shorten(r.vhost(), command.ShortStringBytesMax), Path: r.auditPath(), Query: r.auditQuery(),
	}}
}

// auditPath returns the request's path. If that is too long, each segment is shortened, so that a
// long name cannot push the rest out of the entry.
func (r *request) auditPath() string {
	if path := r.http.URL.EscapedPath(); len(path) <= command.ActBytesMax {
		return path
	}
	// The router has already decoded this path without an error.
	parts, _ := pathSegments(r.http.URL)
	return apiPrefix + joinShortened(parts, url.PathEscape, "/", command.ActBytesMax-len(apiPrefix), nil)
}

// auditQuery returns the request's query without the text of a search, and without the values of
// unknown parameters, which may be misplaced passwords. If that is too long, it has only the
// route's own parameters, each shortened, so that padding cannot push one out of the entry.
func (r *request) auditQuery() string {
	if describe := r.route.auditDetails; describe != nil {
		if details := describe(r); details != "" {
			return details
		}
	}
	if action, _ := r.fields["action"].(string); slices.Contains(slices.Concat(queueActions, scheduleActions), action) && strings.Contains(r.route.action, "{action}") {
		return "action=" + action
	}
	text := r.query
	query, err := url.ParseQuery(text)
	declared, rewritten := r.route.paramNames(), err != nil
	for name := range query {
		if name == "body" || !slices.Contains(declared, name) && name != dryRunParam.name {
			query[name], rewritten = []string{"…"}, true
		}
	}
	if rewritten {
		text = query.Encode()
	}
	if len(text) <= command.ActBytesMax {
		return text
	}
	var prefixes, values []string
	for _, name := range slices.Sorted(maps.Keys(query)) {
		if slices.Contains(declared, name) {
			prefixes, values = append(prefixes, name+"="), append(values, strings.Join(slices.Compact(query[name]), ","))
		}
	}
	return joinShortened(values, url.QueryEscape, "&", command.ActBytesMax, prefixes)
}

// joinShortened escapes and joins values, each after its prefix if there are any. It shortens the
// longest values until the result has at most bytesMax bytes.
func joinShortened(values []string, escape func(string) string, separator string, bytesMax int, prefixes []string) string {
	parts := make([]string, len(values))
	for valueBytesMax := bytesMax; ; valueBytesMax = valueBytesMax * 3 / 4 {
		for i, value := range values {
			if parts[i] = escape(shorten(value, valueBytesMax)); prefixes != nil {
				parts[i] = prefixes[i] + parts[i]
			}
		}
		if joined := strings.Join(parts, separator); len(joined) <= bytesMax || valueBytesMax < 8 {
			return joined[:min(len(joined), bytesMax)]
		}
	}
}
