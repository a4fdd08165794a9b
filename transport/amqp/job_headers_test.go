package amqp

import (
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/testing/faketime"
	"github.com/triagemq/triagemq/transport/wire"
)

func clientWithCapabilities(names ...string) content.Table {
	var announced content.Table
	for _, name := range names {
		announced = announced.With(name, true)
	}
	return content.Table{{Name: "capabilities", Value: announced}}
}

// sendWithHeader opens a channel, and publishes a message with a header.
func (p *peer) sendWithHeader(name string) {
	properties := content.Properties{Has: content.HasHeaders, Headers: content.Table{{Name: name, Value: "soon"}}}
	frames := (&wire.ChannelOpen{}).AppendFrame(nil, 1)
	frames = (&wire.BasicPublish{RoutingKey: []byte("q")}).AppendFrame(frames, 1)
	p.send(wire.AppendContent(frames, 1, 4096, properties.Append(nil), nil))
}

func TestPlainHeadersAreAcceptedBelowLevel6(t *testing.T) {
	for _, client := range []content.Table{capableClient, clientWithCapabilities(capabilityJobHeaders)} {
		b := newFakeBroker()
		b.level.Store(feature.Level5)
		b.jobHeadersOff.Store(true)
		p := &peer{t: t, conn: dial(t, serve(t, b, testConfig())), in: wire.NewReader()}
		p.open(client)
		p.sendWithHeader(content.HeaderRunIn)
		receive(t, b.sessions, "session").await(t, command.KindPublish)
	}
}

func TestOpenOkReportsPlainHeaders(t *testing.T) {
	const knownHosts, hosts = "triagemq.known_hosts", "10.0.0.1:5672,10.0.0.2:5672"
	for _, c := range []struct {
		off          bool
		capabilities []string
		want         string
	}{
		{true, []string{capabilityJobHeaders}, "job-headers=false"},
		{true, []string{capabilityJobHeaders, knownHosts}, "job-headers=false," + hosts},
		{true, []string{knownHosts}, hosts},
		{false, []string{capabilityJobHeaders, knownHosts}, hosts},
	} {
		b := newFakeBroker()
		b.jobHeadersOff.Store(c.off)
		p := &peer{t: t, conn: dial(t, serve(t, b, testConfig())), in: wire.NewReader()}
		if got := p.open(clientWithCapabilities(c.capabilities...)).KnownHosts; got != c.want {
			t.Errorf("%+v: the known hosts are %q", c, got)
		}
	}
}

func TestClientThatReliesOnJobHeadersMustConnectAgain(t *testing.T) {
	for _, header := range []string{content.HeaderRunIn, content.HeaderAfterBatch, content.HeaderDebounceID} {
		b := newFakeBroker()
		p := &peer{t: t, conn: dial(t, serve(t, b, testConfig())), in: wire.NewReader()}
		p.open(clientWithCapabilities(capabilityJobHeaders))
		b.jobHeadersOff.Store(true)
		p.sendWithHeader(header)
		_, arguments := p.await(wire.IDConnectionClose)
		var closed wire.ConnectionClose
		if err := closed.Decode(arguments); err != nil {
			t.Fatal(err)
		}
		if closed.ReplyCode != 320 || !strings.Contains(closed.ReplyText, "job-headers was turned off") {
			t.Errorf("%s: connection.close = %+v, want code 320 and the name of the setting", header, closed)
		}
	}
}

func TestJobHeadersAreAcceptedWhileTheyAreOn(t *testing.T) {
	b := newFakeBroker()
	p := &peer{t: t, conn: dial(t, serve(t, b, testConfig())), in: wire.NewReader()}
	p.open(clientWithCapabilities(capabilityJobHeaders))
	p.sendWithHeader(content.HeaderRunIn)
	receive(t, b.sessions, "session").await(t, command.KindPublish)
}

func TestJobHeadersSettingIsReadOncePerInterval(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		b := newFakeBroker()
		c := &connection{server: &Server{broker: b}, vhost: "/", jobHeaders: jobHeadersPromise{isMade: true}}
		if c.isJobHeadersPromiseBroken() {
			t.Fatal("the promise is broken although the job headers are on")
		}
		b.jobHeadersOff.Store(true)
		if c.isJobHeadersPromiseBroken() {
			t.Error("the setting was read again at once")
		}
		c.jobHeaders.checkedAt = time.Now().Add(-jobHeadersCheckInterval)
		if !c.isJobHeadersPromiseBroken() {
			t.Error("the setting was not read again after the interval")
		}
	})
}

func TestLongReplyTextKeepsTheAdvice(t *testing.T) {
	other := strings.Repeat("x", 300)
	if got := exceptionf(notFound, 0, "%s", other).replyText(); got != "NOT_FOUND - "+other {
		t.Errorf("the reply text of another refusal is %q, want it unchanged", got)
	}
	for _, name := range []string{strings.Repeat("€", 80), "x" + strings.Repeat("€", 80)} {
		got := exceptionf(preconditionFailed, 0, "%s%s", name, fsm.JobHeadersAdvice).replyText()
		if len(got) > command.ShortStringBytesMax || !utf8.ValidString(got) {
			t.Errorf("the reply text %q is not a valid short string", got)
		}
		if !strings.HasSuffix(got, "€..."+fsm.JobHeadersAdvice) {
			t.Errorf("the reply text is %q, want the advice at its end", got)
		}
	}
}
