package checker

import (
	"strings"
	"testing"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// addStreams gives a stream workload the stream "all", and the stream "few" that keeps between
// 1000 and 2000 bytes.
func addStreams(h *history.Header) {
	if w := &h.Workloads[0]; w.Kind == history.KindStream {
		h.Nodes, w.Streams = h.Nodes[:1], []history.Stream{{Name: "all"}, {Name: "few", MaxBytes: 2000, KeepBytes: 1000}}
	}
}

// threeMessages publishes messages 1 to 3, and consumes them from the queue. Retention may remove
// the first of them from "few", but not the second.
const threeMessages = `
	publish 1 count=500
	publish 2 count=500
	publish 3 count=500
	deliver 1 a
	ack 1 a
	deliver 2 a
	ack 2 a
	deliver 3 a
	ack 3 a`

// resumed has a named consumer that resumes, without which streamChecker does not pass a history.
const resumed = `
	7: open all consumer=old start=first
	7: read 1 all offset=0
	7: done 1 all offset=0
	7: store all
	7: open all consumer=old start=first
	7: read 2 all offset=1`

// finalReads returns the final reads of both streams. They find messages 1 to 3, and then the given
// lines, in which S stands for the stream.
func finalReads(more string) (text string) {
	for _, stream := range []string{"all", "few"} {
		text += strings.ReplaceAll(`
			8: open S start=first
			8: read 1 S offset=0
			8: read 2 S offset=1
			8: read 3 S offset=2
			`+more+`
			8: end S node=n1`, "S", stream)
	}
	return resumed + text
}

// streamPair returns a pair of histories in which text follows threeMessages.
func streamPair(kind, about, text, moreFinalReads string) historyPair {
	return historyPair{"stream", kind, "stream a", about, threeMessages + "\n" + text + finalReads(moreFinalReads)}
}

const (
	fourthDelivered = "\ndeliver 4 a\nack 4 a\n"
	fourthRead      = "8: read 4 S offset=3"
)

// streamPairs is like historyPairs, for the stream workload.
var streamPairs = []historyPair{
	streamPair(Lost, "a confirmed message is in no stream", "publish 4"+fourthDelivered, "+"+fourthRead),
	streamPair(Lost, "a node's stream ends early", "publish 4"+fourthDelivered+"open all start=last\nread 4 all offset=3", "+"+fourthRead),
	streamPair(Torn, "an indeterminate publish reaches only the queue", "publish 4 info"+fourthDelivered, "+"+fourthRead),
	streamPair(Torn, "an indeterminate publish reaches only the streams", "publish 4 info", "-"+fourthRead),
	streamPair(Torn, "half of a transaction", "publish 4 tx=4 info\npublish 5 tx=4 info"+fourthDelivered+"+deliver 5 a\n+ack 5 a", fourthRead+"\n+8: read 5 S offset=4"),
	streamPair(Aborted, "a refused message", "publish 4 fail", "-"+fourthRead),
	streamPair(Phantom, "a message that nobody published", "", "-"+fourthRead),
	streamPair(Duplicate, "a retry is appended again", "", "-8: read 3 S offset=3"),
	streamPair(Oversized, "the size limit is ignored", "-publish 4 count=501\n+publish 4 count=500"+fourthDelivered, fourthRead),
	streamPair(Reordered, "a message is behind one that was published after its confirm", `
		-publish 5
		+2: publish 5 invoke/-
		publish 4
		+2: publish 5 -/ok
		deliver 5 a
		ack 5 a`+fourthDelivered, fourthRead+"\n8: read 5 S offset=4"),
	streamPair(Forked, "two readers disagree", `
		open few start=first
		-read 2 few offset=0
		+read 1 few offset=0`, ""),
	streamPair(Reordered, "a reader gets an offset twice", `
		open all start=first
		read 1 all offset=0
		-read 1 all offset=0`, ""),
	streamPair(Gap, "a reader skips an offset", `
		open all start=first
		read 1 all offset=0
		+read 2 all offset=1
		read 3 all offset=2`, ""),
	streamPair(Gap, "only a size limit explains a jump", `
		-open all start=first
		-read 2 all offset=1
		+open few start=first
		+read 2 few offset=1`, ""),
	streamPair(Gap, "retention removes too much", `
		open few start=offset offset=0
		-read 3 few offset=2
		+read 2 few offset=1`, ""),
	streamPair(Gap, "later messages do not explain a jump", `
		+publish 4 count=500
		open few start=first
		read 3 few offset=2
		-publish 4 count=500`+fourthDelivered, fourthRead),
	streamPair(Gap, "next leaves out a later message", `
		+publish 4
		2: open all start=next
		-publish 4
		publish 5
		2: read 5 all offset=4
		deliver 5 a
		ack 5 a`+fourthDelivered, fourthRead+"\n8: read 5 S offset=4"),
	streamPair(Stale, "last is not the last", `
		open all start=last
		-read 2 all offset=1
		read 3 all offset=2`, ""),
	streamPair(Stale, "next delivers a confirmed message", `
		+2: open all start=next
		publish 4
		-2: open all start=next
		2: read 4 all offset=3`+fourthDelivered, fourthRead),
	streamPair(Gap, "a name skips a message that was not acked", `
		open all consumer=x start=first
		read 1 all offset=0
		read 2 all offset=1
		+done 1 all offset=0
		done 2 all offset=1
		2: open all consumer=x start=first
		2: read 3 all offset=2`, ""),
	streamPair(Resurrected, "a name forgets its stored offset", `
		open all consumer=x start=first
		read 1 all offset=0
		done 1 all offset=0
		-store all
		+store all info
		2: open all consumer=x start=first
		2: read 1 all offset=0`, ""),
	streamPair(Resurrected, "two consumers of a name are active", `
		open all consumer=x start=first
		2: open all consumer=x start=first
		read 1 all offset=0
		2: read 1 all offset=0
		-done 1 all offset=0
		2: done 1 all offset=0
		store all
		2: store all`, ""),
	streamPair(Stuck, "no waiting consumer takes over a name", `
		open all consumer=x start=first
		phase drain
		wait 2m
		-lag all consumer=x count=3
		+lag all consumer=x count=0`, ""),
	streamPair(Reordered, "only a requeued message comes again", `
		open all consumer=x start=first
		read 1 all offset=0
		read 2 all offset=1
		+again 1 all offset=0
		read 1 all offset=0 again
		read 3 all offset=2`, ""),
}

// TestSlowNameIsNotStuck checks that a name with a lag neither passes nor fails if its consumers
// were still making progress.
func TestSlowNameIsNotStuck(t *testing.T) {
	text := threeMessages + finalReads("") + `
		phase drain
		wait 2m
		open all consumer=x start=first
		read 1 all offset=0
		done 1 all offset=0
		lag all consumer=x count=2`
	if r := parseScript(t, "stream a", text, 0).check()["stream"]; r.Verdict != Unknown {
		t.Errorf("verdict = %s (%s), want unknown", r.Verdict, r.Summary)
	}
}

// TestStreamEvidence checks that a history does not pass without the final reads or without a named
// consumer that resumed.
func TestStreamEvidence(t *testing.T) {
	whole := threeMessages + finalReads("")
	for _, missing := range []string{"8: end few node=n1", "7: read 2 all offset=1"} {
		if r := parseScript(t, "stream a", strings.Replace(whole, missing, "", 1), 0).check()["stream"]; r.Verdict != Unknown {
			t.Errorf("verdict without %q = %s (%s), want unknown", missing, r.Verdict, r.Summary)
		}
	}
}
