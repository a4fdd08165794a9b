package sqs

import (
	"slices"
	"strings"
	"sync"
	"time"
)

// Each action logs at most ignoredPerPeriod ignored parameters in each ignoredPeriod.
const (
	ignoredPerPeriod = 8
	ignoredPeriod    = 10 * time.Minute
)

// logIgnored logs the names of parameters that the action does not have, so that a developer can
// find a misspelled one.
func (c *call) logIgnored(names []string) {
	for _, name := range names {
		if isCommonParameter(name) {
			continue
		}
		if c.action.ignored.allow(ignoredParameter{c.who.User, name}, time.Now()) {
			c.server.cfg.Logger.Info("ignored an unknown parameter",
				"action", c.action.name, "parameter", name, "user", c.who.User)
		}
	}
}

// isCommonParameter reports whether clients may send the parameter with any action.
func isCommonParameter(name string) bool {
	return name == "Action" || name == "Version" || strings.HasPrefix(name, "X-Amz-")
}

type ignoredParameter struct{ user, name string }

// ignoredLimit decides which ignored parameters of one action are logged. Each is logged once in a
// period, so that a client that always sends the same one does not hide the others. The zero value
// is ready to use.
type ignoredLimit struct {
	mu          sync.Mutex // guards the fields below
	periodStart time.Time
	logged      []ignoredParameter
}

// allow reports whether to log the parameter.
func (l *ignoredLimit) allow(p ignoredParameter, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now.Sub(l.periodStart) >= ignoredPeriod {
		l.periodStart = now
		l.logged = nil
	}
	if len(l.logged) == ignoredPerPeriod || slices.Contains(l.logged, p) {
		return false
	}
	l.logged = append(l.logged, p)
	return true
}
