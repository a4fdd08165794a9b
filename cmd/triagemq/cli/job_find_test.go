package cli

import (
	"errors"
	"strconv"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/cmd/internal/exit"
)

func TestJobFindMentionsLostPublishes(t *testing.T) {
	s := newJobScene(t)
	s.expect("job keep --for 1d", exit.OK, ``)
	s.call("POST", "exchanges/%2F/amq.default/publish",
		`{"routing_key":"emials","payload":"","payload_encoding":"string","properties":{"message_id":"typo-1"}}`)
	s.expect("job find typo-1", exit.Refused,
		`^Found no job with the ID typo-1\.\n[^\n]*records of finished jobs.*\n\nA publish with this ID was lost, `+
			`although another attempt may have succeeded:\n.*did you mean emails\?\)\.\n`)
	s.call("POST", "exchanges/%2F/amq.default/publish",
		`{"routing_key":"amq.gen-gone","payload":"","payload_encoding":"string","properties":{"correlation_id":"task"}}`)
	s.expect("job find task", exit.Refused, `It may be among these publishes`)
	s.expect("job find other", exit.Refused, `It may be among these publishes.*queue emials did not exist`)
}

func TestJobFindTellsOneStory(t *testing.T) {
	s := newJobScene(t)
	s.call("PUT", "vhosts/other", `{}`)
	s.call("PUT", "permissions/other/guest", `{"configure":".*","write":".*","read":".*"}`)
	s.call("PUT", "queues/other/q", `{}`)
	s.expect("job keep --for 1d", exit.OK, ``)
	s.attempt("twice", client.Reject(errors.New("first error")))
	s.expect("job replay twice", exit.OK, ``)
	s.work(client.Reject(errors.New("second error")))
	printed := s.expect("job find twice", exit.OK, `^Job twice in queue triagemq.dead: dead\n.*first error.*second error.*$`)[0]
	if strings.Count(printed, "Job twice") != 1 || strings.Count(printed, "Entered") != 1 {
		t.Errorf("the job is printed as several:\n%s", printed)
	}
	if strings.Contains(printed, "did not cover") {
		t.Errorf("an exact hit mentions another virtual host:\n%s", printed)
	}
}

func TestJobFindSuggestsAnUndo(t *testing.T) {
	s := newJobScene(t)
	s.call("POST", "exchanges/%2F/amq.default/publish",
		`{"routing_key":"emails","payload":"","payload_encoding":"string","properties":{"message_id":"one"}}`)
	s.expect("message delete emails --yes", exit.OK, ``)
	s.follow("one", "To undo the deletion, with all messages that it removed", `Returned 1 message`)
}

func TestJobFindSaysThatItsLossesStop(t *testing.T) {
	s := newJobScene(t)
	s.expect("job keep --for 1d", exit.OK, ``)
	for i := range lossesSentMax + 1 {
		exchange := "exchanges/%2F/x" + strconv.Itoa(i)
		s.call("PUT", exchange, `{"type":"direct"}`)
		s.call("POST", exchange+"/publish", `{"routing_key":"k","payload":"","payload_encoding":"string","properties":{}}`)
	}
	s.expect("job find other", exit.Refused, `The list stops at 10, so there may be more`)
}
