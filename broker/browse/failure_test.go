package browse

import (
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
)

// groupTexts maps error messages to the texts of their groups. An empty text means no change.
var groupTexts = map[string]string{
	"POST /hook: HTTP 404":                   "POST <url>: HTTP 404",
	"POST /hook/acme?n=1: HTTP 503":          "POST <url>: HTTP 503",
	"HTTP/1.1 502 after 404 ms":              "HTTP/#.# 502 after # ms",
	"user 404 is unknown":                    "user # is unknown",
	"user 503 is unknown":                    "user # is unknown",
	"upstream said 503 Service Unavailable":  "",
	"550 mailbox ann+x@example.org is full":  "550 mailbox <email> is full",
	"Request failed with status code 429":    "",
	"exit status 2":                          "",
	"Error 1062 (23000): Duplicate entry 17": "Error 1062 (#): Duplicate entry #",
	"SQLSTATE[42P01]: no such table":         "",
	"GET https://a.example.org/x/1: 500":     "GET <url>: 500",

	`Post "https://ca.example.org/hook": connection refused`:    `Post "<url>": connection refused`,
	"dial tcp 10.0.0.17:443: i/o timeout":                       "dial tcp <host>: i/o timeout",
	"dial tcp [::1]:5432: i/o timeout":                          "dial tcp <host>: i/o timeout",
	"dial tcp redis:6379: i/o timeout":                          "dial tcp <host>: i/o timeout",
	"lookup shop.acme.se on 127.0.0.53:53: no such host":        "lookup <host> on <host>: no such host",
	"cannot reach acme.example.com.":                            "cannot reach <host>.",
	"Pool(host='a.b.se', port=443): retries with url: /v/acme":  "Pool(host='<host>', port=#): retries with url: <url>",
	"404 Client Error: Not Found for url: https://x.io/a":       "404 Client Error: Not Found for url: <url>",
	"order 3f2b8c1e-9d4a-4e6f-8a7b-0c1d2e3f4a5b is gone":        "order # is gone",
	"order_3f2b8c1e-abcd-4e6f-8a7b-0c1d2e3f4a5b":                "order_#",
	"no customer cus_9s6XKzkNRiz8i3 in commit abcdef1234":       "no customer cus_# in commit #",
	"java.lang.NullPointerException in main.go:17, Base64Error": "java.lang.NullPointerException in main.go:#, Base#Error",
	"lookup failed: user.email is häßlich":                      "",
	" panic:\t\tgoroutine 7\n":                                  "panic: goroutine #",
	"\npanic: 7\n\tmain.go:12\n":                                "panic: #",
	"bad \xff byte":                                             "bad \uFFFD byte",
}

func TestGroupText(t *testing.T) {
	for failure, want := range groupTexts {
		if want == "" {
			want = failure
		}
		if got := groupText(failure); got != want {
			t.Errorf("groupText(%q) = %q, want %q", failure, got, want)
		}
	}
}

func TestFilterOfAGroupSelectsExactlyThatGroup(t *testing.T) {
	var groups Groups
	var messages []*fsm.MessageView
	for failure := range groupTexts {
		messages = append(messages, deadLetter(failure, 1, 1), deadLetter(failure+" again", 1, 1))
	}
	messages = append(messages, deadLetter("", 1, 1), deadLetter("POST /hook: HTTP 7", 1, 1), deadLetter(strings.Repeat("a.io ", 300), 1, 1))
	for _, m := range messages {
		groups.Add(fsm.ObjectName{}, m)
	}
	for _, g := range groups.All() {
		exact, substring := Filter{FailureIs: &g.Failure}, Filter{Death: g.Death}
		count := 0
		for _, m := range messages {
			if !exact.Matches(m, 0) {
				continue
			}
			if count++; !substring.Matches(m, 0) {
				t.Errorf("%q as a substring does not match %q, which is in its group", g.Failure, FailureOf(m))
			}
		}
		if count != g.Count {
			t.Errorf("the filter of the group %q matches %d messages, want %d", g.Failure, count, g.Count)
		}
	}
}

// TestPlanOfAnEarlierVersion checks that a move that was started before an upgrade still selects
// the same messages, and that an earlier version cannot mistake a new plan for one of its own.
func TestPlanOfAnEarlierVersion(t *testing.T) {
	plan, err := DecodePlan([]byte(`{"filter":{"failure_is":"HTTP #"}}`))
	if err != nil || !plan.Filter.Matches(deadLetter("HTTP 503", 1, 1), 0) || plan.Filter.Matches(deadLetter("SMTP 503", 1, 1), 0) {
		t.Errorf("the plan %+v (error %v) must match HTTP 503 and not SMTP 503", plan, err)
	}
	text := "HTTP 503"
	if encoded := (&Plan{Filter: Filter{FailureIs: &text}}).Encode(); strings.Contains(string(encoded), `"failure_is"`) {
		t.Errorf("an earlier version would read %s as every HTTP status", encoded)
	}
}

func FuzzGroupText(f *testing.F) {
	for failure := range groupTexts {
		f.Add(failure)
	}
	f.Fuzz(func(t *testing.T, failure string) {
		text := groupText(failure)
		if again := groupText(text); again != text || len(text) > command.FailureReasonBytesMax {
			t.Errorf("groupText(%q) = %q, whose group text is %q", failure, text, again)
		}
	})
}

func BenchmarkGroupText(b *testing.B) {
	for b.Loop() {
		groupText(`Post "https://c17.example.org/hook": dial tcp 10.0.0.17:443: connect: connection refused`)
	}
}
