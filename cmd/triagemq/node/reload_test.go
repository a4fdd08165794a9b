package node

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/triagemq/triagemq/testing/faketime"
)

// TestReloaderLogsEachChangeOnce covers changes before the first tick. An operator who rotates a
// secret waits for the log line, so the line must appear for every change and only for a change.
func TestReloaderLogsEachChangeOnce(t *testing.T) {
	for name, c := range map[string]struct {
		atCreation, beforeFirstTick, afterFirstTick string // the contents of the file
		wantReloads, wantLines                      int
	}{
		"no change":                       {"a", "a", "a", 1, 0},
		"a change before the reloader":    {"b", "b", "b", 1, 0},
		"a change before the first tick":  {"a", "b", "b", 1, 1},
		"a change after the first tick":   {"a", "a", "b", 2, 1},
		"a change that is later reverted": {"a", "b", "a", 2, 2},
	} {
		t.Run(name, func(t *testing.T) {
			faketime.Test(t, func(t *testing.T) {
				file, loaded, reloads := filepath.Join(t.TempDir(), "secret"), "a", 0
				write := func(text string) {
					if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
						t.Fatal(err)
					}
				}
				write(c.atCreation)
				r := newFileReloader("the secret", []string{file}, func() error {
					text, err := os.ReadFile(file)
					loaded = string(text)
					reloads++
					return err
				})
				write(c.beforeFirstTick)

				var out bytes.Buffer
				ctx, cancel := context.WithTimeout(t.Context(), 3*reloadInterval+time.Millisecond)
				defer cancel()
				done := make(chan struct{})
				go func() {
					defer close(done)
					r.watch(ctx, hclog.New(&hclog.LoggerOptions{Output: &out}))
				}()
				time.Sleep(reloadInterval + time.Millisecond)
				write(c.afterFirstTick)
				<-done

				if loaded != c.afterFirstTick || reloads != c.wantReloads {
					t.Errorf("the node uses %q after %d reloads, want %q after %d", loaded, reloads, c.afterFirstTick, c.wantReloads)
				}
				if got := strings.Count(out.String(), "reloaded the secret"); got != c.wantLines {
					t.Errorf("the node logged %d reloads, want %d:\n%s", got, c.wantLines, &out)
				}
			})
		})
	}
}
