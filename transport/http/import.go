package http

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	nethttp "net/http"
	"strings"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/transport/text"
)

// importBound is how long an import may take.
const importBound = answerBound - requestBound

func (r *request) importDefinitions() (response, error) {
	body, err := r.definitionsBody()
	if err != nil {
		return response{}, err
	}
	return r.importInto("", body)
}

func (r *request) importVHostDefinitions() (response, error) {
	body, err := r.definitionsBody()
	if err != nil {
		return response{}, err
	}
	for _, key := range []string{"users", "vhosts", "permissions", "topic_permissions", "global_parameters"} {
		delete(body, key)
	}
	return r.importInto(r.vhost(), body)
}

// definitionsBody has the place of a fault in its reason: people see no more of an import than that.
func (r *request) definitionsBody() (fields, error) {
	b, err := r.raw()
	if err != nil {
		return nil, err
	}
	body, err := decodeDefinitions(b)
	var f *failure
	if errors.As(err, &f) && f.more != nil {
		return nil, badRequest(f.text())
	}
	return body, err
}

// decodeDefinitions rejects an empty text, which is what a failed export or a missing file leaves.
func decodeDefinitions(b []byte) (fields, error) {
	if isBlank(b) {
		return nil, badRequest("the definitions are empty; write {} if there are none")
	}
	return decodeObject(b)
}

func isBlank(b []byte) bool {
	b, err := text.UTF8(b)
	return err == nil && len(bytes.TrimSpace(b)) == 0
}

func (r *request) importInto(vhost string, body fields) (response, error) {
	if err := r.mayDeclare(); err != nil {
		return response{}, err
	}
	in := importer{request: r, vhost: vhost, body: body}
	if err := in.run(); err != nil {
		return response{}, err
	}
	return noContent()
}

// importer carries one set of definitions into the cluster. They are merged: what is there and not among them stays; queues, exchanges and bindings that are there
// stay as they are; the rest is replaced. What is refused is noted, and the rest goes in.
type importer struct {
	*request
	vhost string // where things go that do not say it
	body  fields
	enter func(ctx context.Context, vhost string) error // gets the user into a virtual host; nil: he is in or not
	trial bool                                          // what is missing here may be there where it counts: no refusal

	entries int
	refused []refusedEntry
	skipped map[resource]bool // because of their reserved names
}

// refusedEntry is an entry of definitions that is not in, under a name that its author finds.
type refusedEntry struct{ name, reason string }

// section is a part of definitions.
type section struct {
	key  string
	name func(item fields) string
	save func(item fields) error
}

func (in *importer) sections() []section {
	return []section{
		{"users", named("user"), in.user},
		{"vhosts", named("vhost"), in.virtualHost},
		{"permissions", in.named("permission of user", "user"), in.permission},
		{"topic_permissions", in.named("topic permission of user", "user"), in.topicPermission},
		{"parameters", in.named("parameter", "name"), in.parameter},
		{"global_parameters", named("global parameter"), in.globalParameter},
		{"policies", in.named("policy", "name"), in.policy},
	}
}

// named names entries that belong to no virtual host.
func named(kind string) func(item fields) string {
	return func(item fields) string {
		if name, isText := item["name"].(string); isText && name != "" {
			return fmt.Sprintf("%s '%s'", kind, name)
		}
		return ""
	}
}

func (in *importer) named(kind, key string) func(item fields) string {
	return func(item fields) string {
		if name, isText := item[key].(string); isText && name != "" {
			return fmt.Sprintf("%s '%s'%s", kind, name, in.place(item))
		}
		return ""
	}
}

func (in *importer) place(item fields) string {
	if vhost, err := in.vhostOf(item); err == nil {
		return " in vhost '" + vhost + "'"
	}
	return ""
}

func (in *importer) bindingName(item fields) string {
	kind := "queue"
	if item["destination_type"] == "exchange" {
		kind = "exchange"
	}
	return fmt.Sprintf("binding of %s '%v' to exchange '%v' with key '%v'%s", kind, item["destination"], item["source"], item["routing_key"], in.place(item))
}

