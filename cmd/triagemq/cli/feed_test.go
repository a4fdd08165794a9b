package cli

import (
	"testing"

	"github.com/triagemq/triagemq/cmd/internal/exit"
)

func TestFeedCommands(t *testing.T) {
	runSteps(t,
		step{"stream add t", exit.OK, ""},
		step{"publish t", exit.OK, ""},
		step{"feed show f", exit.Refused, `feed "f" does not exist in virtual host "/"`},
		step{"feed add f --queue a", exit.Usage, "--topic TOPIC is missing"},
		step{"feed add f --topic t", exit.Usage, "either --queue or --exchange"},
		step{"feed add f --topic t --queue a --key k", exit.Usage, "require --exchange"},
		step{"feed add f --topic t --queue a --from 5", exit.Usage, "expected first, next"},
		step{"feed add f --topic t --queue a --ordered", exit.Refused, "does not order jobs"},
		step{"feed add f --topic none --queue o --ordered", exit.Refused, `topic "none" does not exist`},
		step{"feed add f --topic t --queue o --ordered --owner nobody", exit.Refused, "Deleted queue o again"},
		step{"feed add f --topic t --queue o --ordered --paused", exit.OK, "ordered keys. Created feed f."},
		step{"feed add f --topic t --queue o --ordered --from 2h", exit.OK, "Changed feed f."},
		step{"feed list", exit.OK, "f / t queue o paused 1 0"},
		step{"feed skip f", exit.Usage, "--offset"},
		step{"feed skip f --offset 0", exit.OK, "skipped offset 0 of partition 0"},
		step{"feed show f", exit.OK, "0 became jobs, 1 skipped, 0 missed"},
		step{"feed resume f", exit.OK, "Resumed feed f."},
		step{"__complete feed pause f", exit.OK, "f :4"},
		step{"queue delete o", exit.OK, ""},
		step{"feed show f", exit.OK, "State failing Reason no queue 'o'"},
		step{"doctor", exit.Unhealthy, "feed f has stopped"},
		step{"feed delete f", exit.OK, "Deleted feed f."},
	)
}
