package http

import (
	"fmt"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/broker/findings"
)

// Jobs in a back-off are not ready, so their queues have no age to be ordered by.
func TestMoreRetryingJobsSortFirst(t *testing.T) {
	score := func(retrying int) float64 {
		return troubleScore(object{{"backlog", findings.BacklogRetrying}, {"messages_retrying", retrying}}, nil)
	}
	if more, fewer := score(2), score(1); more <= fewer {
		t.Errorf("two retrying jobs score %f, want more than the %f of one", more, fewer)
	}
}

// Ages have to be measured at one instant. Otherwise the queues that are read last look older, and
// equal queues change places from one request to the next.
func TestQueuesOfEqualAgeKeepTheirOrder(t *testing.T) {
	s, _ := startNode(t)
	var queues, bindings, names []string
	for i := range 300 {
		queues = append(queues, fmt.Sprintf(`{"vhost":"/","name":"q%03d"}`, i))
		bindings = append(bindings, fmt.Sprintf(`{"vhost":"/","source":"amq.fanout","destination":"q%03d","destination_type":"queue","routing_key":""}`, i))
		names = append(names, fmt.Sprintf(`{"name":"q%03d"}`, i))
	}
	want := "[" + strings.Join(names, ",") + "]"
	s.runSteps(t, []step{
		{"POST", "definitions", `{"queues":[` + strings.Join(queues, ",") + `],"bindings":[` + strings.Join(bindings, ",") + `]}`, 204, ""},
		{"POST", "exchanges/%2F/amq.fanout/publish", publishBody("", `{}`, "job", "string"), 200, `{"routed":true}`},
		{"GET", "queues?sort=oldest_message_age&sort_reverse=true&columns=name", "", 200, want},
		{"GET", "queues?sort=trouble&sort_reverse=true&columns=name", "", 200, want},
	})
}
