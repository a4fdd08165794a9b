package jobs

import (
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
)

func TestHowATimelineEnds(t *testing.T) {
	const scheduled = "The job is scheduled and is not due yet."
	bindToLater := func(queue string) command.Command {
		return &command.Bind{Ref: channel, Source: "later", Destination: queue}
	}
	for name, c := range map[string]struct {
		commands []command.Command
		want     []string
	}{
		"an ack": {[]command.Command{publishID("a"), get, ack}, []string{"The worker acknowledged the job after 10ms."}},
		"a failure before the ack": {
			[]command.Command{publishID("a"), get, reportByID("a", "boom", true), ack},
			[]string{"The worker reported a failure, and acknowledged the job after 20ms. boom"},
		},
		"a failure after the ack": {
			[]command.Command{publishID("a"), get, ack, reportByID("a", "boom", true)},
			[]string{"The worker acknowledged the job after 10ms.", "The worker reported a failure. boom"},
		},
		"a retry in the same queue": {
			[]command.Command{publishID("a"), get, retry("", 60_000)}, []string{"The job is waiting for its next attempt."},
		},
		"a delay without a destination": {publishDelayed(60_000), []string{"Entered delayed exchange later.", scheduled}},
		"a delay with a destination": {
			append(publishDelayed(60_000), bindToLater("q")), []string{scheduled + " It will then go to queue q."},
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newReplica(t)
			r.each(c.commands...)
			var lines []string
			for _, step := range r.find("a").Jobs[0].Timeline() {
				lines = append(lines, strings.TrimSpace(step.Text+" "+step.Detail))
			}
			if !slices.Equal(lines[max(len(lines)-len(c.want), 0):], c.want) {
				t.Errorf("the timeline is %q, want it to end with %q", lines, c.want)
			}
		})
	}
}

func TestTimelineNamesEveryDestinationOfARetry(t *testing.T) {
	j := Job{Subject: Subject{Queue: "q"}, State: Retrying, BoundFor: []string{"q", "audit"}}
	const want = "The job is waiting for its next attempt. It will then go to the queues audit, q."
	if got := j.Timeline()[0].Text; got != want {
		t.Errorf("the timeline says %q, want %q", got, want)
	}
}
