package servers

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/ports"
)

// These are the bucket and the keys of every S3 server.
const (
	S3Bucket    = "backups"
	S3AccessKey = "test-access-key"
	S3SecretKey = "test-secret-key"
)

// S3 runs SeaweedFS with one empty bucket until the test ends, and returns the URL of its S3 port.
func S3(t testing.TB) (endpoint string) {
	t.Helper()
	binary := filepath.Join(toolDir("seaweedfs"), "bin", "weed")
	Need(t, binary)
	ws := &workspace{dir: t.TempDir()} // The user "nobody" may be unable to reach the binary.
	identities := fmt.Sprintf(`{"identities": [{"name": "test", "actions": ["Admin", "Read", "Write", "List"],
		"credentials": [{"accessKey": %q, "secretKey": %q}]}]}`, S3AccessKey, S3SecretKey)
	if err := os.WriteFile(filepath.Join(ws.dir, "s3.json"), []byte(identities), 0o600); err != nil {
		t.Fatal(err)
	}
	args := strings.Fields(`server -dir=. -ip=127.0.0.1 -ip.bind=127.0.0.1 -master.telemetry=false
		-master.peers=none -master.volumeSizeLimitMB=1024 -volume.max=100 -volume.minFreeSpace=0
		-filer -filer.localSocket=filer.sock
		-s3 -s3.localSocket=s3.sock -s3.config=s3.json -s3.iam=false -s3.port.iceberg=0`)
	services := []string{"master", "volume", "filer", "s3"}
	lease, err := ports.Take(2 * len(services))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(lease.Close)
	urls := map[string]string{}
	for i, service := range services {
		port, grpcPort := lease.Ports[2*i], lease.Ports[2*i+1]
		args = append(args, fmt.Sprintf("-%s.port=%d", service, port), fmt.Sprintf("-%s.port.grpc=%d", service, grpcPort))
		urls[service] = fmt.Sprintf("http://127.0.0.1:%d", port)
		// No flag moves these sockets.
		t.Cleanup(func() { _ = os.Remove(fmt.Sprintf("/tmp/seaweedfs-%s-grpc-%d.sock", service, grpcPort)) })
	}
	ws.serve(t, "Start Seaweed S3 API Server", syscall.SIGKILL, binary, args...)
	// This succeeds once the volume server has joined, and data can be stored.
	awaitHTTPSuccess(t, http.MethodPost, urls["master"]+"/vol/grow?count=4&collection="+S3Bucket)
	awaitHTTPSuccess(t, http.MethodPost, urls["filer"]+"/buckets/"+S3Bucket+"/")
	awaitHTTPSuccess(t, http.MethodGet, urls["s3"]+"/healthz")
	return urls["s3"]
}

// S3Environment returns the variables that point a client at endpoint, and at nothing else.
func S3Environment(endpoint string) []string {
	return []string{
		"AWS_ENDPOINT_URL=" + endpoint, "AWS_ENDPOINT_URL_S3=" + endpoint, "AWS_REGION=us-east-1",
		"AWS_ACCESS_KEY_ID=" + S3AccessKey, "AWS_SECRET_ACCESS_KEY=" + S3SecretKey, "AWS_SESSION_TOKEN=",
		"AWS_EC2_METADATA_DISABLED=true",
	}
}

// awaitHTTPSuccess repeats a request until it succeeds.
func awaitHTTPSuccess(t testing.TB, method, url string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	attempts := time.NewTicker(50 * time.Millisecond)
	defer attempts.Stop()
	for {
		err := requestOnce(ctx, method, url)
		if err == nil {
			return
		}
		select {
		case <-attempts.C:
		case <-ctx.Done():
			t.Fatalf("%s %s: %v", method, url, err)
		}
	}
}

func requestOnce(ctx context.Context, method, url string) error {
	request, err := http.NewRequestWithContext(ctx, method, url, nil)
	if err != nil {
		return err
	}
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode >= http.StatusMultipleChoices {
		return fmt.Errorf("status %s", response.Status)
	}
	return nil
}
