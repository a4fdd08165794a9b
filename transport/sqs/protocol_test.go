package sqs

import (
	"encoding/json"
	"encoding/xml"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/transport/sqs/internal/codec"
)

func TestBadJSONIsRejected(t *testing.T) {
	c := startServer(t, protocolJSON)
	c.createQueue("jobs", nil)
	entry := func(fields string) string {
		return `{"QueueUrl":"jobs","Entries":[{"Id":"a","MessageBody":"x"},{"Id":"b",` + fields + `}]}`
	}
	for _, test := range []struct {
		body string
		code errorCode
		text string
	}{
		{`{"Entries":[` + strings.Repeat("{},", codec.ValuesMax) + `{}]}`, codeMalformedInput, "more than 4096 values"},
		{entry(`"MessageBody":5`), codeInvalidParameterValue, "Entries.MessageBody has the wrong type"},
		{entry("\"MessageBody\":\"\xff\""), codeMalformedInput, "Unicode"},
		{entry(`"MessageBody":"\ud83d!"`), codeMalformedInput, "Unicode"},
		{`[]`, codeMalformedInput, "JSON object"},
		{`"QueueUrl":"jobs"`, codeMalformedInput, "after top-level value"},
		{`{"QueueUrl":"jobs`, codeMalformedInput, "end of JSON"},
	} {
		c.mustReject(c.jsonRequest("SendMessageBatch", test.body), 400, test.code, test.text)
	}
	for _, fields := range []string{
		`"MessageBody":"\ud83d\ude00 \\ud83d \"DelaySecond\": \\"`,
		`"MessageBody":"` + strings.Repeat(",", 2*codec.ValuesMax) + `"`,
		`"MessageBody":"x","FutureParameter":{"DelaySecond":[1]}`,
		`"MessageBody":"x","MessageAttributes":{"DataTyp":{"DataType":"String","StringValue":"v"}}`,
	} {
		if response, body := c.send(c.jsonRequest("SendMessageBatch", entry(fields))); response.StatusCode != 200 || strings.Contains(body, "SenderFault") {
			t.Errorf("%.100s was answered with %s", fields, body)
		}
	}
}

// FuzzDecode decodes a body as any action in either protocol. An error must blame the client, and
// must make a short and well-formed response.
func FuzzDecode(f *testing.F) {
	s, actions := New(Default(), nil), allActions()
	for i := range actions {
		f.Add(uint8(i), true, []byte(`{"QueueUrl":"q","AttributeNames":["All"],"Attributes":{"a":"b"},"Entries":[{"Id":"\ud83d\ude00","DelaySeconds":1,`+
			`"MessageAttributes":{"n":{"DataType":"Binary","BinaryValue":"AA=="}}}]}`))
		f.Add(uint8(i), false, []byte("QueueUrl=q&AttributeName.1=All&Attribute.1.Name=a&Attribute.1.Value=%0D&Tags.member.1.Key=k&"+
			"SendMessageBatchRequestEntry.1.MessageAttribute.1.Name=n&SendMessageBatchRequestEntry.1.MessageAttribute.1.Value.BinaryValue=AA%3D%3D"))
	}
	f.Fuzz(func(t *testing.T, index uint8, isJSON bool, body []byte) {
		a := actions[int(index)%len(actions)]
		r := &http.Request{URL: &url.URL{RawQuery: "Action=" + a.name}, Header: http.Header{}}
		if isJSON {
			r.Header.Set("X-Amz-Target", jsonTarget+a.name)
		}
		c := &call{server: s, http: r, service: a.service, protocol: protocolOf(r)}
		_, err := c.decode(body)
		if err == nil {
			return
		}
		e := toAPIError(err, c.service)
		response := c.appendError(nil, http.Header{}, e)
		wellFormed := isJSON && json.Valid(response) || !isJSON && xml.Unmarshal(response, new(xmlElement)) == nil
		if !e.senderFault() || len(response) > 2048 || !wellFormed {
			t.Fatalf("the response is %.3000q", response)
		}
	})
}

// FuzzReceipt checks that a handle survives formatting, and that a rejected text gets the right
// error.
func FuzzReceipt(f *testing.F) {
	f.Add(formatReceipt(command.Handle{}))
	f.Add(strings.Repeat("h", command.HandleBytes))
	f.Fuzz(func(t *testing.T, text string) {
		if len(text) == command.HandleBytes {
			h, _ := command.ParseHandle([]byte(text))
			if parsed, err := parseReceipt(formatReceipt(h)); err != nil || parsed != h {
				t.Fatalf("the handle %v came back as %v, %v", h, parsed, err)
			}
		}
		_, err := parseReceipt(text)
		if e, ok := errors.AsType[*apiError](err); err != nil && text != "" && (!ok || e.code != codeReceiptHandleIsInvalid) {
			t.Fatalf("the error is %v", err)
		}
	})
}
