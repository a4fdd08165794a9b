package http

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/stream"
)

const overridesPath = "queues/%2F/q/overrides"

func TestOverrides(t *testing.T) {
	s, _ := startNode(t)
	const declaration = `{"arguments":{"x-max-length":3}}`
	s.runSteps(t, []step{
		{"PUT", "queues/%2F/q", declaration, 201, ""},
		{"POST", overridesPath, `{"value":{"max-length":9,"overflow":"reject-publish","key-rules":{"acme":{"weight":2}}}}`, 204, ""},
		{"GET", "audit", "", 200, "change settings of queue q"},
		{"GET", "audit", "", 200, "key-rules=%E2%80%A6"},
		{"GET", "audit", "", 200, "max-length=9"},
		{"GET", "audit", "", 200, "overflow=reject-publish"},
		{"PUT", "queues/%2F/q", declaration, 204, ""},
		{"GET", "queues/%2F/q", "", 200, `"max-length":{"value":9,"source":"override"}`},
		{"POST", overridesPath, `{"value":{"max-length":null,"key-rules":null}}`, 204, ""},
		{"GET", "queues/%2F/q", "", 200, `"max-length":{"value":3,"source":"argument"}`},

		{"POST", "queues/%2F/missing/overrides", `{"value":{}}`, 404, ""},
		{"POST", overridesPath, `{"value":{},"replace":true}`, 400, "replace"},
		{"POST", overridesPath, `{"value":null}`, 400, `belong in the field \"value\"`},
		{"POST", overridesPath, `{"value":{"x-max-length":1}}`, 400, "cannot override 'x-max-length'"},
		{"GET", "queues/%2F", "", 200, `"overrides":{"overflow":"reject-publish"}`},
	})
}

func TestOverridesNeedThePolicymakerTagAndPermissions(t *testing.T) {
	s, _ := startNode(t)
	s.runSteps(t, []step{{"PUT", "queues/%2F/q", "{}", 201, ""}})
	const change = `{"value":{"max-length":1}}`
	const permissions = `{"configure":"^q$","write":"","read":""}`
	s.createUser(t, "ann", "management", "", "")
	s.runSteps(t, []step{{"PUT", "permissions/%2F/ann", permissions, 204, ""}})
	s.runStepsAs(t, "ann", step{"POST", overridesPath, change, 401, "Not policymaker"})
	s.createUser(t, "bob", "policymaker", ".*", ".*")
	s.runStepsAs(t, "bob", step{"POST", overridesPath, change, 401, "configure access to queue 'q'"})
	s.runSteps(t, []step{{"PUT", "permissions/%2F/bob", permissions, 204, ""}})
	s.runStepsAs(t, "bob", step{"POST", overridesPath, change, 204, ""})
}

func TestOverridesInDefinitions(t *testing.T) {
	from, _ := startNode(t)
	from.runSteps(t, []step{
		{"PUT", "queues/%2F/q", "{}", 201, ""},
		{"PUT", "queues/%2F/plain", "{}", 201, ""},
		{"POST", overridesPath, `{"value":{"max-length":9}}`, 204, ""},
	})
	file := from.call("GET", "definitions", "").Body.String()
	if want := `"queue_overrides":[{"name":"q","vhost":"/","value":{"max-length":9}}]`; !strings.Contains(file, want) {
		t.Errorf("the export lacks %s: %s", want, file)
	}
	to, _ := startNode(t)
	to.runSteps(t, []step{
		{"PUT", "queues/%2F/q", "{}", 201, ""},
		{"POST", overridesPath, `{"value":{"message-ttl":5}}`, 204, ""},
		{"POST", "definitions", file, 204, ""},
		{"GET", "queues/%2F/q", "", 200, `"overrides":{"max-length":9}`},
		{"POST", "definitions/%2F", `{"queue_overrides":[{"name":"missing","value":{}}]}`, 400, "no queue 'missing'"},
	})
}

// publishThree publishes three messages of two bytes each to q.
var publishThree = slices.Repeat([]step{{"POST", "exchanges/%2F/amq.default/publish",
	`{"properties":{},"routing_key":"q","payload":"ab","payload_encoding":"string"}`, 200, ""}}, 3)

func TestImportKeepsTheMessagesThatAnOverrideExempts(t *testing.T) {
	const policy = `"policies":[{"name":"p","pattern":"","definition":{"max-length":%d}}]`
	s, _ := startNode(t)
	s.runSteps(t, append([]step{{"PUT", "queues/%2F/q", "{}", 201, ""}}, publishThree...))
	s.runSteps(t, []step{
		{"POST", "definitions/%2F", fmt.Sprintf(`{`+policy+`,"queue_overrides":[{"name":"q","value":{"max-length":9}}]}`, 1), 204, ""},
		{"GET", "queues/%2F/q", "", 200, `"messages_ready":3`},
		// The override must stay until the policy has been raised.
		{"POST", "definitions/%2F", fmt.Sprintf(`{`+policy+`,"queue_overrides":[{"name":"q","value":{}}]}`, 5), 204, ""},
		{"GET", "queues/%2F/q", "", 200, `"messages_ready":3`},
		{"GET", "queues/%2F/q", "", 200, `"max-length":{"value":5,"source":"policy"}`},
	})
}

