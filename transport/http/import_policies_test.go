package http

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/triagemq/triagemq/broker"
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
		"lowered limit":             {[]string{"op q 0 " + roomy}, []string{"op q 0 " + short, "p q 0 " + rejects}},
		"wider pattern":             {[]string{"op other 0 " + short}, []string{"op q 0 " + short, "p q 0 " + rejects}},
		"limit with overflow":       {nil, []string{"op q 0 " + roomy + "," + rejects, "p q 0 " + short}},
		"exemption after the limit": {nil, []string{"all . 0 " + short, "exempt q 1 " + roomy}},
		"exemption that another takes over": {
			[]string{"first q 2 " + roomy, "all . 0 " + short},
			[]string{"first other 2 " + roomy, "second q 1 " + roomy},
		},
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

func TestImportedPolicyLimitsAfterItsExchangeExists(t *testing.T) {
	s, _ := startNode(t)
	s.fillQueue(t, "q", "a", "b", "c")
	s.runSteps(t, []step{
		{"POST", "definitions/%2F?report=true", `{"queues":[{"name":"dead"}],"exchanges":[{"name":"x","type":"fanout"}],
			"policies":[{"name":"p","pattern":"^q","definition":{"dead-letter-exchange":"x","max-length":1}}],
			"bindings":[{"source":"x","destination":"dead","destination_type":"queue"}]}`, 200, "This will dead-letter 2 of"},
		{"GET", "queues/%2F/dead", "", 200, `"messages_ready":2`},
	})
}

func TestImportMakesRoomInADeadLetterQueueFirst(t *testing.T) {
	s, _ := startNode(t)
	s.fillQueue(t, "q", "a", "b", "c")
	s.fillQueue(t, "dead")
	const deadLetters = `"dead-letter-exchange":"","dead-letter-routing-key":"dead"`
	s.runSteps(t, []step{
		importPolicies(`d ^dead 0 "max-length":1`),
		importPolicies(`p ^q 0 "max-length":0,`+deadLetters, `d ^dead 0 "max-length":9,"message-ttl":600000`),
		{"GET", "queues/%2F/dead", "", 200, `"messages_ready":3`},
	})
}

// Whichever of two exemptions is saved first, the general limit applies to one queue in between.
func TestImportOfPoliciesThatSwapTheirQueues(t *testing.T) {
	s, _ := startNode(t)
	const roomy = ` 1 "max-length":9`
	first, swapped := []string{"a ^q" + roomy, "b ^r" + roomy}, []string{"a ^r" + roomy, "b ^q" + roomy}
	s.fillQueue(t, "q", "a", "b", "c")
	s.fillQueue(t, "r")
	s.runSteps(t, []step{
		importPolicies(append(first, `all . 0 "max-length":1`)...),
		importPolicies(swapped...), // The queue r has nothing to lose.
		{"GET", "queues/%2F/q", "", 200, `"policy":"b"`},
	})
	s.fillQueue(t, "r", "a", "b")
	s.runSteps(t, []step{
		{"POST", "definitions/%2F", policyFile(first...), 400, "2 of 2 definitions were refused: policy 'a' in vhost '/': " + errNoSafeOrder.text()},
		{"POST", "definitions/%2F", policyFile(first...), 400, `"policies":0`},
		{"GET", "queues/%2F/r", "", 200, `"messages_ready":2`},
		// The advice of the error works.
		importPolicies(`lift . 9 "max-length":99`),
		importPolicies(first...),
		{"DELETE", "policies/%2F/lift", "", 204, ""},
		{"GET", "queues/%2F/q", "", 200, `"messages_ready":3`},
		{"GET", "queues/%2F/r", "", 200, `"messages_ready":2`},
	})
}

