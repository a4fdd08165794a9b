package http

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"
)

// moveAnswer is what a step of a move is answered with.
type moveAnswer struct {
	Name        string
	Moved, Left int
	To          map[string]int
	Next        *string
}

func (s *Server) move(t *testing.T, path string) (a moveAnswer) {
	t.Helper()
	answer := s.ask("POST", path, "")
	if err := json.Unmarshal(answer.Body.Bytes(), &a); err != nil || answer.Code != 200 {
		t.Fatalf("%s: %d %s: %v", path, answer.Code, answer.Body, err)
	}
	return a
}

func TestReplayMoveUndo(t *testing.T) {
	s, _ := startNode(t)
	const jobs = 1200 // more than one command moves
	steps := []step{
		{"PUT", "queues/%2F/dead", `{"durable":true}`, 201, ""},
		{"PUT", "queues/%2F/other", `{"durable":true}`, 201, ""},
		{"PUT", "queues/%2F/lost", `{"durable":true,"arguments":{"x-dead-letter-exchange":"","x-dead-letter-routing-key":"dead"}}`, 201, ""},
		{"PUT", "queues/%2F/jobs", `{"durable":true,"arguments":{"x-dead-letter-exchange":"","x-dead-letter-routing-key":"dead"}}`, 201, ""},
		{"POST", "exchanges/%2F/amq.default/publish", toPublish("lost", `{}`, "x", "string"), 200, `{"routed":true}`},
		{"POST", "queues/%2F/lost/get", `{"count":1,"ackmode":"reject_requeue_false","encoding":"auto"}`, 200, ``},
		{"DELETE", "queues/%2F/lost", ``, 204, ``},
	}
	for i := range jobs {
		steps = append(steps, step{"POST", "exchanges/%2F/amq.default/publish", toPublish("jobs", fmt.Sprintf(`{"headers":{"odd":%d}}`, i%2), fmt.Sprint(i), "string"), 200, `{"routed":true}`})
	}
	s.walk(t, append(steps,
		step{"POST", "queues/%2F/jobs/get", fmt.Sprintf(`{"count":%d,"ackmode":"reject_requeue_false","encoding":"auto"}`, jobs), 200, ``},
		step{"POST", "queues/%2F/dead/messages/dance", ``, 404, `Not Found`},
		step{"POST", "queues/%2F/dead/messages/move", ``, 400, `move wants to=QUEUE`},
		step{"POST", "queues/%2F/dead/messages/replay?to=other", ``, 400, `move wants to=QUEUE`},
		step{"POST", "queues/%2F/dead/messages/replay?raeson=rejected", ``, 400, `unknown parameter`},
		step{"POST", "queues/%2F/dead/messages/move?to=none&dry_run=true", ``, 404, `no queue 'none' in vhost '/'`},
	))
	counts := func(when string, want map[string]int) {
		t.Helper()
		for queue, n := range want {
			if got := len(s.payloads(t, "queues/%2F/"+queue+"/messages", "", 1000)); got != n {
				t.Errorf("%s %s has %d messages, not %d", when, queue, got, n)
			}
		}
	}
	if a := s.move(t, "queues/%2F/dead/messages/replay?dry_run=true"); a.Moved != jobs || a.Left != 1 || len(a.To) != 1 || a.To["jobs"] != jobs || a.Next != nil {
		t.Errorf("a dry run: %+v", a)
	}
	counts("after a dry run", map[string]int{"dead": jobs + 1, "jobs": 0})
	first := s.move(t, "queues/%2F/dead/messages/replay?header=odd%3D1&limit=10")
	if first.Moved != 10 || first.Next == nil {
		t.Errorf("the first ten: %+v", first)
	}
	rest := s.move(t, "queues/%2F/dead/messages/replay?header=odd%3D1&name="+first.Name+"&after="+*first.Next)
	if rest.Moved != jobs/2-10 || rest.Name != first.Name || rest.Next != nil {
		t.Errorf("the rest: %+v", rest)
	}
	counts("replayed,", map[string]int{"dead": jobs/2 + 1, "jobs": jobs / 2})
	if a := s.move(t, "queues/%2F/jobs/messages/move?to=other"); a.Moved != jobs/2 {
		t.Errorf("%+v", a)
	}
	if a := s.move(t, "moves/%2F/"+first.Name+"/undo"); a.Moved != 0 {
		t.Errorf("undone is what has been moved again: %+v", a)
	}
	deleted := s.move(t, "queues/%2F/other/messages/delete?header=odd%3D1")
	counts("deleted,", map[string]int{"other": 0, "triagemq.deleted": jobs / 2})
	if a := s.move(t, "moves/%2F/"+deleted.Name+"/undo"); a.Moved != jobs/2 || a.Next != nil {
		t.Errorf("%+v", a)
	}
	counts("undone,", map[string]int{"other": jobs / 2, "triagemq.deleted": 0})
	if a := s.move(t, "queues/%2F/other/messages/delete?forever=true"); a.Moved != jobs/2 {
		t.Errorf("%+v", a)
	}
	counts("in the end", map[string]int{"other": 0, "triagemq.deleted": 0, "dead": jobs/2 + 1})
}

