package http

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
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
		"exemption":                 {nil, []string{"all . 0 " + short, "p q 1 " + roomy}},
		"removed limit": {
			[]string{"op q 0 " + rejects, "p q 0 " + short},
			[]string{"op q 0 " + roomy, "p q 0 " + roomy},
		},
		"removed limit in bytes": {
			[]string{"p q 0 " + rejects, "op q 0 " + tiny},
			[]string{"op q 0 " + large, "p q 0 " + large},
		},
		"overflow moves to the policy": {
			[]string{"op q 0 " + rejects, "p q 0 " + short},
			[]string{"op q 0 " + roomy, "p q 0 " + short + "," + rejects},
		},
		"exemption moves to another policy": {
			[]string{"a q 1 " + roomy, "b other 1 " + roomy, "all . 0 " + short},
			[]string{"a other 1 " + roomy, "b q 1 " + roomy},
		},
		"lower priorities": {
			[]string{"a q 5 " + roomy, "all . 3 " + short},
			[]string{"a q 2 " + roomy, "all . 1 " + short},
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
			"policies":[{"name":"p","pattern":"^q","definition":{"max-length":1,"dead-letter-exchange":"x"}}],
			"bindings":[{"source":"x","destination":"dead","destination_type":"queue"}]}`, 200, `"policies":1`},
		{"GET", "queues/%2F/dead", "", 200, `"messages_ready":2`},
	})
}

func TestRefusedPolicyLeavesTheStoredOne(t *testing.T) {
	s, _ := startNode(t)
	s.runSteps(t, []step{
		{"PUT", "queues/%2F/q", "{}", 201, ""},
		importPolicies(`p q 0 "max-length":9`),
		{"POST", "definitions/%2F", policyFile(`p q 0 "max-length":-1`, `other x 0 "max-length":1`), 400, "not a valid maximum length"},
		{"GET", "policies/%2F/p", "", 200, `"definition":{"max-length":9}`},
		{"GET", "policies/%2F/other", "", 200, `"definition":{"max-length":1}`},
	})
}

// interruptedBroker fails the sessions that declare queues, as a node without a quorum would. It
// counts the other commands.
type interruptedBroker struct {
	*broker.Node
	sessionsLeft int
	operations   int
}

func (b *interruptedBroker) OpenSession(ctx context.Context, spec broker.SessionSpec, h broker.Handler) (*broker.Session, error) {
	if b.sessionsLeft == 0 {
		return nil, broker.ErrOutcomeUnknown
	}
	b.sessionsLeft--
	return b.Node.OpenSession(ctx, spec, h)
}

func (b *interruptedBroker) Operate(ctx context.Context, build func(ref command.Ref) command.Command) (fsm.Effect, error) {
	b.operations++
	return b.Node.Operate(ctx, build)
}

func TestInterruptedImportSaysThatLimitsAreLifted(t *testing.T) {
	const newQueue = `{"queues":[{"name":"new"}]`
	for name, c := range map[string]struct {
		sections string
		sessions int
	}{
		"policy":   {`,"policies":[{"name":"p","pattern":"q","definition":{"max-length":5}}]}`, 0},
		"override": {`,"queue_overrides":[{"name":"q","value":{"max-length":5}}]}`, 1},
	} {
		t.Run(name, func(t *testing.T) {
			s, n := startNode(t)
			s.runSteps(t, []step{{"PUT", "queues/%2F/q", "{}", 201, ""}})
			interrupted := New(Default(), &interruptedBroker{Node: n, sessionsLeft: c.sessions})
			interrupted.runSteps(t, []step{
				{"POST", "definitions/%2F", newQueue + c.sections, 503, "send the request again; " + textLimitsLifted},
				{"GET", "queues/%2F/q", "", 200, `"max-length":{"value":` + string(liftedLimit)},
				{"POST", "definitions/%2F", newQueue + "}", 503, `send the request again"`},
			})
			s.runSteps(t, []step{
				{"POST", "definitions/%2F", newQueue + c.sections, 204, ""},
				{"GET", "queues/%2F/q", "", 200, `"max-length":{"value":5,`},
			})
		})
	}
}

