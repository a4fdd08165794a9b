package browser_test

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/broker/zonedata"
	"github.com/triagemq/triagemq/testing/browser"
	"github.com/triagemq/triagemq/testing/harness"
	"github.com/triagemq/triagemq/testing/servers"
)

func TestMain(m *testing.M) {
	code := m.Run()
	if chromium.browser != nil {
		chromium.browser.Close()
	}
	harness.RemoveBinary()
	os.Exit(code)
}

// chromium is shared by all tests. They can run in parallel, because each has its own nodes, and
// each tab has its own cookies, storage and focus.
var chromium struct {
	once    sync.Once
	browser *browser.Browser
	err     error
}

// sharedBrowser returns the browser, and starts it on first use.
func sharedBrowser(t testing.TB) *browser.Browser {
	t.Helper()
	binary := servers.Chromium(t)
	chromium.once.Do(func() { chromium.browser, chromium.err = browser.Open(binary) })
	if chromium.err != nil {
		t.Fatal(chromium.err)
	}
	return chromium.browser
}

const testTimeout = 5 * time.Minute // A test takes ten seconds on an idle machine.

// startNode starts a cluster of one node.
func startNode(t testing.TB) *harness.Node {
	t.Helper()
	return harness.Start(t, 1, quickStart()...).Nodes[0]
}

// quickStart returns flags that shorten the time for which a new node waits for an existing
// cluster. They are only for a single node, which cannot lose its quorum on a busy machine.
func quickStart() []string {
	return []string{"--heartbeat-timeout", "100ms", "--lease-timeout", "100ms"}
}

// pageDriver operates the web UI in one tab, and fails the test on any error.
type pageDriver struct {
	*browser.Tab
	t       testing.TB
	ctx     context.Context
	address string // origin of the node
}

// openSignedIn opens a node's web UI and signs in as guest.
func openSignedIn(t testing.TB, n *harness.Node) *pageDriver {
	t.Helper()
	p := openUI(t, n)
	p.must(p.SignIn(p.ctx, "guest", "guest"))
	return p
}

// openUI opens a node's web UI without signing in.
func openUI(t testing.TB, n *harness.Node) *pageDriver {
	t.Helper()
	return openOrigin(t, "http://"+n.HTTP)
}

// openOrigin opens the web UI at an origin.
func openOrigin(t testing.TB, origin string) *pageDriver {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	t.Cleanup(cancel)
	p := &pageDriver{t: t, ctx: ctx, address: origin}
	tab, err := sharedBrowser(t).Open(ctx, p.address)
	if err != nil {
		t.Fatal(err)
	}
	p.Tab = tab
	t.Cleanup(func() {
		if err := tab.Close(context.WithoutCancel(ctx)); err != nil {
			t.Error(err)
		}
		for _, pageError := range p.Complaints() {
			t.Errorf("browser error: %s", pageError)
		}
	})
	return p
}

// must fails the test if err is not nil, and prints the current URL and text of the page.
func (p *pageDriver) must(err error) {
	p.t.Helper()
	if err != nil {
		var shown string
		_ = p.Run(context.WithoutCancel(p.ctx), "location.href + '\\n' + document.body.innerText", &shown)
		p.t.Fatalf("%v\nthe page shows %s", err, shown)
	}
}

func (p *pageDriver) awaitText(selector, text string) {
	p.t.Helper()
	p.must(p.AwaitText(p.ctx, selector, text))
}
func (p *pageDriver) click(selector, text string) {
	p.t.Helper()
	p.must(p.Click(p.ctx, selector, text))
}
func (p *pageDriver) fill(selector, text string) { p.t.Helper(); p.must(p.Fill(p.ctx, selector, text)) }
func (p *pageDriver) await(expression string)    { p.t.Helper(); p.must(p.Await(p.ctx, expression)) }

// changeHashJS is a JavaScript function that goes to another fragment of the current page, and
// resolves to true once the UI has handled that. It returns false for any other URL.
const changeHashJS = `(({href}) => href !== location.href && href.split('#')[0] === location.href.split('#')[0] &&
	new Promise(resolve => {
		addEventListener('hashchange', event => event.newURL === href && resolve(true));
		location.href = href;
	}))`

