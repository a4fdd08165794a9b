package client

import (
	"testing"
	"time"

	"github.com/triagemq/triagemq/client/internal/link"
)

func TestStandbysKeepTheBackoffShort(t *testing.T) {
	c := &Client{endpoints: newEndpoints(nil), superseded: newSupersededSet()}
	c.conf.Reconnect = Backoff{Min: time.Millisecond, Max: time.Minute}
	if delay := c.reconnectDelay(100); delay < 30*time.Second {
		t.Errorf("without standbys, the delay is %v, want at least 30s", delay)
	}
	if err := c.greeted(link.Server{Inactive: true}); err != nil {
		t.Fatal(err)
	}
	if delay := c.reconnectDelay(100); delay > time.Second {
		t.Errorf("after a standby has answered, the delay is %v, want at most 1s", delay)
	}
}
