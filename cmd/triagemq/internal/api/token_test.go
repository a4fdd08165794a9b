package api

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/cmd/triagemq/internal/login"
	"github.com/triagemq/triagemq/testing/faketime"
)

// slowCluster answers with one member, later than GetCluster waits.
type slowCluster struct{}

func (slowCluster) RoundTrip(r *http.Request) (*http.Response, error) {
	select {
	case <-time.After(2 * ClusterTimeout):
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}
	const status = `{"nodes": [{"id": "n2", "http": "n2.example:15672"}]}`
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(status))}, nil
}

func TestLearnMembersWaitsForASlowNode(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		c, err := (&Options{URLs: "http://n1.example:15672"}).Open()
		if err != nil {
			t.Fatal(err)
		}
		var stored login.Login
		stored.SetGiven(c.URLs)
		c.Session, c.http.Transport = login.NewSession(stored), slowCluster{}
		if err := c.LearnMembers(t.Context()); err != nil {
			t.Fatal(err)
		}
		if !c.Session.Covers("http://n2.example:15672") {
			t.Error("the login does not cover the member")
		}
	})
}
