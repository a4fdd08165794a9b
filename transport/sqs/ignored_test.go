package sqs

import (
	"bytes"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
)

// mustAccept sends a request that must succeed in all its entries, and returns the response's body.
func (c *testClient) mustAccept(r *http.Request) string {
	c.t.Helper()
	response, body := c.send(r)
	if response.StatusCode != http.StatusOK || strings.Contains(body, "SenderFault") {
		c.t.Errorf("the status is %d, and the body is %.300s", response.StatusCode, body)
	}
	return body
}

func TestUnknownParametersAreIgnoredAndLogged(t *testing.T) {
	c := startServer(t, protocolJSON)
	c.createQueue("jobs", nil)
	var topic struct{ TopicArn string }
	c.sns().must("CreateTopic", struct{ Name string }{"events"}, &topic)
	var log bytes.Buffer
	c.server.cfg.Logger = hclog.New(&hclog.LoggerOptions{Output: &log})

	send := func(fields string) *http.Request {
		return c.jsonRequest("SendMessage", `{"QueueUrl":"jobs","MessageBody":"x",`+fields+`}`)
	}
	form := func(parameters string) *http.Request {
		return c.formRequest("/", "Version=2012-11-05&QueueUrl=jobs&"+parameters)
	}
	long := strings.Repeat("n", 1000)
	for _, test := range []struct {
		request      *http.Request
		action, name string
	}{
		// kombu 5.3.4 to 5.4.2 send this name of the Query protocol in JSON.
		{c.jsonRequest("ReceiveMessage", `{"QueueUrl":"jobs","AttributeName.1":"secret"}`),
			"ReceiveMessage", "AttributeName.1"},
		{send(`"DelaySecond":{"secret":1}`), "SendMessage", "DelaySecond"},
		{send(`"MessageAttributes":{"secret":{"DataType":"String","StringValue":"v","DataTyp":"secret"}}`),
			"SendMessage", "DataTyp"},
		{send(`"` + long + `":"secret"`), "SendMessage", long[:64]},
		{form("Action=SendMessage&MessageBody=x&secret&DelaySecnds=secret"), "SendMessage", "DelaySecnds"},
		{form("Action=ReceiveMessage&MaxNumberOfMessages.1=secret"), "ReceiveMessage", "MaxNumberOfMessages.1"},
		{form("Action=GetQueueAttributes&AttributeName.x=secret"), "GetQueueAttributes", "AttributeName.x"},
		{form("Action=TagQueue&Tag.1.Key=k&Tag.1.Value=v&Tag.2.Kye=secret"), "TagQueue", "Kye"},
		{c.sns().formRequest("/", "Action=Publish&Message=x&Subjekt=secret&TopicArn="+topic.TopicArn),
			"Publish", "Subjekt"},
	} {
		log.Reset()
		c.mustAccept(test.request)
		_, got, _ := strings.Cut(log.String(), "ignored an unknown parameter: ")
		want := "action=" + test.action + " parameter=" + test.name + " user=guest\n"
		if got != want {
			t.Errorf("the log has %q, want %q", got, want)
		}
	}

	log.Reset()
	c.mustAccept(send(`"DelaySecond":1`))
	if log.Len() > 0 {
		t.Errorf("a parameter was logged twice: %s", &log)
	}
	log.Reset()
	c.mustAccept(send(`"Action":"SendMessage","Version":"2012-11-05","X-Amz-Security-Token":"secret"`))
	if log.Len() > 0 {
		t.Errorf("a parameter that every action has was logged: %s", &log)
	}
}

func TestIgnoredParametersAreLoggedAtALimitedRate(t *testing.T) {
	var limit ignoredLimit
	start := time.Unix(1e9, 0)
	allowed := func(at time.Time) (n int) {
		for i := range 1000 {
			if limit.allow(ignoredParameter{"guest", strconv.Itoa(i)}, at) {
				n++
			}
		}
		return n
	}
	for _, step := range []struct {
		after time.Duration
		want  int
	}{{0, ignoredPerPeriod}, {ignoredPeriod - time.Second, 0}, {ignoredPeriod, ignoredPerPeriod}} {
		got := allowed(start.Add(step.after))
		if got != step.want {
			t.Errorf("after %v, %d parameters were logged, want %d", step.after, got, step.want)
		}
	}
}