func TestMalformedRequestsMoveNothing(t *testing.T) {
	s, _ := startNode(t)
	const remove = "queues/%2F/a/messages/delete?"
	s.walk(t, []step{
		{"PUT", "queues/%2F/a", `{"durable":true}`, 201, ""},
		{"POST", "exchanges/%2F/amq.default/publish", toPublish("a", `{}`, "job", "string"), 200, `{"routed":true}`},
		{"POST", remove + "forever=true&body=50%", "", 400, "not URL-encoded"},
		{"POST", remove + "forever=true&body=a;b", "", 400, "not URL-encoded"},
		{"POST", remove + "forever=true", `{"dry_run":true}`, 400, "in the query"},
		{"POST", remove + "forever=true", `dry_run=true`, 400, ""},
		{"POST", remove + "forever=true&dry_run=True", "", 400, "true or false"},
		{"POST", remove + "forever=flase", "", 400, "true or false"},
	})
	var page struct{ Messages []struct{ ID string } }
	if err := json.Unmarshal(s.ask("GET", "queues/%2F/a/messages", "").Body.Bytes(), &page); err != nil || len(page.Messages) != 1 {
		t.Fatalf("%d messages are left of 1: %v", len(page.Messages), err)
	}
	edit := "queues/%2F/a/messages/" + page.Messages[0].ID + "/replay?to=a"
	s.walk(t, []step{{"POST", edit, `{"properties":{"expiration":"abc"}}`, 400, "invalid expiration"}})
}

func TestBackgroundMoveCanBeRepeated(t *testing.T) {
	s, _ := startNode(t)
	publish := step{"POST", "exchanges/%2F/amq.default/publish", toPublish("a", `{}`, "job", "string"), 200, `{"routed":true}`}
	s.walk(t, []step{{"PUT", "queues/%2F/a", `{"durable":true}`, 201, ""}, {"PUT", "queues/%2F/b", `{"durable":true}`, 201, ""}})
	for i, filter := range []string{"", "&max_age=3600", "&since=2020-01-01T00:00:00Z"} {
		name := fmt.Sprint("m", i)
		request := "queues/%2F/a/messages/move?to=b&background=true&name=" + name + filter
		s.walk(t, []step{{"DELETE", "queues/%2F/a/contents", "", 204, ""}, publish, {"POST", request, "", 202, ""}})
		s.awaitMove(t, name)
		s.walk(t, []step{
			publish,
			{"POST", request, "", 202, `"expected":1,"moved":1,`},
			{"POST", request + "&priority=1", "", 400, "already"},
		})
		if left := s.payloads(t, "queues/%2F/a/messages", "", 9); len(left) != 1 {
			t.Errorf("with the filter %q, the repeated request left %d messages of 1", filter, len(left))
		}
	}
}

