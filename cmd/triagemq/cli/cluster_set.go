package cli

import (
	"context"
	"fmt"
	"net/http"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
)

func setCluster(in *Invocation) error {
	cmd := in.newAPICommand()
	voters := cmd.fs.Int("voters", 0, "highest `number` of voters: 3, 5 or 7")
	maxAge := optionalFlag(cmd.fs, "erasure-max-age",
		"longest `duration` that deleted messages stay on the nodes' disks, such as 30d; 0 means no limit")
	asJSON := cmd.fs.Bool("json", false, "print the result as JSON")
	if _, err := cmd.open(0); err != nil {
		return err
	}
	if (*voters != 0) == maxAge.given {
		return exit.UsageErrorf("give --voters 3, 5 or 7, or else --erasure-max-age DURATION")
	}
	if maxAge.given {
		return setErasureMaxAge(cmd, maxAge.value, *asJSON)
	}
	if err := replicated.CheckVotersMax(*voters); err != nil {
		return exit.UsageErrorf("--voters %d: %w", *voters, err)
	}
	ctx, cancel := context.WithTimeout(in.Context, siteChangeTimeout)
	defer cancel()
	err := cmd.Call(ctx, http.MethodPut, "/api/cluster/voters", fmt.Appendf(nil, `{"voters":%d}`, *voters), nil)
	switch {
	case api.IsOutcomeUnknown(err):
		err = fmt.Errorf("the outcome is unknown. Run the command again: %w", err)
		return &exit.Error{Code: exit.Unknown, Err: err}
	case err != nil:
		return err
	case *asJSON:
		return output.PrintJSON(in.Stdout, map[string]int{"voters_max": *voters})
	}
	_, err = output.Printf(in.Stdout,
		"Set the highest number of voters to %d. The leader adjusts the votes within seconds.\n", *voters)
	return err
}
