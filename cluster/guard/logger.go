package guard

import (
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
)

// logger lowers each of raft's log messages by one level, because raft logs errors for conditions
// that heal by themselves. It also rate-limits warnings and errors, so that a dead server does not
// cause a line for every heartbeat.
type logger struct {
	hclog.Logger
	limiter *warningLimiter
}

// warningLimiter allows each distinct warning once per warningInterval.
type warningLimiter struct {
	mu   sync.Mutex // guards last
	last map[string]time.Time
}

const (
	warningInterval    = 10 * time.Second
	maxTrackedWarnings = 256
)

// Logger wraps l for use by raft and its companion libraries. It lowers each message by one level,
// and logs repeated warnings and errors at the debug level for ten seconds.
func Logger(l hclog.Logger) hclog.Logger {
	return &logger{Logger: l, limiter: &warningLimiter{last: map[string]time.Time{}}}
}

// allow reports whether the warning has not been logged recently. Warnings about different servers
// count as different warnings.
func (w *warningLimiter) allow(msg string, args []any) bool {
	key := msg
	for i := 0; i+1 < len(args); i += 2 {
		if k := args[i]; k == "peer" || k == "server-id" {
			key += fmt.Sprint(args[i+1])
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	if now.Sub(w.last[key]) < warningInterval {
		return false
	}
	if len(w.last) >= maxTrackedWarnings {
		clear(w.last)
	}
	w.last[key] = now
	return true
}

// Error logs at the warning level, or at the debug level if the message is a repeat.
func (l *logger) Error(msg string, args ...any) {
	if l.limiter.allow(msg, args) {
		l.Logger.Warn(msg, args...)
		return
	}
	l.Logger.Debug(msg, args...)
}

// previousLogWarning is raft's warning when a commit notice (see earlycommit.go) arrives without
// the entry that it refers to, which is routine.
const previousLogWarning = "failed to get previous log"

// Warn logs at the info level, or at the debug level if the message is a repeat or routine.
func (l *logger) Warn(msg string, args ...any) {
	if msg != previousLogWarning && l.limiter.allow(msg, args) {
		l.Logger.Info(msg, args...)
		return
	}
	l.Logger.Debug(msg, args...)
}

// Info logs at the debug level.
func (l *logger) Info(msg string, args ...any) { l.Logger.Debug(msg, args...) }

// Debug logs at the trace level.
func (l *logger) Debug(msg string, args ...any) { l.Logger.Trace(msg, args...) }

// Log lowers the level in the same way as the methods above.
func (l *logger) Log(level hclog.Level, msg string, args ...any) {
	switch level {
	case hclog.Error:
		l.Error(msg, args...)
	case hclog.Warn:
		l.Warn(msg, args...)
	case hclog.Info:
		l.Info(msg, args...)
	default:
		l.Debug(msg, args...)
	}
}

// With returns a sublogger that shares the rate limiter.
func (l *logger) With(args ...any) hclog.Logger { return &logger{l.Logger.With(args...), l.limiter} }

// Named returns a sublogger that shares the rate limiter.
func (l *logger) Named(name string) hclog.Logger { return &logger{l.Logger.Named(name), l.limiter} }

// ResetNamed returns a sublogger that shares the rate limiter.
func (l *logger) ResetNamed(name string) hclog.Logger {
	return &logger{l.Logger.ResetNamed(name), l.limiter}
}