// TestLongMoves: the cluster moves what is asked of it in the background, at a rate, until somebody cancels that.
func TestLongMoves(t *testing.T) {
	s, _ := startNode(t)
	const jobs = 1200
	steps := []step{{"PUT", "queues/%2F/a", `{"durable":true}`, 201, ""}, {"PUT", "queues/%2F/b", `{"durable":true}`, 201, ""}}
	for i := range jobs {
		steps = append(steps, step{"POST", "exchanges/%2F/amq.default/publish", toPublish("a", `{}`, fmt.Sprint(i), "string"), 200, `{"routed":true}`})
	}
	s.walk(t, append(steps,
		step{"POST", "queues/%2F/a/messages/move?to=b&rate=5", ``, 400, `rate is for background=true`},
		step{"POST", "queues/%2F/a/messages/move?to=b&background=true&name=all", ``, 202, `"name":"all","vhost":"/","queue":"a","way":"move","to":"b","undoes":"","rate":0,"state":"`},
	))
	moved := s.awaitMove(t, "all")
	if moved.State != "done" || moved.Moved != jobs || moved.Expected != jobs || moved.Left != 0 || moved.Ended < moved.Started {
		t.Errorf("%+v", moved)
	}
	s.walk(t, []step{
		{"POST", "queues/%2F/a/messages/delete?background=true&name=all", ``, 400, `there is a move 'all' already`},
		{"POST", "moves/%2F/all/undo?background=true&name=back&rate=1", ``, 202, `"queue":"","way":"undo","to":"","undoes":"all","rate":1,"state":"running","reason":"","user":"guest","expected":1200`},
		{"POST", "moves/%2F/back/undo", ``, 200, `"moved":0`},
		{"POST", "moves/%2F/back/undo?background=true", ``, 400, `move 'back' is still running`},
		{"DELETE", "moves/%2F/back", ``, 200, `"state":"cancelled"`},
		{"DELETE", "moves/%2F/back", ``, 200, `"state":"cancelled"`},
		{"DELETE", "moves/%2F/none", ``, 404, `no move 'none'`},
		{"GET", "moves/%2F", ``, 200, `[{"name":"back",`},
		{"GET", "moves/%2F/none", ``, 404, `Not Found`},
	})
	if back := s.awaitMove(t, "back"); back.Moved > 5 {
		t.Errorf("at one a second it has moved %d", back.Moved)
	}
	s.walk(t, []step{{"POST", "moves/%2F/all/undo?background=true&name=again&limit=700", ``, 202, `"expected":700`}})
	if again := s.awaitMove(t, "again"); again.State != "done" || again.Moved != 700 {
		t.Errorf("%+v", again)
	}
}

type longMove struct {
	State                 string
	Reason                string
	Expected, Moved, Left int
	Started, Ended        int64
}

// awaitMove waits for the end of a move.
func (s *Server) awaitMove(t *testing.T, name string) (m longMove) {
	t.Helper()
	for beat := time.NewTicker(10 * time.Millisecond); m.State == "" || m.State == "running"; {
		answer := s.ask("GET", "moves/%2F/"+name, "")
		if err := json.Unmarshal(answer.Body.Bytes(), &m); err != nil || answer.Code != 200 {
			t.Fatalf("%d %s: %v", answer.Code, answer.Body, err)
		}
		select {
		case <-beat.C:
		case <-t.Context().Done():
			t.Fatalf("%+v", m)
		}
	}
	return m
}

