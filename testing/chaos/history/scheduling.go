package history

// Limits holds the delivery limits of a queue with keys.
type Limits struct {
	Queue Limit            `json:"queue,omitzero"`
	Key   Limit            `json:"key,omitzero"`    // of each key that has no rule
	Rules map[string]Limit `json:"rules,omitempty"` // by key
}

// Limit bounds the deliveries of one key or one queue. A field that is 0 sets no limit.
type Limit struct {
	Concurrency int64 `json:"concurrency,omitempty"` // unsettled deliveries
	PerSecond   int64 `json:"per_second,omitempty"`  // deliveries, including redeliveries
	Burst       int64 `json:"burst,omitempty"`       // at least 1 if PerSecond is set
}

// OfKey returns the limit of a key.
func (l *Limits) OfKey(key string) Limit {
	if rule, ok := l.Rules[key]; ok {
		return rule
	}
	return l.Key
}

// ScheduleStatus is the state of a schedule as one node reports it. Times are in Unix time on the
// broker's clock, and are 0 before the first run.
type ScheduleStatus struct {
	Runs          int64 `json:"runs"`
	Missed        int64 `json:"missed"`
	LastDueMillis int64 `json:"last_due_ms,omitempty"` // when the last run was due
	LastAtMillis  int64 `json:"last_at_ms,omitempty"`  // when it was published
	Paused        bool  `json:"paused,omitempty"`
}
