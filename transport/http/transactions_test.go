package http

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/stream"
	"github.com/triagemq/triagemq/transport/http/schema"
)

const payTransaction = "transactions/%2F/pay%2F1"

// startTransaction is like startTopic, but the user ann has the ID "pay/1" with an open
// transaction. That has a record in partition 2 and an offset. The users bob and eve have all
// permissions too, and eve has the tag monitoring.
func startTransaction(t *testing.T) (*Server, *broker.Node) {
	s, n := startTopic(t)
	for user, tag := range map[string]string{"ann": tagManagement, "bob": tagManagement, "eve": tagMonitoring} {
		s.runSteps(t, []step{
			{"PUT", "users/" + user, `{"password":"` + user + `","tags":"` + tag + `"}`, 201, ""},
			{"PUT", "permissions/%2F/" + user, `{"configure":".*","write":".*","read":".*"}`, 201, ""},
		})
	}
	beginTransaction(t, n)
	return s, n
}

func initTransactions(id string) broker.BuildRequest {
	return func(ref command.Ref, request uint64) command.Command {
		return &command.InitTransactions{
			Ref: ref, Request: request, TransactionalID: id, TimeoutMillis: fsm.TransactionTimeoutMillisMax,
			ProducerEpoch: command.ProducerEpoch{ProducerID: command.NoProducer},
		}
	}
}

func beginTransaction(t *testing.T, n *broker.Node) {
	t.Helper()
	ask := func(build broker.BuildRequest) broker.Reply {
		reply, err := n.Request(t.Context(), broker.Principal{VHost: "/", User: "ann"}, build)
		if err != nil || reply.Code != fsm.OK {
			t.Fatalf("a request of the transaction failed: %v %s", err, reply.Text)
		}
		return reply
	}
	const id = "pay/1"
	started := ask(initTransactions(id)).Topic
	ask(func(ref command.Ref, request uint64) command.Command {
		return &command.AppendBatches{Ref: ref, Request: request, Batches: []command.TopicBatch{{
			Topic: "events", Partition: 2, Count: 1, Data: make([]byte, 100), TransactionalID: id, JoinsTransaction: true,
			ProducerID: started.ProducerID, ProducerEpoch: started.ProducerEpoch,
		}}}
	})
	ask(func(ref command.Ref, request uint64) command.Command {
		producer := command.ProducerEpoch{ProducerID: started.ProducerID, Epoch: started.ProducerEpoch}
		return &command.StageOffsets{
			TransactionRequest: command.TransactionRequest{Ref: ref, Request: request, TransactionalID: id, ProducerEpoch: producer},
			Joins:              true, Group: "billing", Generation: -1,
			Offsets: []command.GroupOffset{{GroupPartition: command.GroupPartition{Topic: "events", Partition: 1}, Offset: 2}},
		}
	})
}

// runStepsOf is like runSteps for a user whose password is the user name.
func (s *Server) runStepsOf(t *testing.T, user string, steps []step) {
	t.Helper()
	for _, want := range steps {
		got := s.callAs(user, user, want.method, want.path, want.body)
		if got.Code != want.status || !strings.Contains(got.Body.String(), want.contains) {
			t.Errorf("%s %s as %s\n  got  %d %s  want %d %s", want.method, want.path, user, got.Code, got.Body, want.status, want.contains)
		}
	}
}

