package outbox

import (
	"context"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/client"
)

type greeting struct {
	Text string `json:"text"`
}

func testCommitAndRollback(s *scene) {
	s.declare(client.Queue{Name: s.queue})
	job := client.Job[greeting]{Name: "greet", Queue: s.queue}
	committed, rolledBack := s.begin(), s.begin()
	must(Enqueue(s.Context(), s.table, rolledBack, job, greeting{"never"}, client.JobOptions{}))(s.T)
	id := must(Enqueue(s.Context(), s.table, committed, job, greeting{"hello"}, client.JobOptions{}))(s.T)
	s.drain()
	s.expectJobs(s.queue)

	check(s.T, rolledBack.Rollback())
	check(s.T, committed.Commit())
	s.drain()
	got := s.expectJobs(s.queue, "greet")[0]
	expectEqual(s.T, "the job", []string{got.MessageId, got.ContentType, string(got.Body)}, []string{id, "application/json", `{"text":"hello"}`})
	s.expectRows()

	_, err := Enqueue(s.Context(), s.table, committed, job, greeting{}, client.JobOptions{})
	expectFailure(s.T, err, "already been committed")
}

func testPgx(s *scene) {
	if s.table.Dialect != PostgreSQL {
		return
	}
	s.declare(client.Queue{Name: s.queue})
	for _, mode := range []string{"cache_statement", "exec", "simple_protocol"} {
		source := s.source + " default_query_exec_mode=" + mode
		conn := must(pgx.Connect(s.Context(), source))(s.T)
		defer conn.Close(s.Context())
		for kind, end := range map[string]func(pgx.Tx, context.Context) error{"kept": pgx.Tx.Commit, "undone": pgx.Tx.Rollback} {
			tx, job := must(conn.Begin(s.Context()))(s.T), client.Job[greeting]{Name: kind, Queue: s.queue}
			must(Enqueue(s.Context(), s.table, Pgx(tx), job, greeting{}, client.JobOptions{Expiry: time.Hour, UniqueKey: mode}))(s.T)
			check(s.T, end(tx, s.Context()))
		}
		s.source = source
		s.db = s.openDatabase()
		s.relay = s.newRelay(s.client)
		s.drain()
		s.expectJobs(s.queue, "kept")
	}
}

func testOptions(s *scene) {
	s.declare(client.Queue{Name: s.queue, Arguments: client.Headers{"x-max-priority": 9}})
	for _, job := range []struct {
		kind    string
		options client.JobOptions
	}{
		{"plain", client.JobOptions{ID: "mine", Headers: client.Headers{"text": "ü", "number": 1<<62 + 1, "flag": true}}},
		{"urgent", client.JobOptions{Priority: 9}},
		{"later", client.JobOptions{RunIn: time.Hour}},
		{"tomorrow", client.JobOptions{RunAt: time.Now().Add(24 * time.Hour)}},
		{"yesterday", client.JobOptions{RunAt: time.Now().Add(-24 * time.Hour)}},
		{"idempotent", client.JobOptions{IdempotencyKey: "i"}},
		{"repeated", client.JobOptions{IdempotencyKey: "i"}},
		{"unique", client.JobOptions{UniqueKey: "u"}},
		{"second", client.JobOptions{UniqueKey: "u"}},
		{"debounced", client.JobOptions{DebounceID: "d", DebounceFor: time.Hour, DebounceMax: 2 * time.Hour}},
		{"member", client.JobOptions{Batch: "options", RunIn: time.Hour}},
		{"completion", client.JobOptions{AfterBatch: "options", BatchTimeout: time.Hour}},
	} {
		s.enqueue(s.queue, job.kind, job.options)
	}
	s.drain()
	s.expectRows()
	jobs := s.expectJobs(s.queue, "urgent", "plain", "yesterday", "idempotent", "unique")
	plain := jobs[1]
	got := []any{plain.MessageId, plain.Headers["text"], plain.Headers["number"], plain.Headers["flag"], jobs[3].MessageId}
	expectEqual(s.T, "the properties", got, []any{"mine", "ü", int64(1<<62 + 1), true, "i"})

	// These options show only when their time has passed.
	s.enqueue(s.queue, "replacement", client.JobOptions{DebounceID: "e", DebounceFor: time.Millisecond})
	s.enqueue(s.queue, "impatient", client.JobOptions{AfterBatch: "slow", BatchTimeout: time.Millisecond})
	s.enqueue(s.queue, "slow", client.JobOptions{Batch: "slow", RunIn: time.Hour})
	s.drain()
	s.expectRows()
	arrived := map[string]bool{}
	s.eventually("both jobs are due", func() bool {
		for _, job := range s.take(s.queue) {
			arrived[job.Type] = true
		}
		return arrived["replacement"] && arrived["impatient"]
	})
}

