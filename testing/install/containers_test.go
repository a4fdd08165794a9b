package install

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/triagemq/triagemq/cmd/triagemq/node"
)

// TestCompose checks that each node in the compose file has a valid configuration, and that the
// nodes join each other.
func TestCompose(t *testing.T) {
	var compose struct {
		Services map[string]struct {
			Hostname    string
			Command     []string
			Environment map[string]string
			Ports       []string
		}
	}
	if err := yaml.Unmarshal([]byte(read(t, "container/compose.yaml")), &compose); err != nil {
		t.Fatal(err)
	}
	if len(compose.Services) != 3 {
		t.Fatalf("compose.yaml has %d services, want 3", len(compose.Services))
	}
	for name, s := range compose.Services {
		environ := imageEnvironment(t)
		for key, value := range s.Environment {
			if _, fallback, ok := strings.Cut(value, ":-"); ok {
				value = strings.TrimSuffix(fallback, "}")
			}
			environ = append(environ, key+"="+value)
		}
		c := parse(t, s.Command, environ)
		if c.NodeID != name || c.AdvertiseHost != name || s.Hostname != name || !slices.Contains(c.Join, name+":7946") || len(c.Join) != c.BootstrapExpect {
			t.Errorf("service %s: NodeID = %s, AdvertiseHost = %s, Join = %v, BootstrapExpect = %d; want the service's name as ID and host, and all expected nodes in Join", name, c.NodeID, c.AdvertiseHost, c.Join, c.BootstrapExpect)
		}
		for _, port := range s.Ports {
			inside := port[strings.LastIndex(port, ":"):]
			if !strings.HasPrefix(port, "127.0.0.1:") || !strings.HasSuffix(c.AMQPAddr, inside) && !strings.HasSuffix(c.HTTPAddr, inside) {
				t.Errorf("service %s: port mapping %s must bind to 127.0.0.1 and target the AMQP or HTTP port", name, port)
			}
		}
	}
}

// TestImageTrustsCAs checks that the image has CA certificates where Go looks for them.
func TestImageTrustsCAs(t *testing.T) {
	if !strings.Contains(read(t, "container/Containerfile"), " /etc/ssl/certs/ca-certificates.crt\n") {
		t.Error("the image has no CA certificates, so a node cannot reach S3 or a token issuer over HTTPS")
	}
}

// imageEnvironment returns the environment variables that the Containerfile sets.
func imageEnvironment(t *testing.T) []string {
	for line := range strings.Lines(read(t, "container/Containerfile")) {
		if variables, ok := strings.CutPrefix(line, "ENV "); ok {
			return strings.Fields(variables)
		}
	}
	t.Fatal("the Containerfile has no ENV line")
	return nil
}

// parse parses a container's command line as the server would, with test values for the pod's
// variables and secret file.
func parse(t *testing.T, command, environ []string) node.Config {
	t.Helper()
	secret := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secret, bytes.Repeat([]byte("s"), 44), 0o600); err != nil {
		t.Fatal(err)
	}
	if len(command) == 0 || command[0] != "server" {
		t.Fatalf("container command = %q, want it to start with \"server\"", command)
	}
	args := slices.Clone(command[1:])
	for i, arg := range args {
		arg = strings.NewReplacer("$(POD_IP)", "10.0.0.1", "$(POD)", "triagemq-0", "/secrets/cluster-secret", secret).Replace(arg)
		args[i] = arg
	}
	c, err := node.Parse(args, environ)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// manifest holds the fields of a Kubernetes object that the tests use.
type manifest struct {
	Kind     string
	Metadata struct{ Name string }
	Spec     struct {
		ServiceName string `yaml:"serviceName"`
		Replicas    int
		Selector    map[string]any
		Ports       []struct{ Port int }
		Triggers    []struct{ Metadata map[string]string }
		Template    struct {
			Spec struct{ Containers []container }
		}
	}
}

type container struct {
	Args  []string
	Ports []struct {
		Name          string
		ContainerPort int `yaml:"containerPort"`
	}
	ReadinessProbe probe `yaml:"readinessProbe"`
	LivenessProbe  probe `yaml:"livenessProbe"`
	StartupProbe   probe `yaml:"startupProbe"`
}

type probe struct {
	HTTPGet struct{ Path, Port string } `yaml:"httpGet"`

	PeriodSeconds    int `yaml:"periodSeconds"`
	SuccessThreshold int `yaml:"successThreshold"`
}

