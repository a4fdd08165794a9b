// Package apidoc generates the OpenAPI document of the management API and its reference page. Only
// a test of package http uses it, so none of it is in the binary.
//
// It combines three sources:
//
//	the route table  methods, paths, roles, parameters and limits, which the caller passes as Routes
//	package schema   the bodies, whose doc comments are the descriptions of objects and fields
//	the YAML files   what each operation and parameter means (api.yaml and routes/)
//
// Generate fails if something lacks a description, or if a description belongs to nothing. In a
// description, a path such as docs/jobs/retries.md becomes a link on the reference page.
//
// Start reading at generate.go.
package apidoc
