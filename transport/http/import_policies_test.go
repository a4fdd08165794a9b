package http

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/broker"
)

// policyFile returns definitions with the given entries, each of which is "NAME PATTERN PRIORITY
// SETTINGS". A name that begins with "op" makes an operator policy.
func policyFile(entries ...string) string {
	var policies, parameters []string
	for _, e := range entries {
		words := strings.SplitN(e, " ", 4)
		value := fmt.Sprintf(`"pattern":%q,"priority":%s,"definition":{%s}`, words[1], words[2], words[3])
		if strings.HasPrefix(e, "op") {
			parameters = append(parameters, fmt.Sprintf(`{"component":"operator_policy","name":%q,"value":{%s}}`, words[0], value))
		} else {
			policies = append(policies, fmt.Sprintf(`{"name":%q,%s}`, words[0], value))
		}
	}
	return `{"policies":[` + strings.Join(policies, ",") + `],"parameters":[` + strings.Join(parameters, ",") + `]}`
}

func importPolicies(entries ...string) step {
	return step{"POST", "definitions/%2F", policyFile(entries...), 204, ""}
}

func TestImportedPoliciesDropNothingThatOldAndNewOnesKeep(t *testing.T) {
	const short, roomy, rejects = `"max-length":1`, `"max-length":9`, `"overflow":"reject-publish"`
	const tiny, large = `"max-length-bytes":1`, `"max-length-bytes":99`
	for name, c := range map[string]struct{ old, next []string }{
		"operator's limit":          {nil, []string{"op q 0 " + short, "p q 0 " + rejects}},
		"operator's limit in bytes": {nil, []string{"op q 0 " + tiny, "p q 0 " + rejects}},
		"operator's overflow":       {nil, []string{"op q 0 " + rejects, "p q 0 " + short}},
		"lowered limit":             {[]string{"op q 0 " + roomy}, []string{"op q 0 " + short, "p q 0 " + rejects}},
		"wider pattern":             {[]string{"op other 0 " + short}, []string{"op q 0 " + short, "p q 0 " + rejects}},
		"limit with overflow":       {nil, []string{"op q 0 " + roomy + "," + rejects, "p q 0 " + short}},
		"removed limit in bytes": {
			[]string{"p q 0 " + rejects, "op q 0 " + tiny},
			[]string{"op q 0 " + large, "p q 0 " + large},
		},
	} {
		t.Run(name, func(t *testing.T) {
			s, _ := startNode(t)
			s.runSteps(t, append([]step{{"PUT", "queues/%2F/q", "{}", 201, ""}}, publishThree...))
			for _, entry := range c.old {
				s.runSteps(t, []step{importPolicies(entry)})
			}
			s.runSteps(t, []step{
				importPolicies(c.next...),
				{"GET", "queues/%2F/q", "", 200, `"messages_ready":3`},
				{"POST", "definitions-check/%2F", policyFile(c.next...), 200, `"counts":{"create":0,"change":0,"unchanged":2,`},
			})
		})
	}
}

func TestImportedPolicyDeadLettersToAnImportedExchange(t *testing.T) {
	s, _ := startNode(t)
	s.runSteps(t, append([]step{{"PUT", "queues/%2F/q", "{}", 201, ""}}, publishThree...))
	s.runSteps(t, []step{
		{"POST", "definitions/%2F?report=true", `{"queues":[{"name":"dead"}],"exchanges":[{"name":"x","type":"fanout"}],
			"policies":[{"name":"p","pattern":"^q","definition":{"dead-letter-exchange":"x"}}],
			"parameters":[{"component":"operator_policy","name":"op","value":{"pattern":"^q","definition":{"max-length":1,"overflow":"drop-head"}}}],
			"bindings":[{"source":"x","destination":"dead","destination_type":"queue"}]}`, 200, `"policies":1`},
		{"GET", "queues/%2F/dead", "", 200, `"messages_ready":2`},
	})
}

func TestImportOfAnOperatorPolicyThatIsInvalidOrRepeated(t *testing.T) {
	s, _ := startNode(t)
	s.runSteps(t, append([]step{{"PUT", "queues/%2F/q", "{}", 201, ""}}, publishThree...))
	s.runSteps(t, []step{
		importPolicies(`op q 0 "max-length":9`),
		{"POST", "definitions/%2F", policyFile(`op q 0 "max-length":-1`), 400, "not a valid maximum length"},
		{"GET", "operator-policies/%2F/op", "", 200, `"definition":{"max-length":9}`},
		importPolicies(`op q 0 "max-length":1`, `op q 0 "max-length":10`, `op2 x 0 "max-length":2`),
		{"GET", "operator-policies/%2F/op", "", 200, `"definition":{"max-length":10}`},
		{"GET", "operator-policies/%2F/op2", "", 200, `"definition":{"max-length":2}`},
		{"GET", "queues/%2F/q", "", 200, `"messages_ready":3`},
	})
}

// interruptedBroker fails all sessions after the first, as a node that loses its quorum would.
type interruptedBroker struct {
	*broker.Node
	wasOpened bool
}

func (b *interruptedBroker) OpenSession(ctx context.Context, spec broker.SessionSpec, h broker.Handler) (*broker.Session, error) {
	if b.wasOpened {
		return nil, broker.ErrOutcomeUnknown
	}
	b.wasOpened = true
	return b.Node.OpenSession(ctx, spec, h)
}

func TestInterruptedImportSaysThatLimitsAreLifted(t *testing.T) {
	const newQueue = `{"queues":[{"name":"new"}]`
	const file = newQueue + `,"queue_overrides":[{"name":"q","value":{"max-length":5}}]}`
	s, n := startNode(t)
	s.runSteps(t, []step{{"PUT", "queues/%2F/q", "{}", 201, ""}})
	New(Default(), &interruptedBroker{Node: n}).runSteps(t, []step{
		{"POST", "definitions/%2F", file, 503, "send the request again; " + textLimitsLifted},
		{"GET", "queues/%2F/q", "", 200, `"max-length":{"value":` + string(liftedLimit)},
		{"POST", "definitions/%2F", newQueue + "}", 503, `send the request again"`},
	})
	s.runSteps(t, []step{
		{"POST", "definitions/%2F", file, 204, ""},
		{"GET", "queues/%2F/q", "", 200, `"max-length":{"value":5,`},
	})
}
