package content

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"text/template"
)

var update = flag.Bool("update", false, "rewrite docs/reference/headers.md")

func TestEveryPathDecidesEveryClass(t *testing.T) {
	for path, rule := range pathRules {
		if undecided := (classEnd - 1) &^ (rule.excluded | rule.passed); undecided != 0 {
			t.Errorf("path %d has no decision for the classes %b", path, undecided)
		}
		if both := rule.excluded & rule.passed; both != 0 {
			t.Errorf("path %d both excludes and passes the classes %b", path, both)
		}
		for _, pattern := range rule.alsoExcluded {
			if rule.excluded.Has(pattern) {
				t.Errorf("path %d already excludes %s with its class", path, pattern)
			}
		}
		for _, pattern := range rule.alsoPassed {
			if !rule.excluded.Has(pattern) {
				t.Errorf("path %d already passes %s with its class", path, pattern)
			}
		}
	}
}

func TestNoRowIsHiddenByAnEarlierOne(t *testing.T) {
	for i, row := range knownHeaders {
		for _, earlier := range knownHeaders[:i] {
			if matchesPattern(earlier.pattern, row.pattern) {
				t.Errorf("the row %s hides %s", earlier.pattern, row.pattern)
			}
		}
	}
}

// classifyHeader is a switch for speed, and must agree with the table.
func TestScanAgreesWithTheTable(t *testing.T) {
	groups := map[HeaderClass]specialHeaders{
		ClassRouting: specialCopies, ClassSequence: specialSequence, ClassDeduplication: specialDeduplication,
		ClassDebounce: specialDebounce, ClassDueTime: specialDue, ClassBatch: specialBatch, ClassHistory: specialHistory,
		ClassKey: specialKeys,
	}
	for _, row := range knownHeaders {
		got := classifyHeader([]byte(row.pattern)) &^ (specialCompletion | specialSQSSender | specialCheckpoint)
		if got != groups[row.class] {
			t.Errorf("Scan puts %s into the group %b, want %b", row.pattern, got, groups[row.class])
		}
	}
	for _, name := range BatchHeaders() {
		if !ClassBatch.Has(name) {
			t.Errorf("%s is not in the class of batches", name)
		}
	}
}

// Replicas would diverge if the first list changed, and stored SQS messages would change with the
// second. Do not regenerate these lists.
func TestReleasedRulesDoNotChange(t *testing.T) {
	const shared = "CC BCC x-producer-id x-producer-epoch x-producer-seq x-death x-failure-reason " +
		"x-first-death-* x-last-death-* x-moved x-imported"
	for path, want := range map[Path]string{
		PathChange: shared,
		PathSQS: shared + " x-deduplication-header x-delay x-group-id x-delivery-count x-acquired-count x-fencing-token " +
			"x-sqs-sender-id x-sqs-copy x-sqs-* timestamp_in_ms x-amzn-trace-id x-producer-other",
	} {
		names := []string{"", "cc", "x-deaths", "x-first-death", "x-producer-other"}
		for _, row := range knownHeaders {
			names = append(names, row.pattern)
		}
		for _, name := range names {
			if got := path.Excludes(name); got != slices.Contains(strings.Fields(want), name) {
				t.Errorf("path %d: Excludes(%q) = %v", path, name, got)
			}
		}
	}
}

func TestCopyKeepsOnlyThePublishersAttempt(t *testing.T) {
	for other, want := range map[string]bool{"tenant": true, HeaderRetriesLeft: false} {
		_, kept := PathFeed.Filter(Table{{Name: HeaderAttempt, Value: "3"}, {Name: other}}).Get(HeaderAttempt)
		headers := map[string]any{HeaderAttempt: "3", other: "0"}
		RemoveCopiedAttempt(headers)
		if _, keptInMap := headers[HeaderAttempt]; kept != want || keptInMap != want {
			t.Errorf("beside %s, the attempt is kept in a table: %v, and in a map: %v; want %v", other, kept, keptInMap, want)
		}
	}
}

func TestFilter(t *testing.T) {
	got := PathRunAgain.Filter(Table{{Name: "x-first-death-queue"}, {Name: "tenant"}, {Name: HeaderRetriesLeft}})
	if len(got) != 1 || got[0].Name != "tenant" {
		t.Errorf("the filter left %v, want only tenant", got)
	}
}

