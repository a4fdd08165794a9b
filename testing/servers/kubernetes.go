package servers

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/certs"
	"github.com/triagemq/triagemq/testing/ports"
)

// KubernetesAPI is a running Kubernetes API server.
type KubernetesAPI struct {
	URL        string // also the issuer of its service-account tokens
	Kubeconfig string // a file with the login of an administrator
}

const kubeconfig = `apiVersion: v1
kind: Config
current-context: test
contexts: [{name: test, context: {cluster: test, user: admin}}]
clusters: [{name: test, cluster: {server: %q, certificate-authority: %q}}]
users: [{name: admin, user: {token: %q}}]
`

// Kubernetes runs etcd and an API server with RBAC until the test ends. A few controllers run too,
// so a StatefulSet gets pods and volume claims. There are no machines, so the pods stay pending.
func Kubernetes(t testing.TB) *KubernetesAPI {
	t.Helper()
	etcd := KubernetesProgram(t, "etcd")
	// The servers run as the test's user, because "nobody" cannot read that user's programs.
	ws := &workspace{dir: t.TempDir()}
	lease, err := ports.Take(3)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(lease.Close)
	clients := fmt.Sprintf("http://127.0.0.1:%d", lease.Ports[0])
	peers := fmt.Sprintf("http://127.0.0.1:%d", lease.Ports[1])
	api := &KubernetesAPI{
		URL:        fmt.Sprintf("https://127.0.0.1:%d", lease.Ports[2]),
		Kubeconfig: filepath.Join(ws.dir, "kubeconfig"),
	}

	authority, token := certs.New(t), rand.Text()
	cert, key, ca := authority.Files(ws.dir, certs.Template{IPs: []net.IP{net.IPv4(127, 0, 0, 1)}})
	for name, text := range map[string]string{
		"kubeconfig": fmt.Sprintf(kubeconfig, api.URL, ca, token),
		"tokens":     token + ",admin,admin,system:masters\n",
	} {
		if err := os.WriteFile(filepath.Join(ws.dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	// The data is discarded, so the servers are killed, which is much quicker than a shutdown.
	ws.serve(t, "ready to serve client requests", syscall.SIGKILL, etcd, "--unsafe-no-fsync", "--data-dir=etcd",
		"--listen-client-urls="+clients, "--advertise-client-urls="+clients,
		"--listen-peer-urls="+peers, "--initial-advertise-peer-urls="+peers, "--initial-cluster=default="+peers)
	ws.serve(t, "Serving securely", syscall.SIGKILL, KubernetesProgram(t, "kube-apiserver"), "--etcd-servers="+clients,
		"--bind-address=127.0.0.1", "--advertise-address=127.0.0.1", fmt.Sprint("--secure-port=", lease.Ports[2]),
		"--endpoint-reconciler-type=none", "--service-cluster-ip-range=10.96.0.0/24",
		"--tls-cert-file="+cert, "--tls-private-key-file="+key, "--token-auth-file=tokens", "--authorization-mode=RBAC",
		"--service-account-issuer="+api.URL, "--service-account-key-file="+cert,
		"--service-account-signing-key-file="+key)
	awaitKubernetes(t, api.URL, &tls.Config{RootCAs: authority.Pool()})
	ws.serve(t, "Started controller", syscall.SIGKILL, KubernetesProgram(t, "kube-controller-manager"),
		"--kubeconfig="+api.Kubeconfig, "--leader-elect=false", "--secure-port=0", "--root-ca-file="+ca,
		"--controllers=statefulset,job,garbagecollector,serviceaccount,root-ca-cert-publisher")
	return api
}

// awaitKubernetes waits until the API server has created its roles and namespaces.
func awaitKubernetes(t testing.TB, url string, trust *tls.Config) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*timeout)
	defer cancel()
	client := &http.Client{Timeout: timeout, Transport: &http.Transport{TLSClientConfig: trust}}
	defer client.CloseIdleConnections()
	again := time.NewTicker(200 * time.Millisecond)
	defer again.Stop()
	for {
		response, err := client.Get(url + "/readyz")
		if err == nil {
			response.Body.Close()
			if response.StatusCode == http.StatusOK {
				return
			}
			err = fmt.Errorf("/readyz returned %s", response.Status)
		}
		select {
		case <-again.C:
		case <-ctx.Done():
			t.Fatalf("the API server is not ready: %v", err)
		}
	}
}

// KubernetesProgram returns the path of a program that .ci/servers.d/kubernetes installs, such as
// helm or kubectl.
func KubernetesProgram(t testing.TB, name string) string {
	t.Helper()
	program := filepath.Join(toolDir("kubernetes"), "bin", name)
	Need(t, program)
	return program
}
