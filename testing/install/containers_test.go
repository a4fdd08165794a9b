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

// TestCompose: each node of the compose file is one that a server can be, and they find one another.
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
		t.Fatalf("%d services", len(compose.Services))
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
			t.Errorf("%s: node %s, advertises %s, joins %v, expects %d", name, c.NodeID, c.AdvertiseHost, c.Join, c.BootstrapExpect)
		}
		for _, port := range s.Ports {
			inside := port[strings.LastIndex(port, ":"):]
			if !strings.HasPrefix(port, "127.0.0.1:") || !strings.HasSuffix(c.AMQPAddr, inside) && !strings.HasSuffix(c.HTTPAddr, inside) {
				t.Errorf("%s: port %s", name, port)
			}
		}
	}
}

// imageEnvironment is what the Containerfile sets.
func imageEnvironment(t *testing.T) []string {
	for line := range strings.Lines(read(t, "container/Containerfile")) {
		if variables, ok := strings.CutPrefix(line, "ENV "); ok {
			return strings.Fields(variables)
		}
	}
	t.Fatal("the image has no environment")
	return nil
}

// parse has the server read its command line; files of secrets are put where they are.
func parse(t *testing.T, command, environ []string) node.Config {
	t.Helper()
	secret := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secret, bytes.Repeat([]byte("s"), 44), 0o600); err != nil {
		t.Fatal(err)
	}
	if len(command) == 0 || command[0] != "server" {
		t.Fatalf("the command is %q", command)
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

// manifest is what the tests look at of any object of Kubernetes.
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
				t.Fatalf("%s: %v", file, err)
			}
			found[m.Kind+" "+m.Metadata.Name] = m
		}
	}
	return found
}

// TestKubernetes: the nodes of the StatefulSet are such as a server can be, and listen where services and probes look for them.
func TestKubernetes(t *testing.T) {
	all := manifests(t, "kubernetes")
	nodes := all["StatefulSet triagemq"]
	if len(nodes.Spec.Template.Spec.Containers) != 1 {
		t.Fatalf("found %v", all)
	}
	pod := nodes.Spec.Template.Spec.Containers[0]
	c := parse(t, pod.Args, append(imageEnvironment(t), "TRIAGEMQ_DEFAULT_PASS=something"))
	if c.BootstrapExpect != nodes.Spec.Replicas || !slices.Equal(c.Join, []string{nodes.Spec.ServiceName + ":7946"}) {
		t.Errorf("%d replicas, %d expected, joins %v", nodes.Spec.Replicas, c.BootstrapExpect, c.Join)
	}

	listens := map[string]string{"amqp": c.AMQPAddr, "http": c.HTTPAddr, "peer": c.PeerAddr, "gossip": c.GossipAddr}
	ports := map[int]bool{}
	for _, port := range pod.Ports {
		ports[port.ContainerPort] = true
		if !strings.HasSuffix(listens[port.Name], fmt.Sprintf(":%d", port.ContainerPort)) {
			t.Errorf("port %s is %d, the node listens on %q", port.Name, port.ContainerPort, listens[port.Name])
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
				t.Errorf("%s: nobody listens on %d", name, port.Port)
			}
		}
	}
	if services != 3 || len(ports) != 4 {
		t.Errorf("%d services, %d ports", services, len(ports))
	}
	checkProbes(t, &pod)
}

func checkProbes(t *testing.T, pod *container) {
	pause := (pod.ReadinessProbe.SuccessThreshold - 1) * pod.ReadinessProbe.PeriodSeconds
	if !strings.Contains(read(t, "kubernetes.md"), fmt.Sprintf("`/readyz` for %d seconds", pause)) {
		t.Errorf("a rolling update pauses for %d s, which is not what kubernetes.md says", pause)
	}
	door, err := os.ReadFile("../../transport/http/server.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range []probe{pod.ReadinessProbe, pod.LivenessProbe, pod.StartupProbe} {
		if p.HTTPGet.Port != "http" || !strings.Contains(string(door), `"GET `+p.HTTPGet.Path+`"`) {
			t.Errorf("no node answers %+v", p)
		}
	}
}

// TestScaling: KEDA asks the service that the base has, for a field that a queue has.
func TestScaling(t *testing.T) {
	trigger := manifests(t, "kubernetes/worker")["ScaledObject emails-worker"].Spec.Triggers
	if len(trigger) != 1 {
		t.Fatalf("%d triggers", len(trigger))
	}
	if _, ok := manifests(t, "kubernetes")["Service triagemq-http"]; !ok || !strings.HasPrefix(trigger[0].Metadata["url"], "http://triagemq-http.default:15672/api/queues/") {
		t.Errorf("KEDA asks %s", trigger[0].Metadata["url"])
	}
	if !strings.Contains(read(t, "../management-api.md"), "`"+trigger[0].Metadata["valueLocation"]+"`") {
		t.Errorf("no queue has %s", trigger[0].Metadata["valueLocation"])
	}
}