// navigate opens a view. The browser reports a new fragment to the page in a later task, so
// navigate waits for that. Otherwise the next step could find an element of the previous view.
func (p *pageDriver) navigate(path string) {
	p.t.Helper()
	address, changed := p.address+"/#/"+path, false
	// The script fails if the page is being replaced.
	if err := p.Run(p.ctx, fmt.Sprintf("%s(new URL(%q))", changeHashJS, address), &changed); err != nil || !changed {
		p.must(p.Go(p.ctx, address))
	}
}

// awaitReloadBy runs an action that reloads the page, and waits until the old page is gone.
func (p *pageDriver) awaitReloadBy(action func()) {
	p.t.Helper()
	p.must(p.Run(p.ctx, "window.isOldPage = true", nil))
	action()
	p.await("!window.isOldPage")
}

// signOut signs out and waits for the reload. If a refresh is refused first, the old page briefly
// shows a sign-in form too, and the reload would discard anything that was typed into it.
func (p *pageDriver) signOut() {
	p.t.Helper()
	p.awaitReloadBy(func() { p.click("header button", "Sign out") })
}

// check reports an error if the JavaScript expression is false now. Unlike await, it does not wait.
// what completes the phrase "expected the web UI".
func (p *pageDriver) check(what, expression string) {
	p.t.Helper()
	ok := false
	p.must(p.Run(p.ctx, expression, &ok))
	if !ok {
		p.t.Errorf("expected the web UI %s, but this expression is false: %s", what, expression)
	}
}

// requests returns a JavaScript expression for the timings of the UI's requests to an API path.
func requests(path string) string {
	return fmt.Sprintf("performance.getEntriesByType('resource').filter(r => new URL(r.name).pathname === '/api/%s')", path)
}

// api sends a request to a node's management API as guest.
func api(t testing.TB, n *harness.Node, method, path string, body any) {
	t.Helper()
	text, err := json.Marshal(body)
	if err != nil {
		t.Fatal(err)
	}
	r, err := http.NewRequestWithContext(t.Context(), method, "http://"+n.HTTP+"/api/"+path, bytes.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	r.SetBasicAuth("guest", "guest")
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode >= 300 {
		var errBody bytes.Buffer
		_, _ = errBody.ReadFrom(resp.Body)
		t.Fatalf("%s %s = %s %s, want success", method, path, resp.Status, &errBody)
	}
}

// fields is a JSON object in a request body.
type fields = map[string]any

// publish sends a message to a queue through the management API.
func publish(t testing.TB, n *harness.Node, queue string, body []byte, properties fields) {
	t.Helper()
	api(t, n, "POST", "exchanges/%2F/amq.default/publish", fields{
		"routing_key": queue, "properties": properties, "payload": base64.StdEncoding.EncodeToString(body), "payload_encoding": "base64",
	})
}

// TestMessageContentIsEscaped checks that markup, bidirectional controls, binary data and large
// bodies are displayed safely, and that no script in a message runs.
func TestMessageContentIsEscaped(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 1)
	n := c.Nodes[0]
	const script = `<script>document.title = 'taken'</script><img src=x onerror="document.title = 'taken'">`
	api(t, n, "PUT", "queues/%2F/"+"strange", fields{})
	publish(t, n, "strange", []byte(script), fields{"headers": fields{script: script}})
	publish(t, n, "strange", []byte("مرحبا بالعالم \u202egnp.exe"), nil)
	publish(t, n, "strange", []byte{0xff, 0xfe, 'b', 'i', 'n'}, nil)
	publish(t, n, "strange", bytes.Repeat([]byte{0xff}, 8<<10), nil)
	api(t, n, "PUT", "queues/%2F/mail%E2%80%AEfdp", fields{})
	publish(t, n, "strange", bytes.Repeat([]byte("0123456789abcdef"), 1<<20), nil)

	p := openSignedIn(t, n)
	p.navigate("queues/%2F/strange")
	p.awaitText("td.message", script[:40])
	p.click("td.message a", "<script>")
	p.awaitText("pre.body", script)
	p.awaitText("dl.values dt", script)
	p.awaitText("dl.values dd", script)
	p.click("a", "← strange")
	p.click("td.message a", "مرحبا")
	p.awaitText("pre.body", "مرحبا بالعالم U+202Egnp.exe")
	p.click("button", "Edit…")
	p.awaitText("dialog textarea", "")
	p.check("to edit the body as it is", `document.querySelector('textarea').value.endsWith(' \u202egnp.exe')`)
	p.click("dialog button", "Cancel")
	p.click("a", "← strange")
	p.click("td.message a", "8 KiB, binary")
	p.awaitText("pre.body", "000ff0 ff ff")
	p.click("a", "← strange")
	p.click("td.message a", "5 bytes, binary")
	p.awaitText("pre.body", "ff fe 62 69 6e")
	p.click("a", "← strange")
	p.click("td.message a", "0123456789abcdef")
	p.awaitText("h2", "16 MiB")
	p.await(`document.querySelector('pre.body').textContent.length === 65536 && document.title !== 'taken'`)
	var size int
	p.must(p.Run(p.ctx, "fetch(document.querySelector('a[download]').href).then(a => a.blob()).then(b => b.size)", &size))
	if size != 16<<20 {
		t.Errorf("download size = %d bytes, want %d", size, 16<<20)
	}
	p.navigate("queues")
	p.click("a.name", "mailU+202Efdp")
	p.awaitText("h1", "mailU+202Efdp")
	p.await("document.title.startsWith('mail<U+202E>fdp')")
}