func testTimesCountFromInsert(s *scene) {
	s.declare(client.Queue{Name: s.queue})
	s.enqueue(s.queue, "due", client.JobOptions{RunIn: time.Hour})
	s.enqueue(s.queue, "not due", client.JobOptions{RunIn: 3 * time.Hour})
	s.enqueue(s.queue, "expires", client.JobOptions{Expiry: 3 * time.Hour})
	s.exec("UPDATE $table SET created_at = " + s.table.after(-2*time.Hour))
	s.drain()
	left := millis(must(strconv.ParseInt(s.expectJobs(s.queue, "due", "expires")[1].Expiration, 10, 64))(s.T))
	if left > time.Hour || left < time.Hour/2 {
		s.Errorf("the job expires in %v, want just under an hour", left)
	}

	s.enqueue(s.queue, "expired", client.JobOptions{Expiry: time.Hour})
	s.enqueue(s.queue, "next", client.JobOptions{})
	s.exec("UPDATE $table SET created_at = " + s.table.after(-2*time.Hour))
	s.onChannel(func(ch *amqp.Channel) {
		idleWorker := must(ch.Consume(s.queue, "", true, false, false, false, nil))(s.T)
		s.drain()
		expectEqual(s.T, "the first job that runs", (<-idleWorker).Type, "next")
	})
}

func testManyJobs(s *scene) {
	const count = pageRows + 10
	s.declare(client.Queue{Name: s.queue})
	var messages []client.Message
	var want []string
	for i := range count {
		job := client.Job[greeting]{Name: strconv.Itoa(i), Queue: s.queue}
		messages, want = append(messages, must(job.Message(greeting{}, client.JobOptions{}))(s.T)), append(want, job.Name)
	}
	tx := s.begin()
	check(s.T, s.table.Insert(s.Context(), tx, messages...))
	check(s.T, tx.Commit())
	s.drain()
	s.expectRows()
	var got []string
	s.onChannel(func(ch *amqp.Channel) {
		jobs := must(ch.Consume(s.queue, "", true, false, false, false, nil))(s.T)
		for range count {
			got = append(got, (<-jobs).Type)
		}
	})
	expectEqual(s.T, "the order", got, want)
}

func testEvents(s *scene) {
	check(s.T, s.client.Declare(s.Context(), client.Topology{
		Queues:   []client.Queue{{Name: "audit"}, {Name: "billing"}},
		Bindings: []client.Binding{{From: Events, Queue: "audit", Key: "user.*"}, {From: Events, Queue: "billing", Key: "user.paid"}},
	}))
	s.insert(Events, "user.created", "nobody.listens", "user.paid")
	s.enqueue(Events, "user.urgent", client.JobOptions{Priority: 1})
	s.drain()
	s.expectJobs("audit", "user.created", "user.paid")
	s.expectJobs("billing", "user.paid")
	s.expectRows("user.urgent failed")
	s.expectError("user.urgent", "an event cannot have")
}

func testKeys(s *scene) {
	s.declare(client.Queue{Name: s.queue, Keys: &client.Keys{Header: "tenant", Ordered: true}})
	s.exec("INSERT INTO $table (queue, type, job_key) VALUES (?, 'keyed', 'acme')", s.queue)
	s.enqueue(s.queue, "completion", client.JobOptions{AfterBatch: "ordered"})
	s.drain()
	expectEqual(s.T, "the key", s.expectJobs(s.queue, "keyed")[0].Headers["tenant"], any("acme"))
	s.expectError("completion", "which is ordered")
}

func testTableNames(s *scene) {
	s.declare(client.Queue{Name: s.queue})
	s.exec("CREATE SCHEMA other")
	for _, name := range []string{"order", "other.select", "other." + DefaultName, strings.Repeat("n", 56)} {
		s.useTable(Table{Dialect: s.table.Dialect, Name: name})
		s.exec(must(s.table.Schema())(s.T)) // It can be applied twice.
		s.enqueue(s.queue, name, client.JobOptions{})
		expectEqual(s.T, "the number of backlogs", len(must(s.table.Status(s.Context(), s.db))(s.T)), 1)
		s.drain()
		s.expectJobs(s.queue, name)
		s.expectRows()
	}
}

func testTextLikeSQL(s *scene) {
	const text = `'); DROP TABLE triagemq_outbox; -- \' " ? $1 %s 😀`
	tx, job := s.begin(), client.Job[greeting]{Name: text, Queue: text}
	options := client.JobOptions{ID: text, Batch: text, Headers: client.Headers{text: text}}
	must(Enqueue(s.Context(), s.table, tx, job, greeting{text}, options))(s.T)
	check(s.T, tx.Commit())
	s.declare(client.Queue{Name: s.queue})
	s.enqueue(s.queue, "completion", client.JobOptions{AfterBatch: text})
	s.drain()
	s.expectRows(text+" refused", "completion waiting")

	s.declare(client.Queue{Name: text})
	s.retry()
	got := s.expectJobs(text, text)[0]
	expectEqual(s.T, "the job", []any{got.MessageId, got.Headers[text]}, []any{text, text})
	expectEqual(s.T, "the body", got.Body, must(job.Message(greeting{text}, options))(s.T).Body)
	s.expectRows()
}

