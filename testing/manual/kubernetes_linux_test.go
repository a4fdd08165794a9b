//go:build root

package manual

import (
	"net/url"
	"testing"
)

// pods is a host that runs Kubernetes, together with the page that the test follows.
type pods struct {
	host
	page guide
}

// bootKubernetes starts a host with Kubernetes, two versions of the image, and the command "admin",
// which runs the CLI in a pod.
func bootKubernetes(t *testing.T, page string) pods {
	p := pods{bootHosts(t, "kubernetes")[0], readGuide(t, page)}
	p.do("triagemq/testing/manual/testdata/kubernetes " + p.address)
	p.makeImage(p.page.inline("make image"))
	p.do(`for image in registry.example/triagemq:build-{1,2}; do podman tag triagemq $image; podman save $image | ctr --namespace k8s.io images import -; done`)
	p.until("kubectl wait --for=condition=Ready node/kubernetes && kubectl apply -f /etc/kubernetes/volumes.yaml")
	p.do(`admin() { kubectl exec -i triagemq-2 -- triagemq "$@" --user admin --password "$PASSWORD"; }`)
	return p
}

// TestInstallKubernetes checks that one message survives the whole life cycle of a StatefulSet.
func TestInstallKubernetes(t *testing.T) {
	p := bootKubernetes(t, "docs/operations/kubernetes.md")
	p.deploy()
	p.do("admin queue add emails; echo ada | admin publish emails --amqp amqp://triagemq:5672")
	p.do(p.page.block("user set keda"))
	p.do(`kubectl exec triagemq-0 -- triagemq queue list emails --json --url http://triagemq-http.default:15672 --user keda --password "$PASSWORD" | grep oldest_message_age`)
	p.do(p.page.block("set image"))
	p.healthy(3)
	p.do(p.page.inline("delete pvc/"))
	p.healthy(3)
	// All pods return with new addresses.
	p.do("kubectl delete pod -l app=triagemq --grace-period=0")
	p.healthy(3)
	p.losePods()
	p.scale()
	p.recoverMajority()
	p.do("admin consume emails --count 1 --wait 1m | grep -x ada")
	p.page.block("app: postgres") // testing/manifests builds this patch
	p.page.checkAllBlocksUsed()
}

// deploy creates a single-machine overlay for the manifests in the checkout, and applies it.
func (p pods) deploy() {
	overlay := p.page.block("kind: Kustomization") + "\n" + p.page.inline("components:")
	p.do(p.page.block("cluster-secret="))
	p.do("mkdir overlay; cd overlay; echo " + quote(overlay) + " >kustomization.yaml")
	p.bringUp(p.page.block("apply -k"))
	p.healthy(3)
}

// losePods runs the documented chaos test against the cluster. The seed deletes one pod at a time
// and then all three together, after which only the Service leads to their new addresses.
func (p pods) losePods() {
	p.do(`admin vhost add chaos; service=$(kubectl get service triagemq-http --output jsonpath={.spec.clusterIP})`)
	run := readGuide(p.t, "docs/chaos.md").block("lose-pod")
	p.do("../triagemq/bin/" + fill(p.t, run, "secret@mq.example", url.PathEscape(password)+"@$service") + " --duration 40s --workloads queue,once --seed 495224")
	p.healthy(3)
}

// scale grows the cluster to five nodes and shrinks it back to three.
func (p pods) scale() {
	p.do(p.page.inline("--replicas=5"))
	p.healthy(5)
	for _, pod := range []string{"triagemq-4", "triagemq-3"} {
		p.until("admin cluster status --url http://" + pod + ".triagemq-nodes:15672")
		p.leave(p.page.inline("cluster leave"), pod)
	}
	p.do("kubectl scale statefulset/triagemq --replicas=3; kubectl delete pvc data-triagemq-{3,4}")
	p.healthy(3)
}

// leave runs the guide's command in the pod that leaves. The end of the container can kill it,
// so only the cluster's status shows that it has worked.
func (p pods) leave(command, pod string) {
	p.do(fill(p.t, command, "triagemq-4", pod) + " || test $? = 137")
	p.until("status=$(admin cluster status --url http://triagemq-0.triagemq-nodes:15672) && ! grep " + pod + ` <<<"$status"`)
}

// recoverMajority follows the steps for recovering from the loss of a majority. The recovery must
// refuse to run until the confirmation flag is added.
func (p pods) recoverMajority() {
	look := func(exitCode string) {
		p.do(p.page.inline("apply -f recover.yaml"))
		p.until("code=$(kubectl get pod triagemq-recover --output jsonpath={..state.terminated.exitCode} | grep .)")
		p.do(p.page.inline("logs triagemq-recover") + "; test $code = " + exitCode)
		p.do(p.page.inline("delete pod triagemq-recover"))
	}
	p.do(p.page.block("--replicas=0"))
	p.do("cp ../triagemq/docs/operations/kubernetes/recover.yaml .")
	look("2")
	p.do(`sed -i '/--data-dir/{p; s/- .*/` + p.page.inline("--yes-i-may") + `/}' recover.yaml`)
	look("0")
	p.do(p.page.inline("delete pvc data-triagemq-0"))
	p.bringUp(p.page.block("--replicas=3"))
	p.healthy(3)
}

// healthy waits until the rollout is complete and the cluster has the given number of voters and no
// warnings.
func (p pods) healthy(nodes int) {
	p.t.Helper()
	p.do("kubectl rollout status statefulset/triagemq")
	p.until(healthy("admin", nodes))
}