// TestFailover checks that when its node dies, the UI continues in the same view on another node,
// without a new sign-in.
func TestFailover(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3)
	leader, err := c.AwaitLeader(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	api(t, leader, "PUT", "queues/%2F/emails", fields{})
	for i := range 3 {
		publish(t, leader, "emails", fmt.Appendf(nil, "job %d", i), fields{"priority": i})
	}
	p := openSignedIn(t, leader)
	p.navigate("queues/%2F/emails?priority=2")
	p.awaitText("td.message", "job 2")
	p.awaitText(".cluster", "All 3 nodes are healthy, and "+leader.Name+" is the leader. The cluster tolerates 1 node failure.")
	p.must(p.Prepare(p.ctx, `window.fetches = []; fetch = (real => (to, how) => { fetches.push(to); return real(to, how).finally(() => fetches.push('answer')); })(fetch)`))
	leader.Kill()
	p.await(`location.host !== "` + leader.HTTP + `" && location.hash === '#/queues/%2F/emails?priority=2'`)
	p.awaitText("td.message", "job 2")
	p.check("to exchange its failover ticket for a session before any other request", "fetches.slice(0, 2).join() === 'api/session,answer'")
	p.click(".cluster a", leader.Name+" is unreachable")
	p.awaitText(".findings [data-code=unreachable]", "have all messages")
	p.click("nav a", "Overview")
	p.awaitText(".verdict.bad h1", "1 of them critical. Unreachable ("+leader.Name+")")
	p.awaitText(".findings .bad", leader.Name+" is unreachable")
	var cookies string
	p.must(p.Run(p.ctx, "document.cookie", &cookies))
	if strings.Contains(cookies, "triagemq") {
		t.Errorf("document.cookie = %s, want the session cookie to be hidden from scripts", cookies)
	}
}

