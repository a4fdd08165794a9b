package servers

import (
	"bytes"
	"sync"
	"syscall"
	"testing"
	"time"
)

// timeout limits a server's start and stop, which normally take about a second.
const timeout = time.Minute

// serve starts a server and returns when its output contains ready. When the test ends, the server
// is sent the signal stop. The returned function ends it earlier, and waits until it has exited.
func (w *workspace) serve(t testing.TB, ready string, stop syscall.Signal, binary string, args ...string) (end func(syscall.Signal)) {
	t.Helper()
	log := &serverLog{phrase: []byte(ready), seen: make(chan struct{})}
	cmd := w.command(binary, args...)
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	exited := make(chan struct{})
	go func() {
		_ = cmd.Wait() // a failure shows in the log
		close(exited)
	}()
	t.Cleanup(func() {
		_ = cmd.Process.Signal(stop) // fails only if it has exited
		kill := time.AfterFunc(timeout, func() { _ = cmd.Process.Kill() })
		defer kill.Stop()
		<-exited
	})
	select {
	case <-log.seen:
	case <-exited:
		t.Fatalf("%s ended:\n%s", binary, log)
	case <-time.After(timeout):
		t.Fatalf("%s is not ready after %v:\n%s", binary, timeout, log)
	}
	return func(s syscall.Signal) {
		_ = cmd.Process.Signal(s) // fails only if it has exited
		<-exited
	}
}

// serverLog collects a server's output and signals when a phrase appears in it.
type serverLog struct {
	phrase []byte
	seen   chan struct{} // closed when phrase appears

	mu   sync.Mutex // guards the fields below
	text bytes.Buffer
	done bool
}

// Write implements io.Writer.
func (l *serverLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.text.Write(p)
	if !l.done && bytes.Contains(l.text.Bytes(), l.phrase) {
		l.done = true
		close(l.seen)
	}
	return len(p), nil
}

func (l *serverLog) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}
