package http

import (
	"strings"
	"testing"
)

func TestErasureRoutes(t *testing.T) {
	_, n := startNode(t)
	s := New(Default(), n)
	for _, c := range []step{
		{"GET", "cluster/erasure", "", 200, `"requested_index":0`},
		{"POST", "cluster/erasure", `{"vhost":"shop"}`, 400, "the whole cluster"},
		{"POST", "cluster/erasure?vhost=shop", `{}`, 400, "unknown parameter"},
		{"POST", "cluster/erasure", `{}`, 200, `"index":`},
		{"GET", "cluster/erasure", "", 200, `"state":"working"`},
		{"PUT", "cluster/erasure/max-age", `{}`, 400, "from 1 hour"},
		{"PUT", "cluster/erasure/max-age", `{"max_age_ms":1000}`, 400, "from 1 hour"},
		{"PUT", "cluster/erasure/max-age", `{"max_age":3600000}`, 400, "unknown field"},
		{"PUT", "cluster/erasure/max-age", `{"max_age_ms":3600000}`, 204, ""},
		{"GET", "cluster/erasure", "", 200, `"max_age_ms":3600000`},
		{"GET", "global-parameters/triagemq.erasure.max_age", "", 404, ""},
	} {
		w := s.callJSON(c.method, apiPrefix+c.path, c.body)
		if w.Code != c.status || !strings.Contains(w.Body.String(), c.contains) {
			t.Errorf("%s %s %s = %d %s, want %d with %q", c.method, c.path, c.body, w.Code, w.Body, c.status, c.contains)
		}
	}
}
