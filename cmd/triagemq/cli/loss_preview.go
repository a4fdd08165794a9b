package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// This file asks the node which job records and messages a change would delete. Only the node knows
// the rules, which depend on the cluster's feature level and on how the records were written.

// recordChange is a request that may delete job records or messages, and that has a dry run.
type recordChange struct {
	vhost, method, path string
	body                any  // nil if the request has none
	deletesMessages     bool // it may delete messages
	isDryRun            bool // the change will not be sent, so it cannot report that it is invalid
	sparesRecords       bool // it never deletes job records
}

// confirmLoss warns if a change would delete job records or messages, and asks whether to continue.
func (cmd *apiCommand) confirmLoss(change recordChange, yes bool) error {
	warned, err := cmd.warnOfLoss(change)
	if !warned || err != nil {
		return err
	}
	return cmd.in.confirm(yes, "Continue?")
}

// warnOfLoss prints a warning if a change would delete job records or messages, or if the node is
// too old to say whether it deletes job records. It leaves it to the change itself to report that
// it is invalid or not allowed.
func (cmd *apiCommand) warnOfLoss(change recordChange) (warned bool, err error) {
	// A broker without job records may ignore dry_run and make the change, so this comes first.
	var records schema.JobRecords
	err = cmd.Get(cmd.in.Context, api.Path("job-records", change.vhost), &records)
	if err != nil || records.Events == 0 && !change.deletesMessages {
		return false, unlessRejected(err)
	}
	preview, err := cmd.previewLoss(change)
	switch {
	case errors.Is(err, errNoRecordPreview) && records.Events > 0 && !change.sparesRecords:
		preview.JobRecords.Warning = "The node runs an older version, which cannot say whether this change deletes job records. " +
			"The change deletes records if it shortens the longest period or lowers the size limit."
	case isBusy(err) && change.deletesMessages: // An operator may need the change to relieve the node.
		preview.Warning = change.busyWarning()
	case change.isDryRun && isInvalid(err) && !errors.Is(err, errNoRecordPreview):
		return false, err
	case err != nil:
		return false, unlessRejected(err)
	}
	for _, warning := range []string{preview.Warning, preview.JobRecords.Warning} {
		if warning != "" {
			cmd.in.warn(output.OneLine(warning, 4000))
			warned = true
		}
	}
	return warned, nil
}

// busyWarning returns the warning for a change whose dry run the node was too busy to answer.
func (change recordChange) busyWarning() string {
	if change.sparesRecords {
		return "The node is too busy to say whether this change removes messages."
	}
	return "The node is too busy to say whether this change removes messages or job records."
}

func isInvalid(err error) bool {
	response, ok := errors.AsType[*api.ResponseError](err)
	return ok && response.Status == http.StatusBadRequest
}

func isBusy(err error) bool {
	response, ok := errors.AsType[*api.ResponseError](err)
	return ok && response.Status == http.StatusServiceUnavailable && response.RetryAfter > 0
}

var errNoRecordPreview = errors.New("the node runs an older version, which has no dry run for this change")

// previewLoss sends the dry run of a change to a node that supports job records.
func (cmd *apiCommand) previewLoss(change recordChange) (schema.SettingsPreview, error) {
	separator := "?"
	if strings.Contains(change.path, "?") {
		separator = "&"
	}
	change.path += separator + "dry_run=true"
	var reply schema.SettingsPreview
	err := cmd.sendRecordChange(change, &reply)
	if rejectsParameter(err) {
		err = fmt.Errorf("%w: %w", errNoRecordPreview, err)
	}
	return reply, err
}

func (cmd *apiCommand) sendRecordChange(change recordChange, into any) (err error) {
	var body []byte
	if change.body != nil {
		body, err = json.Marshal(change.body)
	}
	if err != nil {
		return err
	}
	return cmd.Call(cmd.in.Context, change.method, change.path, body, into)
}

// rejectsParameter reports whether a node has rejected a query parameter that it does not know.
func rejectsParameter(err error) bool {
	var respErr *api.ResponseError
	if !errors.As(err, &respErr) || respErr.Status != http.StatusBadRequest {
		return false
	}
	return strings.HasPrefix(respErr.Reason, "dry_run:") || strings.HasPrefix(respErr.Reason, "unknown parameter")
}

// unlessRejected returns nil if err says that a request is invalid, not allowed, or for an object
// that does not exist. Otherwise it returns err.
func unlessRejected(err error) error {
	var respErr *api.ResponseError
	if !errors.As(err, &respErr) {
		return err
	}
	switch respErr.Status {
	case http.StatusBadRequest, http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound:
		return nil
	}
	return err
}
