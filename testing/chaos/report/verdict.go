package report

import (
	"fmt"
	"math"
	"slices"

	"github.com/triagemq/triagemq/testing/chaos/checker"
	"github.com/triagemq/triagemq/testing/chaos/history"
)

// anomalyPhrase describes a kind of anomaly in a headline.
type anomalyPhrase struct{ kind, singular, plural string }

// anomalyPhrases lists all kinds of anomalies, the worst first.
var anomalyPhrases = []anomalyPhrase{
	{checker.Lost, "message was lost", "messages were lost"},
	{checker.Neither, "message was neither acknowledged nor dead-lettered", "messages were neither acknowledged nor dead-lettered"},
	{checker.Corrupt, "message has a corrupt body", "messages have corrupt bodies"},
	{checker.Killed, "node was killed by the OOM killer", "nodes were killed by the OOM killer"},
	{checker.Diverged, "state digest differed between nodes", "state digests differed between nodes"},
	{checker.Split, "publish or scheduled run happened in a superseded site",
		"publishes or scheduled runs happened in a superseded site"},
	{checker.Misrouted, "message was confirmed by a standby", "messages were confirmed by a standby"},
	{checker.Misvoted, "list of voters included a standby", "lists of voters included a standby"},
	{checker.Forked, "message was read at an offset where another reader got a different one", "messages were read at offsets where other readers got different ones"},
	{checker.Gap, "message was left out by a reader of a stream", "messages were left out by readers of a stream"},
	{checker.Phantom, "message was delivered but never published", "messages were delivered but never published"},
	{checker.Aborted, "refused message was delivered", "refused messages were delivered"},
	{checker.Torn, "message reached only some of its queues", "messages reached only some of their queues"},
	{checker.Duplicate, "message was enqueued twice", "messages were enqueued twice"},
	{checker.Resurrected, "message reappeared after it was acknowledged", "messages reappeared after they were acknowledged"},
	{checker.Uncanceled, "job was delivered after its cancellation", "jobs were delivered after their cancellation"},
	{checker.DeadLettered, "canceled job became a dead letter", "canceled jobs became dead letters"},
	{checker.Renewed, "canceled job had a progress report accepted", "canceled jobs had progress reports accepted"},
	{checker.Regressed, "job lost its latest checkpoint", "jobs lost their latest checkpoints"},
	{checker.Misreported, "completion job has a wrong outcome or wrong counts", "completion jobs have wrong outcomes or wrong counts"},
	{checker.Both, "message was both acknowledged and dead-lettered", "messages were both acknowledged and dead-lettered"},
	{checker.Misplaced, "message is in the wrong queue", "messages are in the wrong queue"},
	{checker.Refused, "valid operation was refused", "valid operations were refused"},
	{checker.Nonlinear, "topology operation was not linearizable", "topology operations were not linearizable"},
	{checker.Reordered, "message was delivered out of order", "messages were delivered out of order"},
	{checker.Overtaken, "message was overtaken by a lower-priority message", "messages were overtaken by lower-priority messages"},
	{checker.Beside, "message went to a consumer other than the single active consumer", "messages went to a consumer other than the single active consumer"},
	{checker.Unfenced, "message had a fencing token that did not increase", "messages had a fencing token that did not increase"},
	{checker.Overlapped, "message was delivered before the previous one of its key was acknowledged", "messages were delivered before the previous ones of their keys were acknowledged"},
	{checker.Exposed, "message was received again during its visibility timeout", "messages were received again during their visibility timeouts"},
	{checker.Stale, "message was not counted in the end of its stream", "messages were not counted in the end of their stream"},
	{checker.Oversized, "replica of a stream exceeded its size limit", "replicas of a stream exceeded their size limit"},
	{checker.Unrecorded, "job has a missing or incomplete record", "jobs have missing or incomplete records"},
	{checker.Rerecorded, "job was recorded twice", "jobs were recorded twice"},
	{checker.Misrecorded, "job has a wrong record", "jobs have wrong records"},
	{checker.Overlimit, "message exceeded a concurrency limit", "messages exceeded a concurrency limit"},
	{checker.Overrate, "message exceeded a rate limit", "messages exceeded a rate limit"},
	{checker.Skipped, "gap between scheduled runs has no explanation", "gaps between scheduled runs have no explanation"},
	{checker.Miscounted, "schedule's counters do not match its runs", "schedules' counters do not match their runs"},
	{checker.Stuck, "key, schedule or consumer name was stuck after the faults were healed", "keys, schedules or consumer names were stuck after the faults were healed"},
	{checker.Early, "message arrived too early", "messages arrived too early"},
	{checker.Late, "message arrived too late", "messages arrived too late"},
	{checker.Misreasoned, "dead letter has the wrong reason", "dead letters have the wrong reason"},
	{checker.Unnoticed, "node with frozen files kept leading or stayed ready", "nodes with frozen files kept leading or stayed ready"},
	{checker.Dropped, "client of a healthy node was disconnected", "clients of healthy nodes were disconnected"},
	{checker.Unhealed, "recovery check failed after the faults were healed", "recovery checks failed after the faults were healed"},
	{checker.Hang, "operation hung", "operations hung"},
	{checker.Silent, "outage occurred while a majority of nodes was healthy", "outages occurred while a majority of nodes was healthy"},
	{checker.Slow, "fault left throughput low long after it was healed", "faults left throughput low long after they were healed"},
	{checker.Swollen, "node used more memory than allowed", "nodes used more memory than allowed"},
}

