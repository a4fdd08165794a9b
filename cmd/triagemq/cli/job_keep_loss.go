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

// This file asks the node which job records a change would delete. Only the node knows the rule,
// because it depends on the cluster's feature level and on how the records were written.

// recordChange is a request that may delete job records, and has a dry run that says so.
type recordChange struct {
	vhost, method, path string
	body                any // nil if the request has none
}

// confirmRecordLoss warns if a change would delete job records, and asks whether to continue.
func (cmd *apiCommand) confirmRecordLoss(change recordChange, yes bool) error {
	warned, err := cmd.warnOfRecordLoss(change)
	if !warned || err != nil {
		return err
	}
	return cmd.in.confirm(yes, "Continue?")
}

// warnOfRecordLoss prints a warning if a change would delete job records, or if the node is too old
// to say so. It leaves it to the change itself to report that it is invalid or not allowed.
func (cmd *apiCommand) warnOfRecordLoss(change recordChange) (warned bool, err error) {
	// A broker without job records may ignore dry_run and make the change, so this comes first.
	var records schema.JobRecords
	err = cmd.Get(cmd.in.Context, api.Path("job-records", change.vhost), &records)
	if err != nil || records.Events == 0 {
		return false, unlessRejected(err)
	}
	loss, err := cmd.previewRecordLoss(change)
	switch {
	case errors.Is(err, errNoRecordPreview):
		loss.Warning = "The node runs an older version, which cannot say whether this change deletes job records. " +
			"The change deletes records if it shortens the longest period or lowers the size limit."
	case err != nil || !loss.Deletes:
		return false, unlessRejected(err)
	}
	_, err = output.Println(cmd.in.Stderr, "Warning: "+loss.Warning)
	return true, err
}

var errNoRecordPreview = errors.New("the node runs an older version, which has no dry run for this change")

// previewRecordLoss sends the dry run of a change to a node that supports job records.
func (cmd *apiCommand) previewRecordLoss(change recordChange) (schema.JobRecordLoss, error) {
	separator := "?"
	if strings.Contains(change.path, "?") {
		separator = "&"
	}
	change.path += separator + "dry_run=true"
	var reply struct {
		Loss schema.JobRecordLoss `json:"job_records"`
	}
	err := cmd.sendRecordChange(change, &reply)
	if rejectsParameter(err) {
		err = fmt.Errorf("%w: %w", errNoRecordPreview, err)
	}
	return reply.Loss, err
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