// The manual's table also serves as the golden matrix of headers and paths.
func TestReferenceIsCurrent(t *testing.T) {
	const file = "../../docs/reference/headers.md"
	var page strings.Builder
	err := template.Must(template.ParseFiles("testdata/headers.tmpl")).Execute(&page, map[string]string{
		"Headers": headersText(t), "Paths": pathsText(t),
	})
	if err == nil && *update {
		err = os.WriteFile(file, []byte(page.String()), 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
	if current, _ := os.ReadFile(file); string(current) != page.String() {
		t.Error("docs/reference/headers.md is stale. Run: go test ./fsm/content -run TestReferenceIsCurrent -update")
	}
}

func headersText(t *testing.T) string {
	purposes := map[HeaderClass]string{
		ClassRouting:       "Publisher | Add [routing keys](amqp.md#message-properties).",
		ClassSequence:      "Publisher | [Publish exactly once](amqp.md#publishing-exactly-once).",
		ClassDeduplication: "Publisher | [Drop a duplicate job](../jobs/unique.md).",
		ClassDebounce:      "Publisher | [Replace a waiting job](../jobs/unique.md#debounce-a-burst-of-jobs).",
		ClassKey:           "Publisher | Make a [repeated request](../jobs/idempotency.md#repeat-an-enqueue-safely) harmless, or make a job [unique or debounced](../jobs/unique.md). They are removed before delivery.",
		ClassDueTime:       "Publisher | [Run a job later](../jobs/run-later.md).",
		ClassExchangeDelay: "Publisher | Wait in a [delayed exchange](amqp.md#delayed-exchanges).",
		ClassBatch:         "Publisher | Join a [batch](../jobs/batches.md), or wait for one.",
		ClassSelection:     "Publisher | Set an [SQS message group](sqs.md), the [weight of a key](keys.md) or a [stream's filter value](streams.md).",
		ClassAttempt:       "Broker or publisher | [Number the attempts](jobs.md#attempt-headers-and-snoozing) of a job.",
		ClassDelivery:      "Broker | Describe [one delivery](amqp.md#redelivery).",
		ClassDeath:         "Broker | Describe a [dead letter](amqp.md#dead-letters).",
		ClassHistory:       "Broker | Record a [move](../jobs/manage.md) or an [import](rabbitmq.md#what-an-import-changes-in-a-message).",
		ClassOutcome:       "Broker | Report how a [batch](amqp.md#batches-and-debouncing) has ended.",
		ClassSource:        "Broker | Name the schedule, stream, feed or site from which a message comes.",
		ClassSQS:           "Broker | Store the parts of an [SQS message](sqs.md) that AMQP has no property for.",
		ClassKafka:         "Broker | Store the parts of a [Kafka record](kafka.md) that AMQP has no property for.",
	}
	var text strings.Builder
	for class := HeaderClass(1); class < classEnd; class <<= 1 {
		if purposes[class] == "" {
			t.Errorf("the class %b has no description", class)
		}
		names := namesOf(func(row knownHeader) bool { return row.class == class })
		fmt.Fprintf(&text, "| %s | %s |\n", names, purposes[class])
	}
	return text.String()
}

// pathsText returns a table with one row for the headers that all paths treat alike.
func pathsText(t *testing.T) string {
	columns := [pathCount][2]string{
		PathChange: {"Move", "refused"}, PathSQS: {"SQS", "escaped"}, PathKafka: {"Kafka", "escaped"},
		PathFeed: {"Feed", "removed"}, PathRunAgain: {"Run again", "removed"}, PathStreamCopy: {"Stream copy", "removed"},
		PathImport: {"Import", "removed"}, PathJSON: {"JSON", "removed"}, PathListedJSON: {"Listed JSON", "removed"},
	}
	text := "| Headers |"
	for path, column := range columns {
		if column[0] == "" {
			t.Errorf("path %d has no column", path)
		}
		text += " " + column[0] + " |"
	}
	text += "\n|" + strings.Repeat("---|", 1+len(columns)) + "\n"
	cellsOf := func(row knownHeader) (cells string) {
		for path, column := range columns {
			// The management API also refuses batch headers, before the move starts.
			if Path(path).Excludes(row.pattern) || Path(path) == PathChange && row.class == ClassBatch {
				cells += " " + column[1]
			}
			cells += " |"
		}
		return cells
	}
	for _, row := range knownHeaders {
		cells := cellsOf(row)
		line := "| " + namesOf(func(other knownHeader) bool { return cellsOf(other) == cells }) + " |" + cells + "\n"
		if strings.Trim(cells, " |") != "" && !strings.Contains(text, line) {
			text += line
		}
	}
	return text
}

func namesOf(isWanted func(knownHeader) bool) string {
	var names []string
	for _, row := range knownHeaders {
		if isWanted(row) {
			names = append(names, "`"+row.pattern+"`")
		}
	}
	return strings.Join(names, ", ")
}
