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
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/browser"
	"github.com/triagemq/triagemq/testing/harness"
	"github.com/triagemq/triagemq/testing/servers"
)

func TestMain(m *testing.M) {
	code := m.Run()
	if chromium != nil {
		chromium.Close()
	}
	harness.RemoveBinary()
	os.Exit(code)
}

var chromium *browser.Browser // for all tests, one after the other; nil until the first

const patience = 2 * time.Minute // for what takes ten seconds on a machine that is not overloaded

// person is somebody who uses the page.
type person struct {
	*browser.Tab
	t       testing.TB
	ctx     context.Context
	address string // of the node
}

// open opens the page of a node and signs in.
func open(t testing.TB, n *harness.Node) *person {
	t.Helper()
	p := arrive(t, n)
	p.must(p.SignIn(p.ctx, "guest", "guest"))
	return p
}

// arrive opens the page of a node.
func arrive(t testing.TB, n *harness.Node) *person {
	t.Helper()
	if chromium == nil {
		b, err := browser.Open(servers.Chromium(t))
		if err != nil {
			t.Fatal(err)
		}
		chromium = b
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	p := &person{t: t, ctx: ctx, address: "http://" + n.HTTP}
	tab, err := chromium.Open(ctx, p.address)
	if err != nil {
		t.Fatal(err)
	}
	p.Tab = tab
	t.Cleanup(func() {
		if err := tab.Close(context.WithoutCancel(ctx)); err != nil {
			t.Error(err)
		}
		for _, complaint := range p.Complaints() {
			t.Errorf("the browser complains: %s", complaint)
		}
	})
	return p
}

func (p *person) must(err error) {
	p.t.Helper()
	if err != nil {
		var shown string
		_ = p.Run(context.WithoutCancel(p.ctx), "location.href + '\\n' + document.body.innerText", &shown)
		p.t.Fatalf("%v\nthe page shows %s", err, shown)
	}
}

func (p *person) sees(selector, text string) {
	p.t.Helper()
	p.must(p.AwaitText(p.ctx, selector, text))
}
func (p *person) clicks(selector, text string) {
	p.t.Helper()
	p.must(p.Click(p.ctx, selector, text))
}
func (p *person) fills(selector, text string) { p.t.Helper(); p.must(p.Fill(p.ctx, selector, text)) }
func (p *person) goes(place string)           { p.t.Helper(); p.must(p.Go(p.ctx, p.address+"/#/"+place)) }
func (p *person) finds(expression string)     { p.t.Helper(); p.must(p.Await(p.ctx, expression)) }

// wants is for what has to be so already.
func (p *person) wants(what, expression string) {
	p.t.Helper()
	is := false
	p.must(p.Run(p.ctx, expression, &is))
	if !is {
		p.t.Errorf("want the page %s", what)
	}
}

// requests is an expression for the timings of what the page has asked at a path of the API.
func requests(path string) string {
	return fmt.Sprintf("performance.getEntriesByType('resource').filter(r => new URL(r.name).pathname === '/api/%s')", path)
}

// api asks a node as guest.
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
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	if answer.StatusCode >= 300 {
		var why bytes.Buffer
		_, _ = why.ReadFrom(answer.Body)
		t.Fatalf("%s %s: %s %s", method, path, answer.Status, &why)
	}
}

type fields = map[string]any

func publish(t testing.TB, n *harness.Node, queue string, body []byte, properties fields) {
	t.Helper()
	api(t, n, "POST", "exchanges/%2F/amq.default/publish", fields{
		"routing_key": queue, "properties": properties, "payload": base64.StdEncoding.EncodeToString(body), "payload_encoding": "base64",
	})
}

