package schema

// ScheduleSettings defines a schedule, except for its message.
type ScheduleSettings struct {
	Name  string `json:"name"`  // its name
	VHost string `json:"vhost"` // its virtual host
	// Its owner, with whose permissions each run is published.
	User     string `json:"user"`
	Cron     string `json:"cron"`     // when it runs
	Zone     string `json:"zone"`     // its time zone
	Exchange string `json:"exchange"` // the exchange to which it publishes
	// The routing key. Without an exchange, it is the name of a queue.
	RoutingKey string `json:"routing_key"`
	LateLimit  string `json:"late_limit" api:"null"` // how late a run may be, or null for no limit
	Paused     bool   `json:"paused"`                // whether it is paused
}

// ScheduleMessage is the message that a schedule publishes.
type ScheduleMessage struct {
	// The body of its message. Lists omit the message.
	Payload         string `json:"payload"`
	PayloadEncoding string `json:"payload_encoding"`             // `string` or `base64`
	Properties      any    `json:"properties" type:"Properties"` // the properties of its message
}

// Schedule publishes a job at the times of a cron expression.
type Schedule struct {
	ScheduleSettings
	PayloadBytes  int  `json:"payload_bytes"`  // the size of the body of its message
	ContentHidden bool `json:"content_hidden"` // true if you may not see its message
	CanChange     bool `json:"can_change"`     // whether you may change it
	// The times of its next five runs, in RFC 3339 format.
	NextRuns []string     `json:"next_runs"`
	Overdue  bool         `json:"overdue"`  // whether a run is overdue
	LastRun  *ScheduleRun `json:"last_run"` // its last run, or null
	Runs     uint64       `json:"runs"`     // the number of its runs
	Failed   uint64       `json:"failed"`   // the runs that have failed
	Missed   uint64       `json:"missed"`   // the runs that were missed
	// Empty unless the cron expression is ambiguous or its meaning was corrected.
	Warnings []CronWarning `json:"warnings"`
	// With `jobs=true`, whether the search for the jobs of its runs has finished.
	JobsComplete *bool `json:"jobs_complete,omitempty"`
	// Its recent runs. Lists omit this field.
	RecentRuns []ScheduleRun `json:"recent_runs,omitempty"`
	*ScheduleMessage
}

// ScheduleRun is one run of a schedule.
type ScheduleRun struct {
	Due   string `json:"due"`    // when it was due, in RFC 3339 format
	At    string `json:"at"`     // when it took place, in RFC 3339 format
	JobID string `json:"job_id"` // the ID of its job, or an empty string
	// `published`, or why there is no job, such as `skipped` or `unroutable`. See
	// docs/reference/schedules.md.
	Outcome string   `json:"outcome"`
	Reason  string   `json:"reason"`         // why it has failed, as a sentence
	Manual  bool     `json:"manual"`         // whether a user started it
	Jobs    []RunJob `json:"jobs,omitempty"` // with `jobs=true`, its job in each queue
}

// RunJob is the job of a schedule's run in one queue.
type RunJob struct {
	Queue  string `json:"queue"`  // the queue
	State  string `json:"state"`  // the job's state
	Failed bool   `json:"failed"` // whether a worker's failure led to that state
	Error  string `json:"error"`  // its worker's last error
}

// CronWarning is a warning about a cron expression.
type CronWarning struct {
	// `ambiguous`, or `corrected` if an upgrade changes the days on which the expression runs.
	Code string `json:"code"`
	// When the expression runs, and what else it could mean.
	Text string `json:"text"`
	// Expressions that have no warning. The present meaning comes first.
	Spellings []CronSpelling `json:"spellings"`
}

// CronSpelling is an unambiguous cron expression.
type CronSpelling struct {
	Cron    string `json:"cron"`    // the expression
	Meaning string `json:"meaning"` // when it runs
}

// SchedulePreview is the result of a dry run of saving a schedule.
type SchedulePreview struct {
	// The times of its next five runs, in RFC 3339 format.
	NextRuns []string      `json:"next_runs"`
	Warnings []CronWarning `json:"warnings"` // the warnings about its cron expression
}

// ScheduleWarnings is the body of the response that creates a schedule with warnings.
type ScheduleWarnings struct {
	Warnings []CronWarning `json:"warnings"` // the warnings about its cron expression
}

// ScheduleUpdate is a request to save a schedule, or an entry in a definitions file. An unknown
// field is an error.
type ScheduleUpdate struct {
	Cron string `json:"cron"` // when the schedule runs
	// An IANA time zone, such as `America/New_York`. The default is `UTC`.
	Zone     string `json:"zone,omitempty"`
	Exchange string `json:"exchange,omitempty"` // the exchange to which it publishes
	// The routing key. Without an exchange, it is the name of a queue.
	RoutingKey      string      `json:"routing_key,omitempty"`
	Payload         string      `json:"payload,omitempty"`          // the body of the message
	PayloadEncoding string      `json:"payload_encoding,omitempty"` // `string` (the default) or `base64`
	Properties      *Properties `json:"properties,omitempty"`       // the properties of the message
	// A duration such as `10m`. A run that would be later than this is skipped. By default there is
	// no limit.
	LateLimit string `json:"late_limit,omitempty" api:"null"`
	// Whether it is paused. If you omit it, a paused schedule stays paused.
	Paused *bool `json:"paused,omitempty"`
	// The owner. The default is the requesting user.
	User  string `json:"user,omitempty"`
	Name  string `json:"name,omitempty"`  // its name, in a definitions file
	VHost string `json:"vhost,omitempty"` // its virtual host, in a definitions file
}

// ScheduleAction is a request to pause, resume or run a schedule.
type ScheduleAction struct {
	Action string `json:"action"` // `pause`, `resume` or `run`
}
