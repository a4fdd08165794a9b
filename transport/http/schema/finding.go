package schema

import "time"

// Finding is one thing that is wrong. A list of findings is ordered by severity, then by harm, and
// then by name.
type Finding struct {
	Code     string    `json:"code"`     // identifies the rule, such as "no_consumer"
	Severity string    `json:"severity"` // "info", "warning" or "critical"
	Kind     string    `json:"kind"`     // of the object, such as "queue" or "node"
	VHost    string    `json:"vhost"`    // empty for a node and the cluster
	Name     string    `json:"name"`     // of the object; empty for the cluster
	Part     string    `json:"part"`     // distinguishes findings with the same code and object
	Label    string    `json:"label"`    // a few words for a badge
	Since    time.Time `json:"since"`    // when the cause began, or else when the node noticed it
	Summary  string    `json:"summary"`  // what is wrong
	Impact   string    `json:"impact"`   // what that means for clients and messages

	// KindLabel names the kind in a sentence. Nodes before version 0.6.0 do not send it.
	KindLabel string `json:"kind_label"`
	// Path is that of the object's page in the web UI. Nodes before version 0.6.0 do not send it.
	Path string `json:"path"`

	// Docs is the section of the manual about the code, such as
	// "docs/reference/findings.md#refusing".
	Docs string `json:"docs,omitempty"`

	// Cause is the finding that explains this one, if there is one that the user may see.
	Cause *FindingCause `json:"cause,omitempty"`
	// IsCause is set if this finding is the cause of another one in the list, and is shown there.
	IsCause bool `json:"is_cause,omitempty"`
	// Fold is set if the list has several findings like this one, which are shown as one row.
	Fold *FindingFold `json:"fold,omitempty"`

	// Evidence is the set of measurements and names on which the finding is based. Its keys depend
	// on the code, and each value is a string or a number.
	Evidence map[string]any `json:"evidence"`
	// Actions are the suggested steps, with the best one first.
	Actions []Action `json:"actions"`
}

// FindingCause is a finding that explains another one. Its fields are those of a Finding.
type FindingCause struct {
	Code      string   `json:"code"`       // the code of the finding
	Severity  string   `json:"severity"`   // "info", "warning" or "critical"
	Kind      string   `json:"kind"`       // the kind of the object
	KindLabel string   `json:"kind_label"` // the display name of the kind
	VHost     string   `json:"vhost"`      // the virtual host; empty for a node and the cluster
	Name      string   `json:"name"`       // the name of the object
	Path      string   `json:"path"`       // the path of the object's page in the web UI
	Label     string   `json:"label"`      // a few words for a badge
	Summary   string   `json:"summary"`    // what is wrong
	Actions   []Action `json:"actions"`    // the suggested steps
	Docs      string   `json:"docs"`       // the section of the manual about the code
}

// FindingFold is a group of findings with the same code, severity and kind, shown as one row.
type FindingFold struct {
	Key     string   `json:"key"`             // the same for all findings of the fold
	Summary string   `json:"summary"`         // a sentence, such as "8 queues have no consumers"
	Count   int      `json:"count"`           // the number of findings in the fold
	Index   int      `json:"index"`           // the position of this finding in the fold, from 0
	Names   []string `json:"names,omitempty"` // the first ten objects; present only at index 0
}

// FindingKind is a kind of object that can have findings.
type FindingKind struct {
	Kind  string `json:"kind"`  // as in a finding
	Title string `json:"title"` // the heading for a list of objects of this kind
}

// Action is a step that the operator can take. If it has a command, Text introduces it.
type Action struct {
	Text    string `json:"text"`              // what to do
	Command string `json:"command,omitempty"` // a command line that can be pasted into a shell
}

// FindingCount is the number of findings with one code and severity.
type FindingCount struct {
	Code     string `json:"code"`     // as in a finding
	Severity string `json:"severity"` // "info", "warning" or "critical"
	Count    int    `json:"count"`    // the number of findings on all pages
}

// FindingLabel is an element of a queue's column "findings".
type FindingLabel struct {
	Code     string `json:"code"`     // as in a finding
	Severity string `json:"severity"` // "info", "warning" or "critical"
	Label    string `json:"label"`    // a few words for a badge
}

// PublishResult is the response to a publish.
type PublishResult struct {
	Routed bool `json:"routed"` // false if the message reached no queue, and was dropped
}
