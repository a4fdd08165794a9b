package browser

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"

	"github.com/triagemq/triagemq/testing/harness"
)

// Tab is a page of the browser.
type Tab struct {
	browser *Browser
	session string
	own     string // what it shares with no other tab

	mu         sync.Mutex // guards complaints
	complaints []string
}

// object is a JSON object.
type object map[string]any

// Open opens an address in a tab of its own, with its own cookies.
func (b *Browser) Open(ctx context.Context, address string) (*Tab, error) {
	var own struct{ BrowserContextID string }
	if err := b.call(ctx, "", "Target.createBrowserContext", nil, &own); err != nil {
		return nil, err
	}
	var target struct{ TargetID string }
	if err := b.call(ctx, "", "Target.createTarget", object{"url": "about:blank", "browserContextId": own.BrowserContextID}, &target); err != nil {
		return nil, err
	}
	var attached struct{ SessionID string }
	if err := b.call(ctx, "", "Target.attachToTarget", object{"targetId": target.TargetID, "flatten": true}, &attached); err != nil {
		return nil, err
	}
	t := &Tab{browser: b, session: attached.SessionID, own: own.BrowserContextID}
	b.mu.Lock()
	b.tabs[t.session] = t
	b.mu.Unlock()
	for _, domain := range []string{"Page", "Runtime", "Log"} {
		if err := t.call(ctx, domain+".enable", nil, nil); err != nil {
			return nil, err
		}
	}
	return t, t.Go(ctx, address)
}

// Close closes the tab and forgets its cookies.
func (t *Tab) Close(ctx context.Context) error {
	return t.browser.call(ctx, "", "Target.disposeBrowserContext", object{"browserContextId": t.own}, nil)
}

func (t *Tab) call(ctx context.Context, method string, params, into any) error {
	return t.browser.call(ctx, t.session, method, params, into)
}

// hear keeps what the browser complains of: faults of scripts, and what the page's own policy forbade.
func (t *Tab) hear(method string, params json.RawMessage) {
	var news struct {
		ExceptionDetails struct {
			Text      string
			Exception struct{ Description string }
		}
		Entry struct{ Source, Level, Text, URL string }
	}
	if json.Unmarshal(params, &news) != nil {
		return
	}
	var complaint string
	switch {
	case method == "Runtime.exceptionThrown":
		complaint = news.ExceptionDetails.Text + " " + news.ExceptionDetails.Exception.Description
	case method == "Log.entryAdded" && news.Entry.Level == "error" && news.Entry.Source != "network": // answers that are no success are the page's to tell
		complaint = news.Entry.Text
	default:
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.complaints = append(t.complaints, complaint)
}

// Complaints are what the browser has complained of so far.
func (t *Tab) Complaints() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return append([]string(nil), t.complaints...)
}

// Go shows another address.
func (t *Tab) Go(ctx context.Context, address string) error {
	return t.call(ctx, "Page.navigate", object{"url": address}, nil)
}

// Run evaluates a JavaScript expression, waits for it where it is a promise, and decodes its value; into may be nil.
func (t *Tab) Run(ctx context.Context, expression string, into any) error {
	var answer struct {
		Result struct {
			Value json.RawMessage
		}
		ExceptionDetails *struct {
			Exception struct{ Description string }
		}
	}
	if err := t.call(ctx, "Runtime.evaluate", object{"expression": expression, "awaitPromise": true, "returnByValue": true, "userGesture": true}, &answer); err != nil {
		return err
	}
	if answer.ExceptionDetails != nil {
		return fmt.Errorf("%s: %s", expression, answer.ExceptionDetails.Exception.Description)
	}
	if into == nil || answer.Result.Value == nil {
		return nil
	}
	return json.Unmarshal(answer.Result.Value, into)
}

// Prepare has a script run in every page that the tab loads from now on, before the page's own.
func (t *Tab) Prepare(ctx context.Context, script string) error {
	return t.call(ctx, "Page.addScriptToEvaluateOnNewDocument", object{"source": script}, nil)
}

