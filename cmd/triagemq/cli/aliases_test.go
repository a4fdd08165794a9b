package cli

import (
	"strings"
	"testing"

	"github.com/triagemq/triagemq/cmd/internal/exit"
)

func TestAliases(t *testing.T) {
	runSteps(t,
		step{"queue declare q", exit.OK, "Created queue q."},
		step{"queues ls q", exit.OK, "q / 0"},
		step{"queue get q -p /", exit.OK, "Queue q Virtual host /"},
		step{"help queue rm", exit.OK, "Usage: triagemq queue delete QUEUE"},
		step{"user add ann --new-password-file -", exit.OK, "Created user ann."},
		step{"policies ls", exit.OK, "PATTERN"},
		step{"queue create r -p none", exit.Refused, `virtual host "none" does not exist`},
		// A word that means "empty" must not delete the object itself.
		step{"queue clear q", exit.OK, "0 messages"},
		step{"vhost clear /", exit.Usage, "unknown command"},
		step{"exchange purge amq.topic", exit.Usage, "unknown command"},
		step{"queue rm q -y", exit.OK, "Deleted queue q."},
	)
}

func TestSuggestions(t *testing.T) {
	runSteps(t,
		step{"queue lsit", exit.Usage, "(did you mean list?)"},
		step{"queue lisst", exit.Usage, "(did you mean list?)"},
		step{"list_queues", exit.Usage, "(did you mean queue list?)"},
		step{"set_operator_policy", exit.Usage, "(did you mean operator-policy set?)"},
		step{"declare queue x", exit.Usage, "(did you mean queue add?)"},
		step{"pause a", exit.Usage, "(did you mean queue pause or schedule pause or feed pause?)"},
		step{"limits", exit.Usage, "(did you mean user limit or vhost limit?)"},
		step{"topic list", exit.Usage, `SNS topics are exchanges of type x-sns-topic. Run "triagemq exchange list"`},
		step{"topics", exit.Usage, `Kafka topics are streams. Run "triagemq stream list"`},
		step{"subscriptions", exit.Usage, `"triagemq binding list"`},
		step{"queue topic", exit.Usage, `Run "triagemq queue help"`},
		step{"queue list --jsno", exit.Usage, "unknown flag --jsno (did you mean --json?)"},
		step{"queue add q --arg {}", exit.Usage, "(did you mean --arguments?)"},
		step{"queue list -n", exit.Usage, "unknown flag -n. Run"},
		step{"queue list -p", exit.Usage, "missing value for -p."},
	)
}

// TestAliasesAreUnambiguous checks that no alias could mean two commands of a group, unless it is
// the name of one.
func TestAliasesAreUnambiguous(t *testing.T) {
	var check func(group Command)
	check = func(group Command) {
		meanings := map[string][]string{}
		for _, sub := range group.Commands {
			for _, alias := range group.aliasesOf(&sub) {
				meanings[alias] = append(meanings[alias], sub.Name)
			}
			check(sub)
		}
		for alias, names := range meanings {
			if sub := group.subcommand(alias); len(names) > 1 && sub.Name != alias && sub.Name != "add" {
				t.Errorf("%s %s could mean %s", group.Name, alias, strings.Join(names, " or "))
			}
		}
	}
	check(Command{Name: "triagemq", Commands: append(Objects(), Queue(), Message(), Dead(), Cluster(), Node())})
}