// TestWhateverAMessageSays is shown as what it is, and nothing of it is carried out.
func TestWhateverAMessageSays(t *testing.T) {
	c := harness.Start(t, 1)
	n := c.Nodes[0]
	const script = `<script>document.title = 'taken'</script><img src=x onerror="document.title = 'taken'">`
	api(t, n, "PUT", "queues/%2F/"+"strange", fields{})
	publish(t, n, "strange", []byte(script), fields{"headers": fields{script: script}})
	publish(t, n, "strange", []byte("مرحبا بالعالم \u202egnp.exe"), nil)
	publish(t, n, "strange", []byte{0xff, 0xfe, 'b', 'i', 'n'}, nil)
	publish(t, n, "strange", bytes.Repeat([]byte("0123456789abcdef"), 1<<20), nil)

	p := open(t, n)
	p.goes("queues/%2F/strange")
	p.sees("td.message", script[:40])
	p.clicks("td.message a", "<script>")
	p.sees("pre.body", script)
	p.sees("dl.values dt", script)
	p.sees("dl.values dd", script)
	p.clicks("a", "← strange")
	p.clicks("td.message a", "مرحبا")
	p.sees("pre.body", "مرحبا بالعالم U+202Egnp.exe")
	p.clicks("a", "← strange")
	p.clicks("td.message a", "5 bytes, not text")
	p.sees("pre.body", "ff fe 62 69 6e")
	p.clicks("a", "← strange")
	p.clicks("td.message a", "0123456789abcdef")
	p.sees("h2", "16 MiB")
	p.finds(`document.querySelector('pre.body').textContent.length === 65536 && document.title !== 'taken'`)
	var size int
	p.must(p.Run(p.ctx, "fetch(document.querySelector('a[download]').href).then(a => a.blob()).then(b => b.size)", &size))
	if size != 16<<20 {
		t.Errorf("the download has %d bytes", size)
	}
}

