package http

import "github.com/triagemq/triagemq/fsm"

// The API shows the setting job_headers as a field of a virtual host. Like tracing, it is stored as
// a runtime parameter, which lists of parameters omit.

// jobHeadersEnabled returns the value of the setting.
func (r *request) jobHeadersEnabled(vhost string) (on bool) {
	r.view(func(s *fsm.State) { on = !s.JobHeadersOff(vhost) })
	return on
}

// hasPlainHeaders reports whether a virtual host treats the job headers as ordinary headers now.
func (r *request) hasPlainHeaders(vhost string) (plain bool) {
	r.view(func(s *fsm.State) { plain = s.HasPlainHeaders(vhost) })
	return plain
}

// parseJobHeaders parses the field "job_headers". If given is false, the field is missing and the
// setting must stay unchanged.
func (r *request) parseJobHeaders(vhost string, body fields) (on, given bool, err error) {
	if body["job_headers"] == nil {
		return false, false, nil
	}
	if on, err = body.bool("job_headers", true); err != nil {
		return false, false, inPlainWords(err)
	}
	// A request that repeats the stored value is accepted at every level, so that a cluster can
	// always import its own definitions.
	if !on && r.jobHeadersEnabled(vhost) {
		err = r.refuseEarly(func(s *fsm.State) string { return fsm.JobHeadersOffEarly(s.FeatureLevel()) })
	}
	return on, true, err
}

func (r *request) saveJobHeaders(vhost string, on bool) error {
	if on == r.jobHeadersEnabled(vhost) {
		return nil
	}
	return r.saveParameter(vhost, fsm.JobHeadersComponent, fsm.JobHeadersParameter, fields{"value": on})
}

// refuseEarlyJobHeader is like refuseEarly, for a job header that the feature level would ignore.
func (r *request) refuseEarlyJobHeader(check func(level uint32) string) error {
	return r.refuseEarly(func(s *fsm.State) string {
		if reason := check(s.FeatureLevel()); reason != "" {
			return reason + fsm.JobHeadersAdvice
		}
		return ""
	})
}