// run imports everything. Its error tells what was refused, or why it could not go on.
func (in *importer) run() error {
	for _, key := range []string{"users", "vhosts", "permissions", "topic_permissions", "parameters", "global_parameters", "policies", "queues", "exchanges", "bindings"} {
		if _, isList := in.body[key].([]any); !isList && in.body[key] != nil {
			return badRequest([]any{"not_list", key})
		}
	}
	for _, part := range in.sections() {
		if err := in.each(part.key, part.name, func(_ string, item fields) error { return part.save(item) }); err != nil {
			return err
		}
	}
	if err := in.topology(); err != nil {
		return err
	}
	return in.outcome()
}

// each saves the entries of a section. It ends early only where no further entry could be saved.
func (in *importer) each(key string, nameOf func(item fields) string, save func(name string, item fields) error) error {
	list, _ := in.body[key].([]any)
	for i := range list {
		in.entries++
		name := fmt.Sprintf("%s[%d]", key, i)
		item, isObject := list[i].(map[string]any)
		if !isObject {
			in.refuse(name, badRequest("want an object"))
			continue
		}
		if given := nameOf(item); given != "" {
			name = given
		}
		if err := in.refuse(name, save(name, item)); err != nil {
			return err
		}
	}
	return nil
}

// refuse notes why an entry is not in. It returns the errors that are no fault of the entry.
func (in *importer) refuse(name string, err error) error {
	if err == nil {
		return nil
	}
	f := failureOf(err)
	if f.status >= nethttp.StatusInternalServerError {
		return err
	}
	if in.trial && (f.status == nethttp.StatusNotFound || f.reason == vhostOrUserNotFound) {
		return nil
	}
	in.refused = append(in.refused, refusedEntry{name, f.text()})
	return nil
}

// outcome names all that was refused.
func (in *importer) outcome() error {
	if len(in.refused) == 0 {
		return nil
	}
	var list []object
	var texts []string
	for _, r := range in.refused {
		list = append(list, object{{"definition", r.name}, {"reason", r.reason}})
		texts = append(texts, r.name+": "+r.reason)
	}
	rest := ", the rest is in"
	if in.trial {
		rest = ""
	}
	f := badRequest(fmt.Sprintf("%d of %d definitions were refused%s: %s", len(in.refused), in.entries, rest, strings.Join(texts, "; ")))
	f.more = object{{"refused", list}}
	return f
}

// vhostOf says where a thing goes.
func (in *importer) vhostOf(item fields) (string, error) {
	if in.vhost != "" {
		return in.vhost, nil
	}
	if err := item.needs("vhost"); err != nil {
		return "", err
	}
	return item.name("vhost")
}

func (in *importer) user(item fields) error {
	name, err := item.name("name")
	if err != nil {
		return err
	}
	if err := in.saveUser(name, item); err != nil {
		return err
	}
	limits, err := item.object("limits")
	if err != nil || len(limits) == 0 {
		return err
	}
	both, err := bothLimits(limits, userLimitNames)
	if err != nil {
		return err
	}
	_, err = in.changed(func(ctx context.Context) error { return in.server.broker.PutUserLimits(ctx, name, both[0], both[1]) })
	return err
}

func bothLimits(limits fields, names [2]string) (both [2]int64, err error) {
	for i, name := range names {
		if both[i], err = limits.integer(name, command.NoLimit); err != nil {
			return both, err
		}
	}
	return both, nil
}

func (in *importer) virtualHost(item fields) error {
	name, err := item.name("name")
	if err != nil {
		return err
	}
	return in.saveVHost(name, item)
}

func (in *importer) permission(item fields) error {
	vhost, err := in.vhostOf(item)
	if err != nil {
		return err
	}
	user, err := item.name("user")
	if err != nil {
		return err
	}
	return in.savePermission(vhost, user, item)
}

func (in *importer) topicPermission(item fields) error {
	vhost, err := in.vhostOf(item)
	if err != nil {
		return err
	}
	user, err := item.name("user")
	if err != nil {
		return err
	}
	return in.saveTopicPermission(vhost, user, item)
}

