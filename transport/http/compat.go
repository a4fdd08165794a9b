package http

import "github.com/triagemq/triagemq/transport/http/schema"

// This file has the routes of RabbitMQ whose responses are constant in TriageMQ. They exist so that
// RabbitMQ's clients and tools keep working.

func listExtensions(r *request) (response, error) { return ok([]object{}) }

func getVersion(r *request) (response, error) {
	return ok(rabbitVersion)
}

// listFeatureFlags lists the RabbitMQ feature flags that clients check for. TriageMQ's own feature
// level is in /api/cluster.
func listFeatureFlags(r *request) (response, error) {
	var items []object
	for _, f := range [...]struct{ name, description string }{
		{"classic_queue_type_delivery_support", "Bug fix for classic queue deliveries using mixed versions"},
		{"direct_exchange_routing_v2", "v2 direct exchange routing implementation"},
		{"implicit_default_bindings", "Default bindings are now implicit, instead of being stored in the database"},
		{"maintenance_mode_status", "Maintenance mode status"},
		{"quorum_queue", "Support queues of type `quorum`"},
		{"stream_queue", "Support queues of type `stream`"},
		{"user_limits", "Configure connection and channel limits for a user"},
		{"virtual_host_metadata", "Virtual host metadata (description, tags, etc)"},
	} {
		items = append(items, objectOf(schema.FeatureFlag{
			Name: f.name, Desc: f.description, State: "enabled", Stability: "required", RequireLevel: "hard",
			ProvidedBy: "triagemq",
		}))
	}
	return r.respondList(items)
}

// enableFeatureFlag does nothing, because all feature flags are always enabled.
func enableFeatureFlag(r *request) (response, error) { return noContent() }

// listDeprecatedFeatures lists the features that RabbitMQ has deprecated and TriageMQ continues to
// support.
func listDeprecatedFeatures(r *request) (response, error) {
	return r.respondList([]object{objectOf(schema.DeprecatedFeature{
		Name: "transient_nonexcl_queues", Desc: "Queues that are neither durable nor exclusive",
		DeprecationPhase: "permitted_by_default", State: "permitted", ProvidedBy: "triagemq",
	})})
}

// emptyList serves the lists of plugins that TriageMQ does not have. Metrics collectors request
// federation links and shovels by default, and treat a 404 as a failure.
func emptyList(r *request) (response, error) { return r.respondList(nil) }

// rebalanceQueues does nothing, because every node has every queue and one node leads them all.
func rebalanceQueues(r *request) (response, error) { return noContent() }
