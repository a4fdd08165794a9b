package broker

import (
	"context"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/triagemq/triagemq/fsm"
)

func TestKeyUsesAreCopiedBetweenNodes(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *memCluster) {
		first, second := c.nodes[0].node, c.nodes[1].node
		key, err := first.CreateAccessKey(t.Context(), AccessKeySpec{User: "guest", VHost: "/"})
		must(t, err)
		first.ServeSQS(SQSAddrs{Plain: "first:9324"})
		sinceMillis := time.Now().UnixMilli()

		time.Sleep(time.Minute)
		ctx, cancel := context.WithCancel(t.Context())
		var loop sync.WaitGroup
		defer loop.Wait()
		defer cancel()
		second.ServeSQS(SQSAddrs{Plain: "second:9324"})
		loop.Go(func() { second.copyKeyUsesLoop(ctx) })

		time.Sleep(time.Second)
		first.RecordKeyUse(key.ID)
		usedMillis := time.Now().UnixMilli()
		if got := c.nodes[2].node.KeyUses(ctx, threeNodes).LastMillis[key.ID]; got != usedMillis {
			t.Errorf("a node without SQS reports the last use %d, want %d", got, usedMillis)
		}

		time.Sleep(keyUseCopyInterval)
		copied := second.keyUses.read()
		if got := copied.LastMillis[key.ID]; got != usedMillis {
			t.Errorf("the copy has the last use %d, want %d", got, usedMillis)
		}
		if copied.SinceMillis != sinceMillis {
			t.Errorf("the copy goes back to %d, want %d", copied.SinceMillis, sinceMillis)
		}

		must(t, first.RevokeAccessKey(ctx, key.ID))
		time.Sleep(keyUseCopyInterval)
		if kept := second.keyUses.read().LastMillis; len(kept) > 0 {
			t.Errorf("the uses %v remain after the revocation", kept)
		}
	})
}

func TestDroppedKeyIsNotReportedAsNeverUsed(t *testing.T) {
	uses := KeyUses{SinceMillis: 1}
	for i := range keyUsesMax + 2 {
		uses.record(strconv.Itoa(i), int64(100+i))
	}
	uses.trim()
	if len(uses.LastMillis) != keyUsesMax {
		t.Errorf("%d uses remain, want %d", len(uses.LastMillis), keyUsesMax)
	}
	if got := uses.UnusedSince(&fsm.AccessKeyView{ID: "1", CreatedMillis: 50}); got != 101 {
		t.Errorf("a dropped key is unused since %d, want 101", got)
	}
}

func TestKeyIsNotReportedAsUnusedIfNoNodeRecordsUses(t *testing.T) {
	if got := new(KeyUses).UnusedSince(&fsm.AccessKeyView{CreatedMillis: 50}); got != 0 {
		t.Errorf("the key is unused since %d, want 0 for unknown", got)
	}
}

func TestStandbyReportsTheKeyUsesThatItKnows(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *memCluster) {
		n := makeStandby(t, c).node
		n.RecordKeyUse("key")
		if got := n.KeyUses(t.Context(), threeNodes).LastMillis; got["key"] == 0 {
			t.Errorf("the standby reports the uses %v, want its own among them", got)
		}
	})
}
