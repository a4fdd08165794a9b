package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
)

func renameSite(in *Invocation) error {
	cmd := in.newAPICommand()
	asJSON := cmd.fs.Bool("json", false, "print the result as JSON")
	names, err := cmd.open(2)
	if err != nil {
		return err
	}
	from, to := names[0], names[1]
	rename := map[string]string{"from": from, "to": to}
	body, err := json.Marshal(rename)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(in.Context, siteChangeTimeout)
	defer cancel()
	err = cmd.Call(ctx, http.MethodPost, "/api/cluster/rename-site", body, nil)
	switch {
	case api.IsOutcomeUnknown(err):
		err = fmt.Errorf("the outcome is unknown. Run triagemq cluster members to see the sites: %w", err)
		return &exit.Error{Code: exit.Unknown, Err: err}
	case isGenericNotFound(err): // The path names no object, so the node lacks the endpoint.
		return needsVersion("0.6.0", "rename a site")
	case err != nil:
		return err
	case *asJSON:
		return output.PrintJSON(in.Stdout, rename)
	case from == to:
		_, err = output.Printf(in.Stdout, "The site is already named %s.\n", to)
		return err
	}
	_, err = output.Printf(in.Stdout, "Renamed the site %s to %s. Make sure that its nodes have --site %s.\n", from, to, to)
	return err
}
