package checker

import "testing"

// resumedJob is the evidence without which checkpointChecker does not pass a history.
const resumedJob = `
	publish 99
	deliver 99 a token=1
	checkpoint 99 a token=1
	nack 99 a token=1
	overwrite 99 a token=1 fail
	deliver 99 a token=2 count=1 again
	ack 99 a token=2`

// firstAttempt adds a job that a worker is running.
const firstAttempt = resumedJob + `
	publish 1
	deliver 1 a token=10`

// checkpointPairs is like historyPairs, for the checkpoint workload.
var checkpointPairs = []historyPair{
	{"checkpoint", Regressed, "checkpoint a", "a confirmed checkpoint is lost", firstAttempt + `
		-checkpoint 1 a token=10
		+checkpoint 1 a token=10 info
		deliver 1 a token=11 again
		ack 1 a token=11`},
	{"checkpoint", Regressed, "checkpoint a", "the confirm arrives after the next delivery", firstAttempt + `
		checkpoint 1 a token=10 invoke/-
		-2: deliver 1 a token=11 again
		+2: deliver 1 a token=11 count=10 again
		checkpoint 1 a token=10 -/ok
		2: ack 1 a token=11`},
	{"checkpoint", Regressed, "checkpoint a", "an unconfirmed checkpoint was delivered, and then goes back", firstAttempt + `
		checkpoint 1 a token=10 info
		deliver 1 a token=11 count=10 again
		-deliver 1 a token=12 again
		+deliver 1 a token=12 count=10 again
		ack 1 a token=12`},
	{"checkpoint", Regressed, "checkpoint a", "an attempt that has ended saves a checkpoint", firstAttempt + `
		nack 1 a token=10
		-overwrite 1 a token=10
		+overwrite 1 a token=10 fail
		deliver 1 a token=11 again
		ack 1 a token=11`},
	{"checkpoint", Corrupt, "checkpoint a", "a refused checkpoint is delivered", firstAttempt + `
		-checkpoint 1 a token=10 fail
		+checkpoint 1 a token=10 info
		deliver 1 a token=11 count=10 again
		ack 1 a token=11`},
	{"checkpoint", Corrupt, "checkpoint a", "a job receives the checkpoint of another", firstAttempt + `
		-deliver 1 a token=11 count=1 again
		+deliver 1 a token=11 again
		ack 1 a token=11`},
}

func TestCheckpointsNeedEvidence(t *testing.T) {
	const attempt = "publish 1\ndeliver 1 a token=1\ncheckpoint 1 a token=1\n"
	for _, text := range []string{attempt + "overwrite 1 a token=1 fail", attempt + "deliver 1 a token=2 count=1 again"} {
		if r := parseScript(t, "checkpoint a", text, 0).check()["checkpoint"]; r.Verdict != Unknown {
			t.Errorf("the verdict is %s (%s), want unknown for:\n%s", r.Verdict, r.Summary, text)
		}
	}
}
