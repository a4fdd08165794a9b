package http

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/feature"
)

func TestQuotasAreLimitsOfAVHost(t *testing.T) {
	s, _ := startNode(t)
	s.runSteps(t, []step{
		{"PUT", "vhost-limits/%2F/max-bytes", `{"value":10737418240}`, 204, ""},
		{"GET", "audit", "", 200, "set limit max-bytes for virtual host /"},
		{"PUT", "vhost-limits/%2F/max-messages", `{"value":"5"}`, 204, ""},
		{"PUT", "vhost-limits/%2F/max-publish-rate", `{"value":0}`, 204, ""},
		{"PUT", "vhost-limits/%2F/max-queues", `{"value":9}`, 204, ""},
		{"PUT", "vhosts/%2F", `{"description":"updated"}`, 204, ""},
		{"GET", "vhost-limits", "", 200,
			`[{"vhost":"/","value":{"max-queues":9,"max-bytes":10737418240,"max-messages":5,"max-publish-rate":0}}]`},
		{"GET", "vhost-limits/%2F/max-messages", "", 200, `{"vhost":"/","name":"max-messages","value":5}`},
		{"GET", "vhost-limits/%2F/max-queues", "", 200, `"value":9`},
		{"GET", "vhost-limits/%2F/max-connections", "", 404, ""},

		// A tool that knows only RabbitMQ's limits does not remove the quotas.
		{"PUT", "parameters/vhost-limits/%2F/limits", `{"value":{"max-connections":3}}`, 204, ""},
		{"PUT", "parameters/vhost-limits/%2F/limits", `{"value":{"max-messages":6}}`, 204, ""},
		{"DELETE", "vhost-limits/%2F/max-bytes", "", 204, ""},
		{"PUT", "vhost-limits/%2F/max-publish-rate", `{"value":-1}`, 204, ""},
		{"GET", "vhost-limits/%2F", "", 200, `[{"vhost":"/","value":{"max-messages":6}}]`},
	})
}

func TestMistakesChangeNoQuota(t *testing.T) {
	s, _ := startNode(t)
	const path, notNumber = "vhost-limits/%2F/max-bytes", "max-bytes must be a whole number of bytes"
	const suggestion = `did you mean \"max-bytes\"?`
	s.runSteps(t, []step{
		{"PUT", path, `{"value":7}`, 204, ""},
		{"PUT", path, `{}`, 400, "key_missing"},
		{"PUT", path, `{"value":null}`, 400, notNumber},
		{"PUT", path, `{"value":"10GiB"}`, 400, notNumber},
		{"PUT", path, `{"value":1.5}`, 400, notNumber},
		{"PUT", path, `{"value":-2}`, 400, notNumber},
		{"PUT", path, `{"value":9223372036854775808}`, 400, notNumber},
		{"PUT", "vhost-limits/nowhere/max-bytes", `{"value":1}`, 404, ""},
		{"PUT", "vhost-limits/%2F/max_bytes", `{"value":1}`, 400, suggestion},
		{"PUT", "vhost-limits/%2F/storage", `{"value":1}`, 400, "expected one of max-connections, max-queues, max-bytes"},
		{"GET", "vhost-limits/%2F/max-byte", "", 400, suggestion},
		{"DELETE", "vhost-limits/%2F/max-byte", "", 400, suggestion},
		{"DELETE", "vhost-limits/%2F/storage", "", 204, ""},
		{"PUT", "parameters/vhost-limits/%2F/limits", `{"value":{"max-byte":1}}`, 400, suggestion},
		{"PUT", "default-quotas/max-byte", `{"value":1}`, 400, suggestion},
		{"DELETE", "default-quotas/max-queues", "", 400, "unknown quota"},
		{"POST", "definitions", `{"vhost_quotas":[{"vhost":"/"}]}`, 400, `belong in the field \"value\"`},
		{"POST", "definitions", `{"vhost_quotas":[{"vhost":"/","value":{"max-byte":1}}]}`, 400, suggestion},
		{"POST", "definitions", `{"vhost_quotas":[{"vhost":"/","value":{"max-messages":"x"}}]}`, 400, "quotas in vhost '/'"},
		{"POST", "definitions", `{"vhost_quotas":[{"vhost":"","value":{"max-bytes":1}}]}`, 400, "not found"},
		{"POST", "definitions", `{"vhost_quotas":[{"vhost":"nowhere","value":{}}]}`, 400, "vhost 'nowhere' not found"},
		{"POST", "definitions?report=true",
			`{"parameters":[{"vhost":"/","component":"vhost-limits","name":"limits","value":{"max-byte":1}}]}`, 200, suggestion},
		{"GET", "vhost-limits", "", 200, `[{"vhost":"/","value":{"max-bytes":7}}]`},
		{"GET", "default-quotas", "", 200, "[]"},
	})
}

