package cli

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/client/clienttest"
	"github.com/triagemq/triagemq/cmd/internal/exit"
)

// streamFixture is a broker with the queue q, and with the stream s, which holds the messages m0 to
// m5. Their filter value is "even" or "odd".
type streamFixture struct {
	*testing.T
	broker *clienttest.Broker
	client *client.Client
}

func newStreamFixture(t *testing.T) *streamFixture {
	t.Parallel()
	b, c := brokerWith(t, "q")
	s := &streamFixture{t, b, c}
	s.run("stream add s --max-age 7d --max-bytes 1GiB", exit.OK, "Created stream s.")
	for i, body := range strings.Fields("m0 m1 m2 m3 m4 m5") {
		if err := c.Publish(t.Context(), client.Message{Key: "s", Body: []byte(body), FilterValue: []string{"even", "odd"}[i%2]}); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

// run checks the exit code of a command line, and that its output, with white space collapsed,
// contains each text.
func (s *streamFixture) run(line string, code int, texts ...string) result {
	s.Helper()
	var out strings.Builder
	got, stderr := runAt(s.T, s.broker, nil, &out, strings.Fields(line)...)
	all := strings.Join(strings.Fields(out.String()+stderr), " ")
	if got != code || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(all, text) }) {
		s.Fatalf("%s: exit code %d, want %d and %q:\n%s%s", line, got, code, texts, out.String(), stderr)
	}
	return result{got, out.String(), stderr}
}

// expectWords checks the words on the standard output of a command line.
func (s *streamFixture) expectWords(line, want string) {
	s.Helper()
	if got := strings.Join(strings.Fields(s.run(line, exit.OK).stdout), " "); got != want {
		s.Errorf("%s printed %q, want %q", line, got, want)
	}
}

func TestStreamBrowse(t *testing.T) {
	s := newStreamFixture(t)
	for flags, want := range map[string]string{
		"":                            "m0 m1 m2 m3 m4 m5",
		"--from 2 --until 4":          "m2 m3",
		"--from -2":                   "m4 m5",
		"--from last":                 "m5",
		"--from next":                 "",
		"--from 1h --limit 2":         "m0 m1",
		"--until 2d":                  "",
		"--from 2999-01-01T00:00:00Z": "",
		"--filter odd --filter none":  "m1 m3 m5",
	} {
		var messages []struct{ Payload string }
		if err := json.Unmarshal([]byte(s.run("stream browse s --json "+flags, exit.OK).stdout), &messages); err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, m := range messages {
			got = append(got, m.Payload)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("stream browse %s lists %q, want %s", flags, got, want)
		}
	}
	s.run("stream browse s --limit 2", exit.OK, "OFFSET APPENDED", "m1", "use --from 2")
	s.run("message show s 3", exit.OK, "Offset 3", "x-stream-filter-value", "m3")
}

func TestConsumeStream(t *testing.T) {
	s := newStreamFixture(t)
	s.expectWords("consume s --wait 1ms", "")
	s.expectWords("consume s --from -3 --count 3", "m3 m4 m5")
	s.expectWords("consume s --from 1h --filter odd --count 2", "m1 m3")
	s.run("consume s --from first --count 1 --json", exit.OK, `"offset":0,`)
	s.expectWords("consume s --name n --from first --count 2", "m0 m1")
	s.expectWords("consume s --name n --from first --count 1", "m2")
	s.run("stream show s", exit.OK, "Offsets 0 to 5", "or 1 GiB", "n 3 3 0 0")
	s.run("stream show s --json", exit.OK, `"lag": 3`)

	s.run("stream offset reset s n --to 1", exit.OK, "now at offset 1, with 5 messages to read. It was at offset 3.")
	s.expectWords("consume s --name n --count 1", "m1")
	s.run("stream offset reset s n --to 1h --json", exit.OK, `"offset": 0`)
	s.run("stream offset reset s other --to last", exit.Refused, `no consumer name "other"`)
	s.run("stream offset reset s other --to last --create", exit.OK, "offset 5")
	s.run("stream offset delete s n", exit.OK, "Deleted consumer name n.")
	s.expectWords("consume s --name n --from 4 --count 1", "m4")

	s.run("consume q --from first", exit.Usage, "apply only to streams")
	s.run("consume none --name n", exit.Refused, "none")
}

