package system

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/harness"
)

// TestEveryNodeReportsLostPublishes fills a queue and misspells a name through one node, and asks
// the others. A restarted node replays these losses, and must not count them twice.
func TestEveryNodeReportsLostPublishes(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3)
	leader := must(c.AwaitLeader(within(t, 30*time.Second)))(t)
	used, asked := c.Others(leader)[0], c.Others(leader)[1]
	ch := channel(t, used)
	must(ch.QueueDeclare("thumbs", true, false, false, false, amqp.Table{"x-max-length": 20, "x-overflow": "reject-publish"}))(t)
	for i := range 27 {
		check(t, ch.PublishWithContext(t.Context(), "", "thumbs", false, false, amqp.Publishing{}))
		check(t, ch.PublishWithContext(t.Context(), "", "emials", false, false, amqp.Publishing{MessageId: fmt.Sprint("typo-", i)}))
	}
	must(ch.QueueDeclare("emails", true, false, false, false, nil))(t) // Its reply follows the publishes.
	// Only the node that gets this request knows of it, because it never reaches the log.
	const body = `{"routing_key":"k","payload":"","payload_encoding":"string","properties":{}}`
	if status, text := request(t, used, "POST", "/api/exchanges/%2F/amq.topik/publish", body); status != http.StatusBadRequest {
		t.Fatalf("a publish to a missing exchange has the status %d: %s", status, text)
	}

	awaitFindings := func(n *harness.Node) {
		t.Helper()
		check(t, harness.Poll(within(t, 60*time.Second), func() error {
			_, text := request(t, n, "GET", "/api/findings?columns=summary", "")
			for _, want := range []string{
				"queue thumbs is at a limit, and refused 7 messages", "27 messages reached no queue",
				"queue emials did not exist (did you mean emails?)", "exchange amq.topik did not exist",
			} {
				if !strings.Contains(text, want) {
					return fmt.Errorf("the findings of %s lack %q: %s", n.Name, want, text)
				}
			}
			return nil
		}))
	}
	awaitFindings(leader)
	awaitFindings(asked)
	url := "http://" + asked.HTTP
	triagemq(t, 4, url+"/docs/reference/findings.md#unroutable", "doctor", "--url", url)
	triagemq(t, 4, "A publish with this ID was lost", "job", "find", "typo-1", "--url", url)

	const refused = `triagemq_publishes_refused_total{reason="queue_full"} `
	for n, want := range map[*harness.Node]string{used: "7", asked: "0"} {
		if _, text := request(t, n, "GET", "/metrics", ""); !strings.Contains(text, refused+want+"\n") {
			t.Errorf("the metrics of %s lack %s%s", n.Name, refused, want)
		}
	}

	check(t, asked.Terminate(within(t, 30*time.Second)))
	check(t, asked.Start())
	check(t, c.AwaitReady(within(t, 60*time.Second), asked))
	awaitFindings(asked)
}