func TestUsageWarnsFrom80Percent(t *testing.T) {
	s, _ := startNode(t)
	s.fillQueue(t, "q", "a", "b", "c", "d")
	const quota, usage = "vhost-limits/%2F/max-messages", "vhost-usage/%2F"
	s.runSteps(t, []step{
		{"GET", usage, "", 200, `"max-messages":{"used":4,"limit":null,"percent":null,"state":"ok"}`},
		{"PUT", quota, `{"value":6}`, 204, ""},
		{"GET", usage, "", 200, `"max-messages":{"used":4,"limit":6,"percent":66,"state":"ok"}`},
		{"PUT", quota, `{"value":5}`, 204, ""},
		{"GET", usage, "", 200, `"max-messages":{"used":4,"limit":5,"percent":80,"state":"warning"}`},
		{"GET", "vhosts/%2F", "", 200, `"usage":{"vhost":"/","state":"warning"`},
		{"PUT", quota, `{"value":4}`, 204, ""},
		{"GET", "vhost-usage", "", 200, `[{"vhost":"/","state":"reached"`},
		{"GET", "vhost-usage/nowhere", "", 404, ""},
	})
}

func TestTenantsSeeOnlyTheirOwnUsage(t *testing.T) {
	s, _ := startNode(t)
	s.createUser(t, "ann", "policymaker", ".*", ".*")
	s.runSteps(t, []step{
		{"PUT", "vhosts/other", "{}", 201, ""},
		{"PUT", "vhost-limits/other/max-bytes", `{"value":1}`, 204, ""},
		{"PUT", "vhost-limits/%2F/max-bytes", `{"value":2}`, 204, ""},
	})
	s.runStepsAs(t, "ann",
		step{"GET", "vhost-usage/%2F", "", 200, `"limit":2`},
		step{"GET", "vhost-usage/other", "", 401, ""},
		step{"GET", "vhost-limits/other/max-bytes", "", 401, ""},
		step{"PUT", "vhost-limits/%2F/max-bytes", `{"value":3}`, 401, ""},
		step{"DELETE", "vhost-limits/%2F/max-bytes", "", 401, ""},
		step{"PUT", "parameters/vhost-limits/%2F/limits", `{"value":{"max-bytes":3}}`, 401, ""},
		step{"DELETE", "parameters/vhost-limits/%2F/limits", "", 404, ""},
		step{"POST", "definitions/%2F", `{"vhost_quotas":[{"value":{}}]}`, 401, ""},
		step{"PUT", "default-quotas/max-bytes", `{"value":3}`, 401, ""},
		step{"GET", "vhost-limits", "", 200, `[{"vhost":"/","value":{"max-bytes":2}}]`},
	)
	if list := s.callAs("ann", "ann", "GET", "vhost-usage", "").Body.String(); strings.Contains(list, "other") {
		t.Errorf("a tenant sees another one: %s", list)
	}
}

func TestDefaultQuotas(t *testing.T) {
	s, _ := startNode(t)
	s.runSteps(t, []step{
		{"PUT", "default-quotas/max-messages", `{"value":5}`, 204, ""},
		{"GET", "audit", "", 200, "set the default quota max-messages"},
		{"GET", "default-quotas", "", 200, `[{"name":"max-messages","value":5}]`},
		{"PUT", "vhosts/limited", "{}", 201, ""},
		{"DELETE", "default-quotas/max-messages", "", 204, ""},
		{"PUT", "vhosts/unlimited", "{}", 201, ""},
		{"GET", "vhost-limits", "", 200, `[{"vhost":"limited","value":{"max-messages":5}}]`},
	})
}