// Await waits until an expression is true, whatever the page does meanwhile.
func (t *Tab) Await(ctx context.Context, expression string) error {
	return harness.Poll(ctx, func() error {
		is := false
		if err := t.Run(ctx, "!!("+expression+")", &is); err != nil {
			return err
		}
		if !is {
			return errors.New("not so: " + expression)
		}
		return nil
	})
}

// found is a function that finds what can be seen by a selector and a text in it or in its label.
const found = `((selector, text) => [...document.querySelectorAll(selector)].find(e => e.checkVisibility() && (e.textContent.replace(/\s+/g, ' ').includes(text) || (e.ariaLabel ?? '').includes(text))))`

func find(selector, text string) string { return fmt.Sprintf("%s(%q, %q)", found, selector, text) }

// AwaitText waits until something that fits the selector shows the text.
func (t *Tab) AwaitText(ctx context.Context, selector, text string) error {
	return t.Await(ctx, find(selector, text))
}

// Click waits for something that fits the selector and has the text, and clicks it.
func (t *Tab) Click(ctx context.Context, selector, text string) error {
	element := find(selector, text)
	if err := t.Await(ctx, element+"?.matches(':not(:disabled, [aria-disabled=true])')"); err != nil {
		return err
	}
	return t.Run(ctx, "(e => { e.focus(); e.click(); })("+element+")", nil) // a script's click alone moves no focus
}

// Fill waits for a field and types into it, in the place of what is there.
func (t *Tab) Fill(ctx context.Context, selector, text string) error {
	const focus = "(e => { e?.focus(); e?.select?.(); return e && document.activeElement === e; })(document.querySelector(%q))" // what is not shown yet takes no focus
	if err := t.Await(ctx, fmt.Sprintf(focus, selector)); err != nil {
		return err
	}
	return t.call(ctx, "Input.insertText", object{"text": text}, nil)
}

// Press presses a key: a letter, or one with a name, as Enter.
func (t *Tab) Press(ctx context.Context, key string) error {
	press := object{"type": "keyDown", "key": key}
	switch {
	case key == "Enter":
		press["text"], press["windowsVirtualKeyCode"] = "\r", 13
	case key == "Tab":
		press["windowsVirtualKeyCode"] = 9
	case key == "Escape":
		press["windowsVirtualKeyCode"] = 27
	case len(key) == 1:
		press["text"] = key
	}
	if err := t.call(ctx, "Input.dispatchKeyEvent", press, nil); err != nil {
		return err
	}
	return t.call(ctx, "Input.dispatchKeyEvent", object{"type": "keyUp", "key": key}, nil)
}

// HoldEnter sends what a keyboard repeats while Enter stays down.
func (t *Tab) HoldEnter(ctx context.Context) error {
	return t.call(ctx, "Input.dispatchKeyEvent", object{"type": "keyDown", "key": "Enter", "text": "\r", "windowsVirtualKeyCode": 13, "autoRepeat": true}, nil)
}

// Look says how the page is seen.
type Look struct {
	Width, Height int // of the window, in points
	Dark          bool
	Scale         float64 // pixels of a picture to a point; 0: 1
}

// See changes how the page is seen.
func (t *Tab) See(ctx context.Context, l Look) error {
	scheme := "light"
	if l.Dark {
		scheme = "dark"
	}
	if err := t.call(ctx, "Emulation.setEmulatedMedia", object{"features": []object{{"name": "prefers-color-scheme", "value": scheme}}}, nil); err != nil {
		return err
	}
	return t.call(ctx, "Emulation.setDeviceMetricsOverride", object{"width": l.Width, "height": l.Height, "deviceScaleFactor": max(l.Scale, 1), "mobile": l.Width < 600}, nil)
}

// Shoot writes a picture of what is seen, as PNG.
func (t *Tab) Shoot(ctx context.Context, file string) error {
	var picture struct{ Data string }
	if err := t.call(ctx, "Page.captureScreenshot", object{"format": "png"}, &picture); err != nil {
		return err
	}
	pixels, err := base64.StdEncoding.DecodeString(picture.Data)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	return os.WriteFile(file, pixels, 0o644)
}