// TestALostNode: the page goes on at another node, at the same place, and nobody has to sign in again.
func TestALostNode(t *testing.T) {
	c := harness.Start(t, 3)
	leader, err := c.AwaitLeader(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	api(t, leader, "PUT", "queues/%2F/emails", fields{})
	for i := range 3 {
		publish(t, leader, "emails", fmt.Appendf(nil, "job %d", i), fields{"priority": i})
	}
	p := open(t, leader)
	p.goes("queues/%2F/emails?priority=2")
	p.sees("td.message", "job 2")
	p.sees(".cluster", "The cluster is well: "+leader.Name+" leads")
	p.must(p.Prepare(p.ctx, `window.fetches = []; fetch = (real => (to, how) => { fetches.push(to); return real(to, how).finally(() => fetches.push('answer')); })(fetch)`))
	leader.Kill()
	p.finds(`location.host !== "` + leader.HTTP + `" && location.hash === '#/queues/%2F/emails?priority=2'`)
	p.sees("td.message", "job 2")
	p.wants("to wait for the session that the ticket begins", "fetches.slice(0, 2).join() === 'api/session,answer'")
	p.clicks(".cluster a", leader.Name+" does not answer")
	p.sees(".warnings dd", "The other nodes have all messages, and serve its clients.")
	var cookies string
	p.must(p.Run(p.ctx, "document.cookie", &cookies))
	if strings.Contains(cookies, "triagemq") {
		t.Errorf("scripts see the session: %s", cookies)
	}
}

// TestWhatIsLateAndWhatFailed is the way from the address alone to the message.
func TestWhatIsLateAndWhatFailed(t *testing.T) {
	n := harness.Start(t, 1).Nodes[0]
	api(t, n, "PUT", "queues/%2F/failed", fields{})
	api(t, n, "PUT", "queues/%2F/emails", fields{"arguments": fields{"x-message-ttl": 1, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "failed"}})
	api(t, n, "PUT", "queues/%2F/images", fields{})
	publish(t, n, "emails", []byte("to ada"), nil)
	publish(t, n, "images", []byte("cat.jpg"), nil)
	p := open(t, n)
	p.sees("h1", "1 queue is late: 1 message waits, the oldest for ") // five seconds after it came
	p.sees("h1", "1 message has failed.")
	p.sees("#late ~ .scroll tr", "nobody consumes it")
	p.wants("to ask for the queues before all else", requests("queues")+"[0].startTime <= "+requests("session")+"[0].startTime")
	p.clicks("#failed ~ .scroll td a", "1")
	p.sees("td.why", "waited too long")
	p.must(p.Run(p.ctx, "(s => { s.value = 'since'; s.dispatchEvent(new Event('change', {bubbles: true})); })(document.querySelector('.add select'))", nil))
	p.fills(".add input", "soon")
	p.clicks(".add button", "Filter")
	p.sees(".add .failure", "Write it as")
	p.fills(".add input", "2 h")
	p.clicks(".add button", "Filter")
	p.sees(".chip", "Newer than ")
	p.clicks("td.message a", "to ada")
	p.sees("ol.way", "emails waited too long")
	p.clicks(".crumb a", "failed")
	p.sees(".chip", "Newer than ") // the list is as it was

	p.must(p.Run(p.ctx, "document.activeElement.blur()", nil))
	p.must(p.Press(p.ctx, "q"))
	p.sees("h1", "Queues")
	p.sees("a.name", "images")
	p.must(p.Press(p.ctx, "/"))
	p.fills("input[type=search]", "mai")
	p.finds(`document.querySelectorAll('a.name').length === 1 && location.hash === '#/queues?name=mai'`)

	p.goes("dead")
	p.fills(".add input", "2 h")
	p.clicks(".add button", "Filter")
	p.sees(".chip", "Newer than ")
	p.clicks("td a", "1")
	p.sees(".chip", "Newer than ")
	p.sees("td.message", "to ada")
}

// TestReplay: from the first screen, with the exact number first, and back again.
func TestReplay(t *testing.T) {
	n := harness.Start(t, 1).Nodes[0]
	api(t, n, "PUT", "queues/%2F/failed", fields{})
	api(t, n, "PUT", "queues/%2F/emails", fields{"arguments": fields{"x-max-length": 1, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "failed"}})
	for i := range 4 {
		publish(t, n, "emails", fmt.Appendf(nil, "job %d", i), fields{"headers": fields{"customer": i % 2}})
	}
	api(t, n, "DELETE", "queues/%2F/emails/contents", nil)
	p := open(t, n)
	p.sees("h1", "3 messages have failed.")
	p.clicks("#failed ~ .scroll td a", "3")
	p.clicks("button", "Compare headers")
	p.clicks("button.facet", "1 1")
	p.sees(".chip", "Header customer=1")
	p.finds(`document.querySelectorAll('td.message').length === 1`)
	p.clicks("button", "Replay…")
	p.sees("dialog", "1 message goes back to emails")
	p.clicks("dialog button", "Cancel")
	p.finds("document.activeElement.textContent === 'Replay…'")
	p.clicks("button", "Freeze")
	p.clicks("button", "Replay…")
	p.clicks("dialog button", "Replay 1 message")
	p.sees(".notice", "Replayed 1 message.")
	p.sees(".empty", "No message fits the filter.")
	p.clicks("button", "Frozen: go on")
	p.finds("(tabs => tabs.scrollHeight === tabs.clientHeight)(document.querySelector('.tabs'))")
	p.clicks(".notice button", "Undo")
	p.sees(".notice", "Took back 1 message.")
	p.finds(`document.querySelectorAll('td.message').length === 1`)

	p.clicks("button", "Delete…")
	p.sees("dialog", "1 message leaves failed")
	p.clicks("dialog button", "Delete 1 message")
	p.sees(".notice", "Deleted 1 message.")
	p.clicks(".notice button", "Undo")
	p.sees(".notice", "Took back 1 message.")
	p.clicks("button", "Move…")
	p.fills("dialog input", "emails")
	p.clicks("dialog button", "Move 1 message")
	p.sees(".notice", "Moved 1 message.")
}

// TestTheNextUser sees nothing of the one before, whether that one signed out or the session ended.
func TestTheNextUser(t *testing.T) {
	n := harness.Start(t, 1).Nodes[0]
	api(t, n, "PUT", "queues/%2F/emails", fields{})
	api(t, n, "PUT", "users/ann", fields{"password": "secret", "tags": "management"})
	publish(t, n, "emails", []byte("to eve"), nil)
	api(t, n, "POST", "queues/%2F/emails/messages/delete?background=true", fields{})
	p := open(t, n)
	for _, end := range []string{"[...document.querySelectorAll('.freeze, .account button')].forEach(b => b.click())", "fetch('api/session', {method: 'DELETE'})"} {
		p.goes("dead")
		p.sees("h2", "Moved lately")
		p.must(p.Run(p.ctx, end, nil))
		p.finds("document.querySelector('input[name=user]') && !document.body.innerText.includes('Moved lately')")
		p.must(p.SignIn(p.ctx, "ann", "secret"))
		p.goes("dead")
		p.sees(".empty", "No message has failed for good.")
		p.finds("!document.body.innerText.includes('Moved lately')")
		p.clicks("button", "Sign out")
		p.must(p.SignIn(p.ctx, "guest", "guest"))
	}
}

// TestEdit: one header is repaired in a copy, which goes back to where the message failed; the others arrive as they were, whatever their names and numbers. That can be taken back too.
func TestEdit(t *testing.T) {
	n := harness.Start(t, 1).Nodes[0]
	api(t, n, "PUT", "queues/%2F/failed", fields{})
	api(t, n, "PUT", "queues/%2F/emails", fields{"arguments": fields{"x-max-length": 1, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "failed"}})
	const order = 1234567890123456789 // JavaScript's numbers would make it …6800
	for i := range 2 {
		publish(t, n, "emails", fmt.Appendf(nil, `{"job":%d}`, i), fields{"headers": fields{"a=b": "c=d", "customer": "ada", "order-id": order, "zip": "01234"}})
	}
	api(t, n, "DELETE", "queues/%2F/emails/contents", nil)
	p := open(t, n)
	p.goes("queues/%2F/failed")
	p.clicks("button", "Compare headers")
	p.clicks("button.facet", fmt.Sprint(order))
	p.sees(".chip", fmt.Sprintf("Header order-id=%d", order))
	p.clicks("td.message a", "job")
	p.clicks("button", "Freeze") // what is gone has to go at once, not with the next news
	p.clicks("button", "Edit…")
	p.fills(".rows div:nth-of-type(2) [aria-label=Value]", "eve")
	p.fills(".rows div:nth-of-type(5) [aria-label=Name]", "next-id")
	p.fills(".rows div:nth-of-type(5) [aria-label=Value]", fmt.Sprint(order+1))
	p.fills(".rows div:nth-of-type(6) [aria-label=Name]", "floor")
	p.fills(".rows div:nth-of-type(6) [aria-label=Value]", "17")
	p.must(p.Run(p.ctx, "(s => { s.value = 'text'; s.dispatchEvent(new Event('change', {bubbles: true})); })(document.querySelector('.rows div:nth-of-type(6) select'))", nil))
	p.clicks("dialog button", "Replay the copy")
	p.sees(".notice", "An edited copy went to emails.")
	p.sees(".chip", "Header order-id") // back in the list, which has no other
	p.sees(".empty", "No message fits the filter.")
	p.finds("document.activeElement.textContent === 'Undo'")
	p.clicks("button", "Frozen: go on")
	p.goes("queues/%2F/emails")
	p.sees("h1", "emails")
	p.clicks("button", "Pause")
	p.sees(".notice", "emails is paused")
	p.clicks("td.message a", `{"job":0}`)
	p.sees("dl.values", fmt.Sprintf("a=bc=dcustomereveorder-id%dzip01234floor17next-id%d", order, order+1))
	var types string
	p.must(p.Run(p.ctx, "fetch('api/queues/%2F/emails/messages').then(a => a.text())", &types))
	if want := fmt.Sprintf(`"order-id":%d,"zip":"01234","floor":"17","next-id":%d`, order, order+1); !strings.Contains(types, want) {
		t.Errorf("want %s in %s", want, types)
	}
	p.sees(".notice button", "Undo")
	p.clicks("nav a", "Dead letters")
	p.sees("td", "Edited 1 message.")
	p.clicks("td button", "Undo")
	p.sees(".notice", "Took back 1 message.")
	p.finds("!document.querySelector('.notice-place').textContent.includes('Undo')")
	p.goes("queues/%2F/failed")
	p.sees("td.message", `{"job":0}`)
}

// TestAdministration: a new user with a permission can sign in, and sees what its tag allows.
func TestAdministration(t *testing.T) {
	n := harness.Start(t, 1).Nodes[0]
	api(t, n, "PUT", "queues/%2F/emails", fields{})
	p := open(t, n)
	p.clicks("nav a", "Administration")
	p.clicks(".tabs a", "Changes")
	p.sees("td", "add queue emails")
	p.clicks(".tabs a", "Users")
	p.clicks("button", "New user…")
	p.fills("dialog input[name=name]", "ann")
	p.fills("dialog input[name=password]", "secret")
	p.must(p.Run(p.ctx, "document.querySelector('dialog select').value = 'management'", nil))
	p.clicks("dialog button", "Make the user")
	p.sees(".empty", "None: this user can do nothing yet.")
	p.clicks("button", "New permission…")
	p.finds("document.querySelector('dialog select').value === '/'")
	p.clicks("dialog button", "Permit")
	p.sees("td code", ".*")
	p.clicks("header button", "Sign out")
	p.must(p.SignIn(p.ctx, "ann", "secret"))
	p.goes("admin")
	p.sees(".tabs a", "Virtual hosts")
	p.finds("!document.querySelector('.tabs').textContent.includes('Users')")
}

// TestReader: who may only read finds no button that would be refused.
func TestReader(t *testing.T) {
	n := harness.Start(t, 1).Nodes[0]
	api(t, n, "PUT", "queues/%2F/emails", fields{})
	api(t, n, "PUT", "users/ann", fields{"password": "secret", "tags": "management"})
	api(t, n, "PUT", "permissions/%2F/ann", fields{"configure": "^$", "write": "", "read": ".*"})
	publish(t, n, "emails", []byte("to eve"), nil)
	p := open(t, n)
	p.goes("queues/%2F/emails")
	p.sees(".acts button", "Pause")
	p.sees(".bulk button", "Move…")
	p.clicks("button", "Sign out")
	p.must(p.SignIn(p.ctx, "ann", "secret"))
	p.goes("queues/%2F/emails")
	p.sees(".bulk button", "Delete…")
	p.finds("!/Pause|Publish…|Delete queue…|Move…/.test(document.body.innerText)")
}

// TestNewQueue: a queue is made by hand, with the arguments that were filled in.
func TestNewQueue(t *testing.T) {
	n := harness.Start(t, 1).Nodes[0]
	p := open(t, n)
	p.clicks("nav a", "Queues")
	p.clicks("button", "New queue…")
	p.fills("dialog input[name=name]", "emails")
	p.finds("document.querySelector('dialog select').value === '/'")
	p.fills("dialog input[name=x-max-length]", "1000")
	p.fills(".rows [aria-label=Name]", "x-max-priority")
	p.fills(".rows [aria-label=Value]", "10")
	p.clicks("dialog button", "Make the queue")
	p.sees("h1", "emails")
	p.clicks(".tabs a", "Settings")
	p.sees(".values", "x-max-length1000")
	p.sees(".values", "x-max-priority10")
	p.sees(".settings", "is dropped if it expired")
}

// TestTopology: what is published by hand goes where the picture of the exchange says.
func TestTopology(t *testing.T) {
	n := harness.Start(t, 1).Nodes[0]
	api(t, n, "PUT", "queues/%2F/emails", fields{})
	api(t, n, "PUT", "exchanges/%2F/shop", fields{"type": "topic"})
	p := open(t, n)
	p.clicks("nav a", "Exchanges")
	p.clicks("td a", "shop")
	p.sees(".empty", "Nothing is bound to it")
	p.clicks("button", "Bind…")
	p.fills("dialog input[name=queue]", "emails")
	p.fills("dialog input[name=key]", "order.*")
	p.clicks("dialog button", "Bind it")
	p.sees(".routes li", "order.* emails")
	p.clicks("button", "Publish…")
	p.fills("dialog input[name=key]", "invoice")
	p.fills("dialog textarea[name=payload]", "thank you")
	p.clicks("dialog button", "Publish")
	p.sees("dialog .failure", "No queue takes a message with this routing key")
	p.fills("dialog input[name=key]", "order.paid")
	p.fills(".rows [aria-label=Name]", "customer")
	p.fills(".rows [aria-label=Value]", "17")
	p.clicks("dialog button", "Publish")
	p.clicks(".routes a", "emails")
	p.clicks("td.message a", "thank you")
	p.sees("dl.values dd", "17")
}

// TestCluster: leadership goes where somebody clicks.
func TestCluster(t *testing.T) {
	c := harness.Start(t, 3)
	leader, err := c.AwaitLeader(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	next := c.Others(leader)[0].Name
	p := open(t, leader)
	p.clicks("nav a", "Cluster")
	p.sees("h1", leader.Name+" leads, 3 of 3 nodes answer, 1 may fail")
	p.must(p.Run(p.ctx, `[...document.querySelectorAll('tbody tr')].find(r => r.textContent.startsWith("`+next+`")).querySelector('button').click()`, nil))
	p.clicks("dialog button", "Let "+next+" lead")
	p.sees("h1", next+" leads")
}

// TestBounds: what may be at most is set here, for users, virtual hosts and queues.
func TestBounds(t *testing.T) {
	n := harness.Start(t, 1).Nodes[0]
	p := open(t, n)
	p.goes("admin/vhosts")
	p.clicks("td button", "Limits…")
	p.fills("dialog input[name=max-queues]", "0")
	p.clicks("dialog button", "Set them")
	p.sees("td", "0 queues")
	p.goes("queues")
	p.clicks("button", "New queue…")
	p.fills("dialog input[name=name]", "one")
	p.clicks("dialog button", "Make the queue")
	p.sees("dialog .failure", "limit")
	p.clicks("dialog button", "Cancel")
	p.goes("admin/vhosts")
	p.clicks("td button", "Limits…")
	p.must(p.Run(p.ctx, "document.querySelector('dialog input[name=max-queues]').value = ''", nil))
	p.clicks("dialog button", "Set them")
	p.sees("td", "no limits")
	p.goes("admin/users/guest")
	p.clicks(".acts button", "Limits…")
	p.fills("dialog input[name=max-channels]", "500")
	p.clicks("dialog button", "Set them")
	p.sees(".lead", "500 channels at most")
	p.goes("admin/policies")
	p.clicks("button", "New operator policy…")
	p.fills("dialog input[name=name]", "short")
	p.fills(".rows [aria-label=Name]", "max-length")
	p.fills(".rows [aria-label=Value]", "10")
	p.clicks("dialog button", "Make it")
	p.sees("td", "max-length10")
}

// TestConsumersWithOneTag: workers that run the same program often have the same tag, and each is shown with what it holds itself.
func TestConsumersWithOneTag(t *testing.T) {
	n := harness.Start(t, 1).Nodes[0]
	api(t, n, "PUT", "queues/%2F/emails", fields{})
	for range 4 {
		publish(t, n, "emails", nil, fields{})
	}
	p := open(t, n)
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
	p.goes("queues/%2F/emails/consumers")
	p.finds(`[...document.querySelectorAll('td.number a')].map(a => a.textContent).join() === '3,1'`)
}

// TestNothingIsReplacedUnasked: what is called new does not take the place of a namesake, and a new password leaves a user's tags alone.
func TestNothingIsReplacedUnasked(t *testing.T) {
	n := harness.Start(t, 1).Nodes[0]
	api(t, n, "PUT", "users/ann", fields{"password": "old", "tags": "monitoring,policymaker"})
	api(t, n, "PUT", "policies/%2F/short", fields{"pattern": ".", "definition": fields{"max-length": 1}})
	p := open(t, n)
	for _, c := range []struct{ place, button, name string }{{"users", "New user…", "guest"}, {"policies", "New policy…", "short"}, {"vhosts", "New virtual host…", "/"}} {
		p.goes("admin/" + c.place)
		p.clicks("button", c.button)
		p.fills("dialog input[name=name]", c.name)
		p.clicks("dialog button", "Make")
		p.sees("dialog .failure", "That name is taken")
		p.clicks("dialog button", "Cancel")
	}
	p.goes("admin/users/ann")
	p.clicks(".acts button", "Change…")
	p.fills("dialog input[name=password]", "new")
	p.clicks("dialog button", "Change")
	p.sees(".notice", "ann is changed.")
	var tags string
	p.must(p.Run(p.ctx, `fetch('api/users/ann').then(a => a.json()).then(u => u.tags.join())`, &tags))
	if tags != "monitoring,policymaker" {
		t.Errorf("her tags are %q", tags)
	}
}

// TestDeadEnds: a page of a list that has shrunk, and a name that no browser can ask for, tell how to go on.
func TestDeadEnds(t *testing.T) {
	n := harness.Start(t, 1).Nodes[0]
	api(t, n, "PUT", "queues/%2F/emails", fields{})
	p := open(t, n)
	p.goes("queues?page=2")
	p.clicks(".failure button", "To its first page")
	p.sees("td a", "emails")
	p.goes("queues/%2F/..")
	p.sees(".failure", "use the command line")
}

// TestDelayedExchange: what waits in it is in no queue, so it is shown and cancelled here, and counted before the exchange is deleted.
func TestDelayedExchange(t *testing.T) {
	n := harness.Start(t, 1).Nodes[0]
	api(t, n, "PUT", "exchanges/%2F/later", fields{"type": "x-delayed-message", "arguments": fields{"x-delayed-type": "direct"}})
	api(t, n, "POST", "exchanges/%2F/later/publish", fields{"routing_key": "emails", "properties": fields{"headers": fields{"x-delay": 3_600_000}}, "payload": "", "payload_encoding": "string"})
	p := open(t, n)
	p.goes("exchanges/%2F/later")
	p.sees(".lead", "1 message waits in it.")
	p.sees("th", "Due")
	p.clicks("td.message a", "")
	p.clicks(".crumb a", "later")
	p.clicks(".bulk button", "Deliver now…")
	p.sees("dialog button", "Deliver 1 message now")
	p.clicks("dialog button", "Cancel")
	p.clicks(".bulk button", "Delete…")
	p.clicks("dialog button", "Delete 1")
	p.clicks(".notice button", "Undo")
	p.sees(".notice", "Took back 1 message.")
	p.sees("td", "emails")
	p.clicks("button", "Delete the exchange…")
	p.sees("dialog", "1 message waits in it, and will be lost")
}
