package api

import (
	"encoding/json"
	"net/url"
	"strings"
	"time"

	"github.com/triagemq/triagemq/transport/http/schema"
)

// Path escapes the parts and joins them into a path below /api/.
func Path(parts ...string) string {
	var b strings.Builder
	b.WriteString("/api")
	for _, part := range parts {
		b.WriteString("/" + url.PathEscape(part))
	}
	return b.String()
}

// ListPath returns the path that lists the objects of a kind in a virtual host, or in all virtual
// hosts if vhost is empty.
func ListPath(kind, vhost string) string {
	if vhost == "" {
		return Path(kind)
	}
	return Path(kind, vhost)
}

// Listener is an entry in the list of listeners in GET /api/overview.
type Listener = schema.Listener

// ImportTimeout limits an import of definitions, which may have tens of thousands of queues.
const ImportTimeout = 10 * time.Minute

// Definitions is a definitions document of the management API, keyed by section.
type Definitions map[string]json.RawMessage

// DefinitionKeys lists the sections that are arrays, in the order in which the CLI reports them.
var DefinitionKeys = []string{
	"vhosts", "users", "permissions", "topic_permissions", "policies", "exchanges", "queues", "bindings", "schedules",
	"feeds", "topics",
	"vhost_quotas", "default_quotas", "job_records", "queue_overrides",
}

// Items returns the objects in a section.
func (d Definitions) Items(key string) (items []map[string]any) {
	_ = json.Unmarshal(d[key], &items) // a section that is not an array has no items
	return items
}

// Count returns the number of objects in a section.
func (d Definitions) Count(key string) int { return len(d.Items(key)) }
