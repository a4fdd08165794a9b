package http

import (
	"context"
	"fmt"
	nethttp "net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/jobs"
	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/transport/http/schema"
)

func TestOpenAPIDocumentIsValid(t *testing.T) {
	doc, err := openapi3.NewLoader().LoadFromData([]byte(openAPIDocument))
	if err != nil {
		t.Fatal(err)
	}
	if err := doc.Validate(t.Context()); err != nil {
		t.Error(err)
	}
}

func TestOpenAPIDocumentIsServedWithoutALogin(t *testing.T) {
	s := New(Default(), &fakeBroker{})
	get := func(tag string) *httptest.ResponseRecorder {
		r, w := httptest.NewRequest("GET", "/api/openapi.json", nil), httptest.NewRecorder()
		r.Header.Set("If-None-Match", tag)
		s.dispatchAndValidate(w, r)
		return w
	}
	first := get(`"stale"`)
	if first.Code != 200 || first.Body.String() != openAPIDocument {
		t.Fatalf("the response has status %d and %d bytes, want 200 and the document", first.Code, first.Body.Len())
	}
	if again := get("W/" + first.Header().Get("ETag")); again.Code != 304 || again.Body.Len() > 0 {
		t.Errorf("the response to a known tag has status %d and %d bytes, want 304 and no body", again.Code, again.Body.Len())
	}
}

func TestValidatorIsStrict(t *testing.T) {
	for _, c := range []struct {
		query, contentType string
		status             int
		body, fault        string
	}{
		{"", "application/json", 200, `{"name":"a"}`, ""},
		{"", "application/json", 200, `{"name":"a","more":1}`, `property "more" is unsupported`},
		{"", "application/json", 200, `{"name":1}`, "must be a string"},
		{"", "application/json", 200, `{"name":null}`, "not nullable"},
		{"", "application/json", 200, `{}`, `property "name" is missing`},
		{"", "application/json", 200, ``, "unexpected end"},
		{"?columns=x", "application/json", 200, `{}`, ""},
		{"?columns=x", "application/json", 200, `{"x":1}`, `property "x" is unsupported`},
		{"", "application/json", 410, `{"error":"a","reason":"b"}`, "the status 410 is not documented"},
		{"", "text/html", 200, `{"name":"a"}`, `the content type "text/html" is not documented`},
	} {
		w := httptest.NewRecorder()
		w.Header().Set("Content-Type", c.contentType)
		w.WriteHeader(c.status)
		w.WriteString(c.body)
		_, err := suiteValidator().validate(httptest.NewRequest("GET", "/api/cluster-name"+c.query, nil), w)
		if (err == nil) != (c.fault == "") || !strings.Contains(fmt.Sprint(err), c.fault) {
			t.Errorf("validating %d %s returned %v, want %q", c.status, c.body, err, c.fault)
		}
	}
}

// The server encodes these types of the broker directly. Most of their fields appear only in a real
// cluster, so validating responses would not cover them.
func TestSchemaMirrorsTheBroker(t *testing.T) {
	for _, pair := range [][2]any{
		{schema.ClusterStatus{}, broker.ClusterStatus{}},
		{schema.StandbyStatus{}, broker.StandbyStatus{}},
		{schema.ErasureStatus{}, broker.ErasureStatus{}},
		{schema.Promotion{}, promotionJSON{}},
		{schema.JobStatus{}, jobs.Status{}},
		{schema.Reach{}, replicated.Reach{}},
	} {
		described, encoded := jsonFields(reflect.TypeOf(pair[0]), ""), jsonFields(reflect.TypeOf(pair[1]), "")
		if !slices.Equal(described, encoded) {
			t.Errorf("%T lacks the fields %q, has the extra fields %q, or has another order",
				pair[0], without(encoded, described), without(described, encoded))
		}
	}
}

func without(list, others []string) []string {
	return slices.DeleteFunc(slices.Clone(list), func(s string) bool { return slices.Contains(others, s) })
}

