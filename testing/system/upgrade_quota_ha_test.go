//go:build ha

package system

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/testing/chaos/history"
	"github.com/triagemq/triagemq/testing/harness"
)

// TestHAUpgradeQuotas upgrades a cluster node by node under a load of plain queues, ordered keys, a
// stream, delayed messages and dead letters. Quotas are refused until the last node is upgraded,
// and then count the messages that the earlier version has stored. Job records and reports wait for
// the same feature level.
func TestHAUpgradeQuotas(t *testing.T) {
	withEarlierBetween(t, feature.Level4, feature.Level4, func(t *testing.T, old earlierVersion) {
		u := newIdleUpgrade(t, old)
		workloads := []history.Kind{
			history.KindQueue, history.KindOrdered, history.KindStream,
			history.KindDelay, history.KindDead, history.KindExpire,
		}
		u.runUnderChaosLoad(workloads, func() { u.upgradeToQuotas(old) })
	})
}

func (u *upgrade) upgradeToQuotas(old earlierVersion) {
	t, now := u.t, harness.Binary(u.t)
	n1, n2, n3 := u.c.Nodes[0], u.c.Nodes[1], u.c.Nodes[2]
	inSnapshot := newTenant(t, n1, "snapshot")
	fillLog(t, u.c)
	inLog := newTenant(t, n1, "log")
	for _, n := range []*harness.Node{n1, n2} {
		u.restart(n, now)
		for _, leader := range []*harness.Node{n3, n} {
			u.transferTo(leader)
			u.checkLevelStays(old.level)
			inLog.wantQuotasRefused(n)
			wantJobRecordsRefused(t, n)
			check(t, u.c.AwaitEqualDigests(within(t, 60*time.Second)))
		}
	}
	inMixed := newTenant(t, n2, "mixed")
	u.restart(n3, now)
	u.awaitLevel(currentLevel)
	tenants := []*tenant{inSnapshot, inLog, inMixed}
	wantUsageCounted(t, u.c.Nodes, tenants...)
	keepJobRecords(t, n3)
	finishJob(t, n3, "after-upgrade")

	// The killed nodes rebuild their state from what both levels wrote.
	for _, n := range u.c.Nodes {
		n.Kill()
		check(t, n.Start())
		check(t, u.c.AwaitReady(within(t, 60*time.Second)))
	}
	for i, v := range tenants {
		v.wantStored(u.c.Nodes[i])
		v.wantQuotaEnforced(u.c.Nodes[i])
		wantJobRecords(t, u.c.Nodes[i], "after-upgrade")
	}
	check(t, u.c.AwaitEqualDigests(within(t, 60*time.Second)))
}

// wantQuotasRefused checks that an upgraded node refuses every quota because of the feature level.
func (v *tenant) wantQuotasRefused(n *harness.Node) {
	v.t.Helper()
	for _, name := range []string{"max-bytes", "max-messages", "max-publish-rate"} {
		status, text := request(v.t, n, http.MethodPut, "/api/vhost-limits/"+v.vhost+"/"+name, `{"value":1}`)
		if status != http.StatusConflict {
			v.t.Errorf("setting %s on %s = %d %s, want status 409", name, n.Name, status, text)
		}
		if !strings.Contains(text, "version 0.5.0") {
			v.t.Errorf("the refusal of %s is %s, want it to name the version", name, text)
		}
	}
}

// tenantUsage is what a virtual host uses of its quotas.
type tenantUsage struct{ messages, bytes int }

func (v *tenant) usage(n *harness.Node) tenantUsage {
	v.t.Helper()
	var usage struct{ Quotas map[string]struct{ Used int } }
	check(v.t, json.Unmarshal(v.call(n, http.MethodGet, "/api/vhost-usage/"+v.vhost, ""), &usage))
	return tenantUsage{messages: usage.Quotas["max-messages"].Used, bytes: usage.Quotas["max-bytes"].Used}
}

// wantUsageCounted checks that tenants from before the upgrade have the same usage on all nodes as
// one that is created now.
func wantUsageCounted(t *testing.T, nodes []*harness.Node, earlier ...*tenant) {
	t.Helper()
	want := newTenant(t, nodes[0], "upgraded").usage(nodes[0])
	if stored := len(tenantPlaces) * tenantMessagesEach; want.messages != stored {
		t.Errorf("a new virtual host uses %d messages, want %d", want.messages, stored)
	}
	if bodyBytes := want.messages * tenantBodyBytes; want.bytes < bodyBytes {
		t.Errorf("a new virtual host uses %d bytes, want at least the %d of its bodies", want.bytes, bodyBytes)
	}
	for _, v := range earlier {
		for _, n := range nodes {
			if got := v.usage(n); got != want {
				t.Errorf("the usage of %s on %s = %+v, want %+v", v.vhost, n.Name, got, want)
			}
		}
	}
}

// wantQuotaEnforced sets a quota that the stored messages use up. Publishes must be refused until
// the tenant has drained a queue.
func (v *tenant) wantQuotaEnforced(n *harness.Node) {
	v.t.Helper()
	value := fmt.Sprintf(`{"value":%d}`, len(tenantPlaces)*tenantMessagesEach)
	v.call(n, http.MethodPut, "/api/vhost-limits/"+v.vhost+"/max-messages", value)
	ch := v.channel(n)
	if v.isConfirmed(ch, "", "ready", amqp.Publishing{}) {
		v.t.Errorf("%s accepted a publish at its quota", v.vhost)
	}
	v.drainOrdered(n)
	if !v.isConfirmed(ch, "", "ready", amqp.Publishing{}) {
		v.t.Errorf("%s refused a publish below its quota", v.vhost)
	}
}
