package report

import (
	"fmt"
	"math"

	"github.com/triagemq/triagemq/testing/chaos/checker"
)

// wrong says what anomalies of a kind are, one and many.
type wrong struct{ kind, one, many string }

// wrongs has all kinds, the worst first.
var wrongs = []wrong{
	{checker.Lost, "message was lost", "messages were lost"},
	{checker.Neither, "message is neither acknowledged nor a dead letter", "messages are neither acknowledged nor dead letters"},
	{checker.Corrupt, "message has a corrupt body", "messages have corrupt bodies"},
	{checker.Killed, "node was killed for memory", "nodes were killed for memory"},
	{checker.Diverged, "time the nodes disagreed about what had happened", "times the nodes disagreed about what had happened"},
	{checker.Phantom, "message came that nobody had sent", "messages came that nobody had sent"},
	{checker.Aborted, "refused message was delivered", "refused messages were delivered"},
	{checker.Torn, "message reached some of its queues and not others", "messages reached some of their queues and not others"},
	{checker.Duplicate, "message was enqueued twice", "messages were enqueued twice"},
	{checker.Resurrected, "message came back after it had been acknowledged", "messages came back after they had been acknowledged"},
	{checker.Both, "message was acknowledged and became a dead letter", "messages were acknowledged and became dead letters"},
	{checker.Misplaced, "message is in the wrong queue", "messages are in the wrong queue"},
	{checker.Refused, "valid operation was refused", "valid operations were refused"},
	{checker.Nonlinear, "answer about a queue contradicts the others", "answers about queues contradict the others"},
	{checker.Reordered, "message came out of order", "messages came out of order"},
	{checker.Overtaken, "message was overtaken by one of lower priority", "messages were overtaken by some of lower priority"},
	{checker.Beside, "message went to a second consumer beside the active one", "messages went to a second consumer beside the active one"},
	{checker.Unfenced, "message had a fencing token that went back", "messages had a fencing token that went back"},
	{checker.Early, "message came too early", "messages came too early"},
	{checker.Late, "message came too late", "messages came too late"},
	{checker.Misreasoned, "dead letter has a wrong reason", "dead letters have a wrong reason"},
	{checker.Unhealed, "time the cluster did not work again after it was healed", "times the cluster did not work again after it was healed"},
	{checker.Hang, "operation hung", "operations hung"},
	{checker.Silent, "time a healthy majority served nobody", "times a healthy majority served nobody"},
	{checker.Slow, "time publishing was slow long after the nodes were healed", "times publishing was slow long after the nodes were healed"},
	{checker.Swollen, "node took more memory than it may", "nodes took more memory than they may"},
}

// verdict of the run: that of the checkers, but where the history breaks off nobody can say that it was good.
func (r *run) verdict(j checker.Judgement) checker.Verdict {
	if j.Verdict == checker.Invalid || j.Verdict == checker.Valid && r.broken == nil && len(j.Results) > 0 {
		return j.Verdict
	}
	return checker.Unknown
}

// headline is the verdict in words.
func (r *run) headline(j checker.Judgement) string {
	switch r.verdict(j) {
	case checker.Valid:
		if confirmed := r.confirmed(); confirmed > 0 {
			return "Nothing was lost: " + things(confirmed, "message") + " confirmed, and every one accounted for"
		}
		return "Every promise was kept"
	case checker.Invalid:
		return whatIsWrong(j)
	}
	return "No verdict: the run shows too little"
}

// whatIsWrong counts the messages with an anomaly of the worst kind, and mentions that there are others.
func whatIsWrong(j checker.Judgement) string {
	found := countMessages(j)
	text := ""
	for _, w := range wrongs {
		n := found[w.kind]
		switch {
		case n == 0:
		case text != "":
			return text + ", and that is not all"
		case n == 1:
			text = "1 " + w.one
		default:
			text = count(n) + " " + w.many
		}
	}
	if text == "" {
		return "A promise was broken"
	}
	return text
}

// countMessages counts by kind of anomaly. Several checkers may object to the same messages of a workload, so only the one counts that found most.
func countMessages(j checker.Judgement) map[string]int {
	type of struct{ workload, kind string }
	found := map[of]int{}
	for _, r := range j.Results {
		for kind, n := range r.Messages {
			found[of{r.Workload, kind}] = max(found[of{r.Workload, kind}], n)
		}
	}
	byKind := map[string]int{}
	for of, n := range found {
		byKind[of.kind] += n
	}
	return byKind
}

// raritySaid is from how many faults on a clean run says something of how rare failures are: fewer would have missed one that every tenth fault causes too often to be worth a word.
const raritySaid = 60

// rarity is what that many faults without a failure say; "" where that is little.
func rarity(faults int) string {
	if faults < raritySaid {
		return ""
	}
	return fmt.Sprintf("If one in %s such faults caused a failure, 95 of 100 runs like this would have shown it.", count(rarest(faults)))
}

// rarest is the largest n for which that many faults, each of which causes a failure with the probability 1/n, show one in 95 of 100 runs.
func rarest(faults int) int { return int(1 / (1 - math.Pow(0.05, 1/float64(faults)))) }