func TestQuotasInDefinitions(t *testing.T) {
	from, _ := startNode(t)
	if before := from.call("GET", "definitions", "").Body.String(); strings.Contains(before, "quotas") {
		t.Errorf("an export without quotas has their sections: %s", before)
	}
	from.runSteps(t, []step{
		{"PUT", "vhosts/exempt", "{}", 201, ""},
		{"PUT", "default-quotas/max-bytes", `{"value":1000}`, 204, ""},
		{"PUT", "vhosts/shop", "{}", 201, ""},
		{"PUT", "vhost-limits/shop/max-queues", `{"value":2}`, 204, ""},
	})
	all, one := from.call("GET", "definitions", "").Body.String(), from.call("GET", "definitions/shop", "").Body.String()
	var sections map[string]json.RawMessage
	if err := json.Unmarshal([]byte(all), &sections); err != nil {
		t.Fatal(err)
	}
	if parameters := string(sections["parameters"]); strings.Contains(parameters, "max-bytes") {
		t.Errorf("RabbitMQ would reject the parameters %s", parameters)
	}

	to, _ := startNode(t)
	to.runSteps(t, []step{
		{"PUT", "default-quotas/max-messages", `{"value":5}`, 204, ""},
		{"POST", "definitions?report=true", all, 200, `"warnings":[]`},
		{"GET", "vhost-limits", "", 200, `[{"vhost":"shop","value":{"max-queues":2,"max-bytes":1000}}]`},
		{"GET", "default-quotas", "", 200, `[{"name":"max-bytes","value":1000},{"name":"max-messages","value":5}]`},
		{"POST", "definitions/%2F?report=true", one, 200, `"vhost_quotas":1`},
		{"GET", "vhost-limits/%2F/max-bytes", "", 200, `"value":1000`},

		// A virtual host without an entry gets the defaults from before the import.
		{"POST", "definitions", `{"vhosts":[{"name":"new"}],"default_quotas":[{"name":"max-bytes","value":1}]}`, 204, ""},
		{"GET", "vhost-limits/new", "", 200, `{"max-bytes":1000,"max-messages":5}`},
		{"POST", "definitions/new?report=true", `{"default_quotas":[{"name":"max-bytes","value":2}]}`, 200, "does not cover"},
	})
}

func TestQuotasNeedLevel5(t *testing.T) {
	_, n := startNode(t)
	const refusal = "until all nodes of the cluster run version 0.5.0"
	New(Default(), firstLevelBroker{n}).runSteps(t, []step{
		{"PUT", "vhost-limits/%2F/max-bytes", `{"value":1}`, 409, refusal},
		{"DELETE", "vhost-limits/%2F/max-bytes", "", 409, refusal},
		{"PUT", "default-quotas/max-bytes", `{"value":1}`, 409, refusal},
		{"PUT", "vhost-limits/%2F/max-queues", `{"value":1}`, 204, ""},
	})
}

func TestEmptyQuotasImportAtLevel4(t *testing.T) {
	startAtLevel(t, feature.Level4).runSteps(t, []step{
		{"POST", "definitions", `{"vhost_quotas":[{"vhost":"/","value":{}}]}`, 204, ""},
	})
}

// expectSeries checks that a scrape has each of the given lines.
func (s *Server) expectSeries(t *testing.T, path string, lines ...string) (scrape string) {
	t.Helper()
	scrape = getFrom(s, path, "127.0.0.1:40000", "").Body.String()
	for _, line := range lines {
		if !strings.Contains(scrape, "\n"+line+"\n") {
			t.Errorf("%s lacks %s", path, line)
		}
	}
	return scrape
}

func TestQuotaMetrics(t *testing.T) {
	s, _ := startNode(t)
	s.fillQueue(t, "q", "a", "b", "c", "d")
	s.runSteps(t, []step{
		{"PUT", "vhost-limits/%2F/max-messages", `{"value":5}`, 204, ""},
		{"PUT", "vhosts/secret", "{}", 201, ""},
	})
	summary := s.expectSeries(t, "/metrics", "triagemq_vhosts_near_quota 1", "triagemq_vhosts_at_quota 0")
	if strings.Contains(summary, "secret") {
		t.Error("/metrics needs no login, and names a virtual host")
	}
	for _, path := range []string{"detailed?family=vhost_quotas&", "detailed?family=queue_metrics&", "per-object?"} {
		scrape := s.expectSeries(t, "/metrics/"+path+"vhost=/",
			`triagemq_vhost_stored_messages{vhost="/"} 4`, `triagemq_vhost_max_messages{vhost="/"} 5`,
			`triagemq_vhost_quota_used_ratio{quota="max-messages",vhost="/"} 0.8`,
			`triagemq_vhost_quota_state{quota="max-messages",vhost="/"} 1`)
		if strings.Contains(scrape, "triagemq_vhost_max_bytes") {
			t.Errorf("%s reports a quota that is not set", path)
		}
		if strings.Contains(scrape, "secret") {
			t.Errorf("%s reports a virtual host that was not requested", path)
		}
	}
}
