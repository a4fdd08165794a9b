package offline

import (
	"strings"
	"testing"

	"github.com/triagemq/triagemq/cluster/inspect"
	"github.com/triagemq/triagemq/fsm/command"
)

func TestResourcesArePrinted(t *testing.T) {
	item := command.AppendResources(nil, command.Resources{DiskAlarm: true, StreamCeilingBytes: 7})
	entry := inspect.Entry{Type: "command", Data: command.AppendEntry(nil, 0, [][]byte{item})}
	for asJSON, want := range map[bool]string{
		false: "  resources MemoryAlarm=false DiskAlarm=true StreamCeilingBytes=7, ",
		true:  `"resources":{"memory_alarm":false,"disk_alarm":true,"stream_ceiling_bytes":7}`,
	} {
		var out strings.Builder
		p := entryPrinter{w: &out, asJSON: asJSON}
		if err := p.print(&entry); err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is missing in\n%s", want, out.String())
		}
	}
}
