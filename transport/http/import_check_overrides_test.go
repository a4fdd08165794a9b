package http

import (
	"slices"
	"testing"
)

func TestCheckWarnsOfWhatOverridesWouldDrop(t *testing.T) {
	s, _ := startNode(t)
	s.runSteps(t, append([]step{
		{"PUT", "queues/%2F/q", `{"arguments":{"x-max-length":1}}`, 201, ""},
		{"POST", overridesPath, `{"value":{"max-length":9}}`, 204, ""},
	}, publishThree...))
	const dropsTwo = "This will drop 2 of the 3 ready messages of queue q."
	const rejects = `,"policies":[{"name":"p","pattern":"","definition":{"overflow":"reject-publish"}}]`
	const deadLetters = `,"policies":[{"name":"p","pattern":"","definition":{"dead-letter-exchange":"amq.fanout"}}]`
	for _, test := range []struct{ name, value, otherSections, want string }{
		{"enough room", `{"max-length":3}`, "", ""},
		{"lower limit", `{"max-length":1}`, "", dropsTwo},
		{"removed override", `{}`, "", dropsTwo},
		{"refused entry", `{"max-length":1,"unknown":1}`, "", ""},
		{"no dropping", `{"max-length":1,"overflow":"reject-publish"}`, "", ""},
		{"policy that dead-letters", `{}`, deadLetters, "This will dead-letter 2 of the 3 ready messages of queue q. " + deadLetterCaution},
		{"policy that prevents dropping", `{"max-length":1}`, rejects, ""},
		{"imported exchange", `{"max-length":9,"dead-letter-exchange":"x"}`, `,"exchanges":[{"name":"x","type":"fanout"}]`, ""},
		{"missing exchange", `{"max-length":9,"dead-letter-exchange":"x"}`, "",
			"The exchange x does not exist, so dead letters can be lost until it is declared."},
	} {
		var want []string
		if test.want != "" {
			want = []string{"overrides of queue 'q' in vhost '/': " + test.want}
		}
		file := `{"queue_overrides":[{"name":"q","value":` + test.value + `}]` + test.otherSections + `}`
		if got := s.checkFile(t, "definitions-check/%2F", file).Warnings; !slices.Equal(got, want) {
			t.Errorf("%s: the warnings are %q, want %q", test.name, got, want)
		}
	}
	const newQueue = `{"queues":[{"name":"new"}],"queue_overrides":[{"name":"new","value":{"dead-letter-exchange":"x"}}]}`
	if got := s.checkFile(t, "definitions-check/%2F", newQueue).Warnings; len(got) > 0 {
		t.Errorf("a new queue has the warnings %q", got)
	}
	s.runSteps(t, []step{
		{"GET", "queues/%2F/q", "", 200, `"messages_ready":3`},
	})
}

func TestCheckWarnsOfWhatOverridesWouldRemoveFromAStream(t *testing.T) {
	s, _ := startNode(t)
	s.runSteps(t, append([]step{{"PUT", "queues/%2F/q", `{"durable":true,"arguments":{"x-queue-type":"stream"}}`, 201, ""}}, publishThree...))
	const file = `{"queue_overrides":[{"name":"q","value":{"max-length-bytes":1}}]}`
	const want = "This will remove the oldest messages of stream q"
	s.runSteps(t, []step{
		{"POST", "definitions-check/%2F", file, 200, `"overrides of queue 'q' in vhost '/': ` + want},
		{"POST", overridesPath + "?dry_run=true", `{"value":{"max-length-bytes":1}}`, 200, want},
	})
}
