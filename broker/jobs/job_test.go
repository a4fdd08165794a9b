package jobs

import (
	"slices"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
)

// publishDelayed returns the commands that put the job "a" into the delayed exchange "later", which
// has no bindings.
func publishDelayed(delayMillis int64) []command.Command {
	arguments := content.Table{{Name: "x-delayed-type", Value: "fanout"}}.Append(nil)
	p := publish(content.Properties{
		Has: content.HasMessageID | content.HasHeaders, MessageID: "a", Headers: content.Table{{Name: "x-delay", Value: delayMillis}},
	})
	p.Exchange = []byte("later")
	return []command.Command{&command.DeclareExchange{Ref: channel, Name: "later", Type: "x-delayed-message", Arguments: arguments}, p}
}

func TestOnlyAJobWithAMessageAndAQueueCanRunAgain(t *testing.T) {
	for name, c := range map[string]struct {
		commands []command.Command
		state    State
		want     []Action
	}{
		"kept with its message":    {[]command.Command{keepBodies, publishID("a"), get, ack}, Succeeded, []Action{RunAgain}},
		"kept without its message": {[]command.Command{publishID("a"), get, ack}, Succeeded, nil},
		"dropped by a delayed exchange": {
			slices.Concat([]command.Command{keepBodies}, publishDelayed(5), []command.Command{get, get}), Dropped, nil,
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newReplica(t)
			r.each(c.commands...)
			j := r.find("a").Jobs[0]
			if j.State != c.state {
				t.Errorf("the job is %s, want %s", j.State, c.state)
			}
			if !slices.Equal(j.Actions(), c.want) {
				t.Errorf("the job has the actions %v, want %v", j.Actions(), c.want)
			}
		})
	}
}

func TestJobWithAutoAckKeepsItsResult(t *testing.T) {
	r := newReplica(t)
	r.each(publishID("a"), &command.Get{Ref: channel, Queue: "q", NoAck: true}, reportByID("a", "42", false))
	wantJobs(t, r.find("a"), "q succeeded 1 42")
}