// verdict returns the checkers' verdict, except that a run with a truncated history or without
// results is never valid.
func (r *run) verdict(j checker.Judgement) checker.Verdict {
	if j.Verdict == checker.Invalid || j.Verdict == checker.Valid && r.readErr == nil && len(j.Results) > 0 {
		return j.Verdict
	}
	return checker.Unknown
}

// headline returns the verdict as a sentence.
func (r *run) headline(j checker.Judgement) string {
	switch r.verdict(j) {
	case checker.Valid:
		isDisaster := func(w history.Workload) bool { return w.Kind == history.KindDisaster }
		if slices.ContainsFunc(r.header.Workloads, isDisaster) {
			return "The promotion lost at most the end of the old log, and the old site was fenced"
		}
		if confirmed := r.confirmed(); confirmed > 0 {
			return "Nothing was lost: " + pluralize(confirmed, "message") + " confirmed, and every one accounted for"
		}
		return "All checks passed"
	case checker.Invalid:
		return anomalyHeadline(j)
	}
	return "Inconclusive: the run did not record enough evidence"
}

// anomalyHeadline counts the messages with the worst kind of anomaly, and mentions whether there
// are other kinds.
func anomalyHeadline(j checker.Judgement) string {
	found := countMessages(j)
	text := ""
	for _, w := range anomalyPhrases {
		n := found[w.kind]
		switch {
		case n == 0:
		case text != "":
			return text + ", and there are other anomalies"
		case n == 1:
			text = "1 " + w.singular
		default:
			text = formatCount(n) + " " + w.plural
		}
	}
	if text == "" {
		return "A guarantee was violated"
	}
	return text
}

// countMessages returns the number of affected messages by kind of anomaly. Several checkers may
// report the same messages, so it uses the highest count for each workload.
func countMessages(j checker.Judgement) map[string]int {
	type key struct{ workload, kind string }
	found := map[key]int{}
	for _, r := range j.Results {
		for kind, n := range r.Messages {
			found[key{r.Workload, kind}] = max(found[key{r.Workload, kind}], n)
		}
	}
	byKind := map[string]int{}
	for key, n := range found {
		byKind[key.kind] += n
	}
	return byKind
}

// confidenceFaultsMin is the number of faults that a valid run needs before the report says how
// rare a failure the run would have detected. With fewer, the run could too easily miss a bug that
// one fault in ten triggers.
const confidenceFaultsMin = 60

// confidenceNote says how rare a failure a run with this many faults would detect. It returns "" if
// there are too few faults.
func confidenceNote(faults int) string {
	if faults < confidenceFaultsMin {
		return ""
	}
	return fmt.Sprintf("If one in %s faults caused a failure, a run of this size would detect it with 95%% probability.", formatCount(rarestDetectable(faults)))
}

// rarestDetectable returns the largest n for which a run has a failure with 95% probability, if
// each of its faults causes one with probability 1/n.
func rarestDetectable(faults int) int { return int(1 / (1 - math.Pow(0.05, 1/float64(faults)))) }
