package cli

import (
	"encoding/json"
	"io"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

func TestImportKeepsAnAutoDeleteQueue(t *testing.T) {
	s := newImportScene(t)
	_, err := s.source.QueueDeclare("q", true, true, false, false, nil)
	s.must(err)
	s.fill("q", nil, numbered(1010)...)
	s.run("", OK, "Moved 1010 messages")
	s.expect(s.source, "q")
}

// Small messages at the front make the import ask for all the large ones at once.
func TestImportSplitsABatchByBytesWithoutStatistics(t *testing.T) {
	s := newImportScene(t)
	s.declare("q", nil, nil)
	bodies := append(numbered(4), slices.Repeat([]string{strings.Repeat("x", 1<<20)}, 34)...)
	s.fill("q", nil, bodies...)
	api, err := url.Parse(s.there.HTTP)
	s.must(err)
	withoutCounts := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(api)
		r.Out.Close = true
		r.Out.URL.RawQuery = strings.ReplaceAll(r.Out.URL.RawQuery, ",message", ",no_message")
	}})
	defer withoutCounts.Close()
	s.run("--dry-run --management "+withoutCounts.URL, OK, "would move 38 messages")
	sent, largest := 0, 0
	r := faultyImport(t, s.there, s.here, func(f sentFrame) linkAction {
		if sent += len(f.payload); f.method == methodCommit {
			sent, largest = 0, max(largest, sent)
		}
		return pass
	}, "--management", withoutCounts.URL)
	if r.code != OK || largest > batchBytes+1<<20 {
		t.Errorf("the largest transaction had %d bytes: %+v", largest, r)
	}
	s.expect(s.target, "q", bodies...)
}

func TestImportDoesNotRouteCCAgain(t *testing.T) {
	s := newImportScene(t)
	s.declare("q", nil, nil)
	s.declare("audit", nil, nil)
	s.fill("q", amqp.Table{"CC": []any{"audit"}}, "job")
	s.run("", OK)
	s.expect(s.target, "audit", "job")
	s.expect(s.target, "q", "job")
}

func TestImportedHeader(t *testing.T) {
	route := func(more amqp.Table) amqp.Table {
		table := amqp.Table{"exchange": "", "routing_key": "q", "user_id": ""}
		for name, value := range more {
			table[name] = value
		}
		return table
	}
	for name, c := range map[string]struct {
		given    amqp.Delivery
		to       republishing
		userID   string
		imported any
	}{
		"plain":           {amqp.Delivery{}, republishing{}, "", nil},
		"dead letter":     {amqp.Delivery{Headers: amqp.Table{"x-death": []any{}}}, republishing{}, "", route(nil)},
		"CC":              {amqp.Delivery{Headers: amqp.Table{"CC": []any{"a"}}}, republishing{}, "", route(amqp.Table{"cc": []any{"a"}})},
		"other user":      {amqp.Delivery{UserId: "ada"}, republishing{user: "bob"}, "", route(amqp.Table{"user_id": "ada"})},
		"impersonator":    {amqp.Delivery{UserId: "ada"}, republishing{user: "bob", impersonates: true}, "ada", route(amqp.Table{"user_id": "ada"})},
		"imported before": {amqp.Delivery{Headers: amqp.Table{"CC": []any{}, headerImported: amqp.Table{"exchange": "x"}}}, republishing{}, "", route(amqp.Table{"exchange": "x", "cc": []any{}})},
	} {
		c.given.RoutingKey = "q"
		if p := republished("q", &c.given, c.to); p.UserId != c.userID || !reflect.DeepEqual(p.Headers[headerImported], c.imported) {
			t.Errorf("%s: user_id %q and headers %v", name, p.UserId, p.Headers)
		}
	}
}

func TestFingerprintIgnoresTheTimeZone(t *testing.T) {
	in := func(zone *time.Location) fingerprint {
		at := time.Unix(17, 0).In(zone)
		return newTakenMessage(&amqp.Delivery{Timestamp: at, Headers: amqp.Table{"x-death": []any{amqp.Table{"time": at}}}}).fingerprint
	}
	if in(time.UTC) != in(time.FixedZone("east", 3600)) {
		t.Error("an import cannot continue on a machine in another time zone")
	}
}

func TestImportNamesWhatItLeavesBehind(t *testing.T) {
	s := newImportScene(t)
	s.declare("q", nil, nil)
	s.fill("q", nil, numbered(5)...)
	for range 2 {
		_, _, err := s.source.Get("q", false)
		s.must(err)
	}
	_, err := s.source.QueueDeclare("mine", false, false, true, false, nil)
	s.must(err)
	s.fill("mine", nil, "reply")
	s.must(s.source.ExchangeDeclare("later", "x-delayed-message", true, false, false, false, amqp.Table{"x-delayed-type": "fanout"}))
	for range 7 {
		publishAt(t, s.source, "later", "", amqp.Publishing{Headers: amqp.Table{"x-delay": 3600_000}})
	}
	left := []string{"exchange later / 7 they are delayed", "queue mine / 1 it is exclusive", "queue q / 2 consumers have not acknowledged"}
	s.run("--dry-run", Unhealthy, append(left, "would move 3 messages")...)
	s.run("", Unhealthy, append(left, "Moved 3 messages")...)
}