// TestOverviewLeadsToMessages navigates from the overview to a backlog and to a dead letter.
func TestOverviewLeadsToMessages(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	api(t, n, "PUT", "queues/%2F/failed", fields{})
	api(t, n, "PUT", "queues/%2F/emails", fields{"arguments": fields{"x-message-ttl": 1, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "failed"}})
	api(t, n, "PUT", "queues/%2F/images", fields{})
	publish(t, n, "emails", []byte("to ada"), nil)
	publish(t, n, "images", []byte("cat.jpg"), nil)
	lateAtOnce(t, n)
	p := openSignedIn(t, n)
	p.awaitText("h1", "2 problems need attention. No consumers (images) and dead letters (emails).")
	p.awaitText("h1", "There is 1 dead letter.")
	p.awaitText(finding("no_consumer", "images"), "queue images has no consumers (1 message ready, oldest ")
	p.check("to request the findings no later than the session", requests("findings")+"[0].startTime <= "+requests("session")+"[0].startTime")
	p.click("#failed ~ .scroll td a", "1")
	p.awaitText("td.reason", "expired")
	p.must(p.Run(p.ctx, "(s => { s.value = 'since'; s.dispatchEvent(new Event('change', {bubbles: true})); })(document.querySelector('.add select'))", nil))
	p.fill(".add input", "soon")
	p.click(".add button", "Filter")
	p.awaitText(".add .failure", "Enter an age")
	p.fill(".add input", "2 h")
	p.click(".add button", "Filter")
	p.awaitText(".chip", "Newer than ")
	p.click("td.message a", "to ada")
	p.awaitText("ol.death-history", "emails: expired")
	p.click(".crumb a", "failed")
	p.awaitText(".chip", "Newer than ") // The filter is preserved.

	p.must(p.Run(p.ctx, "document.activeElement.blur()", nil))
	p.must(p.Press(p.ctx, "q"))
	p.awaitText("h1", "Queues")
	p.awaitText("a.name", "images")
	p.must(p.Press(p.ctx, "/"))
	p.fill("input[type=search]", "mai")
	p.await(`document.querySelectorAll('a.name').length === 1 && location.hash === '#/queues?name=mai'`)

	p.navigate("dead")
	p.fill(".add input", "2 h")
	p.click(".add button", "Filter")
	p.awaitText(".chip", "Newer than ")
	p.click("td a", "1")
	p.awaitText(".chip", "Newer than ")
	p.awaitText("td.message", "to ada")
}

// TestReplay replays, deletes and moves dead letters, starting from the overview. Each dialog must
// show the exact count first, and undo must work.
func TestReplay(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	api(t, n, "PUT", "queues/%2F/failed", fields{})
	api(t, n, "PUT", "queues/%2F/emails", fields{"arguments": fields{"x-max-length": 1, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "failed"}})
	for i := range 4 {
		publish(t, n, "emails", fmt.Appendf(nil, "job %d", i), fields{"headers": fields{"customer": i % 2}})
	}
	api(t, n, "DELETE", "queues/%2F/emails/contents", nil)
	p := openSignedIn(t, n)
	p.awaitText("h1", "There are 3 dead letters.")
	p.click("#failed ~ .scroll td a", "3")
	p.click("button", "Compare headers")
	p.click("button.facet", "1 (1)")
	p.awaitText(".chip", "Header customer=1")
	p.await(`document.querySelectorAll('td.message').length === 1`)
	p.click("button", "Replay…")
	p.awaitText("dialog", "1 message will be sent back to emails")
	p.click("dialog button", "Cancel")
	p.await("document.activeElement.textContent === 'Replay…'")
	p.click("button", "Pause refresh")
	p.click("button", "Replay…")
	p.click("dialog button", "Replay 1 message")
	p.awaitText(".notice", "Replayed 1 message.")
	p.awaitText(".empty", "No messages match the filter.")
	p.click("button", "Resume refresh")
	p.await("(tabs => tabs.scrollHeight === tabs.clientHeight)(document.querySelector('.tabs'))")
	p.click(".notice button", "Undo")
	p.awaitText(".notice", "Restored 1 message.")
	p.await(`document.querySelectorAll('td.message').length === 1`)

	p.click("button", "Delete…")
	p.awaitText("dialog", "1 message will be deleted from failed")
	p.click("dialog button", "Delete 1 message")
	p.awaitText(".notice", "Deleted 1 message.")
	p.click(".notice button", "Undo")
	p.awaitText(".notice", "Restored 1 message.")
	p.click("button", "Move…")
	p.fill("dialog input", "emails")
	p.click("dialog button", "Move 1 message")
	p.awaitText(".notice", "Moved 1 message.")
}