func TestStreamCopy(t *testing.T) {
	s := newStreamFixture(t)
	s.run("stream copy s --to q --from 1h --dry-run", exit.OK, "6 messages would be copied to queue q (offsets 0 to 5)")
	s.run("stream copy s --to q --from next", exit.OK, "Copied 0 messages")
	// This is what a copy of the whole stream leaves behind if it is killed halfway.
	s.run("stream copy s --to q --from first --until 3 --id x", exit.OK, "Copied 3 messages")
	const resume = "stream copy s --to q --from 0 --until 6 --id x"
	s.run("stream copy s --to q --from 1h --id x", exit.OK, "triagemq "+resume, "Copied 3 messages", "to 5). Skipped 3 messages")
	s.run(resume+" --json", exit.OK, `"copied": 0`, `"skipped": 6`)
	s.run(resume+" --dry-run", exit.OK, "0 messages would be copied", "Skipped 6 messages")
	s.run("stream copy s --to q --from -4 --filter odd", exit.OK, "--from 2 --until 6 --filter odd", "Copied 2 messages")
	s.expectWords("consume q --count 8", "m0 m1 m2 m3 m4 m5 m3 m5")
	if n := readyCount(t, s.client, "q"); n != 0 {
		t.Errorf("the queue has %d more messages, want none", n)
	}
	s.run("stream copy s --to q --from 4 --until 2", exit.Refused, "ends at offset 2, before its start")
	s.run("stream copy s --to none --from first", exit.Refused, "none")
	s.run("stream copy s --to q", exit.Usage, "--from POSITION is missing")
}

func TestPolicyThatCannotApplyToStreams(t *testing.T) {
	s := newStreamFixture(t)
	const set = "policy set p --pattern s --apply-to streams --definition "
	s.run(set+`{"max-age":"1D","message-ttl":5}`, exit.OK, "no effect on streams, because they do not support message-ttl")
	s.run(`policy set p --pattern s --definition {"max-age":"1D","expires":60000}`, exit.OK, "no effect on streams")
	if r := s.run(set+`{"max-age":"1D"}`, exit.OK); r.stderr != "" {
		t.Errorf("a valid policy caused the warning %q", r.stderr)
	}
}

func TestQueueCommandsOnStreams(t *testing.T) {
	s := newStreamFixture(t)
	s.run("stream list", exit.OK, "s / 6 0 to 5")
	if r := s.run("stream list --json", exit.OK, `"next_offset": 6`); strings.Contains(r.stdout, `"q"`) {
		t.Errorf("stream list includes a queue:\n%s", r.stdout)
	}
	s.run("queue list", exit.OK, "a stream that keeps 6 messages")
	s.run("queue show s", exit.OK, "Stream s", "Retention")
	for _, line := range []string{"queue purge s", "message list s", "message move s --to q", "message delete s", "message edit s 1 --to q --set-header a=b"} {
		s.run(line, exit.Refused, "triagemq stream browse s")
	}
	for _, line := range []string{"stream show q", "stream browse q", "stream delete q", "stream offset delete q n"} {
		s.run(line, exit.Refused, "is a queue, not a stream")
	}
	s.run("stream show none", exit.Refused, `stream "none" does not exist`)
	s.run("stream add s --max-age 7D --max-bytes 1073741824 --json", exit.OK, `"max_age_seconds": 604800`)
	s.run("queue delete s", exit.OK, "Deleted stream s. It held 6 messages.")
}

func TestDoctorReportsAnOvertakenConsumerName(t *testing.T) {
	s := newStreamFixture(t)
	s.run("stream add small --max-bytes 8KiB", exit.OK)
	s.run(`policy set patient --pattern ^s$ --definition {"late-after":3600000}`, exit.OK)
	for _, stream := range []string{"s", "small"} {
		s.run("stream offset reset "+stream+" slow --to first --create", exit.OK)
	}
	m := client.Message{Key: "small", Body: make([]byte, 5000)}
	if err := s.client.PublishAll(t.Context(), m, m, m, m); err != nil {
		t.Fatal(err)
	}
	if r := s.run("doctor", exit.Unhealthy, "slow of stream small has missed", "stream offset delete small slow"); strings.Contains(r.stdout, "stream s ") {
		t.Errorf("doctor reports a stream whose consumer name only lags:\n%s", r.stdout)
	}
	s.run("stream show small", exit.OK, "slow of stream small has missed")
	s.run("queue list", exit.OK, "reader missed messages")
	s.run("doctor --json", exit.Unhealthy, `"queue": "small"`)
	s.run("stream delete small --json", exit.OK, `"name": "small"`)
}

func TestPositionAndSizeFlags(t *testing.T) {
	var p position
	if err := p.Set("7d"); err != nil || time.Since(p.time).Round(time.Hour) != 7*24*time.Hour {
		t.Errorf("the position 7d is %v, %v; want a week ago", p.time, err)
	}
	for text, want := range map[string]int64{"100": 100, "2kB": 2000, "3MiB": 3 << 20, "20GB": 20e9, "1.5GB": 0, "0": 0, "9999999999TiB": 0} {
		if got, err := parseSize(text); got != want || (err != nil) != (want == 0) {
			t.Errorf("parseSize(%q) = %d, %v; want %d", text, got, err, want)
		}
	}
}