func testLargeRows(s *scene) {
	s.declare(client.Queue{Name: s.queue})
	largestBytes := insertBytesMax
	if *isLong {
		largestBytes = bodyBytesMax
	}
	body := func(sizeBytes int) []byte { return []byte(`{"a":"` + strings.Repeat("x", sizeBytes-8) + `"}`) }
	messages := []client.Message{
		{Key: s.queue, Type: "inline", Body: body(inlineBytesMax)},
		{Key: s.queue, Type: "largest", Body: body(largestBytes)},
		{Key: s.queue, Type: "separate", Body: body(inlineBytesMax), Headers: client.Headers{"h": "kept"}},
	}
	tx := s.begin()
	check(s.T, s.table.Insert(s.Context(), tx, messages...))
	check(s.T, tx.Commit())
	s.exec("INSERT INTO $table (queue, type, body) VALUES (?, 'huge', repeat('x', "+strconv.Itoa(rowBytesMax+1)+"))", s.queue)
	s.drain()
	jobs := s.expectJobs(s.queue, "inline", "largest", "separate")
	for i, job := range jobs {
		expectEqual(s.T, "the equality of the body", string(job.Body) == string(messages[i].Body), true)
	}
	expectEqual(s.T, "the header", jobs[2].Headers["h"], any("kept"))
	s.expectRows("huge failed")
	s.expectError("huge", "larger than 16 MiB")
}

func TestInvalidJobsAreNotInserted(t *testing.T) {
	tx := execFunc(func(context.Context, string, ...any) error {
		t.Error("a statement was run")
		return nil
	})
	valid := client.Message{Key: "q", Type: "t", Body: []byte("{}")}
	for _, c := range []struct {
		want   string
		change func(*client.Message)
	}{
		{"must not be empty", func(m *client.Message) { m.Key = "" }},
		{"must not be empty", func(m *client.Message) { m.Type = "" }},
		{"not a JSON object", func(m *client.Message) { m.Body = nil }},
		{"not a JSON object", func(m *client.Message) { m.Body = []byte("[]") }},
		{"not a JSON object", func(m *client.Message) { m.Body = []byte("{\"a\":\"\xff\"}") }},
		{"larger than 16 MiB", func(m *client.Message) { m.Body = make([]byte, bodyBytesMax+1) }},
		{"no column", func(m *client.Message) { m.ReplyTo = "r" }},
		{"no column", func(m *client.Message) { m.Time = time.Now() }},
		{"no column", func(m *client.Message) { m.Exchange = "e" }},
		{"no column", func(m *client.Message) { m.Optional = true }},
		{"no column", func(m *client.Message) { m.Delay = time.Second }},
		{"no column", func(m *client.Message) { m.At = time.Now() }},
		{"no column", func(m *client.Message) { m.Value = 1 }},
		{"no column", func(m *client.Message) { m.Sequence = 1 }},
		{"set by the relay", func(m *client.Message) { m.Headers = client.Headers{"x-producer-id": "p"} }},
		{"must be a string", func(m *client.Message) { m.Headers = client.Headers{"h": 1.5} }},
		{"UTF-8", func(m *client.Message) { m.Headers = client.Headers{"h": "\xff"} }},
		{"UTF-8", func(m *client.Message) { m.Headers = client.Headers{"\xff": "v"} }},
	} {
		invalid := valid
		c.change(&invalid)
		expectFailure(t, Table{Dialect: MySQL}.Insert(t.Context(), tx, valid, invalid), c.want)
	}
}

func TestInvalidTables(t *testing.T) {
	tables := map[Table]string{{}: "Dialect must be"}
	for _, name := range []string{"Upper", "a b", `a"b`, "a`b", "a;", "a.b.c", ".a", "a.", "1a", "a\n", strings.Repeat("n", 57)} {
		tables[Table{Dialect: PostgreSQL, Name: name}] = "the name of the table"
	}
	for table, want := range tables {
		_, schemaErr := table.Schema()
		_, statusErr := table.Status(t.Context(), nil)
		_, ageErr := table.OldestAge(t.Context(), nil)
		_, relayErr := NewRelay(nil, nil, RelayConfig{Table: table})
		for _, err := range []error{schemaErr, statusErr, ageErr, relayErr, table.Insert(t.Context(), nil)} {
			expectFailure(t, err, want)
		}
	}
}