// jsonFields lists the paths and kinds of all values in the JSON encoding of a type.
func jsonFields(t reflect.Type, path string) (list []string) {
	switch t.Kind() {
	case reflect.Pointer:
		return jsonFields(t.Elem(), path)
	case reflect.Slice:
		return jsonFields(t.Elem(), path+"[]")
	case reflect.Struct:
		for f := range t.Fields() {
			if f.Tag.Get("json") == "-" {
				continue
			}
			fieldPath := path
			if !f.Anonymous {
				fieldPath += "." + strings.Replace(f.Tag.Get("json"), "omitzero", "omitempty", 1)
			}
			list = append(list, jsonFields(f.Type, fieldPath)...)
		}
		return list
	}
	return []string{path + " " + t.Kind().String()}
}

func TestSchemaHasTheKeysThatRequestsAccept(t *testing.T) {
	schemas := suiteValidator().whole.Components.Schemas
	for name, keys := range map[string][]string{
		"ScheduleUpdate": scheduleKeys, "FeedUpdate": feedKeys, "TopicUpdate": topicKeys,
		"JobRecordsUpdate": jobKeepingKeys, "SignOnAnswer": answerFields, "NewJob": newJobFields,
	} {
		properties := schemas[name].Value.Properties
		if len(properties) != len(keys) || slices.ContainsFunc(keys, func(key string) bool { return properties[key] == nil }) {
			t.Errorf("the fields of schema.%s differ from the accepted keys %q", name, keys)
		}
	}
}

// The remaining tests make the requests that no other test makes, so that their responses are
// validated too.

func TestRarelyUsedRoutes(t *testing.T) {
	s, _ := startNode(t)
	const policy = `{"pattern":"^x","definition":{"max-length":5}}`
	const topicRights = `{"exchange":"amq.topic","write":".*","read":".*"}`
	s.runSteps(t, []step{
		{"PUT", "queues/%2F/q", "{}", 201, ""},
		{"PUT", "policies/%2F/p", policy, 201, ""},
		{"PUT", "operator-policies/%2F/o", policy, 201, ""},
		{"PUT", "operator-policies/%2F/o", policy, 204, ""},
		{"PUT", "operator-policies/%2F/o?dry_run=true", policy, 200, `"dry_run":true`},
		{"DELETE", "policies/%2F/p?dry_run=true", "", 200, `"dry_run":true`},
		{"GET", "policies/%2F", "", 200, `"name":"p"`},
		{"GET", "operator-policies", "", 200, `"name":"o"`},
		{"GET", "operator-policies/%2F", "", 200, `"name":"o"`},
		{"PUT", "vhost-limits/%2F/max-queues", `{"value":9}`, 204, ""},
		{"GET", "parameters/vhost-limits/%2F", "", 200, `"max-queues":9`},

		{"PUT", "topic-permissions/%2F/guest", topicRights, 201, ""},
		{"GET", "permissions", "", 200, `"user":"guest"`},
		{"GET", "topic-permissions", "", 200, "amq.topic"},
		{"GET", "vhosts/%2F/topic-permissions", "", 200, "amq.topic"},
		{"GET", "users/guest/topic-permissions", "", 200, "amq.topic"},
		{"DELETE", "topic-permissions/%2F/guest", "", 204, ""},

		{"GET", "nodes", "", 200, `"name":"n1"`},
		{"GET", "healthchecks/node", "", 200, `"ok"`},
		{"GET", "healthchecks/node/n1", "", 200, `"ok"`},
		{"GET", "exchanges/%2F", "", 200, "amq.topic"},
		{"GET", "vhosts/%2F/channels", "", 200, "[]"},
		{"GET", "consumers/%2F", "", 200, "[]"},
		{"GET", "groups/%2F", "", 200, "[]"},
		{"GET", "job-types/%2F", "", 200, "[]"},
		{"GET", "job-records", "", 200, `"keep_millis":0`},
		{"GET", "queues/%2F/q?lengths_age=60", "", 200, `"avg":0,"avg_rate":0.0`},
		{"POST", "queues/%2F/q/messages/hurry", "", 200, `"moved":0`},

		{"GET", "version", "", 200, rabbitVersion},
		{"GET", "deprecated-features/used", "", 200, "[]"},
		{"PUT", "feature-flags/quorum_queue/enable", "", 204, ""},
		{"POST", "rebalance/queues", "", 204, ""},
		{"POST", "vhosts/%2F/start/n1", "", 204, ""},
	})
}