// manifests reads the files that a kustomization lists.
func manifests(t *testing.T, folder string) map[string]manifest {
	var list struct{ Resources []string }
	if err := yaml.Unmarshal([]byte(read(t, folder+"/kustomization.yaml")), &list); err != nil {
		t.Fatal(err)
	}
	found := map[string]manifest{}
	for _, file := range list.Resources {
		for documents := yaml.NewDecoder(strings.NewReader(read(t, folder+"/"+file))); ; {
			var m manifest
			if err := documents.Decode(&m); errors.Is(err, io.EOF) {
				break
			} else if err != nil {
				t.Fatalf("decoding %s: %v", file, err)
			}
			found[m.Kind+" "+m.Metadata.Name] = m
		}
	}
	return found
}

// TestKubernetes checks that the StatefulSet's nodes have a valid configuration, and listen on the
// ports that the services and probes use.
func TestKubernetes(t *testing.T) {
	all := manifests(t, "kubernetes")
	nodes := all["StatefulSet triagemq"]
	if len(nodes.Spec.Template.Spec.Containers) != 1 {
		t.Fatalf("want a StatefulSet with one container, but the manifests are %v", all)
	}
	pod := nodes.Spec.Template.Spec.Containers[0]
	c := parse(t, pod.Args, append(imageEnvironment(t), "TRIAGEMQ_DEFAULT_PASS=something"))
	if c.BootstrapExpect != nodes.Spec.Replicas || !slices.Equal(c.Join, []string{nodes.Spec.ServiceName + ":7946"}) {
		t.Errorf("replicas = %d, BootstrapExpect = %d, Join = %v; want equal counts and only the StatefulSet's service in Join", nodes.Spec.Replicas, c.BootstrapExpect, c.Join)
	}

	listens := map[string]string{"amqp": c.AMQPAddr, "http": c.HTTPAddr, "peer": c.PeerAddr, "gossip": c.GossipAddr}
	ports := map[int]bool{}
	for _, port := range pod.Ports {
		ports[port.ContainerPort] = true
		if !strings.HasSuffix(listens[port.Name], fmt.Sprintf(":%d", port.ContainerPort)) {
			t.Errorf("container port %s is %d, but the node listens on %q", port.Name, port.ContainerPort, listens[port.Name])
		}
	}
	services := 0
	for name, m := range all {
		if m.Kind != "Service" {
			continue
		}
		services++
		for _, port := range m.Spec.Ports {
			if !ports[port.Port] {
				t.Errorf("%s: no container listens on port %d", name, port.Port)
			}
		}
	}
	if services != 3 || len(ports) != 4 {
		t.Errorf("found %d services and %d container ports, want 3 and 4", services, len(ports))
	}
	checkProbes(t, &pod)
}

func checkProbes(t *testing.T, pod *container) {
	pause := (pod.ReadinessProbe.SuccessThreshold - 1) * pod.ReadinessProbe.PeriodSeconds
	if !strings.Contains(read(t, "kubernetes.md"), fmt.Sprintf("`/readyz` for %d seconds", pause)) {
		t.Errorf("a rolling update pauses for %d s, which is not what kubernetes.md says", pause)
	}
	routes, err := os.ReadFile("../../transport/http/routes.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range []probe{pod.ReadinessProbe, pod.LivenessProbe, pod.StartupProbe} {
		if p.HTTPGet.Port != "http" || !strings.Contains(string(routes), `public("GET", "`+p.HTTPGet.Path+`"`) {
			t.Errorf("no route serves the probe %+v", p)
		}
	}
}

// TestScaling checks that the KEDA trigger refers to an existing service and a documented queue
// field.
func TestScaling(t *testing.T) {
	trigger := manifests(t, "kubernetes/worker")["ScaledObject emails-worker"].Spec.Triggers
	if len(trigger) != 1 {
		t.Fatalf("the ScaledObject has %d triggers, want 1", len(trigger))
	}
	if _, ok := manifests(t, "kubernetes")["Service triagemq-http"]; !ok || !strings.HasPrefix(trigger[0].Metadata["url"], "http://triagemq-http.default:15672/api/queues/") {
		t.Errorf("KEDA trigger URL = %s, want a queue URL of the existing service triagemq-http", trigger[0].Metadata["url"])
	}
	if !strings.Contains(read(t, "../reference/routes.md"), "`"+trigger[0].Metadata["valueLocation"]+"`") {
		t.Errorf("the KEDA trigger reads the field %s, which reference/routes.md does not document", trigger[0].Metadata["valueLocation"])
	}
}
