package servers

import (
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"testing"
)

var serveKubernetes = flag.Bool("serve-kubernetes", false, "run a Kubernetes API server until it is interrupted")

// TestServeKubernetes is the program behind "make kube-server".
func TestServeKubernetes(t *testing.T) {
	if !*serveKubernetes {
		t.Skip("make kube-server runs this")
	}
	interrupted, stop := signal.NotifyContext(t.Context(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	api := Kubernetes(t)
	fmt.Printf("The API server is at %s. It has no machines, so pods stay pending.\n", api.URL)
	fmt.Printf("To use kubectl and helm with it, run this in another terminal:\n\n")
	fmt.Printf("  export KUBECONFIG=%s PATH=%s:$PATH\n\n", api.Kubeconfig, filepath.Dir(KubernetesProgram(t, "helm")))
	fmt.Println("Press Ctrl-C to stop it and delete its data.")
	<-interrupted.Done()
}