func TestInterimPolicyKeepsStreams(t *testing.T) {
	s, n := startNode(t)
	s.runSteps(t, []step{
		{"PUT", "queues/%2F/s", `{"type":"stream"}`, 201, ""},
		importPolicies(`p s 0 "max-age":"1h"`, `other x 0 "overflow":"reject-publish"`),
	})
	file := `{"queues":[{"name":"new"}],` + policyFile(`p s 0 "max-age":"2h"`)[1:]
	New(Default(), &interruptedBroker{Node: n}).runSteps(t, []step{
		{"POST", "definitions/%2F", file, 503, textLimitsLifted},
		{"GET", "queues/%2F/s", "", 200, `"effective_policy_definition":{"max-age":"` + liftedAge + `"}`},
	})
}

func TestImportSavesAPolicyOnceIfNoMessagesAreAtRisk(t *testing.T) {
	s, n := startNode(t)
	counted := &interruptedBroker{Node: n}
	expectOperations := func(want int, entry string) {
		t.Helper()
		counted.operations = 0
		New(Default(), counted).runSteps(t, []step{importPolicies(entry)})
		if counted.operations != want {
			t.Errorf("importing %s took %d commands, want %d", entry, counted.operations, want)
		}
	}
	expectOperations(1, `p q 0 "max-length":1`) // There are no queues.
	s.runSteps(t, []step{{"PUT", "queues/%2F/q", "{}", 201, ""}})
	expectOperations(1, `p q 0 "max-length":1`) // The policy is unchanged.
	s.runSteps(t, []step{{"PUT", "policies/%2F/p", `{"pattern":"q","apply-to":"queues","definition":{"max-length":1}}`, 204, ""}})
	expectOperations(2, `p q 0 "max-length":1`)
	expectOperations(2, `p q 0 "message-ttl":1`)
	expectOperations(1, `p q 0 "message-ttl":2`) // No policy has a limit.
}

func TestWhatAnInterruptedImportLeavesOfPolicies(t *testing.T) {
	const limited, lifted = `"max-length":5`, `"max-length":` + string(liftedLimit)
	parameter := func(component string) string {
		return `{"parameters":[{"component":"` + component + `","name":"op","value":{"pattern":"q","definition":{` + limited + `}}}]}`
	}
	for name, c := range map[string]struct{ file, path, want string }{
		"operator policy": {parameter("operator_policy"), "operator-policies/%2F/op", `{` + lifted + `}`},
		"other parameter": {parameter("shovel"), "operator-policies/%2F", `[]`},
		"only an age":     {policyFile(`p q 0 "max-age":"1h"`), "policies/%2F/p", liftedAge},
		"no rejection":    {policyFile(`p q 0 "overflow":"drop-head","expires":9000000,` + limited), "policies/%2F/p", `"drop-head"`},
	} {
		t.Run(name, func(t *testing.T) {
			s, n := startNode(t)
			s.runSteps(t, []step{{"PUT", "queues/%2F/q", "{}", 201, ""}})
			New(Default(), &interruptedBroker{Node: n}).runSteps(t, []step{
				{"POST", "definitions/%2F", `{"queues":[{"name":"new"}],` + c.file[1:], 503, ""},
				{"GET", c.path, "", 200, c.want},
			})
		})
	}
}

func TestCheckSeesTheRealPolicies(t *testing.T) {
	s, _ := startNode(t)
	file := `{"queues":[{"name":"q"}],` + policyFile(`p q 0 "max-length":5`)[1:]
	s.runSteps(t, []step{
		{"PUT", "queues/%2F/q", "{}", 201, ""},
		{"POST", "definitions-check/%2F", file, 200, `"counts":{"create":1,"change":0,`},
	})
}
