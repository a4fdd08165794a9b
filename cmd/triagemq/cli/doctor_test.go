package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/client"
)

// TestDoctorFindsQueues examines a real broker.
func TestDoctorFindsQueues(t *testing.T) {
	b, c := brokerWith(t, "held", "jobs")
	examine := func() (codes []string, code int) {
		t.Helper()
		var out, errs strings.Builder
		code = Main(Command{Name: "triagemq", Commands: []Command{Doctor(), Queue()}}, Invocation{
			Context: t.Context(), Args: []string{"doctor", "--json", "--url", b.HTTP}, Stdout: &out, Stderr: &errs, Getenv: func(string) string { return "" },
		})
		var found []finding
		if err := json.Unmarshal([]byte(out.String()), &found); err != nil {
			t.Fatalf("%v: %s%s", err, out.String(), errs.String())
		}
		for _, f := range found {
			if f.What == "" || f.Means == "" || f.Do == "" {
				t.Errorf("%+v", f)
			}
			codes = append(codes, f.Code+" "+f.Queue)
		}
		return codes, code
	}
	if codes, code := examine(); code != OK || len(codes) > 0 {
		t.Errorf("in good health: %d %v", code, codes)
	}
	h := &ClientFlags{urls: b.HTTP}
	door, err := h.Open()
	if err != nil {
		t.Fatal(err)
	}
	if err := door.Post(t.Context(), "/api/queues/%2F/held/actions", map[string]string{"action": "pause"}, nil); err != nil {
		t.Fatal(err)
	}
	publishNumbers(t, c, "jobs", 1)
	ctx, end := context.WithCancel(t.Context())
	defer end()
	err = c.Consume(ctx, "jobs", func(context.Context, *client.Delivery) error {
		end()
		return client.Reject(errors.New("spoiled"))
	})
	if err != nil {
		t.Fatal(err)
	}
	if codes, code := examine(); code != Unhealthy || !slices.Equal(codes, []string{"dead_letters jobs", "paused held"}) {
		t.Errorf("%d %v", code, codes)
	}
}

// TestCommandsToCopy: what is printed means the same to a shell, whatever queues are called and jobs failed with.
func TestCommandsToCopy(t *testing.T) {
	for _, c := range []struct {
		g    deadGroup
		want string
	}{
		{deadGroup{Queue: "triagemq.dead", DiedIn: "emails"}, "triagemq dead replay --died-in emails"},
		{deadGroup{Queue: "parked", DiedIn: "طلبات", Failure: "it's gone\nfor good"}, `triagemq dead replay parked --died-in طلبات --failure 'it'\''s gone' --vhost 'a b'`},
		{deadGroup{Queue: "$(reboot)", DiedIn: "-x"}, `triagemq dead replay '$(reboot)' --died-in '-x'`},
	} {
		vhost := "/"
		if c.g.Queue == "parked" {
			vhost = "a b"
		}
		if got := c.g.replay(vhost); got != c.want {
			t.Errorf("%s\nwant %s", got, c.want)
		}
	}
}

// TestDoctorFindsNodes examines what a cluster would answer.
func TestDoctorFindsNodes(t *testing.T) {
	answers := map[string]string{
		"/readyz": "{}", "/api/vhosts": `[{"name":"/"}]`, "/api/dead-letters/%2F": `{"groups":[]}`,
		"/api/queues": `{"page_count":1,"items":[
			{"vhost":"/","name":"new","backlog":"no_consumer","messages_ready":1,"oldest_message_age":5},
			{"vhost":"/","name":"grows","backlog":"no_consumer","messages_ready":1,"oldest_message_age":5,"messages_ready_details":{"rate":2}},
			{"vhost":"v","name":"left behind","backlog":"no_consumer","messages_ready":1,"oldest_message_age":500},
			{"vhost":"/","name":"tried","backlog":"retrying","backlog_reason":"37 messages failed and wait for their next attempt"},
			{"vhost":"/","name":"once","backlog":"retrying","backlog_reason":"1 message failed and waits for its next attempt"},
			{"vhost":"/","name":"triagemq.dead","backlog":"no_consumer","messages_ready":1,"oldest_message_age":500}]}`,
		"/api/queues/%2F/tried/messages": `{"messages":[{"age":300}]}`, "/api/queues/%2F/once/messages": `{"messages":[]}`,
		"/api/cluster": `{"asked":"n1","leader":"n1","quorum":{"voters":2},"warnings":[{"code":"unreachable","node":"n2","text":"n2 does not answer n1","means":"others serve them","do":"look"},
				{"code":"newer","text":"an earlier version says no more"}],
			"nodes":[{"id":"n1","version":"2"},{"id":"n2","version":"1","state":"unreachable"}]}`,
	}
	url := doorFunc(t, func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/api/health") {
			w.WriteHeader(http.StatusServiceUnavailable)
			fmt.Fprint(w, `{"status":"failed","reason":"Certificates expiring","expired":[{"node":"n1","protocol":"amqps","certfile":"a.pem","certfile_expires_on":["2026-01-01"]}]}`)
			return
		}
		fmt.Fprint(w, answers[r.URL.EscapedPath()])
	})
	var out strings.Builder
	code := Main(Command{Name: "triagemq", Commands: []Command{Doctor()}}, Invocation{Context: t.Context(), Args: []string{"doctor", "--url", url}, Stdout: &out, Stderr: &out, Getenv: func(string) string { return "" }})
	for _, want := range []string{
		"WRONG     n2 does not answer n1\nMESSAGES  others serve them\nDO        look\n\nWRONG     an earlier version says no more\n\n", "1 on n2; 2 on n1", "ends within 30 days", "replace a.pem",
		"nobody consumes queue grows", "2.0", "triagemq queue delete 'left behind' --vhost v",
		"queue tried: 37 messages failed and wait for their next attempt, one of them came 5m0s ago",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("not told: %s", want)
		}
	}
	if code != Unhealthy || strings.Contains(out.String(), "queue new") || strings.Contains(out.String(), "queue once") || strings.Contains(out.String(), "triagemq.dead") {
		t.Errorf("%d %s", code, out.String())
	}
}

// TestDoctorWithoutLogin is the first call on a new cluster that has no guest.
func TestDoctorWithoutLogin(t *testing.T) {
	url := doorFunc(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/api/cluster" {
			w.WriteHeader(http.StatusUnauthorized)
		}
		fmt.Fprint(w, oneNode)
	})
	var out strings.Builder
	code := Main(Command{Name: "triagemq", Commands: []Command{Doctor()}}, Invocation{
		Context: t.Context(), Args: []string{"doctor", "--url", url}, Stdout: &out, Stderr: &out, Getenv: func(string) string { return "" },
	})
	if code != Failed || strings.Count(out.String(), "name the login") != 1 {
		t.Errorf("%d: %s", code, out.String())
	}
}
