//go:build conformance

package conformance

import (
	"context"
	"errors"
	"time"
)

// The releases of OpenTofu and of the AWS provider, which come from conda-forge.
const (
	openTofuRelease    = "1.11.5"
	awsProviderRelease = "6.46.0"
)

// suiteTerraform runs docs/examples/terraform/main.tf.
func suiteTerraform() Suite {
	const environment = "opentofu"
	return Suite{
		Name: "sqs-terraform", About: "The documented example for Terraform's AWS provider, run with OpenTofu",
		Alone: true, Reconnects: true, Timeout: 15 * time.Minute,
		Install: func(ctx context.Context, c *Cache) error {
			return errors.Join(
				currentPython.install(ctx, c),
				c.conda(ctx, environment, "opentofu="+openTofuRelease, "terraform-provider-aws="+awsProviderRelease),
			)
		},
		Version: func(context.Context, *Cache) (string, error) { return awsProviderRelease, nil },
		Run: func(ctx context.Context, w *World) ([]Outcome, error) {
			python := currentPython.program(w.Cache)
			return runPythonSuite(ctx, w, python, "suite_terraform.py", w.Cache.Conda(environment))
		},
	}
}
