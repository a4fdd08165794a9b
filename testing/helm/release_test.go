package helm

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/testing/servers"
)

// TestOnAPIServer runs each scenario in its own namespace of one API server. The namespaces enforce
// the restricted pod security profile, and any warning fails the test.
func TestOnAPIServer(t *testing.T) {
	t.Parallel()
	api := servers.Kubernetes(t)
	admin := tools{t, api.Kubeconfig, "default"}
	admin.run("kubectl", "create", "--filename=testdata/crds.yaml")
	eventually(t, func() error {
		_, err := admin.try("kubectl", "get", "podmonitors,prometheusrules")
		return err
	})
	for name, scenario := range map[string]func(tools){
		"upgrade":    upgradeToEverything,
		"growth":     growVolumes,
		"peer-tls":   turnOnPeerTLS,
		"restore":    restoreIntoNewRelease,
		"tokens":     func(c tools) { logInWithServiceAccount(c, api.URL) },
		"base":       applyBase,
		"privileged": warnOfPrivileges,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := tools{t, api.Kubeconfig, name}
			file := writeFile(t, t.TempDir(), "namespace", fmt.Sprintf(namespace, name))
			c.run("kubectl", "create", "--filename="+file)
			scenario(c)
		})
	}
}

const namespace = `apiVersion: v1
kind: Namespace
metadata:
  name: %s
  labels: {pod-security.kubernetes.io/enforce: restricted, pod-security.kubernetes.io/warn: restricted}
`

// get returns the objects that the arguments of "kubectl get" select.
func (c tools) get(what ...string) objects {
	c.t.Helper()
	return decode(c.t, c.run("kubectl", append([]string{"get", "--output=yaml"}, what...)...))
}

// awaitPods waits until the API server has admitted the given number of pods.
func (c tools) awaitPods(count int) {
	c.t.Helper()
	eventually(c.t, func() error {
		pods := c.get("pods")
		if len(pods) != count {
			return fmt.Errorf("the pods are %q, want %d", namesOf(pods), count)
		}
		return nil
	})
}

// withVersion returns a copy of the chart with another version.
func withVersion(t *testing.T, version string) string {
	dir := filepath.Join(t.TempDir(), "triagemq")
	if err := os.CopyFS(dir, os.DirFS(chart)); err != nil {
		t.Fatal(err)
	}
	metadata := parseYAML(t, readFile(t, dir+"/Chart.yaml")).(map[string]any)
	metadata["version"] = version
	writeFile(t, dir, "Chart.yaml", canonical(t, metadata))
	return dir
}

// upgradeToEverything installs the defaults, changes the chart's version, turns on all features
// that can change in a running release, and rolls back.
func upgradeToEverything(c tools) {
	t := c.t
	fixed := "--set=fullnameOverride=mq,persistence.size=200Gi,persistence.storageClass=fast,peerTLS.secretName=a"
	notes := c.run("helm", "install", "orders", chart, image, fixed)
	check(t, "whether the notes have the address", strings.Contains(notes, "mq.upgrade.svc:5672"), true)
	c.awaitPods(3)
	check(t, "the Secrets", namesOf(c.get("secrets", "--selector=owner!=helm")), "")

	next := withVersion(t, "9.0.0+build")
	c.run("helm", "upgrade", "orders", next, image, fixed)
	nodes := c.get("statefulset/mq")["StatefulSet/mq"]
	check(t, "the chart's label", fields(nodes, "metadata.labels")["helm.sh/chart"], "triagemq-9.0.0_build")
	check(t, "the generation after a new chart version", str(nodes, "metadata.generation"), "1")

	c.run("helm", "upgrade", "orders", next, everything)
	c.run("kubectl", "wait", "statefulset/mq", "--for=jsonpath={.status.observedGeneration}=2", "--timeout=3m")
	// Pending pods never become ready, so the StatefulSet would not replace them all by itself.
	c.run("kubectl", "delete", "pods", "--all", "--wait=false")
	eventually(t, func() error {
		pods := c.get("pods", "--selector=tier=data")
		if len(pods) != 5 {
			return fmt.Errorf("the updated pods are %q, want 5", namesOf(pods))
		}
		return nil
	})
	monitoring := c.get("podmonitors,prometheusrules")
	check(t, "the objects for Prometheus", namesOf(monitoring), "PodMonitor/mq PrometheusRule/mq")

	c.run("helm", "rollback", "orders", "1")
	c.run("helm", "uninstall", "orders")
	check(t, "the number of claims that remain", len(c.get("persistentvolumeclaims")), 5)
}

// growVolumes follows the guide. The claims are not bound here, so they cannot be expanded.
func growVolumes(c tools) {
	c.run("helm", "install", "triagemq", chart, image)
	c.awaitPods(3)
	identities := func() string { return c.run("kubectl", "get", "pods", "--output=jsonpath={.items[*].metadata.uid}") }
	before := identities()
	c.refuses("updates to statefulset spec", "upgrade", "triagemq", chart, image, "--set=persistence.size=80Gi")

	c.run("kubectl", "delete", "statefulset/triagemq", "--cascade=orphan")
	c.run("helm", "upgrade", "triagemq", chart, image, "--set=persistence.size=80Gi")
	c.run("kubectl", "wait", "statefulset/triagemq", "--for=jsonpath={.status.updatedReplicas}=3", "--timeout=3m")
	check(c.t, "the pods", identities(), before)
}

func turnOnPeerTLS(c tools) {
	c.run("helm", "install", "triagemq", chart, image)
	c.refuses("upgrade with replicas=0 first", "upgrade", "triagemq", chart, image, "--set=peerTLS.secretName=a")
	c.run("helm", "upgrade", "triagemq", chart, image, "--set=peerTLS.secretName=a,replicas=0")
	c.run("helm", "upgrade", "triagemq", chart, image, "--set=peerTLS.secretName=a")
}

func restoreIntoNewRelease(c tools) {
	const from = "--set=restore.from=s3://backups/a"
	c.run("helm", "install", "orders", chart, everything, from)
	c.awaitPods(1)
	c.refuses("has not succeeded", "upgrade", "orders", chart, everything)

	pod := strings.TrimSpace(c.run("kubectl", "get", "pods", "--output=name"))
	c.run("kubectl", "patch", pod, "--subresource=status", `--patch={"status": {"phase": "Succeeded"}}`)
	c.run("kubectl", "wait", "job/mq-restore", "--for=condition=Complete", "--timeout=3m")
	claim := func() string { return c.run("kubectl", "get", "pvc/data-mq-0", "--output=jsonpath={.metadata.uid}") }
	restored := claim()
	c.run("helm", "upgrade", "orders", chart, everything)
	c.awaitPods(5)
	check(c.t, "the first node's claim", claim(), restored)
	deleted := c.run("kubectl", "get", "pvc/data-mq-0", "--output=jsonpath={.metadata.deletionTimestamp}")
	check(c.t, "the time at which that claim was deleted", deleted, "")

	c.refuses("would stop the running nodes", "upgrade", "orders", chart, everything, from)
	c.run("helm", "uninstall", "orders")
	c.refuses("is left from another cluster", "install", "orders", chart, everything, from)
}

func applyBase(c tools) {
	c.run("kubectl", "apply", "--kustomize="+operations+"kubernetes")
	c.awaitPods(3)
}

// warnOfPrivileges shows that the other scenarios would notice a violation of the profile.
func warnOfPrivileges(c tools) {
	c.refuses("would violate PodSecurity",
		"install", "triagemq", chart, image, "--set=securityContext.allowPrivilegeEscalation=true")
}