func TestTransactions(t *testing.T) {
	s, _ := startTransaction(t)
	var seen struct {
		Started string `json:"started_at"`
	}
	if err := json.Unmarshal(s.call("GET", payTransaction, "").Body.Bytes(), &seen); err != nil {
		t.Fatal(err)
	}
	s.expectMetrics(t, "/metrics", "triagemq_kafka_transactional_ids 1", "triagemq_kafka_transactions_open 1")
	s.expectAbsent(t, "transactions", `"partitions"`)
	const abort = payTransaction + "/abort"
	s.runSteps(t, []step{
		{"GET", "transactions", "", 200, `"name":"pay/1","vhost":"/","user":"ann","state":"open","producer_id":"`},
		{"GET", "transactions/%2F?state=open&page=1&name=pay", "", 200, `"filtered_count":1`},
		{"GET", "transactions?state=aborted", "", 200, "[]"},
		{"GET", "transactions?state=opne", "", 400, "must be one of open"},
		{"GET", "transactions?stat=open", "", 400, "unknown parameter"},
		{"GET", "transactions/none", "", 404, ""},
		{"GET", payTransaction, "", 200, `[{"topic":"events","partition":2,"first_offset":1,"hidden_offsets":1}]`},
		{"GET", payTransaction, "", 200, `[{"group":"billing","topic":"events","partition":1,"offset":2}]`},
		{"GET", eventsTopic, "", 200, `"last_stable_offset":1,"open_transaction":{"name":"pay/1","user":"ann"`},
		{"GET", "transactions/%2F/none", "", 404, "no transactional ID 'none'"},
		{"POST", "transactions/%2F/none/abort", "", 404, "no transactional ID 'none'"},
		{"POST", "transactions/%2F/" + strings.Repeat("x", 300) + "/abort", "", 404, "no transactional ID"},
		{"POST", abort + "?started_at=" + longAgo, "", 409, "is another one"},
		{"POST", abort, `{"started_at":"1970-01-01T00:00:00Z"}`, 409, "is another one"},
		{"POST", abort + "?started_at=", "", 400, "expected a time"},
		{"POST", abort + "?startedat=" + longAgo, "", 400, "did you mean"},
		{"POST", abort + "?dry_run=true", "", 400, "no dry run"},
		{"POST", abort + "?started_at=" + seen.Started, "", 204, ""},
		{"POST", abort, "", 409, "has no open transaction; its state is aborted"},
		{"GET", payTransaction, "", 200, `"started_at":null`},
		{"GET", "audit", "", 200, "abort the transaction of pay/1"},
	})
	s.expectAbsent(t, eventsTopic, `"open_transaction":{`)
	s.expectMetrics(t, "/metrics", "triagemq_kafka_transactions_open 0", "triagemq_kafka_transactions_max_age_seconds 0",
		"triagemq_kafka_transactions_aborted_total 1", "triagemq_kafka_transactions_timed_out_total 0")
	s.runSteps(t, []step{
		{"DELETE", payTransaction, "", 204, ""},
		{"DELETE", payTransaction, "", 404, "no transactional ID"},
		{"GET", "audit", "", 200, "delete transactional ID pay/1"},
	})
}

func TestOpenTransactionsAreListedFirst(t *testing.T) {
	s, n := startTransaction(t)
	for _, id := range []string{"z", "a"} {
		_, err := n.Request(t.Context(), broker.Principal{VHost: "/", User: "bob"}, initTransactions(id))
		if err != nil {
			t.Fatal(err)
		}
	}
	s.runSteps(t, []step{
		{"GET", "transactions?columns=name", "", 200, `[{"name":"pay/1"},{"name":"a"},{"name":"z"}]`},
		{"GET", "transactions?columns=name&page=2&page_size=2", "", 200, `"items":[{"name":"z"}]`},
		{"GET", "transactions?columns=name&page=1&name=Z", "", 200, `"items":[{"name":"z"}]`},
		{"GET", "transactions?page=2", "", 400, "page_out_of_range"},
		{"GET", "transactions?page=0", "", 400, "invalid_pagination"},
	})
}

func TestRightsOnTransactions(t *testing.T) {
	s, n := startTransaction(t)
	s.runSteps(t, []step{{"PUT", "policies/%2F/p", `{"pattern":"events","definition":{"late-after":1000}}`, 201, ""}})
	s.awaitBody(t, "findings/%2F", `"code":"transaction_open"`)
	s.runStepsOf(t, "bob", []step{
		{"GET", "transactions", "", 200, "[]"},
		{"GET", "findings?kind=transaction", "", 200, "[]"},
		{"GET", eventsTopic, "", 200, `"open_transaction":{"name":null,"user":null,"started_at":"`},
		{"GET", payTransaction, "", 401, "belongs to another user"},
		{"POST", payTransaction + "/abort", "", 401, "belongs to another user"},
		{"DELETE", payTransaction, "", 401, "belongs to another user"},
	})
	s.runStepsOf(t, "eve", []step{
		{"GET", "transactions", "", 200, `"can_abort":false`},
		{"GET", payTransaction, "", 200, `"can_abort":false`},
		{"POST", payTransaction + "/abort", "", 401, "only its user or an administrator"},
		{"DELETE", payTransaction, "", 401, "only its user or an administrator"},
	})
	s.runStepsOf(t, "ann", []step{
		{"GET", "transactions", "", 200, `"can_abort":true`},
		{"GET", "findings?kind=transaction", "", 200, "triagemq transaction abort pay/1 --started-at "},
		{"POST", payTransaction + "/abort", "", 204, ""},
	})
	beginTransaction(t, n)
	s.runSteps(t, []step{
		{"DELETE", "permissions/%2F/guest", "", 204, ""},
		{"GET", "transactions", "", 200, `"can_abort":false`},
		{"GET", payTransaction, "", 200, `"can_abort":false`},
	})
	s.runSteps(t, []step{{"DELETE", "permissions/%2F/eve", "", 204, ""}})
	s.runStepsOf(t, "eve", []step{{"GET", payTransaction, "", 200, `"user":"ann"`}})
	s.runStepsOf(t, "ann", []step{{"DELETE", payTransaction, "", 204, ""}})
	s.expectMetrics(t, "/metrics", "triagemq_kafka_transactional_ids 0", "triagemq_kafka_transactions_aborted_total 2")
}

