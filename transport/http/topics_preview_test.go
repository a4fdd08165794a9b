package http

import "testing"

func TestWarningsOfWhatATopicWouldLose(t *testing.T) {
	s, _ := startNode(t)
	const topic, preview = "streams/%2F/q", "streams/%2F/q?dry_run=true&report=true"
	const compact, none = `{"config":{"cleanup.policy":"compact"}}`, `"warning":""`
	const unset = `{"config":{"cleanup.policy":null}}`
	check := func(config, want string) step {
		return step{"POST", "definitions-check/%2F", `{"topics":[{"name":"q","config":` + config + `}]}`, 200, want}
	}
	s.runSteps(t, []step{
		{"PUT", preview, compact, 200, none},
		check(`{"cleanup.policy":"compact"}`, `"warnings":[]`),
		{"PUT", topic, `{}`, 201, ""},
		{"PUT", preview, compact, 200, none},
		{"PUT", topic + "?report=true", compact, 400, "report needs dry_run"},
	})
	s.runSteps(t, publishThree)
	s.runSteps(t, []step{
		{"PUT", preview, compact, 200, "turn on compaction for stream q, which holds 3 messages"},
		{"PUT", preview, `{"config":{"retention.ms":"1500"}}`, 200, "older than 1500 milliseconds"},
		{"PUT", preview, `{"config":{"retention.ms":"604800000"}}`, 200, none},
		{"PUT", preview, `{"config":{"retention.ms":"-1"}}`, 200, none},
		{"PUT", preview, `{"config":{"retention.bytes":"1"}}`, 200, "beyond 1 B in a partition"},
		{"PUT", preview, `{"config":{"retention.bytes":"1000000"}}`, 200, none},
		check(`{"cleanup.policy":"compact"}`, `"topic 'q' in vhost '/': This will turn on compaction`),
		check(`{"retention.ms":"1500"}`, "older than 1500 milliseconds"),
		check(`{}`, `"warnings":[]`),

		{"PUT", topic, compact, 204, ""},
		{"PUT", preview, compact, 200, none},
		{"PUT", preview, `{"config":{"retention.ms":"1"}}`, 200, none},
		{"PUT", preview, unset, 200, "older than 7 days"},
		check(`{}`, "older than 7 days"),
		{"PUT", "policies/%2F/p", `{"pattern":"q","definition":{"max-age":"3D"}}`, 201, ""},
		{"PUT", preview, unset, 200, "older than 3 days"},
		{"POST", overridesPath, `{"value":{"max-age":"2D"}}`, 204, ""},
		{"PUT", preview, unset, 200, "older than 2 days"},
		{"GET", "queues/%2F/q", "", 200, `"compacted":true`},
	})
}