// TestSignOutClearsState checks that a user sees none of the previous user's data, whether that
// user signed out or the session ended.
func TestSignOutClearsState(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	api(t, n, "PUT", "queues/%2F/emails", fields{})
	api(t, n, "PUT", "users/ann", fields{"password": "secret", "tags": "management"})
	publish(t, n, "emails", []byte("to eve"), nil)
	api(t, n, "POST", "queues/%2F/emails/messages/delete?background=true", fields{})
	p := openSignedIn(t, n)
	signOutWhilePaused := func() {
		p.click("button", "Pause refresh")
		p.signOut()
	}
	endSession := func() { p.must(p.Run(p.ctx, "fetch('api/session', {method: 'DELETE'})", nil)) }
	for _, end := range []func(){signOutWhilePaused, endSession} {
		p.navigate("dead")
		p.awaitText("h2", "Recent operations")
		end()
		p.await("document.querySelector('input[name=user]') && !document.body.innerText.includes('Recent operations')")
		p.must(p.SignIn(p.ctx, "ann", "secret"))
		p.navigate("dead")
		p.awaitText(".empty", "No dead letters were found")
		p.await("!document.body.innerText.includes('Recent operations')")
		p.signOut()
		p.must(p.SignIn(p.ctx, "guest", "guest"))
	}
}

// TestEdit changes one header in a copy that is replayed to the queue where the message failed. The
// other headers must arrive unchanged, including unusual names and large numbers. The test then
// undoes the edit.
func TestEdit(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	api(t, n, "PUT", "queues/%2F/failed", fields{})
	api(t, n, "PUT", "queues/%2F/emails", fields{"arguments": fields{"x-max-length": 1, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "failed"}})
	const order = 1234567890123456789 // A JavaScript number would round it to …6800.
	for i := range 2 {
		publish(t, n, "emails", fmt.Appendf(nil, `{"job":%d}`, i), fields{"headers": fields{"a=b": "c=d", "customer": "ada", "order-id": order, "zip": "01234"}})
	}
	api(t, n, "DELETE", "queues/%2F/emails/contents", nil)
	p := openSignedIn(t, n)
	p.navigate("queues/%2F/failed")
	p.click("button", "Compare headers")
	p.click("button.facet", fmt.Sprint(order))
	p.awaitText(".chip", fmt.Sprintf("Header order-id=%d", order))
	p.click("td.message a", "job")
	// The edited message must disappear at once, without a periodic refresh.
	p.click("button", "Pause refresh")
	p.click("button", "Edit…")
	p.fill(".rows div:nth-of-type(2) [aria-label=Value]", "eve")
	p.fill(".rows div:nth-of-type(5) [aria-label=Name]", "next-id")
	p.fill(".rows div:nth-of-type(5) [aria-label=Value]", fmt.Sprint(order+1))
	p.fill(".rows div:nth-of-type(6) [aria-label=Name]", "floor")
	p.fill(".rows div:nth-of-type(6) [aria-label=Value]", "17")
	p.must(p.Run(p.ctx, "(s => { s.value = 'text'; s.dispatchEvent(new Event('change', {bubbles: true})); })(document.querySelector('.rows div:nth-of-type(6) select'))", nil))
	p.click("dialog button", "Replay copy")
	p.awaitText(".notice", "Sent the edited copy to emails.")
	p.awaitText(".chip", "Header order-id") // back in the list, which is now empty
	p.awaitText(".empty", "No messages match the filter.")
	p.await("document.activeElement.textContent === 'Undo'")
	p.click("button", "Resume refresh")
	p.navigate("queues/%2F/emails")
	p.awaitText("h1", "emails")
	p.click("button", "Pause queue")
	p.awaitText(".notice", "Paused queue emails.")
	p.click("td.message a", `{"job":0}`)
	p.awaitText("dl.values", fmt.Sprintf("a=bc=dcustomereveorder-id%dzip01234floor17next-id%d", order, order+1))
	var types string
	p.must(p.Run(p.ctx, "fetch('api/queues/%2F/emails/messages').then(a => a.text())", &types))
	if want := fmt.Sprintf(`"order-id":%d,"zip":"01234","floor":"17","next-id":%d`, order, order+1); !strings.Contains(types, want) {
		t.Errorf("the message listing does not contain %s: %s", want, types)
	}
	p.awaitText(".notice button", "Undo")
	p.click("nav a", "Jobs")
	p.click(".tabs a", "Dead letters")
	p.awaitText("td", "Edited 1 message.")
	p.click("td button", "Undo")
	p.awaitText(".notice", "Restored 1 message.")
	p.await("!document.querySelector('.notices').textContent.includes('Undo')")
	p.navigate("queues/%2F/failed")
	p.awaitText("td.message", `{"job":0}`)
}

