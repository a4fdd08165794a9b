package http

import (
	"cmp"
	"slices"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
)

// section describes one list of a definitions file. Its functions are in a file that is named after
// its key, such as section_users.go.
type section struct {
	key   string
	scope sectionScope
	order sectionOrder

	// export returns the entries for the exporter's virtual host, or for the whole cluster.
	export func(e *exporter) []object
	// omitEmpty leaves the section out of an export if it has no entries. It is set for the
	// sections that RabbitMQ does not have.
	omitEmpty bool

	// name describes an entry for the user. If it returns "", the entry's index is used.
	name func(in *importer, item fields) string
	// keys lists the keys that an entry can have, including those that RabbitMQ exports and an
	// import does not need. Any other key causes a warning.
	keys []string
	// strict is set instead of keys if save refuses an entry that has an unknown key.
	strict bool

	// save imports an entry, and replaces the object if it exists. name describes the entry.
	save func(in *importer, name string, item fields) error
	// stored returns the settings of the object that an entry names, or nil if there is no such
	// object. A check compares the results from before and after save.
	stored func(s *fsm.State, vhost string, item fields) object
	// declare is set instead of save and stored if an import never changes an existing object. It
	// returns the builder of the command that declares an entry, or nil to skip the entry.
	declare func(in *importer, vhost string, item fields) (func(ref command.Ref) command.Command, error)
	// after is optional. It runs after the section's entries, even if the file has none.
	after func(in *importer) error

	// needs records which objects a dry run must copy or add to check the entry. The entry may be
	// invalid.
	needs func(c *checkNeeds, vhost string, item fields)
	// needsNothing is set instead of needs if entries neither refer to queues nor add any of the
	// objects that a dry run counts.
	needsNothing bool
}

// sectionScope says which exports and imports cover a section.
type sectionScope uint8

const (
	clusterScope sectionScope = iota + 1 // only those of the whole cluster
	vhostScope                           // also those of one virtual host
)

// sectionOrder gives the position of a section, counted from 1, in exports and in the reports of
// imports. Users see these orders, so a new section takes the next unused number for each.
type sectionOrder struct {
	export int // in an exported file
	report int // in the counts of an import's report
}

