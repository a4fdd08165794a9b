package http

import (
	"bytes"
	"encoding/json"
	"fmt"
	"iter"
	"slices"

	"github.com/triagemq/triagemq/transport/text"
)

// The arguments of a job are stored byte for byte, and can have 16 MiB. The body of an enqueue
// request is therefore split into its fields, and the arguments are neither decoded nor copied.

const (
	// enqueueJobsMax limits the jobs of one request.
	enqueueJobsMax = 1000
	// enqueueCopies is how many times its size a body takes in addition while it is served: as a
	// command, and in the pipeline.
	enqueueCopies = 2
	// jobCostBytes is the memory that a job takes besides its text.
	jobCostBytes = 2 << 10
)

// enqueueRequest is the body of a request that enqueues jobs.
type enqueueRequest struct {
	jobs    []fields // "args" is a json.RawMessage that refers to the body
	isArray bool
}

// readJobs sets r.enqueue. It refuses unknown fields, but does not look at their values.
func (r *request) readJobs(b []byte) error {
	b, err := text.UTF8(b)
	if err != nil {
		return notJSON(err.Error())
	}
	if len(bytes.Trim(b, jsonSpace)) == 0 {
		b = []byte("{}")
	}
	if err := shapeOf(b).checkDepth(); err != nil {
		return err
	}
	if !json.Valid(b) {
		return syntaxError(b, json.Unmarshal(b, new(json.RawMessage)))
	}
	b = bytes.Trim(b, jsonSpace)
	r.enqueue.isArray = b[0] == '['
	texts := [][]byte{b}
	if r.enqueue.isArray {
		if texts, err = splitJobs(b); err != nil {
			return err
		}
	}
	if err := r.exchange.Memory.Acquire(r.ctx(), enqueueCopies*len(b)+jobCostBytes*len(texts)); err != nil {
		return err
	}
	for i, one := range texts {
		f, err := r.decodeJob(one)
		if err != nil {
			return r.enqueue.atJob(i, err)
		}
		r.enqueue.jobs = append(r.enqueue.jobs, f)
	}
	return nil
}

func splitJobs(array []byte) (texts [][]byte, err error) {
	for one := range jsonParts(array) {
		if len(texts) == enqueueJobsMax {
			return nil, payloadTooLarge(fmt.Sprintf("one request can enqueue at most %d jobs", enqueueJobsMax))
		}
		texts = append(texts, one)
	}
	return texts, nil
}

func (r *request) decodeJob(b []byte) (fields, error) {
	if b[0] != '{' {
		return nil, badRequest(`a job must be a JSON object with "queue", "type" and "args"`)
	}
	f := fields{}
	var name string // "" while the next part is a name
	for part := range jsonParts(b) {
		if name != "" {
			value, err := r.decodeJobField(name, part)
			if err != nil {
				return nil, err
			}
			f[name], name = value, ""
			continue
		}
		name = jsonString(part)
		if !slices.Contains(newJobFields, name) {
			return nil, checkKeys(fields{name: nil}, newJobFields, "field")
		}
		if _, repeated := f[name]; repeated {
			return nil, badRequest(fmt.Sprintf("the field %q is given more than once", name))
		}
	}
	return f, nil
}

func (r *request) decodeJobField(name string, b []byte) (any, error) {
	switch first := b[0]; {
	case first == 'n':
		return nil, nil
	case name == "args":
		return json.RawMessage(b), nil
	case first == '"':
		return jsonString(b), nil
	case first == 't' || first == 'f':
		return first == 't', nil
	case first == '[':
		return nil, badRequest(fmt.Sprintf("%q cannot be an array", name))
	case first == '{':
		nested, err := decodeObject(b, func(costBytes int) error { return r.exchange.Memory.Acquire(r.ctx(), costBytes) })
		return map[string]any(nested), err
	}
	return json.Number(b), nil
}

// jsonParts returns the elements of a valid JSON array, or the names and values of a valid object
// in turn.
func jsonParts(b []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		depth, start := 0, 1
		for i := 0; i < len(b); i++ {
			endsPart := false
			switch b[i] {
			case '"':
				i = closingQuote(b, i)
			case '{', '[':
				depth++
			case '}', ']':
				depth--
				endsPart = depth == 0
			case ',', ':':
				endsPart = depth == 1
			}
			if !endsPart {
				continue
			}
			if part := bytes.Trim(b[start:i], jsonSpace); len(part) > 0 && !yield(part) {
				return
			}
			start = i + 1
		}
	}
}

// jsonString decodes a valid JSON string.
func jsonString(b []byte) (s string) {
	if bytes.IndexByte(b, '\\') < 0 {
		return string(b[1 : len(b)-1])
	}
	_ = json.Unmarshal(b, &s) // It is valid.
	return s
}

// atJob returns the error of one job in plain words. In an array, it names the job's index.
func (e *enqueueRequest) atJob(index int, err error) *apiError {
	apiErr := *toAPIError(inPlainWords(err))
	if e.isArray {
		apiErr.reason = fmt.Sprintf("the job at index %d: %v", index, apiErr.reason)
	}
	return &apiErr
}