// TestReplayEdited: what is given changes, and nothing else.
func TestReplayEdited(t *testing.T) {
	s, _ := startNode(t)
	s.walk(t, []step{
		{"PUT", "queues/%2F/dead", `{"durable":true}`, 201, ""},
		{"PUT", "queues/%2F/jobs", `{"durable":true,"arguments":{"x-dead-letter-exchange":"","x-dead-letter-routing-key":"dead"}}`, 201, ""},
		{"POST", "exchanges/%2F/amq.default/publish", toPublish("jobs", `{"priority":7,"type":"mail","headers":{"a":1,"b":2}}`, "wrong", "string"), 200, `{"routed":true}`},
		{"POST", "queues/%2F/jobs/get", `{"count":1,"ackmode":"reject_requeue_false","encoding":"auto"}`, 200, ``},
	})
	id := s.firstID(t, "dead")
	path := "queues/%2F/dead/messages/" + id + "/replay"
	s.walk(t, []step{
		{"POST", path, `{"body":"x"}`, 400, `unknown field`},
		{"POST", path, `{"properties":{"color":"red"}}`, 400, `unknown property`},
		{"POST", path, `{"properties":{"priority":900}}`, 400, `not_int`},
		{"POST", path, `{"properties":{"user_id":"somebody"}}`, 400, `want \"guest\"`},
		{"POST", path + "?to=none", `{}`, 404, `no queue 'none'`},
		{"POST", "queues/%2F/dead/messages/1-1/replay", `{}`, 404, `no message 1-1`},
		{"POST", path + "?name=mend", `{"properties":{"type":null,"headers":{"a":null,"c":true}},"payload":"cmlnaHQ=","payload_encoding":"base64"}`, 200, `{"name":"mend","to":"jobs"}`},
		{"GET", "queues/%2F/jobs/messages", ``, 200, `"priority":7,"headers":{"b":2,"c":true,"x-moved"`},
		{"GET", "queues/%2F/jobs/messages", ``, 200, `"payload":"right"`},
		{"GET", "queues/%2F/triagemq.deleted/messages", ``, 200, `"payload":"wrong"`},
		{"GET", "queues/%2F/triagemq.deleted/messages", ``, 200, `"x-moved":[{"name":"mend",`}, // for whoever undoes it later
		{"GET", "dead-letters", ``, 200, `{"groups":[],`},                                      // its work goes on with the copy
		{"GET", "dead-letters/%2F?queue=triagemq.deleted", ``, 200, `"died_in":"jobs"`},
		{"POST", "queues/%2F/triagemq.deleted/messages/replay", ``, 400, `triagemq message undo NAME`},
		{"POST", "moves/%2F/mend/undo", ``, 200, `"moved":1,"left":0`},
		{"GET", "queues/%2F/dead/messages", ``, 200, `"payload":"wrong"`},
		{"GET", "queues/%2F/jobs/messages", ``, 200, `{"messages":[],`},
		{"POST", "queues/%2F/dead/messages/" + id + "/replay", `{}`, 404, `no message`},
	})
}

// firstID is the id of the first message of a queue.
func (s *Server) firstID(t *testing.T, queue string) string {
	t.Helper()
	var page struct{ Messages []struct{ ID string } }
	if err := json.Unmarshal(s.ask("GET", "queues/%2F/"+queue+"/messages", "").Body.Bytes(), &page); err != nil || len(page.Messages) == 0 {
		t.Fatalf("%v: no message in %s", err, queue)
	}
	return page.Messages[0].ID
}

func TestDryRunKnowsLengthLimits(t *testing.T) {
	s, _ := startNode(t)
	steps := []step{
		{"PUT", "queues/%2F/from", `{}`, 201, ""},
		{"PUT", "queues/%2F/few", `{"arguments":{"x-max-length":2}}`, 201, ""},
		{"PUT", "queues/%2F/small", `{"arguments":{"x-max-length-bytes":7}}`, 201, ""},
	}
	for _, queue := range []string{"few", "small", "from", "from", "from"} {
		steps = append(steps, step{"POST", "exchanges/%2F/amq.default/publish", toPublish(queue, `{}`, "job", "string"), 200, `{"routed":true}`})
	}
	s.walk(t, steps)
	for _, to := range []string{"few", "small"} {
		path := "queues/%2F/from/messages/move?to=" + to
		if dry, done := s.move(t, path+"&dry_run=true"), s.move(t, path); dry.Moved != 1 || done.Moved != 1 || dry.Left != done.Left {
			t.Errorf("to %s: it would be %+v, and was %+v", to, dry, done)
		}
	}
}
