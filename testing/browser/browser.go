// Package browser drives a headless Chromium over the DevTools protocol. The package's tests are
// the end-to-end tests of the web UI.
//
// The protocol runs over two pipes that the browser inherits, so no port is opened. Each request
// and each response is one JSON object. A Browser can have many Tabs, and each Tab may be used by
// one goroutine at a time. One goroutine reads from the browser until it exits, and Close waits for
// that goroutine.
package browser

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"sync"
)

// Browser is a running headless Chromium.
type Browser struct {
	process *exec.Cmd
	profile string // temporary profile directory
	out     *os.File
	done    chan struct{} // closed when readLoop returns

	mu      sync.Mutex // guards the fields below
	lastID  int
	pending map[int]chan<- message
	tabs    map[string]*Tab // by DevTools session ID
}

// message is a DevTools request, response or event.
type message struct {
	ID      int             `json:"id,omitempty"`
	Session string          `json:"sessionId,omitempty"`
	Method  string          `json:"method,omitempty"`
	Params  any             `json:"params,omitempty"`
	Result  json.RawMessage `json:"result,omitempty"`
	Error   *struct {
		Message string `json:"message"`
	} `json:"error,omitempty"`
}

var errBrowserExited = errors.New("the browser has ended")

// Open starts the Chromium binary at the given path. Chromium's sandbox is disabled, because it
// does not work as root and only our own UI is loaded.
func Open(binary string) (*Browser, error) {
	profile, err := os.MkdirTemp("", "triagemq-browser-")
	if err != nil {
		return nil, err
	}
	b := &Browser{profile: profile, done: make(chan struct{}), pending: map[int]chan<- message{}, tabs: map[string]*Tab{}}
	childIn, out, err1 := os.Pipe()
	in, childOut, err2 := os.Pipe()
	if err := errors.Join(err1, err2); err != nil {
		return nil, err
	}
	b.out = out
	b.process = exec.Command(binary, "--headless=new", "--remote-debugging-pipe", "--no-sandbox", "--disable-gpu", "--hide-scrollbars", "--no-first-run", "--disable-extensions",
		// An emulated GPU and the animation of loading tables would only take CPU time.
		"--disable-software-rasterizer", "--force-prefers-reduced-motion",
		// Tests sign their own certificates.
		"--ignore-certificate-errors",
		"--disable-background-networking", "--disable-component-update", "--disable-sync", "--disable-dev-shm-usage", "--user-data-dir="+profile, "about:blank")
	b.process.ExtraFiles = []*os.File{childIn, childOut} // file descriptors 3 and 4
	if err := b.process.Start(); err != nil {
		return nil, err
	}
	childIn.Close()
	childOut.Close()
	go b.readLoop(in)
	return b, nil
}

// Close stops the browser and removes its profile.
func (b *Browser) Close() {
	_ = b.out.Close() // Chromium exits when its input pipe closes.
	<-b.done
	_ = b.process.Wait() // The exit status does not matter.
	_ = os.RemoveAll(b.profile)
}

func (b *Browser) readLoop(in io.ReadCloser) {
	defer close(b.done)
	defer in.Close()
	r := bufio.NewReader(in)
	for {
		text, err := r.ReadBytes(0)
		if err != nil {
			return
		}
		var m struct {
			message
			Params json.RawMessage `json:"params"`
		}
		if json.Unmarshal(text[:len(text)-1], &m) != nil {
			continue // A message of an unknown form is not a response to our requests.
		}
		b.mu.Lock()
		reply, tab := b.pending[m.ID], b.tabs[m.Session]
		delete(b.pending, m.ID)
		b.mu.Unlock()
		if reply != nil {
			reply <- m.message
		} else if tab != nil {
			tab.handleEvent(m.Method, m.Params)
		}
	}
}

// call sends a request and decodes the response into result, which may be nil.
func (b *Browser) call(ctx context.Context, session, method string, params, result any) error {
	reply := make(chan message, 1)
	b.mu.Lock()
	b.lastID++
	request := message{ID: b.lastID, Session: session, Method: method, Params: params}
	b.pending[request.ID] = reply
	b.mu.Unlock()
	text, err := json.Marshal(request)
	if err == nil {
		_, err = b.out.Write(append(text, 0)) // An os.File does not interleave concurrent writes.
	}
	if err != nil {
		return err
	}
	select {
	case m := <-reply:
		if m.Error != nil {
			return fmt.Errorf("%s: %s", method, m.Error.Message)
		}
		if result == nil {
			return nil
		}
		return json.Unmarshal(m.Result, result)
	case <-b.done:
		return errBrowserExited
	case <-ctx.Done():
		return fmt.Errorf("%s: %w", method, ctx.Err())
	}
}
