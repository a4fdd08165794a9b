package http

import (
	"encoding/json"
	"regexp"
	"testing"
)

func TestPriorities(t *testing.T) {
	s, n := startNode(t)
	startMillis := n.ClusterMillis()
	s.runSteps(t, []step{{"PUT", "queues/%2F/q", ``, 201, ""}, {"GET", "queues/%2F/q/priorities", ``, 200, `{"priorities":[],"complete":true}`}})
	for _, priority := range []string{"9", "0", "9"} {
		s.runSteps(t, []step{{"POST", "exchanges/%2F/amq.default/publish", publishBody("q", `{"priority":`+priority+`}`, "a", "string"), 200, `{"routed":true}`}})
	}
	s.runSteps(t, []step{
		{"GET", "queues/%2F/q/priorities", ``, 200, `{"priorities":[{"priority":9,"messages_ready":2,"oldest_message_age":`},
		{"GET", "queues/%2F/q/priorities", ``, 200, `{"priority":0,"messages_ready":1,"oldest_message_age":`},
		{"GET", "queues/%2F/none/priorities", ``, 404, "no queue 'none'"},
	})
	var got struct {
		Priorities []struct {
			Age *float64 `json:"oldest_message_age"`
		}
	}
	letMessagesAge(t, n)
	body := s.call("GET", "queues/%2F/q/priorities", "").Body
	if err := json.Unmarshal(body.Bytes(), &got); err != nil || len(got.Priorities) != 2 {
		t.Fatalf("priorities = %s (%v), want two", body, err)
	}
	if ages := regexp.MustCompile(`"oldest_message_age":\d+\.\d`).FindAll(body.Bytes(), -1); len(ages) != 2 {
		t.Errorf("priorities = %s, want a decimal point in both ages", body)
	}
	elapsed := float64(n.ClusterMillis()-startMillis+1) / 1000
	for _, p := range got.Priorities {
		if p.Age == nil || *p.Age <= 0 || *p.Age > elapsed {
			t.Errorf("priorities = %s, want ages above 0 and up to %v seconds", body, elapsed)
		}
	}
}
