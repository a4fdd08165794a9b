package importer_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/client/clienttest"
	"github.com/triagemq/triagemq/cmd/internal/exit"
)

// setMaxMessages sets the quota max-messages of a broker's default virtual host.
func (s *importFixture) setMaxMessages(b *clienttest.Broker, n int) {
	s.Helper()
	body := strings.NewReader(fmt.Sprintf(`{"value":%d}`, n))
	r, err := http.NewRequestWithContext(s.Context(), "PUT", b.HTTP+"/api/vhost-limits/%2F/max-messages", body)
	s.must(err)
	r.SetBasicAuth("guest", "guest")
	r.Close = true
	resp, err := http.DefaultClient.Do(r)
	s.must(err)
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusNoContent {
		s.Fatalf("setting the quota: %s", resp.Status)
	}
}

// TestImportStopsAtAQuota also checks that the definitions bring the source's quota along.
func TestImportStopsAtAQuota(t *testing.T) {
	s := newImportFixture(t)
	s.declare("q", nil, nil)
	s.fill("q", nil, numbered(20)...)
	s.setMaxMessages(s.from, 8)
	printed := s.run("", exit.Failed, "quota exceeded", "raise the quota")
	if strings.Contains(printed, "This cluster rejects") {
		t.Errorf("the import blames single messages: %s", printed)
	}
	s.setMaxMessages(s.to, 100)
	s.run("--messages-only", exit.OK)
	s.expect(s.target, "q", numbered(20)...)
	s.expect(s.source, "q")
}

func TestImportSkipsNoStreamMessageAtAQuota(t *testing.T) {
	s := newImportFixture(t)
	s.declare("events", streamType, streamType)
	s.fill("events", nil, numbered(20)...)
	s.setMaxMessages(s.to, 8)
	s.run("--force", exit.Failed, "quota exceeded")
	s.setMaxMessages(s.to, 100)
	s.run("", exit.OK)
	s.expectStream(s.target, "events", numbered(20)...)
}
