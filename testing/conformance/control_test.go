package conformance

import (
	"net/http"
	"testing"
)

func TestKeepLeaderBlocksLeaderFailuresUntilTheClientDisconnects(t *testing.T) {
	w := &World{}
	c, err := newControl(w)
	if err != nil {
		t.Fatal(err)
	}
	defer c.close()
	response, err := http.Post("http://"+c.addr()+"/keep-leader", "", nil)
	if err != nil {
		t.Fatal(err)
	}
	if w.leaderLoss.TryLock() {
		t.Fatal("a leader failure could begin while the response was open")
	}
	response.Body.Close()
	w.leaderLoss.Lock() // blocks forever if the handler keeps the lock
}
