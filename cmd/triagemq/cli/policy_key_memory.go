package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"

	"github.com/triagemq/triagemq/broker/phrase"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
)

// keyMemory estimates the memory that a policy needs to give keys to existing backlogs.
type keyMemory struct {
	Queues, Messages int
	Bytes            int64
	Node             string // the node with the least free memory; "" if none is known
	FreeBytes        int64  `json:"free_bytes"`
	ExceedsFree      bool   `json:"exceeds_free"`
}

// getPreview fetches the preview of a policy, including the memory that its keys need.
func (cmd *apiCommand) getPreview(path string, query url.Values, definition json.RawMessage, p *policyPreview) error {
	var keys struct {
		From    string `json:"key-from"`
		Ordered bool   `json:"key-ordered"`
	}
	_ = json.Unmarshal(definition, &keys) // A preview does not validate the definition.
	if keys.From != "" || keys.Ordered {
		withKeys := maps.Clone(query)
		withKeys.Set("key-from", keys.From)
		withKeys.Set("key-ordered", fmt.Sprint(keys.Ordered))
		err := cmd.Get(cmd.in.Context, path+"/preview?"+withKeys.Encode(), p)
		// An older node rejects these parameters.
		var refused *api.ResponseError
		if !errors.As(err, &refused) || refused.Status != http.StatusBadRequest {
			return err
		}
	}
	return cmd.Get(cmd.in.Context, path+"/preview?"+query.Encode(), p)
}

// describe returns the estimate, and a warning if the memory may not suffice.
func (m *keyMemory) describe() []string {
	if m.Messages == 0 {
		return nil
	}
	lines := []string{fmt.Sprintf(
		"Keys for %s in %s need up to %s of memory on each node. "+
			"This upper bound assumes a different key in each message.",
		output.Count(m.Messages, "message"), output.Count(m.Queues, "queue"), phrase.Size(m.Bytes))}
	if m.ExceedsFree {
		lines = append(lines, fmt.Sprintf(
			"Warning: node %s has only %s left below its memory watermark. If most keys differ, the memory alarm will "+
				"block publishers, and these queues will deliver nothing "+
				"until memory is freed or the policy is deleted.",
			m.Node, phrase.Size(m.FreeBytes)))
	}
	return lines
}
