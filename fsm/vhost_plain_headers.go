package fsm

import (
	"slices"

	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
)

// The job headers are those for due times, batches, debouncing, job keys and attempts. A program
// may have used their names for something else before the broker gave them a meaning. Its virtual
// host can turn them off, and the broker then neither reads nor writes them.

// JobHeadersComponent and JobHeadersParameter name the runtime parameter that turns off the job
// headers of a virtual host when its value is false.
const (
	JobHeadersComponent = "job-headers"
	JobHeadersParameter = "on"
)

// JobHeadersAdvice ends every refusal that a job header causes. It is short, because AMQP cuts a
// reason at 255 bytes.
const JobHeadersAdvice = " (to turn such headers off, set job-headers=false on the virtual host)"

// JobHeadersOffEarly returns the reason why the job headers cannot be turned off at a feature
// level, or "" if they can.
func JobHeadersOffEarly(level uint32) string {
	if allowsPlainHeaders(level) {
		return ""
	}
	return feature.NotYet("the setting job-headers=false", feature.PlainHeaders, level)
}

// allowsPlainHeaders reports whether the job headers can be turned off at a level. They cannot at
// level 6, whose nodes may not know the setting. Earlier levels act on no job header, so there the
// setting only keeps the front ends from refusing them.
func allowsPlainHeaders(level uint32) bool {
	return level >= feature.PlainHeaders || level < feature.Level6
}

// FilterHeaders is like content.Path.Filter, but keeps the job headers if they are plain.
func FilterHeaders(path content.Path, headers content.Table, arePlain bool) content.Table {
	if !arePlain {
		return path.Filter(headers)
	}
	return slices.DeleteFunc(headers, func(f content.Field) bool {
		return path.Excludes(f.Name) && !isJobHeader(f.Name)
	})
}

func isJobHeader(name string) bool {
	const classes = content.ClassDueTime | content.ClassBatch | content.ClassOutcome |
		content.ClassDebounce | content.ClassKey | content.ClassAttempt
	return classes.Has(name) || name == content.HeaderRetriesLeft
}

// updateJobHeaders recomputes vhost.jobHeadersOff.
func (s *State) updateJobHeaders(vhost string) {
	if v := s.vhosts[vhost]; v != nil {
		p, _ := s.parameters.Get(vhost, JobHeadersComponent, JobHeadersParameter)
		v.jobHeadersOff = string(p.Value) == "false"
	}
}

// JobHeadersOff reports whether a virtual host has turned off the job headers. Unlike
// HasPlainHeaders, it does not depend on the feature level.
func (s *State) JobHeadersOff(vhost string) bool {
	v := s.vhosts[vhost]
	return v != nil && v.jobHeadersOff
}

// HasPlainHeaders reports whether a virtual host treats the job headers as ordinary headers now.
func (s *State) HasPlainHeaders(vhost string) bool {
	v := s.vhosts[vhost]
	return v != nil && v.hasPlainHeaders(s.env.Level)
}

func (v *vhost) hasPlainHeaders(level uint32) bool {
	return v.jobHeadersOff && allowsPlainHeaders(level)
}

// maskJobHeaders hides the job headers of a message from apply, if they are turned off.
func (v *vhost) maskJobHeaders(level uint32, found *content.Summary) {
	if v.hasPlainHeaders(level) {
		found.Due, found.Batch, found.Completion, found.Debounce, found.Keys = false, false, false, false, false
	}
}

// refuseJobHeader refuses a message because of one of its job headers. The text must depend on the
// feature level, because a schedule stores it in the replicated state.
func refuseJobHeader(level uint32, fault string) *refusal {
	if level >= feature.PlainHeaders {
		fault += JobHeadersAdvice
	}
	return refuse(PreconditionFailed, "%s", fault)
}
