package helm

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/cmd/triagemq/node"
)

// TestServerAcceptsEverything checks that the values arrive in the server's configuration.
func TestServerAcceptsEverything(t *testing.T) {
	t.Parallel()
	pod := newKubelet(t, render(t, everything)).prepare("StatefulSet/mq", "mq-4")
	c := pod.config(t)
	check(t, "NodeID", c.NodeID, "mq-4")
	check(t, "AdvertiseHost", c.AdvertiseHost, "mq-4.mq-nodes.default.svc.cluster.example")
	check(t, "PeerAdvertiseHost", c.PeerAdvertiseHost, podIP)
	check(t, "Join", strings.Join(c.Join, " "), "mq-nodes:7946 mq-west.example:7946")
	check(t, "Site", c.Site, "east")
	check(t, "BootstrapExpect", c.BootstrapExpect, 5)
	check(t, "DefaultUser", c.DefaultUser, "root")
	check(t, "DefaultPass", c.DefaultPass, password)
	check(t, "PeerTLSName", c.PeerTLSName, "node")
	check(t, "LogFormat", c.LogFormat, "json")
	check(t, "LogLevel", c.LogLevel, "debug")
	check(t, "OffloadAfter", c.OffloadAfter, 9*time.Second)
	check(t, "MemoryWatermark", c.MemoryWatermark.Share, 0.5)
	check(t, "DiskFreeLow", c.DiskFreeLow, 0)
	check(t, "SkipEntries", c.SkipEntries.String(), "123456789012")
	check(t, "Profiles", c.Profiles, true)
	check(t, "Backups.To", c.Backups.To, "s3://backups/mq")
	check(t, "Backups.Every", c.Backups.Every, 6*time.Hour)
	check(t, "Backups.Keep", c.Backups.Keep, 28)
	check(t, "the number of recipients", len(c.Backups.Recipients), 1)
	check(t, "whether the storage has a region", slices.Contains(pod.env, "AWS_REGION=eu-west-1"), true)
	for setting, path := range map[string]string{
		"TLSCert": c.TLSCert, "TLSKey": c.TLSKey, "TLSCA": c.TLSCA,
		"PeerTLSCert": c.PeerTLSCert, "PeerTLSKey": c.PeerTLSKey, "PeerTLSCA": c.PeerTLSCA,
		"definitions of the values":    c.LoadDefinitions + "/values.json",
		"definitions of the ConfigMap": c.LoadDefinitions + "/topology.json",
		"definitions of the Secret":    c.LoadDefinitions + "/users.json",
	} {
		exists(t, setting, path)
	}
}

func TestServerAcceptsIssuers(t *testing.T) {
	t.Parallel()
	issuers := newKubelet(t, render(t, everything)).prepare("StatefulSet/mq", "mq-0").config(t).OAuth.Listed
	if len(issuers) != 3 {
		t.Fatalf("the node has %d issuers, want 3", len(issuers))
	}
	staff, machines, pods := issuers[0], issuers[1], issuers[2]
	check(t, "UserClaims", strings.Join(staff.UserClaims, " "), "email sub")
	check(t, "an alias", strings.Join(staff.Aliases[`/R&D "ops".eu`], " "), "mq.tag:administrator mq.read:*/*")
	check(t, "KeepConnections", staff.KeepConnections, true)
	check(t, "the client secret", readFile(t, staff.ClientSecretFile), "secret")
	check(t, "ExpiryGrace", machines.ExpiryGrace, 5*time.Minute)
	exists(t, "CAFile", machines.CAFile)
	check(t, "Issuer", pods.Issuer, "https://kubernetes.default.svc.cluster.example")
	check(t, "Audience", pods.Audience, "mq")
	check(t, "UserPrefix", pods.UserPrefix, "pod:")
}

// TestListeners checks that the node, its container, the services and the NetworkPolicy agree.
func TestListeners(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ listeners, clients, management string }{
		{"{amqps: true, https: true, sqs: true, sqsTLS: true}", "5672 5671 9324 9325", "15672 15671"},
		{"{amqps: true, https: true, amqp: false, http: false}", "5671", "15671"},
		{"{amqp: false, kafka: true, kafkaTLS: true}", "9092 9093", "15672"},
	} {
		all := render(t, image, "--set=tls.secretName=certificate", values(t, "listeners: "+test.listeners))
		pod := newKubelet(t, all).prepare("StatefulSet/triagemq", "triagemq-0")
		exposed := test.clients + " " + test.management
		check(t, "the node's exposed ports", exposedPorts(pod.config(t)), exposed)
		check(t, "the container's ports", column(list(pod.spec, "ports"), "containerPort"), exposed+" 7672 7946")
		check(t, "the clients' service", column(list(all["Service/triagemq"], "spec.ports"), "port"), test.clients)
		management := list(all["Service/triagemq-http"], "spec.ports")
		check(t, "the management service", column(management, "port"), test.management)
		rules := at(all["NetworkPolicy/triagemq"], "spec.ingress")
		check(t, "the rule for clients", column(list(rules, "0.ports"), "port"), test.clients)
		check(t, "the rule for management", column(list(rules, "2.ports"), "port"), test.management)
	}
}

func exposedPorts(c node.Config) string {
	var found []string
	clients := []string{c.AMQPAddr, c.AMQPSAddr, c.SQSAddr, c.SQSTLSAddr, c.Kafka.Addr, c.Kafka.TLSAddr}
	for _, addr := range append(clients, c.HTTPAddr, c.HTTPSAddr) {
		if port, ok := strings.CutPrefix(addr, "0.0.0.0:"); ok {
			found = append(found, port)
		}
	}
	return strings.Join(found, " ")
}

// TestWhatRestartsTheNodes checks which values change the pod template, and so cause a restart.
func TestWhatRestartsTheNodes(t *testing.T) {
	t.Parallel()
	template := func(args ...string) string {
		all := render(t, append(args, everything)...)
		return canonical(t, at(all["StatefulSet/mq"], "spec.template"))
	}
	before := template()
	for set, restarts := range map[string]bool{
		"config.log-format=text":              true,
		"oauth.kubernetes.audience=other":     true,
		"definitions.inline.vhosts[0].name=b": true,
		"backup.keep=1":                       true,
		"replicas=3":                          false,
		"replicas=1":                          false,
		"monitoring.podMonitor.interval=1m":   false,
	} {
		check(t, fmt.Sprintf("whether %s restarts the nodes", set), template("--set="+set) != before, restarts)
	}
}
