package browser

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"sync"
)

// Tab is a browser tab.
type Tab struct {
	browser   *Browser
	session   string
	contextID string // its private browser context

	mu         sync.Mutex // guards pageErrors
	pageErrors []string
}

// object is a JSON object.
type object map[string]any

// Open opens a URL in a new tab that has its own cookies.
func (b *Browser) Open(ctx context.Context, address string) (*Tab, error) {
	var browserContext struct{ BrowserContextID string }
	if err := b.call(ctx, "", "Target.createBrowserContext", nil, &browserContext); err != nil {
		return nil, err
	}
	var target struct{ TargetID string }
	if err := b.call(ctx, "", "Target.createTarget", object{"url": "about:blank", "browserContextId": browserContext.BrowserContextID}, &target); err != nil {
		return nil, err
	}
	var attached struct{ SessionID string }
	if err := b.call(ctx, "", "Target.attachToTarget", object{"targetId": target.TargetID, "flatten": true}, &attached); err != nil {
		return nil, err
	}
	t := &Tab{browser: b, session: attached.SessionID, contextID: browserContext.BrowserContextID}
	b.mu.Lock()
	b.tabs[t.session] = t
	b.mu.Unlock()
	for _, domain := range []string{"Page", "Runtime", "Log"} {
		if err := t.call(ctx, domain+".enable", nil, nil); err != nil {
			return nil, err
		}
	}
	// Otherwise a tab could lose the focus to one that is opened later.
	if err := t.call(ctx, "Emulation.setFocusEmulationEnabled", object{"enabled": true}, nil); err != nil {
		return nil, err
	}
	if err := t.Prepare(ctx, refreshTimersJS+readTimeoutsJS); err != nil {
		return nil, err
	}
	return t, t.Go(ctx, address)
}

// Close closes the tab and discards its cookies.
func (t *Tab) Close(ctx context.Context) error {
	return t.browser.call(ctx, "", "Target.disposeBrowserContext", object{"browserContextId": t.contextID}, nil)
}

func (t *Tab) call(ctx context.Context, method string, params, result any) error {
	return t.browser.call(ctx, t.session, method, params, result)
}

// handleEvent records uncaught exceptions and logged errors, such as violations of the content
// security policy.
func (t *Tab) handleEvent(method string, params json.RawMessage) {
	var event struct {
		ExceptionDetails struct {
			Text      string
			Exception struct{ Description string }
		}
		Entry struct{ Source, Level, Text, URL string }
	}
	if json.Unmarshal(params, &event) != nil {
		return
	}
	var pageError string
	switch {
	case method == "Runtime.exceptionThrown":
		pageError = event.ExceptionDetails.Text + " " + event.ExceptionDetails.Exception.Description
	// Failed requests are handled by the UI itself.
	case method == "Log.entryAdded" && event.Entry.Level == "error" && event.Entry.Source != "network":
		pageError = event.Entry.Text
	default:
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.pageErrors = append(t.pageErrors, pageError)
}

// Complaints returns the exceptions and errors that the page has logged so far.
func (t *Tab) Complaints() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return append([]string(nil), t.pageErrors...)
}

// HasWorker reports whether a web worker is running for the tab.
func (t *Tab) HasWorker(ctx context.Context) (bool, error) {
	var all struct {
		TargetInfos []struct{ Type, BrowserContextID string }
	}
	err := t.browser.call(ctx, "", "Target.getTargets", nil, &all)
	for _, target := range all.TargetInfos {
		if target.Type == "worker" && target.BrowserContextID == t.contextID {
			return true, nil
		}
	}
	return false, err
}

// Go navigates to a URL.
func (t *Tab) Go(ctx context.Context, address string) error {
	return t.call(ctx, "Page.navigate", object{"url": address}, nil)
}

