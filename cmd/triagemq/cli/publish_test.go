package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/iotest"
	"time"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/client/clienttest"
)

// runAt runs a command line against a broker.
func runAt(t *testing.T, b *clienttest.Broker, stdin io.Reader, stdout io.Writer, args ...string) (code int, stderr string) {
	t.Helper()
	root := Command{Name: "triagemq", Commands: append(Objects(), Publish(), Consume(), ImportFrom(), Message())}
	var errs strings.Builder
	code = Main(root, Invocation{
		Context: t.Context(), Args: args, Stdin: stdin, Stdout: stdout, Stderr: &errs, Getenv: func(name string) string {
			return map[string]string{"TRIAGEMQ_URL": b.HTTP}[name]
		},
	})
	return code, errs.String()
}

// brokerWith starts a broker that has these queues.
func brokerWith(t *testing.T, queues ...string) (*clienttest.Broker, *client.Client) {
	t.Helper()
	b := clienttest.Start(t)
	c := b.Client(t)
	for _, name := range queues {
		if err := c.Declare(t.Context(), client.Topology{Queues: []client.Queue{{Name: name}}}); err != nil {
			t.Fatal(err)
		}
	}
	return b, c
}

// waiting is how many messages a queue has ready.
func waiting(t *testing.T, c *client.Client, queue string) int {
	t.Helper()
	s, err := c.QueueState(t.Context(), queue)
	if err != nil {
		t.Fatal(err)
	}
	return s.Ready
}

// TestThereAndBack: what goes in by one framing comes out by the same.
func TestThereAndBack(t *testing.T) {
	b, _ := brokerWith(t, "q")
	for _, c := range []struct{ flags, in, out string }{
		{"", "one\ntwo\r\n\nfour", "one\ntwo\n\nfour\n"},
		{"", "\uFEFFone\n", "one\n"},
		{"--null", "a\nb\x00c\x00\x00d", "a\nb\x00c\x00\x00d\x00"},
		{"--whole", "a\nb\x00\r\n", "a\nb\x00\r\n"},
		{"--whole", "", ""},
	} {
		if code, stderr := runAt(t, b, strings.NewReader(c.in), io.Discard, strings.Fields("publish q "+c.flags)...); code != OK {
			t.Errorf("publish %s %q: %d %s", c.flags, c.in, code, stderr)
		}
		var out strings.Builder
		if code, stderr := runAt(t, b, nil, &out, strings.Fields("consume q --wait 100ms "+c.flags)...); code != OK || out.String() != c.out {
			t.Errorf("consume %s: %d %q, want %q\n%s", c.flags, code, out.String(), c.out, stderr)
		}
	}
}

// TestJSONLinesKeepAll: a line that consume has written makes the same message again.
func TestJSONLinesKeepAll(t *testing.T) {
	b, c := brokerWith(t, "q", "r")
	given := client.Message{
		Key: "q", Body: []byte{0xff, 0}, ID: "m1", Priority: 7, Expiry: time.Hour, CorrelationID: "c", ReplyTo: "r", Type: "t", ContentType: "image/png", ContentEncoding: "e", AppID: "a", Time: time.Unix(17, 0),
		Headers: client.Headers{"customer": 17, "rate": 1.5, "list": []any{int64(1), "x"}, "inner": client.Headers{"yes": true}},
	}
	if err := c.Publish(t.Context(), given); err != nil {
		t.Fatal(err)
	}
	var line strings.Builder
	if code, stderr := runAt(t, b, nil, &line, "consume", "q", "--json", "--count", "1"); code != OK {
		t.Fatal(stderr)
	}
	if code, stderr := runAt(t, b, strings.NewReader(line.String()), io.Discard, "publish", "--json", "r"); code != OK {
		t.Fatal(stderr)
	}
	got := clienttest.Next(t, c, "r").Message
	given.Key, got.Headers["customer"] = "r", int(got.Headers["customer"].(int64))
	if fmt.Sprint(got) != fmt.Sprint(given) {
		t.Errorf("%v\n%v", got, given)
	}
}

// TestListsCanBePublished: what message list --json prints, an array over many lines, makes the same messages again.
func TestListsCanBePublished(t *testing.T) {
	b, c := brokerWith(t, "q", "r")
	given := []client.Message{{Key: "q", Body: []byte(`{"quoted":"a \" } [ \\"}`), Priority: 7, Headers: client.Headers{"customer": int64(17)}}, {Key: "q", Body: []byte("plain")}}
	if err := c.PublishAll(t.Context(), given...); err != nil {
		t.Fatal(err)
	}
	var list strings.Builder
	if code, stderr := runAt(t, b, nil, &list, "message", "list", "q", "--json"); code != OK || !strings.HasPrefix(list.String(), "[\n") {
		t.Fatal(stderr, list.String())
	}
	if code, stderr := runAt(t, b, iotest.OneByteReader(strings.NewReader(list.String())), io.Discard, "publish", "--json", "r"); code != OK {
		t.Fatal(stderr)
	}
	for _, want := range given {
		if got := clienttest.Next(t, c, "r"); string(got.Body) != string(want.Body) || got.Priority != want.Priority || got.Headers["customer"] != want.Headers["customer"] {
			t.Errorf("%v, want %v", got.Message, want)
		}
	}
	if n := waiting(t, c, "r"); n != 0 {
		t.Errorf("%d more", n)
	}
}

