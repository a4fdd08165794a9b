package http

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/testing/faketime"
)

func operateQuota(t *testing.T, s *Server, name string, value int64) {
	t.Helper()
	_, err := s.broker.(*broker.Node).Operate(t.Context(), func(ref command.Ref) command.Command {
		return &command.PutQuota{Ref: ref, VHost: "/", Name: name, Value: value}
	})
	if err != nil {
		t.Fatal(err)
	}
}

// expectQuotaError checks that a POST is refused by the given quota.
func (s *Server) expectQuotaError(t *testing.T, path, body, quota, retryAfter string) {
	t.Helper()
	got := s.call("POST", path, body)
	if got.Code != 429 {
		t.Fatalf("POST %s = %d %s, want 429", path, got.Code, got.Body)
	}
	if !strings.HasPrefix(got.Body.String(), `{"error":"quota_exceeded","reason":"quota exceeded: vhost '/'`) {
		t.Errorf("the body is %s, want the error quota_exceeded", got.Body)
	}
	if !strings.Contains(got.Body.String(), quota) {
		t.Errorf("the body is %s, want it to name %s", got.Body, quota)
	}
	if header := got.Header().Get("Retry-After"); header != retryAfter {
		t.Errorf("Retry-After = %q, want %q", header, retryAfter)
	}
}

const defaultPublishPath = "exchanges/%2F/amq.default/publish"

func TestPublishAboveTheRate(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		s, _ := startNode(t)
		body := publishBody("q", `{}`, "refused", "string")
		operateQuota(t, s, command.QuotaPublishRate, 2)
		s.runSteps(t, []step{
			{"PUT", "users/reader", `{"password":"reader","tags":"management"}`, 201, ""},
			{"PUT", "permissions/%2F/reader", `{"configure":"","write":"","read":".*"}`, 201, ""},
		})
		s.runStepsAs(t, "reader", step{"POST", defaultPublishPath, body, 401, "ACCESS_REFUSED"})
		s.fillQueue(t, "q", "a", "b")
		s.expectQuotaError(t, defaultPublishPath, body, "max-publish-rate is 2", "1")
		time.Sleep(time.Second)
		s.fillQueue(t, "q", "c")
		operateQuota(t, s, command.QuotaPublishRate, 0)
		s.expectQuotaError(t, defaultPublishPath, body, "max-publish-rate is 0", "60")
		s.expectPayloads(t, "q", "a", "b", "c")
		const counted = "triagemq_publishes_throttled_total 2\n"
		if metrics := getFrom(s, "/metrics", "127.0.0.1:40000", "").Body.String(); !strings.Contains(metrics, counted) {
			t.Errorf("/metrics lacks %q", counted)
		}
	})
}

func TestCopyFollowsTheRate(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		s, c := startStream(t, streamType)
		c.appendNumbers(0, 90)
		operateQuota(t, s, command.QuotaPublishRate, 30)
		for offset := 0; offset < 90; offset += 30 {
			body := fmt.Sprintf(`{"to":"mails","offset":%d,"id":"a"}`, offset)
			if offset > 0 {
				s.expectQuotaError(t, events+"copy", body, "max-publish-rate is 30", "1")
				time.Sleep(time.Second)
			}
			s.runSteps(t, []step{{"POST", events + "copy", body, 200, `"copied":30,`}})
		}
		s.expectCopies(t, 0, 90)
	})
}

func TestPublishAndCopyAtAStorageQuota(t *testing.T) {
	s, c := startStream(t, streamType)
	c.appendNumbers(0, 10)
	operateQuota(t, s, command.QuotaMessages, 10)
	s.expectQuotaError(t, defaultPublishPath, publishBody("mails", `{}`, "m", "string"), "max-messages is 10", "")
	s.expectQuotaError(t, events+"copy", `{"to":"mails","offset":0,"id":"a"}`, "max-messages is 10", "")
	operateQuota(t, s, command.QuotaMessages, 17)
	s.runSteps(t, []step{{"POST", events + "copy", `{"to":"mails","offset":0,"id":"a"}`, 200, `"copied":7,`}})
	operateQuota(t, s, command.QuotaMessages, 20)
	s.copyAll(t, 0, `"id":"a"`)
	s.expectCopies(t, 0, 10)
}

func TestStateOfAConnection(t *testing.T) {
	for want, traffic := range map[string]broker.TrafficReading{
		"running <nil>": {},
		"flow rate":     {Throttled: "rate"},
		"blocked alarm": {Throttled: "rate", Pending: broker.Pending{Blocked: "alarm"}},
	} {
		o := (&connection{traffic: traffic}).object()
		state, _ := o.get("state")
		reason, _ := o.get("state_reason")
		if got := fmt.Sprintf("%v %v", state, reason); got != want {
			t.Errorf("the state and its reason are %q, want %q", got, want)
		}
	}
}