// TestRandomImportsDropOnlyWhatTheirResultDrops compares each queue with a twin in another virtual
// host, which gets the same policies while it is empty and its messages afterward.
func TestRandomImportsDropOnlyWhatTheirResultDrops(t *testing.T) {
	s, _ := startNode(t)
	queues := []string{"q", "r", "s"}
	entry := rapid.Custom(func(t *rapid.T) string {
		return fmt.Sprintf(`%s %s %d "max-length":%d`,
			rapid.SampledFrom([]string{"a", "b", "c", "op1", "op2"}).Draw(t, "name"),
			rapid.SampledFrom([]string{".", "q", "r", "[qr]", "[rs]"}).Draw(t, "pattern"),
			rapid.IntRange(0, 2).Draw(t, "priority"), rapid.IntRange(1, 3).Draw(t, "limit"))
	})
	fill := func(vhost string) {
		for _, queue := range slices.Repeat(queues, 3) {
			s.call("POST", "exchanges/"+vhost+"/amq.default/publish", publishBody(queue, `{}`, "m", "string"))
		}
	}
	length := func(vhost, queue string) int {
		var q struct{ Messages int }
		if err := json.Unmarshal(s.call("GET", "queues/"+vhost+"/"+queue, "").Body.Bytes(), &q); err != nil {
			t.Fatal(err)
		}
		return q.Messages
	}
	rapid.Check(t, func(rt *rapid.T) {
		old, next := rapid.SliceOfN(entry, 0, 4).Draw(rt, "old"), rapid.SliceOfN(entry, 1, 4).Draw(rt, "next")
		for _, vhost := range []string{"full", "twin"} {
			s.call("DELETE", "vhosts/"+vhost, "")
			s.runSteps(t, []step{
				{"PUT", "vhosts/" + vhost, "{}", 201, ""},
				{"POST", "definitions/" + vhost, `{"queues":[{"name":"q"},{"name":"r"},{"name":"s"}],` + policyFile(old...)[1:], 204, ""},
			})
		}
		fill("full")
		before := map[string]int{}
		for _, queue := range queues {
			before[queue] = length("full", queue)
		}
		reply := s.call("POST", "definitions/full", policyFile(next...))
		isRefused := strings.Contains(reply.Body.String(), errNoSafeOrder.text())
		if reply.Code != 204 && !isRefused {
			rt.Fatalf("the import returned %d %s", reply.Code, reply.Body)
		}
		s.runSteps(t, []step{{"POST", "definitions/twin", policyFile(next...), 204, ""}})
		fill("twin")
		for _, queue := range queues {
			got, want := length("full", queue), min(before[queue], length("twin", queue))
			if got < want || got > want && !isRefused || want == 0 {
				rt.Errorf("queue %s has %d messages, want %d", queue, got, want)
			}
		}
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
	const file = `{"queue_overrides":[{"name":"q","value":{"max-length":5}}],
		"policies":[{"name":"p","pattern":"","definition":{"max-length":1}}]}`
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

func TestImportMakesRoomInADeadLetterQueueWithOverrides(t *testing.T) {
	s, _ := startNode(t)
	s.fillQueue(t, "q", "a", "b", "c")
	s.runSteps(t, []step{
		{"PUT", "queues/%2F/dead", `{"arguments":{"x-max-length":1}}`, 201, ""},
		{"POST", "definitions/%2F", `{"queue_overrides":[
			{"name":"q","value":{"max-length":0,"dead-letter-exchange":"","dead-letter-routing-key":"dead"}},
			{"name":"dead","value":{"max-length":9}}]}`, 204, ""},
		{"GET", "queues/%2F/dead", "", 200, `"messages_ready":3`},
	})
}

func TestImportKeepsATopicWhoseRetentionChangesItsSource(t *testing.T) {
	s, n := startNode(t)
	file := func(policyBytes int, config string) step {
		return step{"POST", "definitions/%2F", fmt.Sprintf(`{"topics":[{"name":"q","config":{%s}}],
			"policies":[{"name":"p","pattern":"","definition":{"max-length-bytes":%d}}]}`, config, policyBytes), 204, ""}
	}
	const roomy = `"retention.bytes":"1000000"`
	s.runSteps(t, append([]step{file(1, roomy)}, publishThree...))
	// The old policy never applies alone, even if the import stops.
	interrupted := file(2_000_000, "")
	interrupted.status, interrupted.contains = 503, textLimitsLifted
	New(Default(), &interruptedBroker{Node: n}).runSteps(t, []step{
		interrupted,
		{"GET", "definitions/%2F", "", 200, `"config":{"retention.bytes":"-1","retention.ms":"-1"}`},
	})
	s.runSteps(t, []step{
		file(2_000_000, ""),
		{"GET", "queues/%2F/q", "", 200, `"messages":3`},
		{"GET", "definitions/%2F", "", 200, `"config":{}`},
		file(1, roomy),
		{"GET", "queues/%2F/q", "", 200, `"messages":3`},
		{"GET", "definitions/%2F", "", 200, `"config":{` + roomy + `}`},
	})
}

// Each policy raises one limit and lowers another, so every order passes through a stricter TTL or
// expiry. The length limit is the intended one.
func TestImportAcceptsAnIntendedLossInAMixedStep(t *testing.T) {
	s, _ := startNode(t)
	s.fillQueue(t, "q", "a", "b", "c")
	s.runSteps(t, []step{
		importPolicies(`p q 0 "message-ttl":600000`, `op q 0 "expires":600000`),
		importPolicies(`p q 0 "max-length":2`, `op q 0 "max-length":2`),
		{"GET", "queues/%2F/q", "", 200, `"messages_ready":2`},
	})
}

func TestLockIsTheReasonWhyAnImportRefusesPolicies(t *testing.T) {
	s, _ := startNode(t)
	s.fillQueue(t, "q", "a", "b", "c")
	s.runSteps(t, []step{{"PUT", rootLock, "", 204, ""}})
	reply := s.call("POST", "definitions", `{"policies":[
		{"vhost":"/","name":"exempt","pattern":"q","priority":1,"definition":{"max-length":9}},
		{"vhost":"/","name":"all","pattern":"","definition":{"max-length":1}}]}`).Body.String()
	if !strings.Contains(reply, "2 of 2 definitions were refused") || strings.Contains(reply, errNoSafeOrder.text()) {
		t.Errorf("the import answered %s, want two refusals because of the lock", reply)
	}
}

// The transition has no trials, so any attempt to try a policy would panic.
func TestPoliciesAreNotTriedInVain(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	risky := deferredPolicy{command: &command.PutPolicy{Name: "risky"}}
	transition := policyTransition{
		importer:  &importer{request: &request{http: httptest.NewRequestWithContext(ctx, "POST", "/", nil)}},
		postponed: map[*command.PutPolicy]postponedStep{risky.command: {risk: riskLater}},
	}
	if left, err := transition.saveThoseWithin(riskIntended, []deferredPolicy{risky}); len(left) != 1 || err != nil {
		t.Errorf("saveThoseWithin() = %v, %v; want the policy to keep waiting", left, err)
	}
	cancel()
	if _, err := transition.saveThoseWithin(riskLater, []deferredPolicy{risky}); !stopsImport(err) {
		t.Errorf("after the request has ended, saveThoseWithin() = %v, want an error that stops the import", err)
	}
}