func TestImportDropsNothingThatOldAndNewSettingsKeep(t *testing.T) {
	type settings struct{ operator, policy, overrides string }
	const short, rejects, drops = `"max-length":1`, `"overflow":"reject-publish"`, `"overflow":"drop-head"`
	const roomy = `"max-length":9`
	s, _ := startNode(t)
	load := func(c settings) step {
		return step{"POST", "definitions/%2F", fmt.Sprintf(`{"queue_overrides":[{"name":"q","value":{%s}}],
			"policies":[{"name":"p","pattern":"","definition":{%s}}],
			"parameters":[{"component":"operator_policy","name":"o","value":{"pattern":"","definition":{%s}}}]}`,
			c.overrides, c.policy, c.operator), 204, ""}
	}
	for name, c := range map[string]struct{ old, next settings }{
		"new limit":                          {settings{roomy, roomy, ""}, settings{roomy, rejects, short}},
		"new limit in bytes":                 {settings{roomy, roomy, ""}, settings{roomy, rejects, `"max-length-bytes":1`}},
		"removed limit":                      {settings{roomy, rejects, short}, settings{roomy, roomy, ""}},
		"new overflow":                       {settings{short, rejects, ""}, settings{roomy, rejects, drops}},
		"removed overflow":                   {settings{roomy, roomy, drops}, settings{roomy, short + "," + rejects, ""}},
		"operator's limit without drop-head": {settings{roomy, rejects, drops}, settings{short, rejects, ""}},
		"operator's limit":                   {settings{roomy, roomy, ""}, settings{short, roomy, rejects}},
	} {
		t.Run(name, func(t *testing.T) {
			s.runSteps(t, []step{{"PUT", "queues/%2F/q", "{}", 201, ""}, load(settings{roomy, rejects, ""})})
			defer s.call("DELETE", "queues/%2F/q", "")
			s.runSteps(t, publishThree)
			s.runSteps(t, []step{load(c.old), load(c.next), {"GET", "queues/%2F/q", "", 200, `"messages_ready":3`}})
			if got := s.call("GET", "queues/%2F/q", "").Body.String(); strings.Contains(got, string(liftedLimit)) {
				t.Errorf("the limits are still lifted: %s", got)
			}
		})
	}
}

func TestImportedOverridesDeadLetterToAnImportedExchange(t *testing.T) {
	s, _ := startNode(t)
	s.runSteps(t, append([]step{{"PUT", "queues/%2F/q", "{}", 201, ""}}, publishThree...))
	s.runSteps(t, []step{
		{"POST", "definitions/%2F", `{"queue_overrides":[{"name":"q","value":{"max-length":1,"dead-letter-exchange":"x"}}],
			"queues":[{"name":"dead"}],"exchanges":[{"name":"x","type":"fanout"}],
			"bindings":[{"source":"x","destination":"dead","destination_type":"queue","routing_key":""}]}`, 204, ""},
		{"GET", "queues/%2F/dead", "", 200, `"messages_ready":2`},
	})
}

func TestDryRunOfOverrides(t *testing.T) {
	const dryRun, nothing = overridesPath + "?dry_run=true", `{"dry_run":true,"warning":""}`
	s, _ := startNode(t)
	s.runSteps(t, []step{
		{"PUT", "queues/%2F/q", `{"arguments":{"x-max-length":1}}`, 201, ""},
		{"POST", overridesPath, `{"value":{"max-length":9}}`, 204, ""},
		{"POST", dryRun, `{"value":{"expires":3600000}}`, 200, nothing},
	})
	s.runSteps(t, publishThree)
	s.runSteps(t, []step{
		{"POST", dryRun, `{"value":{"max-length":3}}`, 200, nothing},
		{"POST", dryRun, `{"value":{"message-ttl":0}}`, 200, nothing},
		{"POST", dryRun, `{"value":{"max-length":0,"overflow":"reject-publish"}}`, 200, nothing},
		{"POST", dryRun, `{"value":{"max-length":0}}`, 200, "drop 3 of the 3 ready messages of queue q."},
		{"POST", dryRun, `{"value":{"max-length":null}}`, 200, "drop 2 of the 3 ready"},
		{"POST", dryRun, `{"value":{"max-length-bytes":4}}`, 200, "drop at least 1 of the 3 ready"},
		{"POST", dryRun, `{"value":{"max-length":0,"dead-letter-exchange":"amq.fanout"}}`, 200, "dead-letter 3 of the 3 ready"},
		{"POST", overridesPath + "?dry_run=true", `{"value":{"max-length":0,"dead-letter-exchange":"x"}}`, 200, "drop 3 of the 3 ready"},
		{"POST", dryRun, `{"value":{"dead-letter-exchange":"x"}}`, 200, `"warning":"The exchange x does not exist`},
		{"POST", dryRun, `{"value":{"dead-letter-exchange":"amq.fanout"}}`, 200, nothing},
		{"POST", dryRun, `{"value":{"expires":3600000}}`, 200, "it will be deleted with its 3 messages."},
		{"POST", overridesPath, `{"value":{"expires":3600000}}`, 204, ""},
		{"POST", dryRun, `{"value":{"expires":7200000}}`, 200, nothing},
		{"POST", dryRun, `{"value":{"max-length":-1}}`, 400, "not a valid maximum length"},
		{"POST", overridesPath, `{"value":{"max-length":1,"overflow":"reject-publish"}}`, 204, ""},
		{"POST", dryRun, `{"value":{"overflow":null}}`, 200, "drop 2 of the 3 ready"},
		{"GET", "queues/%2F/q", "", 200, `"messages_ready":3`},
	})
}

