package client

import "testing"

func TestAttemptInQueueIgnoresThePublishersNumber(t *testing.T) {
	for name, c := range map[string]struct{ attempt, failures, want int }{
		"the first attempt of a job published with 30":  {30, 0, 1},
		"the second attempt of a job published with 30": {31, 1, 2},
		"the second attempt after three snoozes":        {2, 4, 2},
	} {
		d := &Delivery{Attempt: c.attempt, Failures: c.failures}
		if got := d.attemptInQueue(); got != c.want {
			t.Errorf("%s: attemptInQueue() = %d, want %d", name, got, c.want)
		}
	}
}
