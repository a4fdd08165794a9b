package gossip

import (
	"bytes"
	"strings"
	"testing"
)

func FuzzGossipMeta(f *testing.F) {
	m := Meta{Server: "s", Name: "n1", Cluster: "c", Peer: "p:1", AMQP: "a:1", AMQPS: "10.0.0.1:5671", HTTP: "h:1", HTTPS: "h:2", Version: "1", Boot: 1 << 40, Expect: 3, View: 7, HasState: true, LevelKnown: 3, Level: 2}
	b, err := m.encode()
	if err != nil {
		f.Fatal(err)
	}
	if got, err := decodeMeta("s", b); err != nil || got != m {
		f.Fatalf("decodeMeta() = %+v, %v; want %+v", got, err, m)
	}
	f.Add(b)
	f.Fuzz(func(t *testing.T, b []byte) {
		m, err := decodeMeta("s", b)
		if err != nil {
			return
		}
		again, err := m.encode()
		if err != nil {
			return // exceeds memberlist's size limit
		}
		if got, err := decodeMeta("s", again); err != nil || got != m {
			t.Errorf("%+v was encoded and decoded as %+v, %v; want it unchanged", m, got, err)
		}
	})
}

// TestGossipOfTheFirstRelease checks that missing feature levels decode as 1, and that trailing
// bytes are ignored.
func TestGossipOfTheFirstRelease(t *testing.T) {
	t.Parallel()
	m := Meta{Name: "n1", Cluster: "c", Peer: "p:1", AMQP: "a:1", HTTP: "h:1", Version: "0.1.0", LevelKnown: 1, Level: 1}
	b, err := m.encode()
	if err != nil {
		t.Fatal(err)
	}
	for cut := range 7 {
		if got, err := decodeMeta("", b[:len(b)-cut]); err != nil || got != m {
			t.Errorf("decodeMeta() without the last %d bytes = %+v, %v; want %+v", cut, got, err, m)
		}
	}
	if got, err := decodeMeta("", append(b, 1, 2, 3)); err != nil || got != m {
		t.Errorf("decodeMeta() with trailing bytes = %+v, %v; want %+v", got, err, m)
	}
	m.Level = 200
	if b, _ = m.encode(); len(b) > 0 {
		b = b[:len(b)-5] // cuts the level in half; the four empty strings follow it
	}
	if _, err := decodeMeta("", b); err == nil {
		t.Error("decodeMeta() accepted a truncated feature level")
	}
}

// TestHTTPSAddressIsAppended checks that the HTTPS address follows the AMQPS address, after which
// older versions stop reading. The site and the zone follow it.
func TestHTTPSAddressIsAppended(t *testing.T) {
	t.Parallel()
	m := Meta{Name: "n1", Peer: "p:1", AMQPS: "a:2", LevelKnown: 3, Level: 3}
	without, _ := m.encode()
	older := without[:len(without)-3]
	if got, err := decodeMeta("", older); err != nil || got != m {
		t.Errorf("decodeMeta(encoding of an older version) = %+v, %v; want %+v", got, err, m)
	}
	m.HTTPS, m.Site, m.Zone = "h:2", "s", "z"
	if with, err := m.encode(); err != nil || !bytes.Equal(with, append(older, "\x03h:2\x01s\x01z"...)) {
		t.Errorf("encode() = %q, %v; want the older encoding followed by the HTTPS address", with, err)
	}
}

// TestMetaSizeLimit checks that the metadata has room for five addresses with a host name of 70
// characters, and that a name that does not fit causes an error.
func TestMetaSizeLimit(t *testing.T) {
	t.Parallel()
	for hostBytes, fits := range map[int]bool{70: true, 100: false} {
		addr := strings.Repeat("h", hostBytes) + ":15671"
		m := Meta{
			Name: strings.Repeat("n", 40), Cluster: strings.Repeat("c", 32), Version: "0.3.0-0123456789ab", Boot: 1 << 40,
			Peer: addr, AMQP: addr, AMQPS: addr, HTTP: addr, HTTPS: addr,
		}
		if _, err := m.encode(); (err == nil) != fits {
			t.Errorf("encode() with a host name of %d bytes = %v, want success = %t", hostBytes, err, fits)
		}
	}
}
