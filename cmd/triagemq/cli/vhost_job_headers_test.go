package cli

import (
	"testing"

	"github.com/triagemq/triagemq/cmd/internal/exit"
)

func TestJobHeadersSetting(t *testing.T) {
	runSteps(t,
		step{"vhost show /", exit.OK, "Job headers true"},
		step{"vhost set / --job-headers=maybe", exit.Usage, "expected true or false"},
		step{"vhost set / --job-headers=false", exit.OK, "is now delivered at once"},
		step{"vhost set / --description legacy", exit.OK, "Updated"},
		step{"vhost show /", exit.OK, "Job headers false"},
		step{"publish a --run-in 1h", exit.Refused, "job-headers=false"},
		step{"publish a --header x-run-in=soon", exit.OK, ""},
		step{"vhost set / --job-headers", exit.OK, "Updated"},
		step{"publish a --run-in 1h", exit.OK, ""},
		step{"publish a --header x-run-in=soon", exit.Refused, "job-headers=false"},
		step{"vhost add v --job-headers=false", exit.OK, "Created"},
		step{"vhost show v", exit.OK, "Job headers false"},
	)
}

// An older node would answer the request without changing anything.
func TestJobHeadersSettingOnAnOlderNode(t *testing.T) {
	responses := map[string]string{
		"GET /api/vhosts?columns=name,job_headers": `[{"name":"/"}]`,
		"PUT /api/vhosts/v":                        "",
	}
	runStepsAgainst(t, responses,
		step{"vhost add v --job-headers=false", exit.Failed, "version 0.7.0 or newer"},
		step{"vhost add v --job-headers", exit.OK, ""},
	)
}
