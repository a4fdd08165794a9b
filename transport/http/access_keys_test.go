package http

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/broker"
)

type createdKey struct {
	ID     string `json:"access_key_id"`
	Secret string `json:"secret_access_key"`
}

func (s *Server) createKey(t *testing.T, path string) (key createdKey) {
	t.Helper()
	w := s.call("POST", "access-keys/"+path, `{"description":"for billing"}`)
	if err := json.Unmarshal(w.Body.Bytes(), &key); err != nil || w.Code != 201 || len(key.ID) != 20 || len(key.Secret) != 40 {
		t.Fatalf("creating a key returned %d %s", w.Code, w.Body)
	}
	if got := w.Header().Get("Cache-Control"); got != "no-store" {
		t.Errorf("the response with the secret has Cache-Control %q", got)
	}
	return key
}

func TestAccessKeys(t *testing.T) {
	s, n := startNode(t)
	s.createUser(t, "ann", "management", ".*", ".*")
	key := s.createKey(t, "%2F/ann")
	if got, err := n.LookUpAccessKey(t.Context(), key.ID, "192.0.2.1:1"); err != nil || got.Secret != key.Secret || got.User != "ann" || got.VHost != "/" {
		t.Errorf("the new key is %+v, %v", got, err)
	}
	for _, path := range []string{"access-keys", "audit", "definitions", "definitions/%2F", "users/ann"} {
		if w := s.call("GET", path, ""); w.Code != 200 || strings.Contains(w.Body.String(), key.Secret) {
			t.Errorf("GET %s failed or shows the secret: %d %s", path, w.Code, w.Body)
		}
	}
	s.runSteps(t, []step{
		{"GET", "access-keys/%2F/ann", "", 200, `"user":"ann","vhost":"/","description":"for billing"`},
		{"GET", "access-keys/%2F", "", 200, `"created_by":"guest"`},
		{"GET", "access-keys/%2F/guest", "", 200, "[]"},
		{"GET", "access-keys/nowhere", "", 404, ""},
		{"POST", "access-keys/nowhere/ann", "", 404, ""},
		{"POST", "access-keys/%2F/nobody", "", 404, "nobody"},
		{"POST", "access-keys/%2F/ann", `{"secret":"x"}`, 400, "unknown field"},
		{"POST", "access-keys/%2F/ann", `{"description":"` + strings.Repeat("x", 256) + `"}`, 400, "description"},
		{"DELETE", "access-keys/%2F/guest/" + key.ID, "", 404, ""},
		{"DELETE", "access-keys/%2F/ann/" + key.ID, "", 204, ""},
		{"GET", "access-keys", "", 200, "[]"},
		{"GET", "audit", "", 200, "create an access key for user ann"},
		{"GET", "audit", "", 200, "revoke access key " + key.ID + " of user ann"},
	})
	if _, err := n.LookUpAccessKey(t.Context(), key.ID, "192.0.2.1:1"); !errors.Is(err, broker.ErrAccess) {
		t.Errorf("looking up the revoked key returned %v", err)
	}
}

func TestAccessKeysBelongToAVHost(t *testing.T) {
	s, _ := startNode(t)
	s.createUser(t, "root", "administrator", "", "")
	s.runSteps(t, []step{{"PUT", "vhosts/other", "{}", 201, ""}})
	s.runStepsAs(t, "root",
		step{"POST", "access-keys/other/root", "", 201, ""}, // An administrator needs no permissions there.
		step{"GET", "access-keys", "", 200, `"vhost":"other"`},
		step{"GET", "access-keys/other", "", 200, `"vhost":"other"`},
		step{"GET", "access-keys/%2F", "", 200, "[]"},
	)
}

func TestUsersManageOnlyTheirOwnAccessKeys(t *testing.T) {
	s, _ := startNode(t)
	s.createUser(t, "ann", "monitoring", ".*", ".*")
	s.runSteps(t, []step{{"PUT", "vhosts/other", "{}", 201, ""}})
	other := s.createKey(t, "%2F/guest")
	s.runStepsAs(t, "ann",
		step{"GET", "access-keys", "", 200, "[]"},
		step{"GET", "access-keys/%2F", "", 200, "[]"},
		step{"GET", "access-keys/%2F/guest", "", 401, ""},
		step{"POST", "access-keys/%2F/guest", "", 401, ""},
		step{"POST", "access-keys/other/ann", "", 401, ""},
		step{"DELETE", "access-keys/%2F/guest/" + other.ID, "", 401, ""},
		step{"DELETE", "access-keys/%2F/ann/" + other.ID, "", 404, ""},
		step{"POST", "access-keys/%2F/ann", "", 201, `"secret_access_key"`},
		step{"GET", "access-keys", "", 200, `"created_by":"ann"`},
	)
}
