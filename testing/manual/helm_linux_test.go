//go:build root

package manual

import (
	"fmt"
	"testing"
)

// TestInstallHelm checks that one message survives the whole life cycle of a release of the chart.
func TestInstallHelm(t *testing.T) {
	p := bootKubernetes(t, "docs/operations/helm/README.md")
	p.do(p.page.block("cluster-secret="))
	p.addValues(p.page.block("tag: build-1"))
	p.addValues(p.page.block("machines: none"))
	p.bringUp(p.page.block("CHART="))
	p.healthy(3)
	p.do("admin queue add orders; echo ada | admin publish orders --amqp amqp://triagemq:5672")

	p.do(p.page.block("image.tag=build-2"))
	p.do("sed -i s/build-1/build-2/ values.yaml")
	p.healthy(3)

	p.addValues(p.page.block("log-format: json"))
	p.upgrade(3)
	p.do("admin queue show emails")

	// With HTTPS, the nodes give clients DNS names.
	p.do("openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=triagemq -keyout tls.key -out tls.crt " +
		"-addext 'subjectAltName=DNS:triagemq-http.default.svc,DNS:*.triagemq-nodes.default.svc.cluster.local'")
	p.do("kubectl create secret tls triagemq-tls --cert tls.crt --key tls.key")
	p.addValues("listeners: {amqps: true, https: true}\ntls: {secretName: triagemq-tls}")
	p.upgrade(3)
	p.until("admin consumer list --url https://triagemq-http.default.svc:15671 --ca-file /tls/tls.crt")

	p.scaleRelease()
	// Local volumes cannot be expanded, so only the StatefulSet is replaced.
	p.do("kubectl delete statefulset triagemq --cascade=orphan; sed -i s/200Gi/400Gi/ values.yaml; grep 400Gi values.yaml")
	p.upgrade(3)

	// All pods return with new addresses.
	p.do(p.page.inline("helm uninstall") + "; kubectl wait --for=delete pod --all --timeout=120s")
	p.bringUp(p.page.block("CHART="))
	p.healthy(3)
	p.do("admin consume orders --count 1 --wait 1m | grep -x ada")
}

func (p pods) addValues(text string) {
	p.do("echo " + quote(text) + " >>values.yaml")
}

// upgrade applies values.yaml with the given number of nodes, and waits until they are healthy.
func (p pods) upgrade(nodes int) {
	p.t.Helper()
	p.do(fmt.Sprint("helm upgrade triagemq $CHART --values values.yaml --set replicas=", nodes))
	p.healthy(nodes)
}

// scaleRelease grows the cluster to five nodes and shrinks it back to three.
func (p pods) scaleRelease() {
	p.upgrade(5)
	leave := readGuide(p.t, "docs/operations/kubernetes.md").inline("cluster leave")
	for _, pod := range []string{"triagemq-4", "triagemq-3"} {
		p.until("admin cluster status --url http://" + pod + ".triagemq-nodes:15672")
		p.leave(leave, pod)
	}
	p.upgrade(3)
	p.do("kubectl delete pvc data-triagemq-{3,4}")
}
