package importer

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
)

// fetchDefinitions returns the source's definitions without the users that exist in the target.
// Those users keep their passwords, so the import's own login stays valid.
func (imp *importer) fetchDefinitions(ctx context.Context) (d api.Definitions, err error) {
	if imp.vhost != "" {
		return d, imp.src.Get(ctx, api.Path("definitions", imp.vhost), &d)
	}
	if err := imp.src.Get(ctx, api.Path("definitions"), &d); err != nil {
		return nil, err
	}
	var existing []struct{ Name string }
	if err := imp.targetAPI.Get(ctx, "/api/users?columns=name", &existing); err != nil {
		return nil, err
	}
	users := slices.DeleteFunc(d.Items("users"), func(u map[string]any) bool {
		return slices.ContainsFunc(existing, func(h struct{ Name string }) bool { return h.Name == u["name"] })
	})
	d["users"], err = json.Marshal(append([]map[string]any{}, users...))
	return d, err
}

// importDefinitions copies the source's definitions to the target.
func (imp *importer) importDefinitions(ctx context.Context) error {
	d, err := imp.fetchDefinitions(ctx)
	if err != nil {
		return err
	}
	if n := d.Count("feeds"); n > 0 {
		imp.warn("The source has %s, which are copied without their offsets.", output.Count(n, "feed"))
	}
	if n := d.Count("schedules"); n > 0 {
		imp.warn("The source has %s, which will run on both clusters until you shut the source down or pause them there.", output.Count(n, "schedule"))
	}
	ctx, cancel := context.WithTimeout(ctx, api.ImportTimeout)
	defer cancel()
	if imp.vhost == "" {
		return imp.targetAPI.Post(ctx, api.Path("definitions"), d, nil)
	}
	if err := imp.targetAPI.Call(ctx, "PUT", api.Path("vhosts", imp.vhost), []byte("{}"), nil); err != nil {
		return err
	}
	return imp.targetAPI.Post(ctx, api.Path("definitions", imp.vhost), d, nil)
}
