package cli

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/phrase"
	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
)

func setCluster(in *Invocation) error {
	cmd := in.newAPICommand()
	voters := cmd.fs.Int("voters", 0, "highest `number` of voters: 3, 5 or 7")
	maxAgeFlag := optionalFlag(cmd.fs, "erasure-max-age",
		"longest `duration` that deleted messages stay on the nodes' disks, such as 30d; 0 means no limit")
	asJSON := cmd.fs.Bool("json", false, "print the result as JSON")
	if _, err := cmd.open(0); err != nil {
		return err
	}
	if *voters == 0 && !maxAgeFlag.given {
		return exit.UsageErrorf("give --voters 3, 5 or 7, or --erasure-max-age DURATION")
	}
	if err := replicated.CheckVotersMax(*voters); err != nil && *voters != 0 {
		return exit.UsageErrorf("--voters %d: %w", *voters, err)
	}
	maxAge, err := parseErasureMaxAge(maxAgeFlag)
	if err != nil {
		return err
	}
	text, result := in.Stdout, map[string]int64{}
	if *asJSON {
		text = io.Discard
	}
	if *voters != 0 {
		if err := putClusterSetting(cmd, "/api/cluster/voters", "voters", int64(*voters)); err != nil {
			return err
		}
		result["voters_max"] = int64(*voters)
		_, err = output.Printf(text, "Set the highest number of voters to %d. The leader adjusts the votes within seconds.\n", *voters)
	}
	if maxAgeFlag.given {
		if err := putClusterSetting(cmd, erasurePath+"/max-age", "max_age_ms", maxAge.Milliseconds()); err != nil {
			return err
		}
		result["erasure_max_age_ms"] = maxAge.Milliseconds()
		_, err = output.Println(text, describeErasureMaxAge(maxAge))
	}
	if *asJSON {
		return output.PrintJSON(in.Stdout, result)
	}
	return err
}

func putClusterSetting(cmd *apiCommand, path, field string, value int64) error {
	ctx, cancel := context.WithTimeout(cmd.in.Context, siteChangeTimeout)
	defer cancel()
	err := cmd.Call(ctx, http.MethodPut, path, fmt.Appendf(nil, `{%q:%d}`, field, value), nil)
	if api.IsOutcomeUnknown(err) {
		err = fmt.Errorf("the outcome is unknown. Run the command again: %w", err)
		return &exit.Error{Code: exit.Unknown, Err: err}
	}
	return err
}

func parseErasureMaxAge(flag *optionalValue) (time.Duration, error) {
	if !flag.given {
		return 0, nil
	}
	age, err := phrase.ParseDuration(flag.value)
	if err != nil || age%time.Millisecond != 0 {
		return 0, exit.UsageErrorf("--erasure-max-age %s: expected a duration such as 30d, or 0 for none", flag.value)
	}
	if err := broker.CheckErasureMaxAge(age.Milliseconds()); err != nil {
		return 0, exit.UsageErrorf("--erasure-max-age %s: %w", flag.value, err)
	}
	return age, nil
}

func describeErasureMaxAge(age time.Duration) string {
	if age == 0 {
		return "Deleted messages no longer have a maximum age."
	}
	return fmt.Sprintf("Set the maximum age of deleted messages to %s. An erasure begins every %s.",
		output.Duration(age), output.Duration(age/2))
}
