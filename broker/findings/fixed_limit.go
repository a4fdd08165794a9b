package findings

import (
	"strconv"

	"github.com/triagemq/triagemq/broker/phrase"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
)

// fixedLimitWarningPercent is the percentage of a fixed limit at which a finding is reported.
const fixedLimitWarningPercent = 80

// fixedLimit describes one of the limits that an operator cannot change.
type fixedLimit struct {
	subject  string // what it limits
	refused  string // what is refused at the limit
	category string // its key in the map remedies

	isSize          bool
	stopsPublishers bool
}

// fixedLimits has an entry for each name of an fsm.LimitView.
var fixedLimits = map[string]fixedLimit{
	"partitions": {subject: "partitions", refused: "new topics and partitions", category: "partitions"},
	"groups":     {subject: "consumer groups", refused: "new consumer groups", category: "groups"},
	"group_bytes": {
		subject: "the members and offsets of consumer groups", refused: "new members and offsets", category: "groups",
		isSize: true,
	},
	"schedules": {subject: "schedules", refused: "new schedules", category: "schedules"},
	"schedule_bytes": {
		subject: "the messages of schedules", refused: "new and larger schedules", category: "schedules", isSize: true,
	},
	"feeds": {subject: "feeds", refused: "new feeds", category: "feeds"},
	"kafka_producers": {
		subject: "idempotent Kafka producers, counting each once per partition", category: "producers",
		refused: "the first batches of idempotent producers for a partition", stopsPublishers: true,
	},
	"numbered_producers": {
		subject: "publishers that number their messages", refused: "the messages of new publishers that use sequence numbers",
		category: "producers", stopsPublishers: true,
	},
	"transactional_ids": {subject: "transactional IDs", refused: "new transactional IDs", category: "transactions"},
	"transaction_partitions": {
		subject: "the partitions and groups of open Kafka transactions", category: "transactions",
		refused: "further partitions and groups in transactions", stopsPublishers: true,
	},
	"batches": {subject: "batches", refused: "publishes that start a new batch", category: "batches"},
	"checkpoint_bytes": {
		subject: "the checkpoints of jobs", refused: "new and larger checkpoints", category: "checkpoints", isSize: true,
	},
	"unique_jobs": {
		subject: "jobs with a unique key", refused: "further jobs with a unique key", category: "unique_jobs", stopsPublishers: true,
	},
	"debounced_jobs": {
		subject: "debounced jobs that can be replaced", refused: "replacements of further jobs", category: "debounced_jobs",
	},
}

func (l fixedLimit) format(n int) string {
	if l.isSize {
		return phrase.Size(int64(n))
	}
	return strconv.Itoa(n)
}

func examineFixedLimits(w *workRound) {
	var views []fsm.LimitView
	w.node.View(func(s *fsm.State) { views = s.Limits() })
	for _, view := range views {
		examineFixedLimit(w.round, view)
	}
}

// examineFixedLimit reports a fixed limit that is nearly used up or reached.
func examineFixedLimit(r *round, view fsm.LimitView) {
	object := vhostObject(view.VHost)
	if view.VHost == "" {
		object = nodeObject("")
	}
	threshold := fixedLimitWarningPercent
	if r.had(object, view.Name, FixedLimit) {
		threshold = warningClearsBelow
	}
	if limitPercent(view) < threshold {
		return
	}
	f := &Finding{Code: FixedLimit, Severity: Warning, Object: object, Part: view.Name, Label: "limit nearly used"}
	f.MonitorsOnly = object.Kind == KindCluster // It names another virtual host.
	if view.Used >= view.Limit {
		f.Label = "limit reached"
		if fixedLimits[view.Name].stopsPublishers {
			f.Severity = Critical
		}
	}
	r.add(f, func(d *Description) { describeFixedLimit(d, view) })
}

func limitPercent(view fsm.LimitView) int { return 100 * view.Used / view.Limit }

func describeFixedLimit(d *Description, view fsm.LimitView) {
	limit, owner := fixedLimits[view.Name], "the cluster"
	if view.VHost != "" {
		owner = vhostObject(view.VHost).String()
	}
	amount := limit.format(view.Used) + " of " + limit.format(view.Limit)
	d.summarize("%s has reached its fixed limit for %s (%s)", owner, limit.subject, amount)
	d.Impact = limit.refused + " are refused"
	if view.Used < view.Limit {
		d.summarize("%s uses %d%% of its fixed limit for %s (%s)", owner, limitPercent(view), limit.subject, amount)
		d.Impact = "at the limit, " + d.Impact
	}
	d.fact("used", view.Used)
	d.fact("limit", view.Limit)
	if view.VHost != "" {
		d.Impact += " in this virtual host"
		d.adviseFewer(view.VHost, limit.category)
		d.advise("the limit cannot be raised, but each virtual host has its own, so you can move some work to another one")
		return
	}
	d.Summary += ", and " + vhostObject(view.Largest).String() + " uses the most"
	d.Impact += ", except within a small reserve for the virtual hosts that use little"
	d.fact("largest_vhost", view.Largest)
	d.adviseFewer(view.Largest, limit.category)
	d.suggest("to keep that virtual host from taking more, an administrator can run",
		&Command{Name: "vhost quota set", Args: []string{view.Largest, command.QuotaMetadataBytes, "VALUE"}})
}
