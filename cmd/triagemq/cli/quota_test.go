package cli

import (
	"cmp"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/cmd/internal/exit"
)

func TestQuotaCommands(t *testing.T) {
	runSteps(t,
		step{"publish a", exit.OK, ""},
		step{"vhost quota set / max-bytes 10GiB", exit.OK, "Set max-bytes of virtual host / to 10 GiB."},
		step{"vhost limit set / max-messages 4", exit.OK, "Set max-messages of virtual host / to 4."},
		step{"vhost quota list", exit.OK, "10 GiB 0% ok / max-messages 1 4 25% ok / max-publish-rate"},
		step{"vhost quota list --vhost / --json", exit.OK, `"limit": 10737418240`},
		step{"vhost limit list", exit.OK, "MAX-BYTES MAX-MESSAGES / - - 10737418240 4"},
		step{"vhost quota clear / max-bytes", exit.OK, "Cleared max-bytes of virtual host /."},
		step{"vhost quota set / max-messages 1", exit.OK, ""},
		step{"doctor", exit.Unhealthy, "virtual host / has reached its quota max-messages (1 of 1)"},

		step{"vhost quota default set max-bytes 0", exit.OK, "Set max-bytes of new virtual hosts to 0 B."},
		step{"vhost quota default set max-publish-rate 50", exit.OK, "to 50/s."},
		step{"vhost quota default clear max-bytes", exit.OK, ""},
		step{"vhost quota default list", exit.OK, "DEFAULT max-publish-rate 50/s"},
		step{"vhost add shop", exit.OK, ""},
		step{"vhost quota list -p shop", exit.OK, "shop max-publish-rate 0/s 50/s 0% ok"},

		step{"vhost quota set / max-byte 1", exit.Usage, "expected max-bytes, max-messages or max-publish-rate"},
		step{"vhost quota clear / max-queues", exit.Usage, "unknown quota"},
		step{"vhost quota set / max-bytes 10XB", exit.Usage, "expected a size"},
		step{"vhost quota set / max-messages 1GiB", exit.Usage, "expected a whole number"},
		step{"vhost quota set nowhere max-bytes 1", exit.Refused, `virtual host "nowhere" does not exist`},
		step{"vhost quota list -p nowhere", exit.Refused, `virtual host "nowhere" does not exist`},
		step{"user limit set guest max-bytes 1", exit.Usage, "unknown limit"},
	)
}

func TestDoctorChecksQuotas(t *testing.T) {
	const (
		nodes = `[{"name":"big","running":true,"mem_limit":9000,"disk_free":9000,"disk_free_limit":1000},{"name":"down"},
			{"name":"small","running":true,"mem_limit":5000,"disk_free":3000,"disk_free_limit":1000}]`
		alarm = `{"code":"alarm","node":"n1","text":"an alarm"}`
	)
	twoOf := func(quota string) string {
		return `{"vhost":"a","quotas":{` + quota + `}},{"vhost":"b","quotas":{` + quota + `}}`
	}
	for _, c := range []struct {
		name, usage, queue, warning string
		isTenant                    bool
		want                        string // part of the output
	}{
		{name: "room on the node", usage: twoOf(`"max-bytes":{"used":100,"limit":600,"state":"ok"}`)},
		{name: "too many bytes", usage: twoOf(`"max-bytes":{"used":100,"limit":601,"state":"ok"}`),
			want: "node small has disk space for about 1.2 KiB"},
		{name: "too many messages", usage: twoOf(`"max-messages":{"limit":26,"state":"ok"}`),
			want: "add up to 52, but node small has memory for about 50"},
		{name: "sum overflows", usage: twoOf(`"max-bytes":{"limit":9223372036854775807,"state":"ok"}`), want: "node small"},
		{name: "tenant", usage: twoOf(`"max-messages":{"limit":26,"state":"ok"}`), isTenant: true},
		{name: "warning", usage: twoOf(`"max-messages":{"used":8,"limit":10,"percent":80,"state":"warning"}`),
			want: "virtual host b uses 80% of its quota max-messages (8 of 10)"},
		{name: "throttled", usage: twoOf(`"max-publish-rate":{"used":10,"limit":10,"state":"reached"}`), want: "slowed down"},
		{name: "postponed in a queue", queue: `,"messages_postponed":2`, want: "queue q has 2 postponed messages"},
		{name: "postponed by an alarm", queue: `,"messages_postponed":2`, warning: alarm, want: "clear the memory or disk alarm"},
		{name: "postponed in an exchange", usage: `{"vhost":"a","messages_postponed":1}`,
			want: "triagemq message list amq.delayed:later --state postponed --vhost a"},
		{name: "reindexing", queue: `,"reindexing":true`},
		{name: "paused reindexing", queue: `,"reindexing":true`, warning: alarm, want: "paused the reindexing of queue q"},
	} {
		t.Run(c.name, func(t *testing.T) {
			responses := map[string]string{
				"/api/vhost-usage": "[" + c.usage + "]",
				"/api/nodes":       nodes,
				"/api/queues":      `[{"vhost":"/","name":"q"` + c.queue + `}]`,
				"/api/exchanges/a": `[{"name":"other"},{"name":"later","messages_postponed":1}]`,
				"/api/vhosts":      "[]",
				"/api/schedules":   "[]",
			}
			cluster := `{"asked":"n1","leader":"n1","feature_level":5,"quorum":{"voters":1},"nodes":[{"id":"n1"}],` +
				`"warnings":[` + c.warning + `]}`
			node := serveHTTP(t, func(w http.ResponseWriter, r *http.Request) {
				if c.isTenant && r.URL.Path == "/api/nodes" {
					w.WriteHeader(http.StatusUnauthorized)
				}
				fmt.Fprint(w, cmp.Or(responses[r.URL.Path], cluster))
			})
			_, printed := runWithoutEnv(t, "doctor", "--url", node)
			want := cmp.Or(c.want, "No problems found")
			if !strings.Contains(strings.Join(strings.Fields(printed), " "), want) {
				t.Errorf("doctor printed:\n%s\nwant %q", printed, want)
			}
		})
	}
}

func TestQueueListExplainsPostponedMessages(t *testing.T) {
	for diagnosis, want := range map[string]string{
		"":            "2 messages postponed by an alarm or a quota",
		"no consumer": "2 messages postponed by an alarm or a quota; no consumer",
	} {
		q := queueInfo{Postponed: 2, Why: diagnosis}
		if got := q.why(); got != want {
			t.Errorf("why() = %q, want %q", got, want)
		}
	}
}