// Run evaluates a JavaScript expression, awaits it if it is a promise, and decodes its value into
// result, which may be nil.
func (t *Tab) Run(ctx context.Context, expression string, result any) error {
	var resp struct {
		Result struct {
			Value json.RawMessage
		}
		ExceptionDetails *struct {
			Exception struct{ Description string }
		}
	}
	if err := t.call(ctx, "Runtime.evaluate", object{"expression": expression, "awaitPromise": true, "returnByValue": true, "userGesture": true}, &resp); err != nil {
		return err
	}
	if resp.ExceptionDetails != nil {
		return fmt.Errorf("%s: %s", expression, resp.ExceptionDetails.Exception.Description)
	}
	if result == nil || resp.Result.Value == nil {
		return nil
	}
	return json.Unmarshal(resp.Result.Value, result)
}

// Prepare adds a script that runs in every page that the tab loads from now on, before the page's
// own scripts.
func (t *Tab) Prepare(ctx context.Context, script string) error {
	return t.call(ctx, "Page.addScriptToEvaluateOnNewDocument", object{"source": script}, nil)
}

// findElementJS is a JavaScript function that returns the first visible element that matches a
// selector and has a text in its content or its ARIA label.
const findElementJS = `((selector, text) => [...document.querySelectorAll(selector)].find(e => e.checkVisibility() && (e.textContent.replace(/\s+/g, ' ').includes(text) || (e.ariaLabel ?? '').includes(text))))`

func findElement(selector, text string) string {
	return fmt.Sprintf("%s(%q, %q)", findElementJS, selector, text)
}

// AwaitText waits until a visible element that matches the selector contains the text.
func (t *Tab) AwaitText(ctx context.Context, selector, text string) error {
	return t.Await(ctx, findElement(selector, text))
}

// Click waits for an enabled element that matches the selector and contains the text, and clicks
// it. Like a user, it cannot click an element behind a dialog, and waits until the dialog closes.
func (t *Tab) Click(ctx context.Context, selector, text string) error {
	// One script finds and clicks the element, because the page may remove or disable it between
	// two scripts. A scripted click does not move the focus by itself.
	const click = `(e => {
		if (!e || e.matches(':disabled, [aria-disabled=true]')) return false;
		if (document.querySelector('dialog') && !e.closest('dialog')) return false;
		e.focus();
		e.click();
		return true;
	})(%s)`
	return t.Await(ctx, fmt.Sprintf(click, findElement(selector, text)))
}

// Fill waits for an input field and replaces its content with text.
func (t *Tab) Fill(ctx context.Context, selector, text string) error {
	// An element cannot take the focus until it is visible.
	const focus = "(e => { e?.focus(); e?.select?.(); return e && document.activeElement === e; })(document.querySelector(%q))"
	if err := t.Await(ctx, fmt.Sprintf(focus, selector)); err != nil {
		return err
	}
	return t.call(ctx, "Input.insertText", object{"text": text}, nil)
}

// Press presses and releases a key, which is a character or a name such as "Enter".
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

// HoldEnter sends the auto-repeat event of an Enter key that is held down.
func (t *Tab) HoldEnter(ctx context.Context) error {
	return t.call(ctx, "Input.dispatchKeyEvent", object{"type": "keyDown", "key": "Enter", "text": "\r", "windowsVirtualKeyCode": 13, "autoRepeat": true}, nil)
}

// Look describes an emulated screen and color scheme.
type Look struct {
	Width, Height int // of the viewport, in CSS pixels
	Dark          bool
	Scale         float64 // device pixel ratio; 0 means 1
}

// See applies a Look to the tab.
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

// Shoot saves a PNG screenshot of the viewport.
func (t *Tab) Shoot(ctx context.Context, file string) error {
	var screenshot struct{ Data string }
	if err := t.call(ctx, "Page.captureScreenshot", object{"format": "png"}, &screenshot); err != nil {
		return err
	}
	png, err := base64.StdEncoding.DecodeString(screenshot.Data)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	return os.WriteFile(file, png, 0o644)
}
