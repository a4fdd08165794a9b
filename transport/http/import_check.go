package http

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/go-hclog"

	"github.com/triagemq/triagemq/broker/alone"
	"github.com/triagemq/triagemq/fsm"
)

// A check is the dry run of an import. It runs the real importer against a temporary node that has
// a copy of the cluster's definitions. The rules are therefore the same, and each entry sees what
// the entries before it have created.
//
// The check has a path of its own, because older nodes would import the file if the request only
// had an additional parameter, or a path below "definitions/".

// These constants estimate the memory of the temporary node.
const (
	checkBaseBytes    = 1 << 20
	checkQueueBytes   = 2 << 10 // for each queue or exchange
	checkBindingBytes = 1 << 10 // for each binding or session
	checkTextCopies   = 4       // of the names, arguments and other values
	// checkAlwaysBytes is the memory that a check may take even above the watermark.
	checkAlwaysBytes = 16 << 20
)

// checkDefinitions reports what an import of the request's definitions would do.
func (h *definitionHandlers) checkDefinitions(r *request) (response, error) {
	if err := r.definitions.check(); err != nil {
		return response{}, inPlainWords(err)
	}
	var outline *fsm.Outline
	needs := r.needsOfCheck()
	r.view(func(s *fsm.State) { outline = s.Outline(needs.scope) })
	sizeBytes := checkBaseBytes + objectBytes(outline.Counts()) + objectBytes(needs.added)
	sizeBytes += checkTextCopies * (outline.SizeBytes() + len(r.definitions.text))
	if err := h.reserveForCheck(r, sizeBytes); err != nil {
		return response{}, err
	}
	ctx, cancel := context.WithTimeout(r.ctx(), importTimeout)
	defer cancel()
	node, err := alone.StartCopy(ctx, outline)
	if err != nil {
		return response{}, checkFailure(err)
	}
	defer node.Close()

	cfg := r.server.cfg
	cfg.Logger, cfg.Collectors = hclog.NewNullLogger(), nil
	server := New(cfg, node.Node)
	defer server.cancel()
	trial := &request{server: server, http: r.http.WithContext(ctx), identity: r.identity}
	in := importer{
		request: trial, handlers: server.handlers.definitions, vhost: r.vhost(), doc: r.definitions,
		plan: &importPlan{refusedOverrides: map[fsm.ObjectName]bool{}},
	}
	if err := in.importAll(); err != nil {
		return response{}, checkFailure(err)
	}
	in.warnOfJobRecordLoss(r) // The temporary node has no records.
	in.warnOfMessageLoss(r)
	in.warnOfTopicLoss(r)
	return ok(in.plan.object(&in.report))
}

// checkFailure replaces the errors of a change, which would say that its outcome is unknown.
func checkFailure(err error) error {
	if errors.Is(err, context.DeadlineExceeded) {
		return unavailable("the check took too long; check the definitions in several parts")
	}
	return fmt.Errorf("cannot check the definitions: %s", toAPIError(err).text())
}

// checkNeeds describes the copy of the cluster that a check needs.
type checkNeeds struct {
	view  func(f func(s *fsm.State)) // reads the real cluster
	scope fsm.OutlineScope           // the queues that the definitions refer to
	added fsm.Counts                 // an upper bound on the objects that they add
}

// needsOfCheck returns what a check of the request's definitions needs.
func (r *request) needsOfCheck() *checkNeeds {
	c := &checkNeeds{view: r.view, scope: fsm.NewOutlineScope()}
	for _, s := range definitionSections {
		if s.needsNothing {
			continue // This saves decoding its entries.
		}
		for item := range r.definitions.entries(s.key) {
			s.needs(c, cmp.Or(r.vhost(), item.textOrEmpty("vhost")), item)
		}
	}
	return c
}

func objectBytes(n fsm.Counts) int {
	return (n.Queues+n.Exchanges)*checkQueueBytes + (n.Bindings+n.Sessions)*checkBindingBytes
}

// reserveForCheck charges a check to the port's memory budget, which lets only one large request
// run at a time. It refuses a check that could raise the memory alarm.
func (h *definitionHandlers) reserveForCheck(r *request, sizeBytes int) error {
	if err := r.exchange.Memory.Acquire(r.ctx(), sizeBytes); err != nil {
		return err
	}
	freeBytes, known := h.broker.MemoryBelowWatermark()
	if known && int64(sizeBytes) > max(freeBytes, checkAlwaysBytes) {
		return unavailable(fmt.Sprintf("the check needs about %d MiB of memory for a copy of the definitions, "+
			"but this node has only %d MiB left below its watermark", sizeBytes>>20, freeBytes>>20))
	}
	return nil
}
