package main

import (
	"context"
	"fmt"
	"io"
	"net/http"

	"github.com/triagemq/triagemq/testing/harness"
)

// download copies what a node answers to an administrator, however long it is.
func download(ctx context.Context, n *harness.Node, path string, to io.Writer) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.HTTP+path, nil)
	if err != nil {
		return err
	}
	req.SetBasicAuth("guest", "guest")
	r, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer r.Body.Close()
	if r.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", req.URL, r.Status)
	}
	_, err = io.Copy(to, r.Body)
	return err
}
