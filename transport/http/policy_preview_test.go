package http

import (
	"strings"
	"testing"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
)

func TestPolicyPreview(t *testing.T) {
	s, _ := startNode(t)
	const none = `{"queues":0,"exchanges":0}`
	s.runSteps(t, []step{
		{"PUT", "queues/%2F/jobs.a", "{}", 201, ""},
		{"PUT", "queues/%2F/jobs.b", `{"arguments":{"x-queue-type":"quorum"}}`, 201, ""},
		{"PUT", "queues/%2F/mail", "{}", 201, ""},
		{"PUT", "exchanges/%2F/jobs", `{"type":"direct"}`, 201, ""},
		{"PUT", "policies/%2F/limits", `{"pattern":"^jobs","definition":{"max-length":3}}`, 201, ""},

		// At equal priorities, the first name in alphabetical order wins.
		{"GET", "policies/%2F/keep/preview?apply-to=queues", "", 200, `{"applies_to":{"queues":3,"exchanges":0},"displaces":[{"vhost":"/","name":"limits",` +
			`"pattern":"^jobs","apply-to":"all","definition":{"max-length":3},"priority":0,"queues":2,"exchanges":0}],"loses_to":[],"leaves":` + none},
		{"GET", "policies/%2F/ttl/preview?apply-to=queues", "", 200, `{"applies_to":{"queues":1,"exchanges":0},"displaces":[],"loses_to":[{"vhost":"/","name":"limits"`},
		{"GET", "policies/%2F/ttl/preview?pattern=jobs&priority=1", "", 200, `"queues":2,"exchanges":1}],"loses_to":[]`},
		{"GET", "policies/%2F/ttl/preview?apply-to=quorum_queues&priority=1", "", 200, `"queues":1,"exchanges":0}],"loses_to":[]`},
		{"GET", "operator-policies/%2F/cap/preview?apply-to=queues", "", 200, `{"applies_to":{"queues":3,"exchanges":0},"displaces":[],"loses_to":[]`},

		// A policy does not compete with the version that it replaces, but with those beneath it.
		{"GET", "policies/%2F/limits/preview?pattern=a$", "", 200, `"displaces":[],"loses_to":[],"leaves":{"queues":1,"exchanges":1}`},
		{"PUT", "policies/%2F/low", `{"pattern":"^jobs","priority":-1,"definition":{"expires":100000}}`, 201, ""},
		{"GET", "policies/%2F/limits/preview?pattern=^jobs&priority=-2", "", 200, `{"applies_to":` + none + `,"displaces":[],"loses_to":[{"vhost":"/","name":"low"`},

		{"GET", "policies/%2F/p/preview?pattern=(", "", 400, "invalid pattern"},
		{"GET", "policies/%2F/p/preview?apply-to=queue", "", 400, "unknown apply-to"},
		{"GET", "policies/%2F/p/preview?patern=a", "", 400, "did you mean"},
		{"GET", "policies/nowhere/p/preview", "", 404, ""},
	})
}

func TestPolicyPreviewEstimatesKeyMemory(t *testing.T) {
	s, _ := startNode(t)
	s.fillQueue(t, "a", "1", "2")
	s.fillQueue(t, "b", "3")
	s.fillQueue(t, "empty")
	const preview = "policies/%2F/p/preview?"
	const both, onlyA, none = `"queues":2,"messages":3,"bytes":510`, `"queues":1,"messages":2`, `"messages":0,"bytes":0`
	s.runSteps(t, []step{
		{"GET", preview + "key-from=routing-key", "", 200, `"key_memory":{"estimate":"upper_bound",` + both},
		{"GET", preview + "key-from=routing-key&pattern=^a$", "", 200, onlyA},
		{"GET", "operator-" + preview + "key-from=routing-key", "", 200, both},
		{"GET", preview + "key-ordered=true", "", 200, none},
		{"GET", preview, "", 200, none},
		{"GET", preview + "key-from=tenant", "", 400, "invalid key-from"},

		// Queues that keep their keys cost nothing.
		{"PUT", "policies/%2F/p", `{"pattern":"","definition":{"key-from":"routing-key"}}`, 201, ""},
		{"GET", preview + "key-from=routing-key", "", 200, none},
		{"GET", preview + "key-from=routing-key&key-ordered=true", "", 200, both},

		// A queue that the policy leaves can get other keys from the policy beneath it.
		{"PUT", "policies/%2F/low", `{"pattern":"","priority":-1,"definition":{"key-from":"header:t"}}`, 201, ""},
		{"GET", preview + "key-from=routing-key&pattern=^b$", "", 200, onlyA},
	})
}

func TestKeyMemoryIsComparedWithTheTightestNode(t *testing.T) {
	nodes := []broker.NodeDetails{
		{Name: "roomy", Running: true, MemLimit: 9000, MemUsed: 2000},
		{Name: "tight", Running: true, MemLimit: 2000, MemUsed: 1000},
		{Name: "stopped"},
		{Name: "unmeasured", Running: true, MemLimit: 10, MemUsed: -1},
	}
	for sizeBytes, want := range map[int64]string{
		1000: `"node":"tight","free_bytes":1000,"exceeds_free":false`,
		1001: `"node":"tight","free_bytes":1000,"exceeds_free":true`,
	} {
		got := string(appendJSON(nil, objectOf(keyMemoryOf(fsm.KeyCost{BytesMax: sizeBytes}, nodes))))
		if !strings.Contains(got, want) {
			t.Errorf("the estimate is %s, want %s in it", got, want)
		}
	}
	if got := string(appendJSON(nil, objectOf(keyMemoryOf(fsm.KeyCost{}, nodes[2:])))); strings.Contains(got, "free") {
		t.Errorf("the estimate is %s, want no comparison because no node has reported its memory", got)
	}
}