// TestAdministration creates a user with permissions, and checks that they can sign in and see only
// the views that their tag allows.
func TestAdministration(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	api(t, n, "PUT", "queues/%2F/emails", fields{})
	p := openSignedIn(t, n)
	p.click("nav a", "Settings")
	p.click(".tabs a", "Audit log")
	p.awaitText("td", "declare queue emails")
	p.click(".tabs a", "Users")
	p.click("button", "New user…")
	p.fill("dialog input[name=name]", "ann")
	p.fill("dialog input[name=password]", "secret")
	p.must(p.Run(p.ctx, "document.querySelector('dialog select').value = 'management'", nil))
	p.click("dialog button", "Create user")
	p.awaitText(".empty", "This user has no access to any virtual host.")
	p.click("button", "Set permissions…")
	p.await("document.querySelector('dialog select').value === '/'")
	p.click("dialog button", "Set permissions")
	p.awaitText("td code", ".*")
	p.signOut()
	p.must(p.SignIn(p.ctx, "ann", "secret"))
	p.navigate("admin")
	p.awaitText(".tabs a", "Virtual hosts")
	p.await("!document.querySelector('.tabs').textContent.includes('Users')")
}

// TestReadOnlyUser checks that the UI hides the actions that the user has no permission for.
func TestReadOnlyUser(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	api(t, n, "PUT", "queues/%2F/emails", fields{})
	api(t, n, "PUT", "users/ann", fields{"password": "secret", "tags": "management"})
	api(t, n, "PUT", "permissions/%2F/ann", fields{"configure": "^$", "write": "", "read": ".*"})
	publish(t, n, "emails", []byte("to eve"), nil)
	p := openSignedIn(t, n)
	p.navigate("queues/%2F/emails")
	p.awaitText(".actions button", "Pause queue")
	p.awaitText(".bulk button", "Move…")
	p.signOut()
	p.must(p.SignIn(p.ctx, "ann", "secret"))
	p.navigate("queues/%2F/emails")
	p.awaitText(".bulk button", "Delete…")
	p.await("!/Pause queue|Publish…|Delete queue…|Move…/.test(document.body.innerText)")
}

// TestNewQueue creates a queue with arguments.
func TestNewQueue(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	p := openSignedIn(t, n)
	p.click("nav a", "Queues")
	p.click("button", "New queue…")
	p.fill("dialog input[name=name]", "emails")
	p.await("document.querySelector('dialog select').value === '/'")
	p.fill("dialog input[name=x-max-length]", "1000")
	p.fill("dialog input[name=first-delay]", "3")
	p.fill("dialog input[name=x-delayed-retry-multiplier]", "2")
	p.fill("dialog input[name=x-delayed-retry-jitter]", "20")
	p.fill(".rows [aria-label=Name]", "x-max-priority")
	p.fill(".rows [aria-label=Value]", "10")
	p.click("dialog button", "Create queue")
	p.awaitText("h1", "emails")
	p.click(".tabs a", "Settings")
	p.awaitText(".values", "x-max-length1000")
	p.awaitText(".values", "x-max-priority10")
	p.awaitText(".settings", "3 s, multiplied by 2 for each further failure (queue argument), with 20% jitter")
	p.awaitText(".settings", "expired or overflowing messages are dropped")
}

