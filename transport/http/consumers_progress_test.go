package http

import (
	"strings"
	"testing"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm/command"
)

// TestProgressNeedsReadPermission has a worker renew without any write permission, and checks who
// sees its progress.
func TestProgressNeedsReadPermission(t *testing.T) {
	s, n := startNode(t)
	s.runSteps(t, []step{
		{"PUT", "queues/%2F/q", `{"durable":true}`, 201, ""},
		{"POST", "exchanges/%2F/amq.default/publish", publishBody("q", "{}", "job", "string"), 200, `{"routed":true}`},
		{"PUT", "users/reader", `{"password":"secret","tags":"monitoring"}`, 201, ""},
		{"PUT", "permissions/%2F/reader", `{"configure":"^$","write":"^$","read":"^q$"}`, 201, ""},
		{"PUT", "users/watcher", `{"password":"secret","tags":"monitoring"}`, 201, ""},
		{"PUT", "permissions/%2F/watcher", `{"configure":"^$","write":"^$","read":"^$"}`, 201, ""},
	})
	c := openTestSession(t, n, broker.SessionSpec{VHost: "/", User: "reader", Details: workerDetails().Append(nil)})
	c.mustDo(func(ref command.Ref) command.Command {
		return &command.Consume{Ref: ref, Queue: "q", Tag: "tag", GrantMessages: 1, GrantBytes: 1 << 20}
	})
	c.mustDo(func(ref command.Ref) command.Command {
		return &command.Renew{Ref: ref, Tag: "tag", Confirm: 1, Progress: "invoice 7"}
	})
	for _, path := range []string{"consumers", "queues/%2F/q", "channels/127.0.0.1:50000%20-%3E%20127.0.0.1:5672%20(1)"} {
		for user, want := range map[string]string{"reader": `"progress":"invoice 7"`, "watcher": `"progress":null`} {
			body := s.callAs(user, "secret", "GET", path, "").Body.String()
			if !strings.Contains(body, want) || strings.Contains(body, `"renewed_at":null`) {
				t.Errorf("GET %s as %s = %s, want %s and the time of the renewal", path, user, body, want)
			}
		}
	}
}
