package scene

import (
	"context"

	"github.com/triagemq/triagemq/testing/harness"
)

type object = map[string]any

// Staff creates the shop's users, virtual hosts, access keys, policies and schedules.
func Staff(ctx context.Context, n *harness.Node) error {
	user := func(name, tags string) object {
		return object{"name": name, "password": "only for pictures", "tags": tags}
	}
	permission := func(user, vhost, configure, write, read string) object {
		return object{"user": user, "vhost": vhost, "configure": configure, "write": write, "read": read}
	}
	err := n.Post(ctx, "/api/definitions", object{
		"vhosts": []object{{"name": "staging", "description": "the shop before it opens"}},
		"users":  []object{user("anna", "administrator"), user("oncall", "monitoring"), user("mailer", ""), user("shop", ""), user("grafana", "monitoring")},
		"permissions": []object{
			permission("anna", "/", ".*", ".*", ".*"), permission("anna", "staging", ".*", ".*", ".*"), permission("oncall", "/", "", "", ".*"), permission("mailer", "/", "^$", "^$", "^emails$"), permission("shop", "/", "^shop", "^shop", "^$"),
			permission("guest", "staging", ".*", ".*", ".*"),
		},
		"schedules": []object{
			{"name": "nightly-reindex", "vhost": "/", "cron": "30 2 * * *", "zone": "Europe/Berlin", "routing_key": "search.index", "payload": `{"all":true}`},
			{"name": "sweep-sessions", "vhost": "/", "cron": "@every 10s", "routing_key": "sessions.expire"},
		},
		"policies": []object{
			{"name": "expire-sessions", "vhost": "/", "pattern": `^sessions\.`, "apply-to": "queues", "priority": 0, "definition": object{"message-ttl": 3600000}},
			{"name": "bounded", "vhost": "/", "pattern": "^(images|thumbnails)", "apply-to": "queues", "priority": 5, "definition": object{"max-length": 100000, "overflow": "reject-publish"}},
		},
	})
	if err != nil {
		return err
	}
	return n.Post(ctx, "/api/access-keys/%2F/mailer", object{"description": "mail workers"})
}
