package fsm

import (
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
)

func TestDefaultQueueTypeMustBeSupported(t *testing.T) {
	for _, c := range []struct {
		level     uint32
		queueType string
		code      Code
		text      string
	}{
		{feature.Level3, "stream", PreconditionFailed, "unsupported default queue type"},
		{feature.Level4, "stream", OK, ""},
		{feature.Level4, "lazy", PreconditionFailed, "unsupported default queue type"},
	} {
		newDriverAtLevel(t, c.level).expectCode(&command.PutVHost{Name: "v", DefaultQueueType: c.queueType}, c.code, c.text)
	}
}
