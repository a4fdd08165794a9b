package cli

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
)

func TestDoctorChecksScheduling(t *testing.T) {
	const (
		fair, ordered  = `"scheduling":{"key-from":"routing-key"}`, `"scheduling":{"key-from":"routing-key","key-ordered":true}`
		rate           = `"scheduling":{"key-from":"routing-key","key-rate":"1/1s"}`
		limited        = `,"messages_ready":900,"messages_limited":900,"messages_ready_details":{"rate":10}`
		acks, prefetch = `"ack_required":true`, `"ack_required":true,"prefetch_count":1`
		autoAck        = `"ack_required":false`
	)
	for _, c := range []struct{ name, queue, consumer, channel, schedule, want string }{
		{name: "limited", queue: rate + limited + `,"backlog":"limited","oldest_message_age":60`, consumer: prefetch},
		{name: "limited without a label", queue: rate + limited + `,"oldest_message_age":60`, consumer: prefetch},
		{name: "order behind a stuck worker", queue: ordered + limited + `,"backlog":"stuck"`, consumer: prefetch, want: "stuck"},
		{name: "prefetch", queue: fair, consumer: prefetch},
		{name: "no prefetch", queue: fair, consumer: acks, channel: `{"name":"ch"}`, want: "unlimited_prefetch"},
		{name: "shared prefetch", queue: fair, consumer: acks, channel: `{"name":"ch","global_prefetch_count":4}`},
		{name: "hidden channel", queue: fair, consumer: acks},
		{name: "no prefetch with order", queue: ordered, consumer: acks, channel: `{"name":"ch"}`},
		{name: "auto-ack", queue: fair, consumer: autoAck, want: "auto_ack"},
		{name: "auto-ack with order", queue: ordered, consumer: autoAck, want: "auto_ack"},
		{name: "auto-ack with a rate", queue: rate, consumer: autoAck},
		{name: "unused setting", queue: `"unused_settings":["key-rate"]`, want: "unused_settings"},
		{name: "unused operator limit", queue: `"unused_settings":["key-rate"],"operator_policy":"cap"`},
		{name: "failing schedule", schedule: `{"last_run":{"outcome":"unroutable"}}`, want: "schedule_failing"},
		{name: "paused schedule", schedule: `{"paused":true,"last_run":{"outcome":"unroutable"}}`},
		{name: "skipped run", schedule: `{"last_run":{"outcome":"skipped"}}`},
		{name: "overdue schedule", schedule: `{"overdue":true}`, want: "schedule_overdue"},
	} {
		t.Run(c.name, func(t *testing.T) {
			node := serveHTTP(t, func(w http.ResponseWriter, r *http.Request) {
				switch r.URL.EscapedPath() {
				case "/api/queues":
					fmt.Fprintf(w, `[{%s}]`, strings.TrimSuffix(`"vhost":"/","name":"q","consumers":1,`+c.queue, ","))
				case "/api/consumers":
					consumer := `{"queue":{"name":"q","vhost":"/"},"channel_details":{"name":"ch"},` + c.consumer + `}`
					fmt.Fprintf(w, `[%s,%s]`, consumer, consumer)
				case "/api/channels":
					fmt.Fprintf(w, `[%s]`, c.channel)
				case "/api/schedules":
					fmt.Fprintf(w, `[%s]`, c.schedule)
				case "/api/vhosts":
					fmt.Fprint(w, "[]")
				default:
					fmt.Fprint(w, `{"asked":"n1","leader":"n1","feature_level":4,"quorum":{"voters":1},"warnings":[],"nodes":[{"id":"n1"}]}`)
				}
			})
			_, printed := runWithoutEnv(t, "doctor", "--json", "--url", node)
			var findings []finding
			if err := json.Unmarshal([]byte(printed), &findings); err != nil {
				t.Fatalf("doctor printed %s: %v", printed, err)
			}
			var codes []string
			for _, f := range findings {
				codes = append(codes, f.Code)
			}
			if got := strings.Join(codes, " "); got != c.want {
				t.Errorf("doctor found %q, want %q", got, c.want)
			}
		})
	}
}

func TestConsumerListShowsRenewals(t *testing.T) {
	for consumers, want := range map[string]bool{
		`[{"consumer_tag":"a","renewed_at":null,"progress":null}]`:                false,
		`[{"consumer_tag":"a"},{"renewed_at":1700000000000,"progress":"3\n/10"}]`: true,
	} {
		node := serveHTTP(t, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, consumers) })
		_, printed := runWithoutEnv(t, "consumer", "list", "--url", node)
		for _, text := range []string{"RENEWED", "PROGRESS", " ago", `3\n/10`} {
			if strings.Contains(printed, text) != want {
				t.Errorf("for %s, the output contains %q = %v, want %v:\n%s", consumers, text, !want, want, printed)
			}
		}
	}
}
