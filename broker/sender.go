package broker

import (
	"context"
	"math/rand/v2"
	"time"
)

const (
	streamBackoffMin  = 10 * time.Millisecond
	streamBackoffMax  = time.Second
	streamOpenTimeout = 5 * time.Second
)

// sendLoop keeps a stream to the leader open while there is a boot, and sends the pipeline's
// batches on it. This is how a node forwards its clients' commands. It runs on one goroutine, so at
// most one stream is open and items stay in order.
func (n *Node) sendLoop(ctx context.Context) {
	backoff := streamBackoffMin
	for ctx.Err() == nil {
		leadership, changed := n.log.Leadership()
		if leadership.Node == "" || !n.pipeline.HasBoot() {
			select {
			case <-changed:
			case <-n.pipeline.BootChanged():
			case <-ctx.Done():
			}
			continue
		}
		if n.runStream(ctx) {
			backoff = streamBackoffMin
		}
		pause := time.NewTimer(backoff/2 + rand.N(backoff))
		select {
		case <-pause.C:
			backoff = min(2*backoff, streamBackoffMax)
		case <-changed:
			backoff = streamBackoffMin
		case <-ctx.Done():
		}
		pause.Stop()
	}
}

// runStream opens a stream to the leader and sends items until the stream ends. It reports whether
// anything was sent.
func (n *Node) runStream(ctx context.Context) (sentAny bool) {
	openCtx, cancel := context.WithTimeout(ctx, streamOpenTimeout)
	stream, err := n.log.OpenStream(openCtx)
	cancel()
	if err != nil {
		n.logger.Debug("no stream to the leader", "error", err)
		return false
	}
	defer stream.Close()
	sentAny, err = n.pipeline.Feed(ctx, stream)
	if err != nil {
		n.logger.Debug("the stream to the leader closed", "error", err)
	}
	return sentAny
}
