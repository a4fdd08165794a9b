package system

import (
	"context"
	"io"
	"net/http"
	"os"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/harness"
)

// TestNodeMakesRoomOnAFullMachine: answering for its metrics is the node's work here.
func TestNodeMakesRoomOnAFullMachine(t *testing.T) {
	stat, _ := os.ReadFile("/proc/stat")
	processors := runtime.GOMAXPROCS(0)
	if processors == 1 || strings.Count(string(stat), "\ncpu") != processors || strings.HasPrefix(string(stat), "cpu  0 ") || os.Getenv("GOMAXPROCS") != "" {
		t.Skip("this test cannot fill the machine, or the node cannot see that")
	}
	n := harness.Start(t, 1).Nodes[0]
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	var busy sync.WaitGroup
	defer busy.Wait()
	defer cancel()
	runtime.GOMAXPROCS(processors + 1) // one that asks
	defer runtime.SetDefaultGOMAXPROCS()
	for range processors {
		busy.Go(func() {
			for ctx.Err() == nil {
			}
		})
	}
	for one := false; !one; {
		req := must(http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.HTTP+"/metrics", nil))(t)
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatalf("the node has kept all its processors: %v", err)
		}
		metrics, _ := io.ReadAll(resp.Body) // an error comes again
		resp.Body.Close()
		one = strings.Contains(string(metrics), "\ngo_sched_gomaxprocs_threads 1\n")
	}
}
