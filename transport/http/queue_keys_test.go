package http

import (
	"fmt"
	"strings"
	"testing"
)

func publishWithKey(key string) step {
	return step{"POST", "exchanges/%2F/amq.default/publish", publishBody("q", `{"headers":{"k":"`+key+`"}}`, "x", "string"), 200, `{"routed":true}`}
}

func TestKeysRoute(t *testing.T) {
	s, _ := startNode(t)
	const q = "queues/%2F/q"
	s.runSteps(t, []step{
		{"PUT", "queues/%2F/plain", ``, 201, ""},
		{"PUT", q, `{"arguments":{"x-key-from":"header:k","x-key-rate":"1/h","x-key-rules":{"a":{"concurrency":0,"weight":3}}}}`, 201, ""},
		publishWithKey("a"), publishWithKey("a"), publishWithKey("b"), publishWithKey(""),
		{"GET", q + "/keys?limit=1", ``, 200, `{"key_from":"header:k","total":3,"reindexing":false,"items":[{"key":"a","ready":2,"unacked":0,"retrying":0,` +
			`"weight":3,"concurrency":0,"rate":"1/1h","waiting_for":"key_paused","next_delivery_at":null}]}`},
		{"GET", q + "/keys?key=b", ``, 200, `"items":[{"key":"b","ready":1,"unacked":0,"retrying":0,"weight":1,"concurrency":null,"rate":"1/1h","waiting_for":"worker"`},
		{"GET", q + "/keys?key=", ``, 200, `"items":[{"key":"","ready":1`},
		{"GET", q + "/keys?key=none", ``, 200, `"items":[]`},
		{"GET", q + "/keys?sort=age", ``, 400, "must be one of ready, unacked"},
		{"GET", q + "/keys?limt=1", ``, 400, "limt"},
		{"GET", "queues/%2F/plain/keys", ``, 200, `{"key_from":null,"total":0,"reindexing":false,"items":[]}`},
		{"GET", "queues/%2F/none/keys", ``, 404, "no queue 'none'"},
		{"GET", q + "?columns=messages_limited,keys", ``, 200, `{"messages_limited":2,"keys":3}`},
		{"GET", "overview?columns=job_totals.limited", ``, 200, `"limited":2`},

		{"GET", q + "/messages?key=b", ``, 200, `"key":"b"`},
		{"GET", "queues/%2F/plain/messages?key=b", ``, 400, "has no keys"},
		{"POST", q + "/messages/move?key=a&to=plain", ``, 200, ""},
		{"POST", q + "/messages/delete?key=", ``, 200, ""},
		{"GET", q + "/keys", ``, 200, `"total":1,"reindexing":false,"items":[{"key":"b"`},
		{"GET", "queues/%2F/plain?columns=messages", ``, 200, `{"messages":2}`},

		{"PUT", "users/writer", `{"password":"secret-enough","tags":"management"}`, 201, ""},
		{"PUT", "permissions/%2F/writer", `{"configure":".*","write":".*","read":"^$"}`, 201, ""},
	})
	if got := s.callAs("writer", "secret-enough", "GET", q+"/keys", ""); got.Code != 401 {
		t.Errorf("a user without read permission got %d %s, want 401", got.Code, got.Body)
	}
	metrics := getFrom(s, "/metrics/per-object", "127.0.0.1:40000", "").Body.String()
	for _, want := range []string{`triagemq_queue_keys{queue="q",vhost="/"} 1`, `triagemq_queue_messages_limited{queue="q",vhost="/"} 0`, "triagemq_keys 1", "triagemq_jobs_limited 0"} {
		if !strings.Contains(metrics, "\n"+want+"\n") {
			t.Errorf("the metrics lack %s", want)
		}
	}
}

func TestKeyFields(t *testing.T) {
	for _, c := range []struct {
		text      string
		truncated bool
		want      string
	}{
		{"café", false, `{"key":"café"}`},
		{"caf\xe9", false, `{"key":"Y2Fm6Q==","key_encoding":"base64"}`},
		{"caf\xc3", true, `{"key":"caf","key_truncated":true}`},
	} {
		if got := string(objectOf(keyTextOf([]byte(c.text), c.truncated)).appendJSON(nil)); got != c.want {
			t.Errorf("keyTextOf(%q) = %s, want %s", c.text, got, c.want)
		}
	}
}

// The largest set of rules must fit through every route, and must not be repeated in lists.
func TestThousandKeyRules(t *testing.T) {
	s, _ := startNode(t)
	var list []string
	for i := range 1000 {
		list = append(list, fmt.Sprintf(`"%036d":{"weight":1000,"concurrency":100000,"rate":"1000/10m","burst":100000}`, i))
	}
	rules, last := "{"+strings.Join(list, ",")+"}", fmt.Sprintf(`"%036d":{`, 999)
	s.runSteps(t, []step{
		{"PUT", "policies/%2F/p", `{"pattern":"^q","definition":{"key-from":"routing-key","key-rules":` + rules + `}}`, 201, ""},
		{"PUT", "queues/%2F/own", `{"arguments":{"x-key-from":"routing-key","x-key-rules":` + rules + `}}`, 201, ""},
		{"PUT", "queues/%2F/q", `{"arguments":{"x-key-concurrency":1}}`, 201, ""},
		{"GET", "policies/%2F/other/preview?pattern=q&priority=1", ``, 200, last},
	})
	restored, _ := startNode(t)
	restored.runSteps(t, []step{
		{"POST", "definitions", s.call("GET", "definitions", "").Body.String(), 204, ""},
		{"GET", "queues/%2F/own?columns=scheduling", ``, 200, last},
		{"GET", "queues/%2F/q?columns=scheduling", ``, 200, last},
		{"GET", "queues/%2F/q?columns=effective_policy_definition", ``, 200, last},
		{"GET", "queues/%2F?page=1&name=q&columns=scheduling,key_rules,effective_policy_definition", ``, 200,
			`"effective_policy_definition":{"key-from":"routing-key"},"scheduling":{"key-from":"routing-key","key-concurrency":1},"key_rules":1000`},
	})
}
