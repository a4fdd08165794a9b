package httpport

import (
	"net"
	"net/http"
	"testing"

	"github.com/hashicorp/go-hclog"
)

func TestNextPortKeepsTheSocket(t *testing.T) {
	var sockets Sockets
	defer sockets.Close()
	serveAndClose := func() net.Addr {
		p := New(http.NotFoundHandler(), LimitsFor(1<<20), hclog.NewNullLogger())
		p.UseSockets(&sockets)
		addr, err := p.Listen("127.0.0.1:0", nil)
		if err != nil {
			t.Fatal(err)
		}
		if err := p.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		return addr
	}
	first, second := serveAndClose(), serveAndClose()
	if first.String() != second.String() {
		t.Errorf("the second port listens on %s, want %s like the first", second, first)
	}
}
