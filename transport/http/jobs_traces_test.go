package http

import (
	"strings"
	"testing"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// reportCutText leases the first job of "q", and reports a text that was too long. It then deletes
// the job, or returns it to its queue.
func (s *Server) reportCutText(t *testing.T, firstLine string, failed, deletes bool) {
	t.Helper()
	node := s.broker.(*broker.Node)
	submit := func(build func(command.Ref, uint64) command.Command) broker.Reply {
		reply, err := node.Request(t.Context(), broker.Principal{VHost: "/", User: "guest"}, build)
		if err != nil {
			t.Fatal(err)
		}
		return reply
	}
	handle := submit(func(ref command.Ref, request uint64) command.Command {
		return &command.Receive{Ref: ref, Request: request, Queue: "q", Messages: 1, VisibilityMillis: command.LeaseMillisMax}
	}).Items[0].Lease.Handle
	text := firstLine + "\n" + strings.Repeat("x", command.LongReportBytesMax-len(firstLine+"\n…")) + "…"
	submit(func(ref command.Ref, request uint64) command.Command {
		report := &command.LongReportRequest{ReportExtras: command.ReportExtras{IsCut: true}}
		report.Ref, report.Request, report.Handle = ref, request, handle
		report.Reported = command.Reported{Queue: "q", Text: text, Failed: failed}
		return report
	})
	submit(func(ref command.Ref, request uint64) command.Command {
		if deletes {
			return &command.Settle{Ref: ref, Request: request, Queue: "q", Handles: []command.Handle{handle}}
		}
		return &command.Extend{Ref: ref, Request: request, Queue: "q", Extensions: []command.Extension{{Handle: handle}}}
	})
}

func TestSingleMessageShowsItsTraceAndItsReport(t *testing.T) {
	const (
		traceID = "4bf92f3577b34da6a3ce929d0e0e4736"
		headers = `"headers":{"traceparent":"00-` + traceID + `-00f067aa0ba902b7-01"}`
		trace   = `"trace_id":"` + traceID + `","trace_url":"https://traces.example.org/` + traceID + `"`
	)
	s, _ := startNode(t)
	s.cfg.TraceURL = "https://traces.example.org/{trace_id}"
	s.declareQueue(t, "q", "")
	s.runSteps(t, []step{
		{"PUT", "job-records/%2F", `{"keep_millis":86400000,"bodies":true}`, 204, ""},
		enqueueStep("q", `"id":"fails",`+headers, 201, ""),
		enqueueStep("q", `"id":"succeeds",`+headers, 201, ""),
	})

	s.reportCutText(t, "boom", true, false)
	var search schema.JobSearch
	s.decode(t, "GET", "jobs/%2F?id=fails", "", &search)
	queued := "queues/%2F/q/messages/" + search.Jobs[0].ID
	s.runSteps(t, []step{
		{"GET", queued, "", 200, trace + `,"stack_trace":"xxx`},
		{"GET", queued, "", 200, `x…","stack_trace_cut":true`},
	})

	s.reportCutText(t, "boom", true, true)
	s.reportCutText(t, "done", false, true)
	failed, succeeded := "jobs/%2F/finished/"+s.recordOf(t, "fails"), "jobs/%2F/finished/"+s.recordOf(t, "succeeds")
	s.runSteps(t, []step{
		{"GET", failed, "", 200, trace + `,"stack_trace":"xxx`},
		{"GET", failed, "", 200, `x…","stack_trace_cut":true,"error":"boom"`},
		{"GET", succeeded, "", 200, `"result":"done\nxxx`},
		{"GET", succeeded, "", 200, `x…","result_cut":true`},
	})
}
