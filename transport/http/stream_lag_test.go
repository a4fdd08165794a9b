package http

import (
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker/history"
)

const lagPath = "streams/%2F/events/lag?range=60"

func putOffsetStep(name, offset string, status int) step {
	return step{"PUT", "streams/%2F/events/offsets/" + name, `{"create":true,"offset":` + offset + `}`, status, ""}
}

func TestLagHistory(t *testing.T) {
	withHistory(t, func(t *testing.T, s *Server) {
		publish := publishStep("%2F", "events")
		s.runSteps(t, []step{
			{"PUT", "queues/%2F/events", `{"type":"stream"}`, 201, ""},
			{"GET", lagPath, "", 200, `"total":0,"items":[]`},
			publish, publish, putOffsetStep("Mail", "0", 201), putOffsetStep("search", "1", 201),
		})
		time.Sleep(history.Interval)
		s.runSteps(t, []step{publish, putOffsetStep("Mail", "3", 204)})
		time.Sleep(history.Interval)
		const gaps = `"lag":[null,null,null,null,null,null,null,null,null,`
		const search, mail = `{"name":"search",` + gaps + `0,1,2]}`, `{"name":"Mail",` + gaps + `0,2,0]}`
		s.runSteps(t, []step{
			{"GET", lagPath, "", 200, `"total":2,"items":[` + search + "," + mail + "]"},
			{"GET", lagPath + "&limit=1", "", 200, `"total":2,"items":[` + search + "]"},
			{"GET", lagPath + "&name=mai", "", 200, `"total":1,"items":[` + mail + "]"},
			{"GET", lagPath + "&limit=21", "", 400, ""},
			{"GET", lagPath + "&nmae=mail", "", 400, ""},
			{"GET", "streams/%2F/none/lag", "", 404, ""},
			{"DELETE", "streams/%2F/events/offsets/search", "", 204, ""},
		})

		// A deleted name loses its history, and the other one keeps it.
		time.Sleep(time.Minute)
		s.runSteps(t, []step{
			putOffsetStep("search", "3", 201),
			{"GET", "streams/%2F/events/lag?range=300&name=mail", "", 200, `null,0,2,0,`},
			{"GET", "streams/%2F/events/lag?range=300&name=search", "", 200, `null,0,0,0,`},
		})
	})
}

func TestLagHistoryNeedsReadPermission(t *testing.T) {
	s, _ := startNode(t)
	s.runSteps(t, []step{
		{"PUT", "queues/%2F/events", `{"type":"stream"}`, 201, ""},
		{"PUT", "users/ann", `{"password":"ann","tags":"monitoring"}`, 201, ""},
		{"PUT", "permissions/%2F/ann", `{"configure":".*","write":".*","read":"^other$"}`, 201, ""},
	})
	w := s.callAs("ann", "ann", "GET", lagPath, "")
	if w.Code != 401 {
		t.Errorf("GET %s without read permission = %d, want 401", lagPath, w.Code)
	}
	if !strings.Contains(w.Body.String(), "read") {
		t.Errorf("the error %s does not name the missing permission", w.Body)
	}
}
