package fsm

import (
	"strings"
	"testing"
)

// A long poll can outlive its virtual host.
func TestReceiveViewNamesAMissingVirtualHost(t *testing.T) {
	view := newLevel5Driver(t).state.ReceiveView(Principal{VHost: "gone"}, "q", "")
	if view.Code != NotFound {
		t.Errorf("the code is %d, want NotFound", view.Code)
	}
	if !strings.Contains(view.Text, "no vhost 'gone'") {
		t.Errorf("the text is %q, want it to name the virtual host", view.Text)
	}
}