// TestFailuresInARow: what fails alike is one line, however many messages were on their way.
func TestFailuresInARow(t *testing.T) {
	p := publishing{}
	for number, reason := range []string{1: "full", 2: "full", 3: "full", 4: "gone", 6: "gone"} {
		if reason != "" {
			p.fail(number, &Error{Refused, errors.New(reason)})
		}
	}
	err := errors.Join(p.errs...)
	if want := "messages 1 to 3: full\nmessage 4: gone\nmessage 6: gone"; err.Error() != want || CodeOf(err) != Refused {
		t.Errorf("%v (%d)\nwant %s", err, CodeOf(err), want)
	}
}

func TestWhatPublishRefuses(t *testing.T) {
	b, c := brokerWith(t, "q")
	for _, x := range []struct {
		args, in string
		code     int
		stderr   string
	}{
		{"publish", "x", Usage, "QUEUE is missing"},
		{"publish q --key k", "x", Usage, "either QUEUE or --exchange and --key"},
		{"publish q --json --null", "x", Usage, "exclude one another"},
		{"publish none", "x\n", Refused, `message 1: refused by the broker: no queue takes the message: there is no queue "none"`},
		{"publish --exchange none", "x", Refused, "none"},
		{"publish q --json", `{"payload":"x"}` + "\n" + `{"payload":`, Usage, "message 2: want a JSON object"},
		{"publish q --json", `{"body":"x"}`, Usage, `"payload" is missing`},
		{"publish q --json", `{"payload":"x","headers":{}}`, Usage, `"headers" belong into "properties"`},
		{"publish q --json", `{"payload":"x","payload_bytes":7}`, Usage, "1 bytes of 7"},
		{"publish --json", `{"payload":"x"}`, Usage, `"routing_key" is missing`},
		{"publish q --json", `{"payload":"x","properties":{"priorty":5}}`, Usage, `message 1: unknown property "priorty": did you mean "priority"?`},
		{"publish q --json", `{"payload":"x","properties":{"colour":5}}`, Usage, `message 1: unknown property "colour"` + "\n"},
		{"publish q --json", `{"payload":"x","properties":{"priority":900}}`, Usage, `message 1: "priority": want a number from 0 to 255, and it is a number 900`},
		{"publish q --json", `{"payload":"x","properties":{"priority":"high"}}`, Usage, `"priority": want a number from 0 to 255, and it is a string`},
		{"publish q --json", `{"payload":"x","properties":7}`, Usage, `"properties": want an object`},
		{"publish --json", `{"payload":"x","routingkey":"q"}`, Usage, `unknown field "routingkey": did you mean "routing_key"?`},
		{"publish q --json", `hello`, Usage, `message 1: want a JSON object`},
		{"consume none", "", Refused, "none"},
		{"consume q --count 5 --wait 10ms", "", Unhealthy, "1 message of 5 came"},
	} {
		code, stderr := runAt(t, b, strings.NewReader(x.in), io.Discard, strings.Fields(x.args)...)
		if code != x.code || !strings.Contains(stderr, x.stderr) {
			t.Errorf("%s: %d %s, want %d %s", x.args, code, stderr, x.code, x.stderr)
		}
	}
	if n := waiting(t, c, "q"); n != 0 {
		t.Errorf("%d messages are left", n)
	}
}

// TestPublishOverARestart: the broker goes away while the input still runs.
func TestPublishOverARestart(t *testing.T) {
	b, c := brokerWith(t, "q")
	in, to, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	var publishing sync.WaitGroup
	publishing.Go(func() {
		if code, stderr := runAt(t, b, in, io.Discard, "publish", "q"); code != OK {
			t.Errorf("%d %s", code, stderr)
		}
	})
	for i := range 300 {
		if i%100 == 50 {
			b.Restart(t)
		}
		fmt.Fprintln(to, i)
		for i == 0 && waiting(t, c, "q") == 0 { // until it has connected: a broker that is not there at the beginning is an error
			pause(t.Context(), time.Millisecond)
		}
	}
	to.Close()
	publishing.Wait()
	if n := waiting(t, c, "q"); n != 300 {
		t.Errorf("%d messages of 300", n)
	}
}
