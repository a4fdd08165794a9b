package findings

import (
	"fmt"
	"strings"

	"github.com/triagemq/triagemq/broker/phrase"
	"github.com/triagemq/triagemq/fsm"
)

// This file has the texts about metadata, which several findings share.

// remedy says how to reduce the objects of one kind.
type remedy struct {
	text string
	list string // the command that lists them, or ""
}

// remedies has an entry for each fsm.MetadataCategory.
var remedies = map[string]remedy{
	"queues":     {"delete the queues that are no longer used, or let a policy expire them", "queue list"},
	"partitions": {"delete the topics and streams that are no longer used", "stream list"},
	"exchanges":  {"delete the exchanges that are no longer used", "exchange list"},
	"bindings":   {"delete the bindings that are no longer used, and look for a client that keeps adding them", "binding list"},
	"policies":   {"delete the policies that are no longer used", "policy list"},
	"parameters": {"delete the parameters that are no longer used; triagemq parameter list shows them", ""},
	"schedules":  {"delete the schedules that are no longer used, or shorten their payloads", "schedule list"},
	"feeds":      {"delete the feeds that are no longer used", "feed list"},
	"consumers":  {"look for a client that keeps adding consumers without cancelling them", "consumer list"},
	"groups":     {"delete the consumer groups that are no longer used", "group list"},
	"offsets":    {"delete the consumer groups and the consumer names of streams that are no longer used", "group list"},
	"producers": {"let clients keep their producers instead of creating one for each task. While there are many, " +
		"the broker forgets a producer 15 minutes after its last message", ""},
	"deduplication_ids": {"use a shorter deduplication window, or send fewer messages with deduplication IDs or idempotency keys", ""},

	"batches":        {"seal the batches that are left open, or use fewer and larger ones", "batch list"},
	"checkpoints":    {"replay or delete the dead letters, which keep their checkpoints, or let workers store smaller ones", ""},
	"unique_jobs":    {"add workers, or give a unique key only to the jobs that need one", ""},
	"debounced_jobs": {"use a shorter debounce period, or fewer different debounce IDs", ""},
	"transactions": {"let Kafka producers keep their transactional IDs when they restart, and commit more often. " +
		"The broker forgets an ID seven days after its last transaction", "transaction list"},
}

// adviseFewer says how to reduce a category of metadata in a virtual host.
func (d *Description) adviseFewer(vhost, category string) {
	r := remedies[category]
	if r.list == "" {
		d.advise(r.text)
		return
	}
	d.suggest(r.text+". To see them, run", listIn(vhost, r.list))
}

// adviseLessMetadata says how to reduce the largest category.
func (d *Description) adviseLessMetadata(vhost string, metadata *fsm.MetadataUsage) {
	if largest := metadata.Largest(); len(largest) > 0 {
		d.adviseFewer(vhost, largest[0].String())
	}
}

// addLargestMetadata appends the largest category to the summary, and adds every category as a
// fact.
func (d *Description) addLargestMetadata(metadata *fsm.MetadataUsage) {
	for i, category := range metadata.Largest() {
		if i == 0 {
			d.Summary += fmt.Sprintf("; its %s take %s", FormatCategory(category.String()), phrase.Size(metadata[category]))
		}
		d.fact(category.String()+"_bytes", metadata[category])
	}
}

// FormatCategory turns the name of a category of metadata into words.
func FormatCategory(name string) string { return strings.Replace(name, "_ids", " IDs", 1) }
