package servers

import (
	"flag"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"testing"
)

var serveS3 = flag.Bool("serve-s3", false, "run an S3 server until it is interrupted")

// TestServeS3 is the program behind "make s3-server".
func TestServeS3(t *testing.T) {
	if !*serveS3 {
		t.Skip("make s3-server runs this")
	}
	interrupted, stop := signal.NotifyContext(t.Context(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	endpoint := S3(t)
	fmt.Printf("The S3 server is at %s. To use it, run this in another terminal:\n\n", endpoint)
	fmt.Printf("  export %s\n", strings.Join(S3Environment(endpoint), " "))
	fmt.Printf("  triagemq backup --to s3://%s/shop/\n\n", S3Bucket)
	fmt.Println("Press Ctrl-C to stop it and delete its data.")
	<-interrupted.Done()
}
