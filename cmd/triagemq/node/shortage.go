package node

import (
	"fmt"
	"strings"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/cmd/internal/output"
)

const (
	shortageProcedure = "docs/operations/repair.md#replaying-the-log-exhausts-the-memory"
	namedQueuesMax    = 5
)

// logShortage names what has exhausted the node's memory, and the command that frees it.
func (n *Node) logShortage(s broker.MemoryShortage) {
	cause, remedy := explainShortage(s)
	n.log.Error("memory is exhausted; the node keeps further records in temporary files if its disk has space",
		"cause", cause, "remedy", remedy, "see", shortageProcedure)
}

func explainShortage(s broker.MemoryShortage) (cause, remedy string) {
	p := s.Policy
	if p == nil {
		var names []string
		for _, q := range s.Longest {
			names = append(names, fmt.Sprintf("'%s' in vhost '%s'", q.Name, q.VHost))
		}
		cause = fmt.Sprintf("the queues hold %s; the longest are %s",
			output.Messages(s.Messages), strings.Join(names, ", "))
		return cause, "consume or purge some of these messages"
	}
	noun := "policy"
	if p.Operator {
		noun = "operator-policy"
	}
	queues := "'" + strings.Join(p.Queues[:min(len(p.Queues), namedQueuesMax)], "', '") + "'"
	if more := len(p.Queues) - namedQueuesMax; more > 0 {
		queues += fmt.Sprintf(" and %d more", more)
	}
	cause = fmt.Sprintf("%s '%s' in vhost '%s' has created %s, with %s still to be indexed, in the queues %s",
		noun, p.Name, p.VHost, output.Count(p.Keys, "key"), output.Messages(p.Unkeyed), queues)
	name := output.ShellWord(p.Name)
	if strings.HasPrefix(p.Name, "-") {
		name = "-- " + name
	}
	return cause, fmt.Sprintf("triagemq %s delete --vhost %s %s", noun, output.ShellWord(p.VHost), name)
}