// TestTopology binds a queue, and checks that a message published from the UI follows the binding
// that the exchange view shows.
func TestTopology(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	api(t, n, "PUT", "queues/%2F/emails", fields{})
	api(t, n, "PUT", "exchanges/%2F/shop", fields{"type": "topic"})
	p := openSignedIn(t, n)
	p.click("nav a", "Settings")
	p.click("td a", "shop")
	p.awaitText(".empty", "This exchange has no outgoing bindings.")
	p.click("button", "Bind queue…")
	p.fill("dialog input[name=queue]", "emails")
	p.fill("dialog input[name=key]", "order.*")
	p.click("dialog button", "Bind queue")
	p.awaitText(".routes li", "order.* emails")
	p.click("button", "Publish…")
	p.fill("dialog input[name=key]", "invoice")
	p.fill("dialog textarea[name=payload]", "thank you")
	p.click("dialog button", "Publish")
	p.awaitText("dialog .failure", "The message was not routed to any queue.")
	p.fill("dialog input[name=key]", "order.paid")
	p.fill(".rows [aria-label=Name]", "customer")
	p.fill(".rows [aria-label=Value]", "17")
	p.must(p.Run(p.ctx, `void (document.querySelector('dialog [name=run-at]').value = new Date().getFullYear() + 2 + '-06-15T09:00')`, nil))
	p.click("dialog button", "Publish")
	p.click(".routes a", "emails")
	p.click("td.message a", "thank you")
	p.awaitText("dl.values dt", "x-run-at")
	p.awaitText("dl.values dd", "17")
}

// TestCluster transfers leadership from the cluster view.
func TestCluster(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3)
	leader, err := c.AwaitLeader(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	next := c.Others(leader)[0].Name
	p := openSignedIn(t, leader)
	p.click("nav a", "Cluster")
	p.awaitText("tbody", zonedata.System().Status().Release)
	p.awaitText("h2", leader.Name+" is the leader. 3 of 3 voting nodes are reachable.")
	p.must(p.Run(p.ctx, `[...document.querySelectorAll('tbody tr')].find(r => r.textContent.startsWith("`+next+`")).querySelector('button').click()`, nil))
	p.click("dialog button", "Transfer leadership")
	p.awaitText("h2", next+" is the leader")
}

// TestLimits sets limits for a virtual host and a user, and an operator policy for queues.
func TestLimits(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	p := openSignedIn(t, n)
	p.navigate("admin/vhosts")
	p.click("td button", "Limits…")
	p.fill("dialog input[name=max-queues]", "0")
	p.click("dialog button", "Save limits")
	p.awaitText("td", "0 queues")
	p.navigate("queues")
	p.click("button", "New queue…")
	p.fill("dialog input[name=name]", "one")
	p.click("dialog button", "Create queue")
	p.awaitText("dialog .failure", "limit")
	p.click("dialog button", "Cancel")
	p.navigate("admin/vhosts")
	p.click("td button", "Limits…")
	p.must(p.Run(p.ctx, "document.querySelector('dialog input[name=max-queues]').value = ''", nil))
	p.click("dialog button", "Save limits")
	p.awaitText("td", "no limits")
	p.navigate("admin/users/guest")
	p.click(".actions button", "Limits…")
	p.fill("dialog input[name=max-channels]", "500")
	p.click("dialog button", "Save limits")
	p.awaitText(".lead", "limited to 500 channels")
	p.navigate("admin/policies")
	p.click("button", "New operator policy…")
	p.fill("dialog input[name=name]", "short")
	p.fill(".rows [aria-label=Name]", "max-length")
	p.fill(".rows [aria-label=Value]", "10")
	p.click("dialog button", "Create operator policy")
	p.awaitText("td", "max-length10")
}