func TestTransactionsNeedLevel6(t *testing.T) {
	startAtLevel(t, feature.Level6-1).runSteps(t, []step{
		{"GET", "transactions", "", 200, "[]"},
		{"POST", payTransaction + "/abort", "", 409, "0.6.0"},
		{"DELETE", payTransaction, "", 409, "0.6.0"},
	})
}

func TestProgressOfCompaction(t *testing.T) {
	s, _ := startTopic(t)
	s.expectAbsent(t, eventsTopic, `"compaction":{`)
	s.runSteps(t, []step{
		{"PUT", feedPath, `{"topic":"events","queue":"mails","paused":true}`, 201, ""},
		{"PUT", eventsTopic, `{"config":{"cleanup.policy":"compact"}}`, 204, ""},
		{"GET", eventsTopic, "", 200, `"compaction":{"state":"idle","cause":null,"reason":null,"cleaned_offset":0,"cleaned_at":null`},
		{"GET", eventsQueue, "", 200, `"compacted":true`},
		{"PUT", eventsTopic, `{"config":{"segment.ms":"1000"}}`, 204, ""},
	})
	s.awaitBody(t, eventsTopic, `"state":"held","cause":"feed","reason":"feed f has not read the records yet"`)
	s.awaitMetric(t, `triagemq_compaction_held_partitions{cause="feed"} 2`)
	s.runSteps(t, []step{{"DELETE", feedPath, "", 204, ""}})
	s.awaitBody(t, eventsTopic, `"cleaned_offset":2,"cleaned_at":"`)
	s.awaitMetric(t, "triagemq_compaction_uncleaned_bytes 0")
	s.expectMetrics(t, "/metrics", "triagemq_compaction_partitions 3", `triagemq_compaction_held_partitions{cause="feed"} 0`)
}

func (s *Server) awaitMetric(t *testing.T, series string) {
	t.Helper()
	ticker, deadline := time.NewTicker(50*time.Millisecond), time.After(2*time.Minute)
	defer ticker.Stop()
	for !strings.Contains(getFrom(s, "/metrics", "127.0.0.1:40000", "").Body.String(), "\n"+series+"\n") {
		select {
		case <-ticker.C:
		case <-deadline:
			t.Fatalf("the metrics lack %s", series)
		}
	}
}

func TestStatesOfCompaction(t *testing.T) {
	pass := stream.Compaction{Pass: stream.Pass{End: 9}}
	for _, c := range []struct {
		view fsm.CompactionView
		want string
	}{
		{fsm.CompactionView{SealDue: true}, schema.CompactionDue},
		{fsm.CompactionView{PassDue: true}, schema.CompactionDue},
		{fsm.CompactionView{PassDue: true, Compaction: pass}, schema.CompactionRunning},
		{fsm.CompactionView{Hold: fsm.CompactionHeldByAlarm, Compaction: pass}, schema.CompactionHeld},
	} {
		if got := compactionState(&c.view); got != c.want {
			t.Errorf("the state is %s, want %s", got, c.want)
		}
	}
}

func TestRefusalToDeleteAGroupNamesItsTransaction(t *testing.T) {
	s, _ := startTransaction(t)
	s.runSteps(t, []step{{"DELETE", "groups/%2F/billing", "", 409, "or abort the transaction of 'pay/1'"}})
	s.runStepsOf(t, "bob", []step{{"DELETE", "groups/%2F/billing", "", 409, `stop its clients first"`}})
}
