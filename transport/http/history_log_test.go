package http

import (
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker/history"
	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/testing/faketime"
)

func TestLoadOfTheLog(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		s, node := startNode(t)
		s.runSteps(t, []step{{"PUT", "users/ann", `{"password":"ann","tags":"management"}`, 201, ""}})
		time.Sleep(history.Interval + 3*time.Second)
		now := time.Now()
		node.Committed(replicated.EntryReport{
			Entry: make([]byte, 500), LimitBytes: 1000, Began: now.Add(-2 * time.Second), Ended: now,
		})
		time.Sleep(history.Interval)
		for name, want := range map[string]string{
			"log_busy": "null,0,0.2", "log_commit_ms": "null,0,2000", "log_apply_ms": "null,0,0", "log_entry_bytes": "null,0,500",
		} {
			checkHistory(t, s, "guest", "history", name, want)
		}
		if w := s.callAs("ann", "ann", "GET", "history", ""); w.Code != 200 || strings.Contains(w.Body.String(), "log_") {
			t.Errorf("a user without the monitoring tag gets %d %s, want a history without the log", w.Code, w.Body)
		}
	})
}
