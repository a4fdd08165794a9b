package http

import (
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/feature"
)

func TestJobRecordsInDefinitions(t *testing.T) {
	const (
		settings = `"keep_millis":604800000,"bodies":true,"max_bytes":5000000`
		keys     = `{"keep-job-bodies":false,"keep-jobs-for":0}`
		policy   = `{"pattern":"^logs$","apply-to":"queues","definition":` + keys + `}`
	)
	from, _ := startNode(t)
	if before := from.call("GET", "definitions", "").Body.String(); strings.Contains(before, jobRecordsSection) {
		t.Errorf("an export without settings has their section: %s", before)
	}
	from.runSteps(t, []step{
		{"PUT", "vhosts/v", "{}", 201, ""},
		{"PUT", "job-records/v", "{" + settings + "}", 204, ""},
		{"PUT", "policies/v/p", policy, 201, ""},
		{"PUT", "operator-policies/v/o", policy, 201, ""},
		{"GET", "definitions", "", 200, `"job_records":[{"vhost":"v",` + settings + `}]`},
	})
	all, one := from.call("GET", "definitions", "").Body.String(), from.call("GET", "definitions/v", "").Body.String()

	to, _ := startNode(t)
	to.runSteps(t, []step{
		{"POST", "definitions?report=true", all, 200, `"warnings":[]`},
		{"GET", "job-records/v", "", 200, settings},
		{"GET", "policies/v/p", "", 200, keys},
		{"GET", "operator-policies/v/o", "", 200, keys},
		{"POST", "definitions/%2F?report=true", one, 200, `"job_records":1`},
		{"POST", "definitions", `{"vhosts":[{"name":"/"}]}`, 204, ""},
		{"POST", "definitions", `{"job_records":[{"vhost":"/","keep_milis":1}]}`, 400, "job records in vhost '/': unknown field"},
		{"POST", "definitions", `{"job_records":[{"vhost":"none","keep_millis":1}]}`, 400, "not found"},
		{"GET", "job-records/%2F", "", 200, settings},
	})
}

func TestCheckOfJobRecords(t *testing.T) {
	s, _ := startWithJob(t)
	check := func(settings, want string) step {
		return step{"POST", "definitions-check", `{"job_records":[{"vhost":"/",` + settings + `}]}`, 200, want}
	}
	s.runSteps(t, []step{
		check(`"keep_millis":86400000,"bodies":true`, `"unchanged":1`),
		check(`"keep_millis":1,"bodies":true`, `"change":1`),
		check(`"keep_millis":1,"max_bytes":5`, `at least 1 MiB`),
		{"GET", "job-records/%2F", "", 200, `"keep_millis":86400000,"bodies":true`},
		{"GET", "jobs/%2F/finished", "", 200, `"message_id":"a"`},
	})
}

func TestImportWarnsOfEveryQuotaThatDeletesRecords(t *testing.T) {
	limits := func(component, value string) string {
		return `"parameters":[{"vhost":"/","component":"` + component + `","name":"limits","value":` + value + `}]`
	}
	quotas := func(value string) string { return `"vhost_quotas":[{"vhost":"/","value":` + value + `}]` }
	const small, large, none = `{"max-bytes":10}`, `{"max-bytes":1000000000}`, `{"max-bytes":-1}`
	const settings = `"job_records":[{"vhost":"/","keep_millis":86400000}]`
	for name, c := range map[string]struct {
		sections string
		deletes  bool
	}{
		"a small quota in the parameter": {limits("vhost-limits", small), true},
		"a large quota in the parameter": {limits("vhost-limits", large), false},
		"another limit in the parameter": {limits("vhost-limits", `{"max-queues":10}`), false},
		"a parameter of a plugin":        {limits("shovel", `{"max-bytes":10,"max-byte":1}`), false},
		"a quota that is raised later":   {limits("vhost-limits", small) + "," + quotas(large), true},
		"a quota that is removed later":  {limits("vhost-limits", small) + "," + quotas(none), true},
		"a quota that is lowered later":  {limits("vhost-limits", large) + "," + quotas(small), true},
		"a quota that is set later":      {limits("vhost-limits", none) + "," + quotas(small), true},
		"a quota after other settings":   {settings + "," + quotas(small), true},
		"a quota before other settings":  {limits("vhost-limits", small) + "," + settings, true},
	} {
		t.Run(name, func(t *testing.T) {
			s, _ := startWithJob(t)
			warning, finished := `"warnings":[]`, `"message_id":"a"`
			if c.deletes {
				warning, finished = "job records in vhost '/': The oldest", `"jobs":[]`
			}
			s.runSteps(t, []step{
				{"POST", "definitions-check", "{" + c.sections + "}", 200, warning},
				{"POST", "definitions?report=true", "{" + c.sections + "}", 200, warning},
				{"GET", "jobs/%2F/finished", "", 200, finished},
			})
		})
	}
}

// At level 5, existing records do not keep their period.
func TestImportWarnsOfAnOperatorPolicyThatDeletesRecords(t *testing.T) {
	policy := func(millis string) string {
		return `{"parameters":[{"vhost":"/","component":"operator_policy","name":"p",` +
			`"value":{"pattern":"mail","definition":{"keep-jobs-for":` + millis + `}}}]}`
	}
	s := startAtLevel(t, feature.Level5)
	s.finishFirstJob(t)
	s.runSteps(t, []step{
		{"POST", "definitions?report=true", policy("604800000"), 200, `"warnings":[]`},
		{"POST", "definitions?report=true", policy("172800000"), 200, "from up to 7 days to 2 days"},
		{"GET", "job-records/%2F", "", 200, `"keep_millis":86400000`},
	})
}
