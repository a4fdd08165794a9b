package client_test

import (
	"context"
	"encoding/base64"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/client/clienttest"
)

// brokerThatAccepts returns a proxy for a broker that accepts a secret without a user name. It
// stands in for a broker with an issuer, which testing/browser has.
func brokerThatAccepts(t *testing.T, secret string) *proxy {
	b := clienttest.Start(t)
	connect(t, b) // waits until the node serves clients
	manage(t, b, http.MethodPut, "users/token", fmt.Sprintf(`{"password": %q, "tags": ""}`, secret))
	manage(t, b, http.MethodPut, "permissions/%2F/token", `{"configure": ".*", "write": ".*", "read": ".*"}`)
	return newProxy(t, b)
}

func tokenThatExpires(at time.Time) string {
	claims := fmt.Sprintf(`{"exp": %d}`, at.Unix())
	return "e30." + base64.RawURLEncoding.EncodeToString([]byte(claims)) + ".c2lnbmF0dXJl"
}

func replaceFile(t *testing.T, path, content string) {
	t.Helper()
	if err := os.WriteFile(path+".new", []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(path+".new", path); err != nil {
		t.Fatal(err)
	}
}

// expectRenewal calls change, and waits until the client has sent the secret "second-secret" on the
// connection that it has.
func expectRenewal(t *testing.T, p *proxy, change func()) {
	t.Helper()
	before := p.Accepted()
	p.Swallow("second-secret")
	change()
	eventually(t, "the new secret to be sent", func() bool { return p.Swallowed() > 0 })
	if n := p.Accepted() - before; n != 0 {
		t.Errorf("the client opened %d more connections, want none", n)
	}
	p.Cut() // The swallowed connection could not be closed in order.
}

func TestTokenFileRenewsConnection(t *testing.T) {
	t.Parallel()
	p := brokerThatAccepts(t, "first-secret")
	file := filepath.Join(t.TempDir(), "token")
	replaceFile(t, file, "first-secret\r\n")
	log := &logBuffer{}
	open(t, client.Config{
		Endpoints: []string{p.URL()}, TokenFile: file, Heartbeat: time.Hour,
		Logger: slog.New(slog.NewTextHandler(log, nil)),
	})

	replaceFile(t, file, `{"access_token": "hidden"}`)
	eventually(t, "a warning about the file", func() bool { return log.contains("one token and nothing else") })
	if log.contains("hidden") {
		t.Errorf("the log quotes the file:\n%s", log)
	}

	expectRenewal(t, p, func() { replaceFile(t, file, "second-secret") })
}

func TestExpiryInTokenCausesRenewal(t *testing.T) {
	t.Parallel()
	first := tokenThatExpires(time.Now().Add(3 * time.Second))
	p := brokerThatAccepts(t, first)
	var replaced atomic.Bool
	fetch := func(context.Context) (client.Credentials, error) {
		if !replaced.Load() {
			return client.Credentials{Password: first}, nil
		}
		return client.Credentials{Password: "second-secret"}, nil
	}
	open(t, client.Config{Endpoints: []string{p.URL()}, Credentials: fetch, Heartbeat: time.Hour})
	expectRenewal(t, p, func() { replaced.Store(true) })
}

func TestUnusableTokenFile(t *testing.T) {
	dir := t.TempDir()
	token := tokenThatExpires(time.Now())
	replaceFile(t, filepath.Join(dir, "empty"), "\n")
	replaceFile(t, filepath.Join(dir, "header"), "Bearer "+token)
	replaceFile(t, filepath.Join(dir, "large"), strings.Repeat("a", 1<<20))
	for path, want := range map[string]string{
		filepath.Join(dir, "missing"): "no such file",
		filepath.Join(dir, "empty"):   "is empty",
		filepath.Join(dir, "header"):  "one token and nothing else",
		filepath.Join(dir, "large"):   "too large",
		dir:                           "not a regular file",
		token:                         "expected the name of a file",
	} {
		_, err := client.Open(t.Context(), client.Config{Endpoints: []string{"127.0.0.1:0"}, TokenFile: path})
		text := fmt.Sprint(err)
		if !strings.Contains(text, want) {
			t.Errorf("Open() = %v, want an error with %q", err, want)
		}
		if strings.Contains(text, token) {
			t.Errorf("the error quotes the token: %v", err)
		}
	}
}

func TestRefusedTokenGetsAdviceForTokens(t *testing.T) {
	t.Parallel()
	p := brokerThatAccepts(t, "another-secret")
	for want, token := range map[string]string{
		"the token expired at 2001-09-09T01:46:40Z": tokenThatExpires(time.Unix(1e9, 0)),
		"check the token's issuer":                  tokenThatExpires(time.Now().Add(time.Hour)),
	} {
		file := filepath.Join(t.TempDir(), "token")
		replaceFile(t, file, token)
		_, err := client.Open(t.Context(), client.Config{Endpoints: []string{p.URL()}, TokenFile: file})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Open() = %v, want an error that contains %q", err, want)
		}
	}
}
