package http

import (
	"strings"
	"testing"
)

func startWithLosses(t *testing.T) *Server {
	s := startWithFindings(t)
	publish := func(exchange, key, id string, status int) step {
		body := publishBody(key, `{"message_id":"`+id+`"}`, "job", "string")
		return step{"POST", "exchanges/%2F/" + exchange + "/publish", body, status, ""}
	}
	s.runSteps(t, []step{
		{"PUT", "queues/%2F/emails", `{}`, 201, ""},
		publish("amq.default", "emials", "typo-1", 200),
		publish("amq.topik", "order.paid", "typo-2", 400),
		publish("amq.topic", `order\u001b.sent`, "event-1", 200),
	})
	return s
}

func TestLostPublishesAreReported(t *testing.T) {
	startWithLosses(t).runSteps(t, []step{
		{"GET", "findings?code=unroutable&columns=severity,kind,part,docs", "", 200, `[` +
			`{"severity":"warning","kind":"vhost","part":"no_exchange","docs":"docs/reference/findings.md#unroutable"},` +
			`{"severity":"warning","kind":"vhost","part":"no_queue","docs":"docs/reference/findings.md#unroutable"},` +
			`{"severity":"info","kind":"exchange","part":"","docs":"docs/reference/findings.md#unroutable"}]`},
		{"GET", "findings?code=unroutable", "", 200, `"routing_key":"emials","nearest":"emails"`},
		{"GET", "findings?kind=exchange&columns=summary", "", 200, `last routing key: order\\u001b.sent`},
		{"GET", "jobs?id=typo-1", "", 200, `"matches":true,"text":"1 message reached no queue`},
		{"GET", "jobs?id=typo-2", "", 200, `(did you mean amq.topic?).","docs":"docs/reference/findings.md#unroutable"}]`},
		{"GET", "jobs?id=other", "", 200, `"matches":false,"text":"Exchange amq.topic had no queue`},
	})
}

func TestLostPublishesRevealNothingToOtherUsers(t *testing.T) {
	s := startWithLosses(t)
	for _, path := range []string{"findings", "jobs?id=typo-1", "jobs?id=typo-2", "jobs?id=event-1"} {
		body := s.callAs("ann", "secret", "GET", path, "").Body.String()
		if !strings.Contains(body, "reached no queue") {
			t.Errorf("%s does not mention the losses to ann: %s", path, body)
		}
		for _, secret := range []string{"emials", "emails", "topik", "order", `"matches":true`} {
			if strings.Contains(body, secret) {
				t.Errorf("%s reveals %q to ann: %s", path, secret, body)
			}
		}
	}
	if body := s.callAs("guest", "guest", "GET", "jobs/other?id=typo-1", "").Body.String(); strings.Contains(body, "losses") {
		t.Errorf("a search of another virtual host has losses: %s", body)
	}
}

func TestFindingsAreFoldedAndHaveCauses(t *testing.T) {
	startWithFindings(t).runSteps(t, []step{
		{"PUT", "queues/%2F/third", `{}`, 201, ""},
		{"POST", "queues/%2F/third/actions", `{"action":"pause"}`, 204, ""},
		{"PUT", "queues/%2F/full", `{"arguments":{"x-max-length":0,"x-overflow":"reject-publish"}}`, 201, ""},
		{"POST", "queues/%2F/full/actions", `{"action":"pause"}`, 204, ""},
		{"POST", "exchanges/%2F/amq.default/publish", publishBody("full", "{}", "job", "string"), 400, "rejected"},
		{"GET", "findings?folded=true&columns=code,cause.code,fold", "", 200, `[{"code":"refusing","cause":{"code":"paused"}},` +
			`{"code":"paused","fold":{"key":"paused/warning/queue","summary":"3 queues are paused","count":3,"index":0,` +
			`"names":["-on hold","third","hidden"]}},{"code":"dead_letters"}]`},
		{"GET", "findings?name=full&columns=code,is_cause", "", 200, `[{"code":"refusing"},{"code":"paused","is_cause":true}]`},
		{"GET", "findings?folded=true&page=1", "", 200, `{"code":"paused","severity":"warning","count":4}`},
	})
}

// Everybody may see an empty routing key, which must not reveal the name with the most losses.
func TestCommonestMissingNameNeedsItsOwnPermission(t *testing.T) {
	s := startWithLosses(t)
	s.runSteps(t, []step{
		{"POST", "exchanges/%2F/amq.default/publish", publishBody("emials", "{}", "job", "string"), 200, ""},
		{"POST", "exchanges/%2F/amq.default/publish", publishBody("", "{}", "job", "string"), 200, ""},
		{"GET", "findings?code=unroutable", "", 200, "at least 2 were for queue emials"},
	})
	if body := s.callAs("ann", "secret", "GET", "findings", "").Body.String(); strings.Contains(body, "emials") {
		t.Errorf("the findings reveal the name to ann: %s", body)
	}
}