func TestImportRespectsTheLengthLimitOfTheTarget(t *testing.T) {
	s := newImportScene(t)
	limits := map[string]amqp.Table{
		"drops": {"x-max-length": 7}, "bytes": {"x-max-length-bytes": 7*7 + 3}, "rejects": {"x-max-length": 7, "x-overflow": "reject-publish"},
	}
	var left []string
	for queue, limit := range limits {
		s.declare(queue, nil, limit)
		s.fill(queue, nil, numbered(10)...)
		publishAt(t, s.target, "", queue, amqp.Publishing{Body: []byte("earlier")})
		left = append(left, "queue "+queue+" / 4 the queue in this cluster is at its length limit")
	}
	s.run("--messages-only --dry-run", Unhealthy, left...)
	s.run("--messages-only", Unhealthy, left...)
	for queue := range limits {
		s.expect(s.target, queue, append([]string{"earlier"}, numbered(6)...)...)
		s.expect(s.source, queue, numbered(10)[6:]...)
	}
}

func TestImportLeavesWhatWouldExpireSooner(t *testing.T) {
	s := newImportScene(t)
	hour := amqp.Table{"x-message-ttl": 3600_000, "x-expires": 3600_000}
	s.declare("same", hour, hour)
	s.declare("ttl", nil, amqp.Table{"x-message-ttl": 3600_000})
	s.declare("unused", nil, amqp.Table{"x-expires": 3600_000})
	for _, queue := range []string{"same", "ttl", "unused"} {
		s.fill(queue, nil, "job")
	}
	left := []string{"queue ttl / 1 the queue in this cluster expires", "queue unused / 1 the queue in this cluster has no consumer"}
	s.run("--messages-only --dry-run", Unhealthy, left...)
	s.run("--messages-only", Unhealthy, append(left, "Moved 1 message")...)
	s.run("--messages-only --force", OK, "Moved 2 messages")
}

func TestImportIsNotDeduplicated(t *testing.T) {
	s := newImportScene(t)
	s.declare("q", nil, amqp.Table{"x-message-deduplication": true})
	s.fill("q", amqp.Table{"x-deduplication-header": "same"}, numbered(3)...)
	s.run("--messages-only", OK)
	s.expect(s.target, "q", numbered(3)...)
}

func TestImportExemptsItsRecordFromPolicies(t *testing.T) {
	s := newImportScene(t)
	s.declare("q", nil, nil)
	s.fill("q", nil, numbered(6)...)
	if code, stderr := runAt(t, s.here, nil, io.Discard, "policy", "set", "small", "--pattern", ".*", "--definition", `{"max-length-bytes":50}`); code != OK {
		t.Fatal(stderr)
	}
	s.run("--messages-only", OK, "Moved 6 messages")
	for _, kind := range []string{"policy", "queue"} {
		var out strings.Builder
		if runAt(t, s.here, nil, &out, kind, "list"); strings.Contains(out.String(), journalPrefix) {
			t.Errorf("the import did not clean up:\n%s", out.String())
		}
	}
}

func TestImportRefusesItsOwnCluster(t *testing.T) {
	s := newImportScene(t)
	s.declare("q", nil, nil)
	s.fill("q", nil, "job")
	s.here = s.there
	s.run("", Failed, "the source is this cluster itself")
}

func TestImportRefusesTheRecordOfAnEarlierVersion(t *testing.T) {
	s := newImportScene(t)
	s.declare("q", nil, nil)
	s.fill("q", nil, "job")
	_, err := s.target.QueueDeclare(journalName("q"), true, false, false, false, nil)
	s.must(err)
	publishAt(t, s.target, "", journalName("q"), amqp.Publishing{Body: make([]byte, 32)})
	s.run("", Failed, "an earlier version", "up to 2 duplicates")
	s.expect(s.source, "q", "job")
}

func TestSourceDeliveryLimit(t *testing.T) {
	for _, c := range []struct {
		version, queue string
		want           int
	}{
		{"4.2.5", `{"type":"quorum","effective_policy_definition":[]}`, 20},
		{"3.13.7", `{"type":"quorum"}`, unlimited},
		{"4.2.5", `{"type":"quorum","arguments":{"x-delivery-limit":30}}`, 30},
		{"4.2.5", `{"type":"quorum","arguments":{"x-delivery-limit":-1}}`, unlimited},
		{"4.2.5", `{"type":"quorum","arguments":{"x-delivery-limit":5},"effective_policy_definition":{"delivery-limit":2}}`, 2},
		{"4.2.5", `{"type":"quorum","arguments":{"x-delivery-limit":5},"effective_policy_definition":{"delivery-limit":-1}}`, 5},
		{"4.2.5", `{"type":"classic","effective_policy_definition":{"delivery-limit":2}}`, unlimited},
	} {
		var q originQueue
		if err := json.Unmarshal([]byte(c.queue), &q); err != nil {
			t.Fatal(err)
		}
		if got := (&origin{version: c.version}).deliveryLimit(&q); got != c.want {
			t.Errorf("%s %s: %d, want %d", c.version, c.queue, got, c.want)
		}
	}
}