// declaring is a queue, an exchange or a binding on its way.
type declaring struct {
	name    string
	command func(ref command.Ref) command.Command
}

// topology imports queues, exchanges and bindings, with one session for each virtual host.
func (in *importer) topology() error {
	byVHost := map[string][]declaring{}
	var vhosts []string // in the order of the definitions
	for _, part := range []struct {
		key  string
		name func(item fields) string
		read func(vhost string, item fields) (func(ref command.Ref) command.Command, error)
	}{
		{"queues", in.named("queue", "name"), in.queue}, {"exchanges", in.named("exchange", "name"), in.exchange}, {"bindings", in.bindingName, in.binding},
	} {
		err := in.each(part.key, part.name, func(name string, item fields) error {
			vhost, err := in.vhostOf(item)
			if err != nil {
				return err
			}
			encoded, err := part.read(vhost, item)
			if err != nil || encoded == nil {
				return err
			}
			if byVHost[vhost] == nil {
				vhosts = append(vhosts, vhost)
			}
			byVHost[vhost] = append(byVHost[vhost], declaring{name, encoded})
			return nil
		})
		if err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(in.ctx(), importBound)
	defer cancel()
	for _, vhost := range vhosts {
		if err := in.declareAll(ctx, vhost, byVHost[vhost]); err != nil {
			return err
		}
	}
	return nil
}

func (in *importer) declareAll(ctx context.Context, vhost string, all []declaring) error {
	commands := make([]func(ref command.Ref) command.Command, len(all))
	for i := range all {
		commands[i] = all[i].command
	}
	if !in.vhostExists(vhost) {
		for _, d := range all {
			in.refuse(d.name, &failure{status: nethttp.StatusNotFound, name: "not_found", reason: "vhost '" + vhost + "' not found"})
		}
		return nil
	}
	if in.enter != nil {
		if err := in.enter(ctx, vhost); err != nil {
			return err
		}
	}
	done := 0
	err := in.withSessionUntil(ctx, vhost, func(ctx context.Context, s *session) error {
		outcomes, err := s.all(ctx, commands)
		for i, o := range outcomes {
			if o.refusal != nil {
				in.refuse(all[i].name, o.refusal)
			}
		}
		done = len(outcomes)
		return err
	})
	for _, d := range all[done:] { // the virtual host is not open to this user
		if err := in.refuse(d.name, err); err != nil {
			return err
		}
	}
	return nil
}

func (in *importer) queue(vhost string, item fields) (func(ref command.Ref) command.Command, error) {
	name, err := item.name("name")
	if err != nil || fsm.IsOwnQueue(name) { // the broker makes those itself; earlier releases exported them
		return nil, err
	}
	if in.skips(resource{vhost: vhost, name: name}) {
		return nil, nil
	}
	return queueDeclaration(name, item)
}

func (in *importer) exchange(vhost string, item fields) (func(ref command.Ref) command.Command, error) {
	name, err := item.name("name")
	if err != nil || in.skips(resource{vhost: vhost, name: name, isExchange: true}) {
		return nil, err
	}
	return exchangeDeclaration(name, item)
}

func (in *importer) binding(vhost string, item fields) (func(ref command.Ref) command.Command, error) {
	source, err := item.name("source")
	if err != nil {
		return nil, err
	}
	destination, err := item.name("destination")
	if err != nil {
		return nil, err
	}
	key, table, err := bindingBody(item)
	if err != nil {
		return nil, err
	}
	if source == "" { // every queue has it
		return nil, nil
	}
	toExchange := item["destination_type"] == "exchange"
	if in.isUnavailable(resource{vhost, source, true}) || in.isUnavailable(resource{vhost, destination, toExchange}) {
		in.server.log.Warn("skipping a binding in the definitions: it refers to a reserved name", "vhost", vhost, "source", source, "destination", destination)
		return nil, nil
	}
	return func(ref command.Ref) command.Command {
		return &command.Bind{Ref: ref, Source: source, Destination: destination, ToExchange: toExchange, Key: key, Arguments: table}
	}, nil
}
