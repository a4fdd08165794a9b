package node

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/triagemq/triagemq/testing/faketime"
)

// gatedOutput collects what is written to it. A write first waits for the gate.
type gatedOutput struct {
	gate chan struct{}
	text strings.Builder
}

func (g *gatedOutput) Write(b []byte) (int, error) {
	<-g.gate
	return g.text.Write(b)
}

func TestBlockedLogOutput(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		file := &gatedOutput{gate: make(chan struct{})}
		output := &logOutput{w: file, reportDropped: func(lines int) { fmt.Fprintf(file, "dropped %d\n", lines) }}
		line := strings.Repeat("x", 1023) + "\n"
		const kept = 1 + logBufferBytes/1024 // The first line has left the buffer.

		began := time.Now()
		for range kept + 7 {
			io.WriteString(output, line)
		}
		if waited := time.Since(began); waited != logWaitMax {
			t.Errorf("writing to a blocked output took %v, want one wait of %v", waited, logWaitMax)
		}

		close(file.gate)
		synctest.Wait()
		if got := file.text.String(); got != strings.Repeat(line, kept)+"dropped 7\n" {
			t.Errorf("the output has %d bytes and ends with %q, want %d lines and then the count of 7", len(got), got[len(got)-20:], kept)
		}

		io.WriteString(output, "last\n")
		if !strings.HasSuffix(file.text.String(), "last\n") {
			t.Error("after the output had caught up, Write returned before its line was written")
		}
	})
}
