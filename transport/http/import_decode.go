package http

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"iter"

	"github.com/triagemq/triagemq/transport/text"
)

// definitionsEntriesMax limits the users, queues, bindings and other entries of one import.
const definitionsEntriesMax = 1_000_000

// definitionsDoc is a definitions file whose sections are still text. Their entries are decoded one
// at a time, because all of them together would take many times the memory of the file.
type definitionsDoc struct {
	Users            json.RawMessage `json:"users"`
	VHosts           json.RawMessage `json:"vhosts"`
	Permissions      json.RawMessage `json:"permissions"`
	TopicPermissions json.RawMessage `json:"topic_permissions"`
	Parameters       json.RawMessage `json:"parameters"`
	GlobalParameters json.RawMessage `json:"global_parameters"`
	Policies         json.RawMessage `json:"policies"`
	VHostDefaults    json.RawMessage `json:"vhost_defaults"`
	VHostQuotas      json.RawMessage `json:"vhost_quotas"`
	DefaultQuotas    json.RawMessage `json:"default_quotas"`
	JobRecords       json.RawMessage `json:"job_records"`
	Queues           json.RawMessage `json:"queues"`
	Exchanges        json.RawMessage `json:"exchanges"`
	Bindings         json.RawMessage `json:"bindings"`
	Schedules        json.RawMessage `json:"schedules"`
	Feeds            json.RawMessage `json:"feeds"`
	Topics           json.RawMessage `json:"topics"`

	DryRun json.RawMessage `json:"dry_run"` // decoded only to reject it

	text []byte // the whole file, in UTF-8
}

// readDefinitions decodes the body of an import.
func (r *request) readDefinitions(b []byte) (err error) {
	if err := r.exchange.Memory.Acquire(r.ctx(), decodeCopies*len(b)); err != nil {
		return err
	}
	r.definitions, err = decodeDefinitions(b)
	if apiErr := (*apiError)(nil); errors.As(err, &apiErr) && apiErr.extra != nil {
		// Import tools show only the reason, so the position of the error is added to it.
		return badRequest(apiErr.text())
	}
	if err == nil && r.definitions.DryRun != nil {
		return badRequest(textNoDryRun)
	}
	return err
}

// decodeDefinitions checks the syntax of a whole file. It rejects an empty one, which is what a
// failed export or a missing file leaves behind.
func decodeDefinitions(b []byte) (*definitionsDoc, error) {
	b, err := text.UTF8(b)
	if err != nil {
		return nil, notJSON(err.Error())
	}
	if isBlank(b) {
		return nil, badRequest("the definitions are empty; write {} if there are none")
	}
	shape := shapeOf(b)
	if err := shape.checkDepth(); err != nil {
		return nil, err
	}
	if shape.entries > definitionsEntriesMax {
		return nil, badRequest(fmt.Sprintf("the definitions have more than %d entries; import them in several parts", definitionsEntriesMax))
	}
	var doc *definitionsDoc
	if err := json.Unmarshal(b, &doc); err != nil || doc == nil {
		return nil, syntaxError(b, err)
	}
	doc.text = b
	return doc, nil
}

func isBlank(b []byte) bool {
	b, err := text.UTF8(b)
	return err == nil && len(bytes.TrimSpace(b)) == 0
}

type namedSection struct {
	key  string
	text json.RawMessage
}

// sections returns the sections that the file has.
func (d *definitionsDoc) sections() (present []namedSection) {
	for _, s := range []namedSection{
		{"users", d.Users}, {"vhosts", d.VHosts}, {"permissions", d.Permissions}, {"topic_permissions", d.TopicPermissions},
		{"parameters", d.Parameters}, {"global_parameters", d.GlobalParameters}, {"policies", d.Policies},
		{defaultsSection, d.VHostDefaults}, {"queues", d.Queues}, {"exchanges", d.Exchanges}, {"bindings", d.Bindings},
		{schedulesSection, d.Schedules}, {quotasSection, d.VHostQuotas}, {defaultQuotasSection, d.DefaultQuotas},
		{jobRecordsSection, d.JobRecords}, {feedsSection, d.Feeds}, {topicsSection, d.Topics},
	} {
		if len(s.text) > 0 && string(s.text) != "null" {
			present = append(present, s)
		}
	}
	return present
}

// check rejects a file with a section that is not a list.
func (d *definitionsDoc) check() error {
	for _, s := range d.sections() {
		if s.text[0] != '[' {
			return wrongType("not_list", s.key, "a list")
		}
	}
	return nil
}

// entries decodes the entries of one section. The file must have passed check. An error applies to
// one entry only, and the iteration continues after it.
func (d *definitionsDoc) entries(key string) iter.Seq2[fields, error] {
	return func(yield func(fields, error) bool) {
		for _, s := range d.sections() {
			if s.key != key {
				continue
			}
			list := json.NewDecoder(bytes.NewReader(s.text))
			_, err := list.Token() // the opening bracket
			for entry := json.RawMessage(nil); err == nil && list.More(); {
				if err = list.Decode(&entry); err == nil && !yield(decodeEntry(entry)) {
					return
				}
			}
		}
	}
}

func decodeEntry(entry []byte) (fields, error) {
	switch {
	case entry[0] != '{':
		return nil, badRequest("expected a JSON object")
	case len(entry) > objectBodyBytesMax:
		return nil, badRequest(fmt.Sprintf("the entry is larger than %d bytes", objectBodyBytesMax))
	}
	return decodeObject(entry, func(int) error { return nil })
}
