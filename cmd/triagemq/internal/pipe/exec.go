package pipe

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/webhook"
)

// execute runs the command with input on its standard input. The command has its own process group,
// so that Ctrl-C reaches only this process, which lets the command finish.
func (c *Consumer) execute(ctx context.Context, d *client.Delivery, input []byte) error {
	// The output of the user's own program is not escaped.
	stderr := &tailWriter{w: output.Raw(c.Stderr)}
	cmd := exec.CommandContext(ctx, "sh", "-c", c.Command)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = bytes.NewReader(input), output.Raw(c.Stdout), stderr
	cmd.Env = withTraceOfJob(os.Environ(), d)
	stopped, err := runAsGroup(cmd, 5*time.Second)
	switch {
	case isCanceled(ctx) && cmd.Process == nil:
		return errNotStarted
	case isCanceled(ctx) && stopped:
		return client.ErrJobCanceled
	case err != nil:
		return stderr.explain(err)
	}
	return nil
}

// tailWriter forwards writes to w, and keeps the end of them for a stack trace.
type tailWriter struct {
	w     io.Writer
	tail  []byte
	isCut bool
}

// Write implements io.Writer.
func (t *tailWriter) Write(b []byte) (int, error) {
	t.tail = append(t.tail, b...)
	if excess := len(t.tail) - webhook.StackTraceBytesMax; excess > 0 {
		t.tail, t.isCut = t.tail[excess:], true
	}
	return t.w.Write(b)
}

// explain adds the last line to the error of a command. If the command has written more than that,
// the whole tail becomes the error's stack trace.
func (t *tailWriter) explain(err error) error {
	const lineBytesMax = 500
	tail := strings.TrimRight(strings.ToValidUTF8(string(t.tail), ""), " \t\r\n")
	line := tail[strings.LastIndexByte(tail, '\n')+1:]
	line = strings.TrimSpace(strings.ToValidUTF8(line[max(len(line)-lineBytesMax, 0):], ""))
	if line == "" {
		return err
	}
	err = fmt.Errorf("%s (%w)", line, err)
	switch {
	case t.isCut:
		return webhook.WithStackTrace(err, "…"+tail)
	case strings.TrimSpace(tail) != line:
		return webhook.WithStackTrace(err, tail)
	}
	return err
}