// TestConsumersWithOneTag checks that consumers with the same tag each show their own unacked
// count. Workers that run the same program often share a tag.
func TestConsumersWithOneTag(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	api(t, n, "PUT", "queues/%2F/emails", fields{})
	for range 4 {
		publish(t, n, "emails", nil, fields{})
	}
	p := openSignedIn(t, n)
	conn, err := amqp.Dial("amqp://guest:guest@" + n.AMQP)
	p.must(err)
	defer conn.Close()
	for _, prefetch := range []int{3, 1} {
		channel, err := conn.Channel()
		p.must(err)
		p.must(channel.Qos(prefetch, 0, false))
		_, err = channel.Consume("emails", "worker", false, false, false, false, nil)
		p.must(err)
	}
	p.navigate("queues/%2F/emails/consumers")
	p.await(`[...document.querySelectorAll('td.number a')].map(a => a.textContent).join() === '3,1'`)
}

// TestCreateDoesNotOverwrite checks that a "New" dialog rejects a name that is in use, and that
// changing a password keeps the user's tags.
func TestCreateDoesNotOverwrite(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	api(t, n, "PUT", "users/ann", fields{"password": "old", "tags": "monitoring,policymaker"})
	api(t, n, "PUT", "policies/%2F/short", fields{"pattern": ".", "definition": fields{"max-length": 1}})
	p := openSignedIn(t, n)
	for _, c := range []struct{ place, button, name string }{{"users", "New user…", "guest"}, {"policies", "New policy…", "short"}, {"vhosts", "New virtual host…", "/"}} {
		p.navigate("admin/" + c.place)
		p.click("button", c.button)
		p.fill("dialog input[name=name]", c.name)
		p.click("dialog button", "Create")
		p.awaitText("dialog .failure", "That name is already in use.")
		p.click("dialog button", "Cancel")
	}
	p.navigate("admin/users/ann")
	p.click(".actions button", "Edit…")
	p.fill("dialog input[name=password]", "new")
	p.click("dialog button", "Save")
	p.awaitText(".notice", "Updated user ann.")
	var tags string
	p.must(p.Run(p.ctx, `fetch('api/users/ann').then(a => a.json()).then(u => u.tags.join())`, &tags))
	if tags != "monitoring,policymaker" {
		t.Errorf("tags after the password change = %q, want \"monitoring,policymaker\"", tags)
	}
}

// TestErrorsOfferNextStep covers a page number beyond the end of a list, and a name that a browser
// cannot put into a URL. Both errors must say how to continue.
func TestErrorsOfferNextStep(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	api(t, n, "PUT", "queues/%2F/emails", fields{})
	p := openSignedIn(t, n)
	p.navigate("queues?page=2")
	p.click(".failure button", "Go to the first page")
	p.awaitText("td a", "emails")
	p.navigate("queues/%2F/..")
	p.awaitText(".failure", "Use the command line")
	p.navigate("queues")
	p.awaitText("td a", "emails")
	p.navigate("transactions/%2F/..")
	p.awaitText("h1", "..")
	p.awaitText(".failure", "Use the command line")
}

// TestDelayedExchange checks that delayed messages, which are in no queue, can be browsed and
// deleted in the exchange view, and are counted before the exchange is deleted.
func TestDelayedExchange(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	api(t, n, "PUT", "exchanges/%2F/later", fields{"type": "x-delayed-message", "arguments": fields{"x-delayed-type": "direct"}})
	api(t, n, "POST", "exchanges/%2F/later/publish", fields{"routing_key": "emails", "properties": fields{"headers": fields{"x-delay": 3_600_000}}, "payload": "", "payload_encoding": "string"})
	p := openSignedIn(t, n)
	p.navigate("exchanges/%2F/later")
	p.awaitText(".lead", "This exchange holds 1 delayed message.")
	p.awaitText("th", "Due")
	p.click("td.message a", "")
	p.click(".crumb a", "later")
	p.click(".bulk button", "Deliver now…")
	p.awaitText("dialog button", "Deliver 1 message now")
	p.click("dialog button", "Cancel")
	p.click(".bulk button", "Delete…")
	p.click("dialog button", "Delete 1")
	p.click(".notice button", "Undo")
	p.awaitText(".notice", "Restored 1 message.")
	p.awaitText("td", "emails")
	p.click("button", "Delete exchange…")
	p.awaitText("dialog", "holds 1 delayed message, which will be lost")
}
