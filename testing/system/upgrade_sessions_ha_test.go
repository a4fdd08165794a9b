//go:build ha

package system

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/testing/harness"
)

// TestHAUpgradeSessionsAndAudit checks that nodes of both versions accept each other's web UI
// sessions and list each other's audit entries. Once the feature level has risen, signing out ends
// a session from before the upgrade on every node.
func TestHAUpgradeSessionsAndAudit(t *testing.T) {
	withEarlier(t, feature.Level3, func(t *testing.T, old earlierVersion) {
		u := newIdleUpgrade(t, old)
		nodes := u.c.Nodes
		newNode, oldNode := nodes[0], nodes[1]
		beforeUpgrade := startSession(t, newNode)
		u.restart(newNode, harness.Binary(t))
		u.awaitLevel(old.level)
		for _, cookie := range []*http.Cookie{beforeUpgrade, startSession(t, newNode), startSession(t, oldNode)} {
			u.awaitSession(cookie, http.StatusOK)
		}

		var changed []string
		for _, leader := range []*harness.Node{oldNode, newNode} {
			u.transferTo(leader)
			for _, via := range []*harness.Node{newNode, oldNode} {
				queue := fmt.Sprintf("via-%s-under-%s", via.Name, leader.Name)
				if status, text := request(t, via, http.MethodPut, "/api/queues/%2F/"+queue, `{"durable":true}`); status != http.StatusCreated {
					t.Fatalf("declaring queue %s = %d %s, want status 201", queue, status, text)
				}
				changed = append(changed, queue)
			}
			u.awaitAudited(changed)
		}

		for _, n := range nodes[1:] {
			u.restart(n, harness.Binary(t))
		}
		u.awaitLevel(currentLevel)
		u.awaitAudited(changed)
		u.awaitSession(beforeUpgrade, http.StatusOK)
		afterUpgrade := startSession(t, nodes[1])
		if answer := browserRequest(t, nodes[2], http.MethodDelete, "/api/session", "", beforeUpgrade); answer.status != http.StatusNoContent {
			t.Fatalf("signing out: status = %d, want 204", answer.status)
		}
		u.awaitSession(beforeUpgrade, http.StatusUnauthorized)
		u.awaitSession(afterUpgrade, http.StatusOK)
		u.awaitSession(startSession(t, nodes[0]), http.StatusOK)
		check(t, u.c.AwaitEqualDigests(within(t, 60*time.Second)))
	})
}

type browserResponse struct {
	status  int
	cookies []*http.Cookie
}

// browserRequest sends a request as the web UI does, with cookies instead of a password.
func browserRequest(t *testing.T, n *harness.Node, method, path, body string, cookies ...*http.Cookie) browserResponse {
	t.Helper()
	r := must(http.NewRequestWithContext(within(t, 20*time.Second), method, "http://"+n.HTTP+path, strings.NewReader(body)))(t)
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("Origin", "http://"+n.HTTP)
	for _, c := range cookies {
		r.AddCookie(c)
	}
	answer := must(http.DefaultClient.Do(r))(t)
	defer answer.Body.Close()
	return browserResponse{answer.StatusCode, answer.Cookies()}
}

// startSession signs in as guest and returns the session cookie.
func startSession(t *testing.T, n *harness.Node) *http.Cookie {
	t.Helper()
	answer := browserRequest(t, n, http.MethodPost, "/api/session", `{"user":"guest","password":"guest"}`)
	if answer.status != http.StatusOK || len(answer.cookies) != 1 {
		t.Fatalf("signing in on %s: status = %d with %d cookies, want 200 with 1", n.Name, answer.status, len(answer.cookies))
	}
	return answer.cookies[0]
}

// awaitSession waits until every node answers a request that has the cookie with the status.
func (u *upgrade) awaitSession(cookie *http.Cookie, want int) {
	u.t.Helper()
	for _, n := range u.c.Nodes {
		check(u.t, harness.Poll(within(u.t, 20*time.Second), func() error {
			if got := browserRequest(u.t, n, http.MethodGet, "/api/whoami", "", cookie).status; got != want {
				return fmt.Errorf("%s: status of a request with the session cookie = %d, want %d", n.Name, got, want)
			}
			return nil
		}))
	}
}

// awaitAudited waits until the audit log of every node has exactly one successful declaration of
// each queue.
func (u *upgrade) awaitAudited(queues []string) {
	u.t.Helper()
	for _, n := range u.c.Nodes {
		check(u.t, harness.Poll(within(u.t, 20*time.Second), func() error {
			var log struct {
				Items []struct {
					User, Action, Path string
					Refused            int
				}
			}
			_, text := request(u.t, n, http.MethodGet, "/api/audit", "")
			if err := json.Unmarshal([]byte(text), &log); err != nil {
				return err
			}
			for _, queue := range queues {
				count := 0
				for _, e := range log.Items {
					if e.User == "guest" && e.Action == http.MethodPut && strings.HasSuffix(e.Path, "/"+queue) && e.Refused == 0 {
						count++
					}
				}
				if count != 1 {
					return fmt.Errorf("the audit log of %s has %d entries for %s, want 1: %s", n.Name, count, queue, text)
				}
			}
			return nil
		}))
	}
}