func TestWarningOfALowerRetention(t *testing.T) {
	type retention = stream.Retention
	v := &fsm.StreamView{Retention: retention{AgeMillis: 900, Bytes: 90}}
	v.Next, v.Bytes = 5, 100
	v.Tail = stream.Segment{Next: 5, Bytes: 100, FirstMillis: 1, LastMillis: 1}
	for next, want := range map[retention]string{
		v.Retention:      "",
		{}:               "",
		{AgeMillis: 950}: "",
		{Bytes: 95}:      "",
		{AgeMillis: 800}: "older than",
		{Bytes: 80}:      "beyond",
	} {
		got := retentionWarning("s", v, next, 1000)
		if !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("the warning for %+v is %q, want %q in it", next, got, want)
		}
	}
	v.Retention = retention{}
	if got := retentionWarning("s", v, retention{AgeMillis: 2000, Bytes: 100}, 1000); got != "" {
		t.Errorf("limits that the stream is within have the warning %q", got)
	}
}

func TestOverridesWaitForTheUpgrade(t *testing.T) {
	s := startAtLevel(t, feature.Level5)
	s.runSteps(t, []step{
		{"PUT", "queues/%2F/q", "{}", 201, ""},
		{"POST", overridesPath, `{"value":{"max-length":1}}`, 409, "changing the settings of a queue is refused until"},
		{"POST", "definitions/%2F", `{"queue_overrides":[{"name":"q","value":{}}]}`, 400, "changing the settings of a queue is refused until"},
	})
}

func TestImportRefusesInvalidOverrides(t *testing.T) {
	s, _ := startNode(t)
	s.runSteps(t, []step{
		{"PUT", "queues/%2F/q", "{}", 201, ""},
		{"PUT", "queues/%2F/other", "{}", 201, ""},
		{"POST", overridesPath, `{"value":{"max-length":9}}`, 204, ""},
	})
	const valid = `{"vhost":"/","name":"other","value":{"max-length":7}}`
	for entry, reason := range map[string]string{
		`5`:                                        "queue_overrides[0]",
		`{"name":"q","value":{}}`:                  "vhost",
		`{"vhost":"gone","name":"q","value":{}}`:   "vhost 'gone' not found",
		`{"vhost":"/","name":"gone","value":{}}`:   "no queue 'gone'",
		`{"vhost":"/","name":"q"}`:                 `belong in the field \"value\"`,
		`{"vhost":"/","name":"q","value":{"a":1}}`: "cannot override 'a'",
		`{"vhost":"/","name":"q","value":{"expires":3600000,"max-length":-1}}`: "not a valid maximum length",
		`{"vhost":"/","name":"` + strings.Repeat("q", 256) + `","value":{}}`:   "255 bytes",
	} {
		file := `{"queue_overrides":[` + entry + `,` + valid + `]}`
		s.runSteps(t, []step{
			{"POST", "queues/%2F/other/overrides", `{"value":{"max-length":null}}`, 204, ""},
			{"POST", "definitions", file, 400, reason},
			{"GET", "queues/%2F/q", "", 200, `"overrides":{"max-length":9}`},
			{"GET", "queues/%2F/other", "", 200, `"overrides":{"max-length":7}`},
		})
	}
}

func TestImportOfOverridesNeedsTheConfigurePermission(t *testing.T) {
	s, _ := startNode(t)
	s.runSteps(t, append([]step{{"PUT", "queues/%2F/q", "{}", 201, ""}}, publishThree...))
	s.createUser(t, "ann", "administrator", ".*", ".*")
	const file = `{"queue_overrides":[{"name":"q","value":{"max-length":1}}]}`
	s.runStepsAs(t, "ann",
		step{"POST", "definitions-check/%2F", file, 200, `"warnings":[]`},
		step{"POST", "definitions/%2F", file, 400, "configure access to queue 'q'"},
		step{"GET", "queues/%2F/q", "", 200, `"messages_ready":3`},
	)
}
