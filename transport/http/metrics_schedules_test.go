package http

import (
	"strings"
	"testing"
)

func TestScheduleMetrics(t *testing.T) {
	s, _ := startNode(t)
	s.runSteps(t, []step{
		{"PUT", "schedules/%2F/lost", `{"cron":"@every 8760h","routing_key":"no-such-queue"}`, 201, ""},
		{"PUT", "schedules/%2F/idle", `{"cron":"@every 8760h","routing_key":"q","paused":true}`, 201, ""},
		{"POST", "schedules/%2F/lost/actions", `{"action":"run"}`, 200, "unroutable"},
	})
	metrics := getFrom(s, "/metrics", "127.0.0.1:40000", "").Body.String()
	for _, want := range []string{"triagemq_schedules 2", "triagemq_schedules_paused 1", "triagemq_schedules_failing 1", "triagemq_schedules_overdue_seconds 0"} {
		if !strings.Contains(metrics, "\n"+want+"\n") {
			t.Errorf("the metrics lack %s", want)
		}
	}
}
