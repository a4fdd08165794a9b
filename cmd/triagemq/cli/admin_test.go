package cli

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/cmd/internal/exit"
)

func TestBindings(t *testing.T) {
	runSteps(t,
		step{"exchange add x --internal", exit.OK, ""},
		step{"exchange show x", exit.OK, "Internal true"},
		step{"binding add amq.topic x", exit.Refused, "add --to-exchange"},
		step{"binding add amq.topic x --to-exchange --key a/%41+#", exit.OK, "Bound exchange x to exchange amq.topic."},
		step{"binding list", exit.OK, "amq.topic x exchange / a/%41+#"},
		step{"binding delete amq.topic x --to-exchange --key a/%41+#", exit.OK, "Deleted the binding of exchange x"},
		step{`binding add amq.headers a --arguments {"name":"pdf"}`, exit.OK, ""},
		step{`binding add amq.headers a --arguments {"size":1}`, exit.OK, ""},
		step{"binding delete amq.headers a", exit.Refused, "2 bindings have this key"},
		step{`binding delete amq.headers a --arguments {"size":2}`, exit.Refused, "does not exist"},
		step{`binding delete amq.headers a --arguments {"size":1}`, exit.OK, ""},
		step{"queue show a", exit.OK, `BOUND TO KEY ARGUMENTS amq.headers - {"name":"pdf"}`},
		step{"binding delete amq.headers a", exit.OK, ""},
	)
}

func TestLimitsAndOperatorPolicies(t *testing.T) {
	runSteps(t,
		step{"vhost limit set / max-queues 2", exit.OK, "Set max-queues of virtual host / to 2."},
		step{"vhost limit list", exit.OK, "MAX-QUEUES / - 2"},
		step{"queue add third", exit.Refused, "limit"},
		step{"vhost limit clear / max-queue", exit.Usage, "expected max-connections or max-queues"},
		step{"vhost limit clear / max-queues", exit.OK, ""},
		step{"queue add third", exit.OK, ""},
		step{"user limit set nobody max-channels 5", exit.Refused, `user "nobody" does not exist`},
		step{"user limit set guest max-channels many", exit.Usage, "expected a whole number"},
		step{"user limit set guest max-channels 50", exit.OK, ""},
		step{"user limit list", exit.OK, "guest - 50"},
		step{`operator-policy set cap --pattern ^a --definition {"max-length":7}`, exit.OK, "Set operator policy cap."},
		step{"operator-policy list", exit.OK, `cap / ^a queues 0 {"max-length":7}`},
		step{"queue show a", exit.OK, "Operator policy cap From policies max-length=7"},
		step{"policy show cap", exit.Refused, `policy "cap" does not exist`},
		step{"operator-policy delete cap", exit.OK, "Deleted operator policy cap."},
	)
}

func TestTopicPermissionsAndParameters(t *testing.T) {
	runSteps(t,
		step{"topic-permission set guest amq.topic --write ^a", exit.OK, ""},
		step{"topic-permission list -p /", exit.OK, "guest / amq.topic ^a .*"},
		step{"topic-permission clear guest other", exit.Refused, "no topic permissions"},
		step{"topic-permission clear guest amq.topic", exit.OK, ""},
		step{"topic-permission clear guest", exit.Refused, "no topic permissions in virtual host /"},
		step{"parameter set cluster_name production", exit.OK, "Set parameter cluster_name."},
		step{"parameter set cluster_name 2027", exit.OK, ""},
		step{"parameter list --json", exit.OK, `"value": "2027"`},
		step{"parameter set feature_level_max three", exit.Usage, "expected a feature level"},
		step{"parameter set feature-level-max 3", exit.Usage, "did you mean feature_level_max?"},
		step{"parameter set number 9007199254740993", exit.OK, ""},
		step{"parameter list --json", exit.OK, `"value": 9007199254740993`},
		step{"parameter set broken {a:1}", exit.Usage, "not valid JSON"},
		step{"parameter set x 1 -p other", exit.Usage, "--vhost needs --component"},
		step{`parameter set limits {"max-queues":9} --component vhost-limits`, exit.OK, ""},
		step{"parameter list", exit.OK, `limits vhost-limits / {"max-queues":9}`},
		step{"parameter delete number", exit.OK, ""},
		step{"parameter delete number", exit.Refused, `parameter "number" does not exist`},
	)
}

func TestChangesKeepOtherSettings(t *testing.T) {
	runSteps(t,
		step{"user set ann --tags management", exit.Refused, "To create it, add --new-password-file"},
		step{"user set ann --new-password-file -", exit.OK, ""},
		step{"user set ann --tags administrator --new-password-file=", exit.Usage, "is missing"},
		step{"user set ann --tags administrator", exit.OK, "Updated user ann."},
		step{"user show ann --user ann --password text", exit.OK, "Tags administrator"},
		step{"vhost set v --tracing", exit.Refused, `virtual host "v" does not exist`},
		step{"vhost add v --description shop --tags a,b --default-queue-type quorum", exit.OK, "Created"},
		step{"vhost set v --tracing", exit.OK, "Updated"},
		step{"vhost set v", exit.Usage, "nothing to change"},
		step{"vhost set v --description=", exit.OK, ""},
		step{"vhost show v", exit.OK, "Description - Tags a,b Default queue type quorum Tracing true"},
		step{"vhost set v --default-queue-type stream", exit.OK, "Updated"},
		step{"vhost show v", exit.OK, "Default queue type stream"},
	)
}

func TestChannelsAndConnections(t *testing.T) {
	b, _ := brokerWith(t, "q")
	conn, err := amqp.Dial(b.URL)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	ch, err := conn.Channel()
	if err == nil { // a round trip through the log, after which the node knows the channel
		_, err = ch.Consume("q", "worker", false, false, false, false, nil)
	}
	if err != nil {
		t.Fatal(err)
	}
	expectOutput(t, mustRun(t, b, 0, "consumer", "list"), "q worker true")
	type channel struct {
		Name      string
		Consumers int `json:"consumer_count"`
	}
	var channels []channel
	err = json.Unmarshal([]byte(mustRun(t, b, 0, "channel", "list", "-p", "/", "--json")), &channels)
	// The channels of the other client may close at any time.
	if channels = slices.DeleteFunc(channels, func(c channel) bool { return c.Consumers == 0 }); err != nil || len(channels) != 1 {
		t.Fatalf("channel list returned %v (error: %v), want one channel with a consumer", channels, err)
	}
	// The name has spaces, and must stay whole on a narrow terminal.
	if got := mustRun(t, b, 40, "channel", "list"); !strings.Contains(got, channels[0].Name) {
		t.Errorf("channel list does not have %q:\n%s", channels[0].Name, got)
	}
	expectOutput(t, mustRun(t, b, 0, "channel", "show", channels[0].Name), "User guest")
	expectOutput(t, mustRun(t, b, 0, "connection", "close-user", "nobody"), "Closed 0 connections of user nobody.")
	if got := mustRun(t, b, 0, "connection", "close-user", "guest"); strings.Contains(got, "Closed 0") {
		t.Errorf("close-user printed %q, want at least one connection", got)
	}
}
