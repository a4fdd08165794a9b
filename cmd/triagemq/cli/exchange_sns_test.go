package cli

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/triagemq/triagemq/cmd/internal/exit"
)

func TestSNSTopicsAreShown(t *testing.T) {
	file := filepath.Join(t.TempDir(), "definitions.json")
	const definitions = `{"exchanges":[{"name":"t","vhost":"/","type":"x-sns-topic","attributes":{"DisplayName":"Orders"},"tags":{"team":"shop"}}]}`
	if err := os.WriteFile(file, []byte(definitions), 0o600); err != nil {
		t.Fatal(err)
	}
	runSteps(t,
		step{"definitions import " + file, exit.OK, ""},
		step{"exchange show t", exit.OK, `SNS attributes {"DisplayName":"Orders"} Tags {"team":"shop"}`},
		step{"exchange show amq.topic", exit.OK, "Arguments - Policy -"},
		step{`binding add t a --arguments {"RawMessageDelivery":"true"}`, exit.OK, ""},
		step{"binding list", exit.OK, `t a queue / - {"RawMessageDelivery":"true"}`},
	)
}
