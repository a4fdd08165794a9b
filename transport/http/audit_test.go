package http

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
)

// TestAudit checks that changes are recorded, including refused ones, that entries contain no
// secrets, and that reads are not recorded.
func TestAudit(t *testing.T) {
	s, _ := startNode(t)
	s.runSteps(t, []step{
		{"PUT", "users/ann", `{"password":"secret","tags":"management"}`, 201, ""},
		{"PUT", "queues/%2F/q", `{"durable":true}`, 201, ""},
		{"GET", "queues/%2F/q", ``, 200, ``},
		{"POST", "exchanges/%2F/amq.default/publish", publishBody("q", "{}", "hello", "string"), 200, `{"routed":true}`},
		{"POST", "queues/%2F/q/messages/delete?dry_run=true", ``, 200, `"moved":1`},
		{"POST", "queues/%2F/q/messages/delete?body=hello&priority=0", ``, 200, `"moved":1`},
		{"DELETE", "queues/%2F/none", ``, 404, ``},
		{"GET", "audit?order=newest", ``, 400, `unknown parameter`},
		{"GET", "audit?limit=2", ``, 200, `"what":"delete messages in queue q (body=…, priority=0)"`},
	})
	if w := s.callAs("ann", "secret", "GET", "audit", ""); w.Code != 401 {
		t.Errorf("GET audit as a management user = %d %s, want 401", w.Code, w.Body)
	}
	var lines []string
	after := ""
	for range 4 {
		var page struct {
			Items []struct {
				User, Address, Node, Action, Path, Query, VHost string
				Refused                                         int
			}
			Next *string
		}
		w := s.call("GET", "audit?limit=1&user=guest"+after, "")
		if err := json.Unmarshal(w.Body.Bytes(), &page); err != nil || len(page.Items) != 1 || strings.Contains(w.Body.String(), "secret") || strings.Contains(w.Body.String(), "hello") {
			t.Fatalf("GET audit = %s (decode error %v), want one entry without secrets or message text", w.Body, err)
		}
		l := page.Items[0]
		lines = append(lines, fmt.Sprint(l.User, " ", l.Address, " ", l.Node, " ", l.Action, " ", l.Path, "?", l.Query, " ", l.VHost, " ", l.Refused))
		if page.Next == nil {
			break
		}
		after = "&after=" + *page.Next
	}
	want := []string{
		"guest 127.0.0.1 n1 DELETE /api/queues/%2F/none? / 404",
		"guest 127.0.0.1 n1 POST /api/queues/%2F/q/messages/delete?body=%E2%80%A6&priority=0 / 0",
		"guest 127.0.0.1 n1 PUT /api/queues/%2F/q? / 0",
		"guest 127.0.0.1 n1 PUT /api/users/ann?  0",
	}
	if strings.Join(lines, "\n") != strings.Join(want, "\n") {
		t.Errorf("audit log =\n%s\nwant\n%s", strings.Join(lines, "\n"), strings.Join(want, "\n"))
	}
}

// TestAuditDescriptions checks the human-readable descriptions of audit entries.
func TestAuditDescriptions(t *testing.T) {
	s, _ := startNode(t)
	s.runSteps(t, []step{
		{"PUT", "vhosts/lab", ``, 201, ``},
		{"PUT", "queues/lab/a%2Fb", `{"durable":true}`, 201, ""},
		{"POST", "queues/lab/a%2Fb/actions", `{"action":"pause"}`, 204, ""},
		{"GET", "audit?limit=1", ``, 200, `"path":"/api/queues/lab/a%2Fb/actions","query":"action=pause","vhost":"lab","refused":null,"what":"pause queue a/b in virtual host lab"`},
		{"POST", "queues/lab/a%2Fb/actions", `{"action":"resume"}`, 204, ""},
		{"GET", "audit?limit=1", ``, 200, `"what":"resume queue a/b in virtual host lab"`},
		{"POST", "queues/lab/a%2Fb/actions", `{"action":"secret"}`, 400, ""},
		{"GET", "audit?limit=1", ``, 200, `"refused":400,"what":"act on queue a/b in virtual host lab"`},
		{"DELETE", "vhosts/lab", ``, 204, ``},
		{"GET", "audit?limit=1", ``, 200, `"what":"delete virtual host lab"`},
	})
}

func TestPaddingHidesNothingFromTheAuditLog(t *testing.T) {
	s, _ := startNode(t)
	s.fillQueue(t, "q", "job", "job")
	long := strings.Repeat("%C3%A4", 127)
	s.runSteps(t, []step{
		{"POST", "queues/%2F/q/messages/delete?limit=1&after=" + encodeCursor(struct{}{}), ``, 200, `"moved":1`},
		{"GET", "audit?limit=1", ``, 200, `"what":"delete messages in queue q (limit=1)"`},
		{"POST", "queues/%2F/q/messages/delete?failure=" + strings.Repeat(long, 4) + "&forever=true", ``, 200, ``},
		{"GET", "audit?limit=1", ``, 200, `ä…, forever=true)"`},
		{"DELETE", "queues/%2F/q?" + strings.Repeat("p", 2000) + "&if-unused=true", ``, 204, ``},
		{"GET", "audit?limit=1", ``, 200, `"query":"if-unused=true"`},
		{"PUT", "vhosts/v?password=secret", ``, 201, ``},
		{"GET", "audit?limit=1", ``, 200, `virtual host v (password=…)"`},
		{"DELETE", "queues/" + long + "/" + long + "/contents", ``, 404, ``},
		{"GET", "audit?limit=1", ``, 200, `"refused":404,"what":"purge queue ää`},
	})
}

// stageRecorder records the stage of each audit entry.
type stageRecorder struct {
	Broker
	stages []command.AuditStage
}

func (b *stageRecorder) Audit(ctx context.Context, entry command.Audit) error {
	b.stages = append(b.stages, entry.Stage)
	return b.Broker.Audit(ctx, entry)
}

func TestOnlyRequestsWithoutAnEffectCountAsRefused(t *testing.T) {
	_, n := startNode(t)
	b := &stageRecorder{Broker: n}
	s := New(Default(), b)
	const pending, changed, refused = command.AuditPending, command.AuditChanged, command.AuditRefused
	for _, c := range []struct {
		step
		want []command.AuditStage
	}{
		{step{"PUT", "queues/%2F/q", ``, 201, ""}, []command.AuditStage{pending, changed}},
		{step{"DELETE", "queues/%2F/none", ``, 404, ""}, []command.AuditStage{pending, refused}},
		{step{"DELETE", "queues/%2F/q?dry_run=true", ``, 400, ""}, []command.AuditStage{refused}},
		{step{"POST", "definitions/%2F", `{"queues":[{"name":"a"},0]}`, 400, ""}, []command.AuditStage{pending, changed}},
	} {
		b.stages = nil
		if s.runSteps(t, []step{c.step}); !slices.Equal(b.stages, c.want) {
			t.Errorf("%s %s: audit stages = %v, want %v", c.method, c.path, b.stages, c.want)
		}
	}
}

func TestAuditDescribesPartitionsOnlyForFeedsAndTopics(t *testing.T) {
	s, _ := startNode(t)
	s.runSteps(t, []step{
		{"PUT", eventsQueue, streamType, 201, ""},
		{"POST", eventsQueue + "/actions", `{"action":"skip"}`, 400, "unknown"},
		{"POST", events + "copy", `{"partitions":2}`, 400, "partitions"},
	})
	s.expectAbsent(t, "audit", "partition=0")
	s.expectAbsent(t, "audit", "partitions=2")
}