// definitionSections is the table of all sections, in the order in which they are imported.
var definitionSections = []section{
	{
		key: "users", scope: clusterScope, order: sectionOrder{export: 1, report: 1},
		export: exportUsers, name: globalNamer("user"),
		save: (*importer).importUser, stored: storedUser, needsNothing: true,
		keys: []string{"name", "password", "password_hash", "hashing_algorithm", "tags", "limits"},
	},
	{
		key: "vhosts", scope: clusterScope, order: sectionOrder{export: 2, report: 2},
		export: exportVHosts, name: globalNamer("vhost"),
		save: (*importer).importVHost, stored: storedVHost, needs: vhostNeeds, after: (*importer).deferMetadataQuotas,
		keys: []string{"name", "description", "tags", "default_queue_type", "tracing", "job_headers", "metadata", "limits"},
	},
	{
		key: "permissions", scope: clusterScope, order: sectionOrder{export: 3, report: 3},
		export: exportPermissions, name: scopedNamer("permission of user", "user"),
		save: (*importer).importPermission, stored: storedPermission, needsNothing: true,
		keys: []string{"user", "vhost", "configure", "write", "read"},
	},
	{
		key: "topic_permissions", scope: clusterScope, order: sectionOrder{export: 4, report: 4},
		export: exportTopicPermissions, name: scopedNamer("topic permission of user", "user"),
		save: (*importer).importTopicPermission, stored: storedTopicPermission, needsNothing: true,
		keys: []string{"user", "vhost", "exchange", "write", "read"},
	},
	{
		// These include the operator policies.
		key: "parameters", scope: vhostScope, order: sectionOrder{export: 5, report: 12},
		export: exportParameters, name: scopedNamer("parameter", "name"),
		save: (*importer).importParameter, stored: storedParameter, needs: parameterNeeds,
		keys: []string{"vhost", "component", "name", "value"},
	},
	{
		key: "global_parameters", scope: clusterScope, order: sectionOrder{export: 6, report: 13},
		export: exportGlobalParameters, name: globalNamer("global parameter"),
		save: (*importer).importGlobalParameter, stored: storedGlobalParameter, needsNothing: true,
		keys: []string{"name", "value"},
	},
	{
		key: "policies", scope: vhostScope, order: sectionOrder{export: 7, report: 14},
		export: exportPolicies, name: scopedNamer("policy", "name"),
		save: (*importer).importPolicy, stored: storedPolicy, needsNothing: true,
		keys: []string{"vhost", "name", "pattern", "apply-to", "definition", "priority"},
	},
	{
		key: defaultsSection, scope: vhostScope, order: sectionOrder{export: 8, report: 5},
		export: exportDefaults, omitEmpty: true, name: (*importer).defaultsName,
		save: (*importer).importDefaults, stored: storedDefaults, needsNothing: true,
		keys: []string{"vhost", "value"},
	},
	{
		key: jobRecordsSection, scope: vhostScope, order: sectionOrder{export: 11, report: 8},
		export: exportJobKeeping, omitEmpty: true, name: (*importer).jobKeepingName,
		save: (*importer).importJobKeeping, stored: storedJobKeeping, needsNothing: true,
		keys: jobKeepingKeys,
	},
	{
		key: quotasSection, scope: vhostScope, order: sectionOrder{export: 9, report: 6},
		export: exportQuotas, omitEmpty: true, name: (*importer).quotasName,
		save: (*importer).importQuotas, stored: storedQuotas, needsNothing: true,
		keys: []string{"vhost", "value"},
	},
	{
		// These come after the virtual hosts, which may be older than the defaults in the file.
		key: defaultQuotasSection, scope: clusterScope, order: sectionOrder{export: 10, report: 7},
		export: exportDefaultQuotas, omitEmpty: true, name: globalNamer("default quota"),
		save: (*importer).importDefaultQuota, stored: storedDefaultQuota, needsNothing: true,
		keys: []string{"name", "value"},
	},
	{
		key: "queues", scope: vhostScope, order: sectionOrder{export: 12, report: 15},
		export: exportQueues, name: scopedNamer("queue", "name"),
		declare: (*importer).parseQueue, needs: queueNeeds,
		keys: []string{"vhost", "name", "type", "durable", "auto_delete", "arguments", "attributes", "tags"},
	},
	{
		// Topics follow the queues, so that a stream that the file declares keeps its arguments.
		key: topicsSection, scope: vhostScope, order: sectionOrder{export: 15, report: 11},
		export: exportTopics, omitEmpty: true, name: scopedNamer("topic", "name"),
		save: (*importer).importTopic, stored: storedTopic, needs: topicNeeds,
		strict: true,
	},
	{
		key: "exchanges", scope: vhostScope, order: sectionOrder{export: 13, report: 16},
		export: exportExchanges, name: scopedNamer("exchange", "name"),
		declare: (*importer).parseExchange, needs: exchangeNeeds,
		keys: []string{"vhost", "name", "type", "durable", "auto_delete", "internal", "arguments", "attributes", "tags"},
	},
	{
		key: "bindings", scope: vhostScope, order: sectionOrder{export: 14, report: 17},
		export: exportBindings, name: (*importer).bindingName,
		declare: (*importer).parseBinding, needs: bindingNeeds, after: (*importer).saveDeferredPolicies,
		keys: []string{"vhost", "source", "destination", "destination_type", "routing_key", "arguments", "properties_key"},
	},
	{
		// These follow the bindings, so that what a lower limit dead-letters has somewhere to go.
		key: overridesSection, scope: vhostScope, order: sectionOrder{export: 18, report: 18},
		export: exportOverrides, omitEmpty: true, name: scopedNamer("overrides of queue", "name"),
		save: (*importer).importOverrides, stored: storedOverrides, needs: overridesNeeds,
		after: (*importer).restoreLiftedLimits,
		keys:  []string{"vhost", "name", "value"},
	},
	{
		key: feedsSection, scope: vhostScope, order: sectionOrder{export: 16, report: 10},
		export: exportFeeds, omitEmpty: true, name: scopedNamer("feed", "name"),
		save: (*importer).importFeed, stored: storedFeed, needs: feedNeeds,
		strict: true,
	},
	{
		// Schedules come last, so that their first runs find their queues.
		key: schedulesSection, scope: vhostScope, order: sectionOrder{export: 17, report: 9},
		export: exportSchedules, omitEmpty: true, name: scopedNamer("schedule", "name"),
		save: (*importer).importSchedule, stored: storedSchedule, needs: scheduleNeeds,
		strict: true,
	},
}

// sectionsBy returns the sections, sorted by one of their positions.
func sectionsBy(position func(o sectionOrder) int) []section {
	return slices.SortedFunc(slices.Values(definitionSections), func(a, b section) int {
		return cmp.Compare(position(a.order), position(b.order))
	})
}

func exportOrder(o sectionOrder) int { return o.export }
func reportOrder(o sectionOrder) int { return o.report }