func TestRarelySeenFieldsOfMessages(t *testing.T) {
	s, _ := startNode(t)
	const properties = `{"app_id":"a","cluster_id":"c","content_encoding":"gzip","content_type":"text/plain",` +
		`"expiration":"600000","reply_to":"r"}`
	s.runSteps(t, []step{
		{"PUT", "queues/%2F/q", "{}", 201, ""},
		{"POST", "exchanges/%2F/amq.default/publish", publishBody("q", properties, "a", "string"), 200, ""},
	})
	defer s.holdFirstJob(t, "q")()
	s.runSteps(t, []step{
		{"GET", "queues/%2F/q/messages", "", 200, `"consumer_id":`},
		publishWithHeaders("q", `{"x-batch":"b"}`, 200, ""),
		publishWithHeaders("q", `{"x-after-batch":"b"}`, 200, ""),
		{"PUT", "policies/%2F/p", `{"pattern":"^q$","definition":{"debounce":600000}}`, 201, ""},
		publishWithHeaders("q", `{"x-debounce-id":"d"}`, 200, ""),
		{"GET", "queues/%2F/q/messages", "", 200, `"awaited_batch":"b"`},
		{"GET", "queues/%2F/q/messages", "", 200, `"debounced":true`},
	})
	c := openTestSession(t, s.broker.(*broker.Node), broker.SessionSpec{VHost: "/", User: "guest"})
	s.runSteps(t, []step{{"PUT", "queues/%2F/keyed", `{"arguments":{"x-key-from":"header:k"}}`, 201, ""}})
	headers := content.Table{{Name: "k", Value: strings.Repeat("\xff", 2000)}}
	encoded := (&content.Properties{Has: content.HasHeaders, Headers: headers}).Append(nil)
	c.mustDo(func(ref command.Ref) command.Command {
		return &command.Publish{Ref: ref, RoutingKey: []byte("keyed"), Confirm: 1, Properties: encoded}
	})
	s.runSteps(t, []step{{"GET", "queues/%2F/keyed/messages", "", 200, `"key_encoding":"base64","key_truncated":true`}})
}

// agreeableSites is a node whose sites accept every change.
type agreeableSites struct{ *broker.Node }

func (agreeableSites) SetVoters(context.Context, int) error             { return nil }
func (agreeableSites) RenameSite(context.Context, string, string) error { return nil }
func (agreeableSites) AbortSwitch(context.Context) error                { return nil }

func (agreeableSites) SetFence(context.Context, bool) (replicated.Reach, error) {
	return replicated.Reach{Reached: []string{"n1"}}, nil
}

func TestAcceptedChangesOfSites(t *testing.T) {
	_, n := startNode(t)
	s := New(Default(), agreeableSites{n})
	for _, c := range []step{
		{"POST", "cluster/set-clock", "", nethttp.StatusNoContent, ""},
		{"PUT", "cluster/voters", `{"voters":3}`, nethttp.StatusNoContent, ""},
		{"POST", "cluster/rename-site", `{"from":"a","to":"b"}`, nethttp.StatusNoContent, ""},
		{"DELETE", "standby/switch", "", nethttp.StatusNoContent, ""},
		{"PUT", "standby/fence", "", nethttp.StatusOK, `"reached":["n1"]`},
		{"DELETE", "standby/fence", "", nethttp.StatusOK, `"reached":["n1"]`},
	} {
		if w := s.callJSON(c.method, apiPrefix+c.path, c.body); w.Code != c.status || !strings.Contains(w.Body.String(), c.contains) {
			t.Errorf("%s %s = %d %s, want %d %s", c.method, c.path, w.Code, w.Body, c.status, c.contains)
		}
	}
}
