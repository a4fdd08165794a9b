package cluster

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/faketime"
)

// TestSmallProposalsFollowALargeEntry lists each proposal as its origin and its size in KiB. The
// origin "-" is the leader's own tasks.
func TestSmallProposalsFollowALargeEntry(t *testing.T) {
	for name, c := range map[string]struct{ queue, want string }{
		"past those of other nodes":    {"a600 a600 b1 c600 b2", "a600 | b1 b2 | a600 | c600"},
		"not past one of their own":    {"a600 a200 a1 b1 a2", "a600 | b1 | a200 a1 a2"},
		"again after each large entry": {"a600 b600 b1 c600 c1", "a600 | b600 | b1 | c600 | c1"},
		"not after a small entry":      {"a1 b600 c1", "a1 | b600 | c1"},
		"up to the size of an entry": {
			"a600 c32 b31 b31 b31 b31 b31 b31 b31 b31 b31", "a600 | b31 b31 b31 b31 b31 b31 b31 b31 | c32 b31",
		},
		"the leader's own go in order": {"a600 -1 a1 b200", "a600 | -1 a1 | b200"},
		"and pass nothing":             {"a600 b200 a1 -1 a2", "a600 | a1 | b200 -1 a2"},
		"and are not passed":           {"a600 -200 a1", "a600 | -200 a1"},
	} {
		t.Run(name, func(t *testing.T) {
			faketime.Test(t, func(t *testing.T) {
				p := newTestProposer(t)
				fillQueue(t, p, c.queue)
				if got := drainQueue(p, queueingMax+1); got != c.want {
					t.Errorf("the entries are %q, want %q", got, c.want)
				}
				if _, bytes := p.queueSize(); bytes != 0 {
					t.Errorf("the empty queue counts %d bytes", bytes)
				}
			})
		})
	}
}

func TestOnlyALoweredShareAndAFastCommitKeepSmallProposalsInOrder(t *testing.T) {
	const smallFirst, inOrder = "a600 | b1 | a600", "a600 | a600 | b1"
	for name, c := range map[string]struct {
		awaitedAcks   int // for four publishes
		fastest, took time.Duration
		want          string
	}{
		"no awaited acks":                  {0, time.Millisecond, queueingMax, smallFirst},
		"slow consumers":                   {1, time.Millisecond, queueingMax, smallFirst},
		"busy consumers":                   {2, time.Millisecond, queueingMax, inOrder},
		"busy consumers and a slow commit": {2, time.Millisecond, queueingMax + 1, smallFirst},
		"busy consumers and a slow disk":   {2, 3 * time.Millisecond, queueingMax, smallFirst},
	} {
		t.Run(name, func(t *testing.T) {
			faketime.Test(t, func(t *testing.T) {
				p := newTestProposer(t)
				p.shares.recordEntry(time.Now(), entryStats{publishes: 4, awaitedAcks: c.awaitedAcks, took: c.fastest})
				fillQueue(t, p, "a600 a600 b1")
				if got := drainQueue(p, c.took); got != c.want {
					t.Errorf("the entries are %q, want %q", got, c.want)
				}
			})
		})
	}
}

// fillQueue queues one proposal for each field, which is an origin followed by a size in KiB.
func fillQueue(t *testing.T, p *proposer, fields string) {
	t.Helper()
	for field := range strings.FieldsSeq(fields) {
		var kiB int
		if _, err := fmt.Sscan(field[1:], &kiB); err != nil {
			t.Fatal(err)
		}
		data := make([]byte, kiB<<10)
		copy(data, field)
		if err := p.enqueue(nil, nil, proposal{data: data, origin: strings.Trim(field[:1], "-")}); err != nil {
			t.Fatal(err)
		}
	}
}

// drainQueue forms entries until the queue is empty, and returns the text at the start of each
// proposal. The limit of an entry stays at entryBytesMin.
func drainQueue(p *proposer, took time.Duration) string {
	var entries []string
	for count, _ := p.queueSize(); count > 0; count, _ = p.queueSize() {
		p.chooseProposals()
		stats := p.describeEntry()
		p.batching.recordEntry(time.Now(), entryStats{
			hasLargeProposal: stats.hasLargeProposal, shareIsLowered: stats.shareIsLowered, took: took,
		})
		var names []string
		for _, proposal := range p.proposals {
			names = append(names, strings.TrimRight(string(proposal.data), "\x00"))
		}
		entries = append(entries, strings.Join(names, " "))
	}
	return strings.Join(entries, " | ")
}
