package http

import (
	"context"
	"errors"
	"fmt"
	nethttp "net/http"
	"strings"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// importTimeout limits how long the import of queues, exchanges and bindings may take.
const importTimeout = writeTimeout - readTimeout

// refusedListedMax limits the refused entries that a response names.
const refusedListedMax = 1000

// importDefinitions imports into the virtual host in the path, or else into the whole cluster.
func (h *definitionHandlers) importDefinitions(r *request) (response, error) {
	if err := r.checkNotLocked(r.vhost()); err != nil {
		return response{}, err
	}
	in := importer{request: r, handlers: h, vhost: r.vhost(), doc: r.definitions}
	if err := in.run(); err != nil {
		return response{}, in.explain(err)
	}
	if reportParam.get(r) {
		return ok(in.report.object())
	}
	return noContent()
}

// explain adds to the error of an import what it has left undone.
func (in *importer) explain(err error) error {
	if errors.Is(err, broker.ErrMemoryShort) {
		err = unavailable("the import stopped because this node is low on memory; " +
			"part of it may have been imported, and it can be repeated")
	}
	if !in.limitsLifted {
		return err
	}
	apiErr := *toAPIError(err)
	apiErr.reason = apiErr.text() + "; " + textLimitsLifted
	return &apiErr
}

// importer imports one definitions file by merging it into the cluster's state. Objects that the
// file does not mention are kept. Existing queues, exchanges and bindings stay unchanged, and other
// existing objects are replaced. An entry that is refused is recorded, and the import continues.
type importer struct {
	*request
	handlers *definitionHandlers
	vhost    string // if set, overrides the vhost of every entry
	doc      *definitionsDoc
	// grantAccess gives the user permissions in a virtual host. If it is nil, the user's existing
	// permissions apply.
	grantAccess func(ctx context.Context, vhost string) error
	// startupTrial ignores references to missing objects, which the real cluster may have. See
	// Server.Try.
	startupTrial bool
	// If skipsLocked is set, entries that a locked virtual host refuses are skipped. lockedEntries
	// counts them, and lockedNames has the first lockedListedMax.
	skipsLocked   bool
	lockedEntries int
	lockedNames   []string
	// plan is nil unless this is a check, whose request goes to a copy of the cluster.
	plan *importPlan

	// declareBy is the deadline that all sections of declarations share. The first one sets it.
	declareBy time.Time

	createdVHosts map[string]bool
	// deferredQuotas has the max-metadata-bytes that virtual hosts get at the end of the import.
	// See import_quota.go.
	deferredQuotas map[string]int64
	// deferredPolicies has the policies that are saved after the bindings. initialSettings has the
	// existing queues, which determine whether a policy is deferred. Both are keyed by virtual
	// host. See import_policies.go.
	deferredPolicies map[string][]deferredPolicy
	initialSettings  map[string]*fsm.SettingsTrial
	liftedTopics     []liftedTopic
	limitsLifted     bool // The import would leave queues without their limits if it stopped now.

	report   importReport
	entries  int
	refusals int
	refused  []refusedEntry    // the first refusedListedMax
	skipped  map[resource]bool // skipped because of their reserved names
}

// refusedEntry is an entry that was not imported. Its name helps the user find it in the file.
type refusedEntry struct{ name, reason string }

// globalNamer returns a function that names entries that belong to no virtual host.
func globalNamer(kind string) func(in *importer, item fields) string {
	return func(_ *importer, item fields) string {
		if name, isText := item["name"].(string); isText && name != "" {
			return fmt.Sprintf("%s '%s'", kind, name)
		}
		return ""
	}
}

// scopedNamer returns a function that names entries by the given key and their virtual host.
func scopedNamer(kind, key string) func(in *importer, item fields) string {
	return func(in *importer, item fields) string {
		if name, isText := item[key].(string); isText && name != "" {
			return fmt.Sprintf("%s '%s'%s", kind, name, in.vhostSuffix(item))
		}
		return ""
	}
}

func (in *importer) vhostSuffix(item fields) string {
	if vhost, err := in.vhostOf(item); err == nil {
		return " in vhost '" + vhost + "'"
	}
	return ""
}

// run imports the whole file. Its error lists the refused entries, or says why the import stopped.
func (in *importer) run() error {
	if err := in.importAll(); err != nil {
		if in.limitsLifted && !in.startupTrial { // The client may have gone.
			in.server.log.Warn("an import stopped early", "error", err, "effect", textLimitsLifted)
		}
		return err
	}
	return in.refusalsError()
}

// importAll imports all entries that are not refused. Its error says why the import stopped.
func (in *importer) importAll() error {
	in.report, in.createdVHosts = newImportReport(), map[string]bool{}
	in.deferredPolicies, in.initialSettings = map[string][]deferredPolicy{}, map[string]*fsm.SettingsTrial{}
	defer in.logWarnings()
	if in.vhost != "" {
		in.dropGlobalSections()
	}
	if err := in.doc.check(); err != nil {
		return err
	}
	in.report.checkTopLevelKeys(in.doc)
	in.warnOfJobRecordLoss(in.request)
	if in.plan == nil { // A check uses an empty copy, so checkDefinitions adds these warnings.
		in.warnOfMessageLoss(in.request)
	}
	for _, s := range definitionSections {
		importEntries := in.importSettings
		if s.declare != nil {
			importEntries = in.importDeclarations
		}
		err := importEntries(&s)
		if err == nil && s.after != nil {
			err = s.after(in)
		}
		if err != nil {
			return err
		}
	}
	return in.setDeferredQuotas()
}

func (in *importer) logWarnings() {
	if in.startupTrial {
		return // The real import follows and logs the same warnings.
	}
	for _, warning := range in.report.warnings {
		in.server.log.Warn("an import of definitions has a warning", "reason", warning)
	}
}

// dropGlobalSections leaves out the sections that an import into one virtual host does not cover.
func (in *importer) dropGlobalSections() {
	for _, s := range definitionSections {
		if s.scope == clusterScope && in.doc.has(s.key) {
			delete(in.doc.sections, sectionKey(s.key))
			in.report.warn("ignored %q, which an import into one virtual host does not cover", s.key)
		}
	}
}

// entrySaver saves one entry. name describes the entry for the user.
type entrySaver func(name string, item fields) error

// importSettings imports a section whose entries replace existing objects, one at a time.
func (in *importer) importSettings(s *section) error {
	return in.importSection(s, func(name string, item fields) error {
		var before object
		if in.plan != nil {
			before = in.storedSettings(s, item)
		}
		if err := s.save(in, name, item); err != nil {
			return err
		}
		in.report.imported[s.key]++
		if in.plan != nil {
			in.plan.addSaved(name, before, in.storedSettings(s, item))
		}
		return nil
	})
}

// importSection saves the entries of one section. It stops early only on a server error, after
// which no other entry could be saved either.
func (in *importer) importSection(s *section, save entrySaver) error {
	i := -1
	for item, err := range in.doc.entries(s.key) {
		i++
		in.entries++
		name := fmt.Sprintf("%s[%d]", s.key, i)
		if err != nil {
			in.recordRefusal(name, err)
			continue
		}
		if given := s.name(in, item); given != "" {
			name = given
		}
		in.report.checkEntryKeys(s, name, item)
		if err := in.recordRefusal(name, save(name, item)); err != nil {
			return err
		}
	}
	return nil
}

// recordRefusal records err as the reason why an entry was not imported. If err is a server error,
// and so not the entry's fault, recordRefusal returns it instead.
func (in *importer) recordRefusal(name string, err error) error {
	if err == nil {
		return nil
	}
	if stopsImport(err) {
		return err
	}
	if in.skipsLocked && isLockedRefusal(err) {
		in.noteLocked(name)
		return nil
	}
	apiErr := toAPIError(err)
	if in.startupTrial && (apiErr.status == nethttp.StatusNotFound || apiErr.reason == vhostOrUserNotFound) {
		return nil
	}
	in.plan.add(actionRefuse, name, apiErr.text())
	in.refusals++
	if len(in.refused) < refusedListedMax {
		in.refused = append(in.refused, refusedEntry{shorten(name, 1<<10), shorten(apiErr.text(), 1<<10)})
	}
	return nil
}

// stopsImport reports whether an entry has failed with a server error. The refusal of a locked
// virtual host has the status of one, but leaves the other virtual hosts working.
func stopsImport(err error) bool {
	return toAPIError(err).status >= nethttp.StatusInternalServerError && !isLockedRefusal(err)
}

// refusalsError returns an error that lists the refused entries, or nil if there are none.
func (in *importer) refusalsError() error {
	if len(in.refused) == 0 {
		return nil
	}
	var list []object
	var texts []string
	for _, r := range in.refused {
		list = append(list, objectOf(schema.RefusedDefinition{Definition: r.name, Reason: r.reason}))
		texts = append(texts, r.name+": "+r.reason)
	}
	if unlisted := in.refusals - len(in.refused); unlisted > 0 {
		texts = append(texts, fmt.Sprintf("and %d more", unlisted))
	}
	note := " (the others were imported)"
	if in.startupTrial || in.refusals >= in.entries {
		note = ""
	}
	apiErr := badRequest(fmt.Sprintf("%d of %d definitions were refused%s: %s", in.refusals, in.entries, note, strings.Join(texts, "; ")))
	apiErr.extra, apiErr.partial = append(object{{"refused", list}}, in.report.object()...), true
	return apiErr
}

// vhostOf returns the virtual host that an entry is imported into.
func (in *importer) vhostOf(item fields) (string, error) {
	if in.vhost != "" {
		return in.vhost, nil
	}
	if err := item.require("vhost"); err != nil {
		return "", err
	}
	return item.shortString("vhost")
}

func parseLimitPair(limits fields, names [2]string) (pair [2]int64, err error) {
	for i, name := range names {
		if pair[i], err = limits.integer(name, command.NoLimit); err != nil {
			return pair, err
		}
	}
	return pair, nil
}

func vhostNotFound(vhost string) *apiError {
	return &apiError{status: nethttp.StatusNotFound, code: "not_found", reason: "vhost '" + vhost + "' not found"}
}
