package pipe

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestOnlyAListedMemberLosesItsBatch(t *testing.T) {
	const properties = `"properties":{"headers":{"x-batch":"b"}}`
	for line, want := range map[string]any{
		`{` + properties + `}`:                               "b",
		`{"batch":"b",` + properties + `}`:                   nil,
		`{"batch":17,"awaited_batch":{},` + properties + `}`: "b",
	} {
		var m jsonMessage
		if err := json.Unmarshal([]byte(line), &m); err != nil || m.Properties.Headers["x-batch"] != want {
			t.Errorf("%s gives %+v, %v; want x-batch to be %v", line, m.Properties, err, want)
		}
	}
}

func TestAListedCompletionJobIsRefused(t *testing.T) {
	err := json.Unmarshal([]byte(`{"awaited_batch":"b","payload":"x"}`), new(jsonMessage))
	if err == nil || !strings.Contains(err.Error(), `completion job of batch "b"`) {
		t.Errorf("error = %v, want one that names the batch", err)
	}
}

func TestOnlyAListedJobLosesItsDebounceID(t *testing.T) {
	const properties = `"properties":{"headers":{"x-debounce-id":"page"}}`
	for line, want := range map[string]any{
		`{` + properties + `}`:                    "page",
		`{"job_state":"dead",` + properties + `}`: nil,
		`{"job_state":3,` + properties + `}`:      "page",
	} {
		var m jsonMessage
		if err := json.Unmarshal([]byte(line), &m); err != nil || m.Properties.Headers["x-debounce-id"] != want {
			t.Errorf("%s gives %+v, %v; want x-debounce-id to be %v", line, m.Properties, err, want)
		}
	}
	if err := json.Unmarshal([]byte(`{"job_state":"ready"}`), new(jsonMessage)); err != nil {
		t.Errorf("a listed job without properties gives %v", err)
	}
}
