package workload

import (
	"context"
	"fmt"
	"time"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// steadyName is the consumer name whose consumers keep their connections. After the loss of a node,
// this name advances only if a waiting consumer takes over. The other readers reconnect every few
// seconds, so their name would advance even if a takeover failed.
const steadyName = "archiver"

// runSteady consumes under steadyName until ctx ends. It reconnects only if its connection fails.
func (r *streamReader) runSteady(ctx context.Context) {
	for ctx.Err() == nil {
		r.withConnection(ctx, func(conn *connection) {
			ch, deliveries := r.open(conn, history.StartFirst, 0)
			if ch == nil {
				return
			}
			for {
				select {
				case d, open := <-deliveries:
					if !open {
						return
					}
					r.process.Saw("done", r.record(&d))
					raise(&r.steadyNext, r.next)
					_ = d.Ack(false) // A lost connection also closes deliveries.
				case <-ctx.Done():
					return
				}
			}
		})
	}
}

// awaitSteady waits until the consumers of steadyName have received every message that a reader has
// seen. It records how many messages are still missing when it stops waiting.
func (w *streamWorkload) awaitSteady(ctx context.Context) error {
	ticker := time.NewTicker(retryEvery)
	defer ticker.Stop()
	stream := w.streams[0].Name
	for {
		// The readers raise seenNext first, so this order of loads cannot give a negative lag.
		next := w.steadyNext.Load()
		lag := int64(w.seenNext.Load() - next)
		if lag > 0 && ctx.Err() == nil {
			<-ticker.C
			continue
		}
		w.Recorder.Process(w.Name, w.Nodes[0].Name).Saw("lag", history.Value{Queue: stream, Consumer: steadyName, Count: lag})
		if lag > 0 {
			return fmt.Errorf("the consumers named %s have not received the last %d messages of %s: %w", steadyName, lag, stream, context.Cause(ctx))
		}
		return nil
	}
}
