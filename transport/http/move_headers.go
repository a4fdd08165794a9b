package http

import (
	"cmp"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	nethttp "net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
)

// headerChangesParam holds the changes that a replay or a move makes to the headers of all its
// messages. It is read from set_header=NAME=VALUE and remove_header=NAME, which can be repeated.
var headerChangesParam = headerChanges{}

type headerChanges struct{}

func (headerChanges) names() []string { return []string{"remove_header", "set_header"} }

// get returns the changes as command.StartHeaderMove takes them, or nil if there are none.
func (p headerChanges) get(r *request) []byte {
	encoded, _ := r.params[p].([]byte)
	return encoded
}

func (p headerChanges) parse(query url.Values) (any, error) {
	var changes content.Table
	for _, param := range p.names() {
		for _, text := range query[param] {
			change, err := parseHeaderChange(text, param == "set_header")
			if _, repeated := changes.Get(change.Name); err == nil && repeated {
				err = errors.New("the header is changed more than once")
			}
			if err != nil {
				return nil, invalidParam(param, text, err)
			}
			changes = append(changes, change)
		}
	}
	if len(changes) == 0 {
		return nil, nil
	}
	encoded := changes.Append(nil)
	if len(changes) > command.HeaderChangesMax || len(encoded) > command.HeaderChangesBytesMax {
		return nil, badRequest(fmt.Sprintf("a move can change at most %d headers, which must fit in %d bytes", command.HeaderChangesMax, command.HeaderChangesBytesMax))
	}
	return encoded, nil
}

func parseHeaderChange(text string, sets bool) (change content.Field, err error) {
	change.Name = text
	if sets {
		name, value, ok := strings.Cut(text, "=")
		if !ok {
			return change, errors.New("expected NAME=VALUE")
		}
		change = content.Field{Name: name, Value: headerForms(value)}
	}
	switch {
	case change.Name == "" || len(change.Name) > command.ShortStringBytesMax:
		err = fmt.Errorf("a header name must have 1 to %d bytes", command.ShortStringBytesMax)
	case !utf8.ValidString(text):
		err = errors.New("must be valid UTF-8")
	case fsm.IsProtectedHeader(change.Name):
		err = errors.New("the broker maintains this header or has already acted on it, so a move cannot change it")
	}
	return change, err
}

// headerForms returns a text as a string, and in every other type in which it is a valid value. The
// state machine picks one for each message, and must not parse floating-point numbers itself.
func headerForms(text string) content.Array {
	forms := content.Array{text}
	if text == "true" || text == "false" {
		return append(forms, text == "true")
	}
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		for _, form := range []any{n, int32(n), uint32(n), int16(n), uint16(n), int8(n), uint8(n), content.Timestamp(n)} {
			if same, isInteger := content.Integer(form); same == n && isInteger || !isInteger && n >= 0 {
				forms = append(forms, form)
			}
		}
	}
	if f, err := strconv.ParseFloat(text, 64); err == nil && !math.IsNaN(f) && !math.IsInf(f, 0) {
		forms = append(forms, content.Float64(math.Float64bits(f)))
		if math.Abs(f) <= math.MaxFloat32 {
			forms = append(forms, content.Float32(math.Float32bits(float32(f))))
		}
	}
	return forms
}

// checkHeaderChanges refuses a request to change headers that the cluster could not carry out.
func (r *request) checkHeaderChanges(m *moveRequest) error {
	var level uint32
	r.view(func(s *fsm.State) { level = s.FeatureLevel() })
	switch {
	case m.headers == nil:
	case !slices.Contains([]command.Way{command.WayHome, command.WayTo}, m.Way):
		return badRequest("set_header and remove_header are allowed only for replay and move")
	case !m.dryRun && !backgroundParam.get(r):
		return badRequest("set_header and remove_header require background=true")
	case level < feature.Level4:
		reason := fmt.Sprintf("changing the headers of many messages needs feature level %d, and the cluster is at level %d; upgrade all nodes first", feature.Level4, level)
		return &apiError{status: nethttp.StatusConflict, code: "conflict", reason: reason}
	default:
		return cmp.Or(r.checkBatchHeadersKept(m.headers), r.checkNewDueTime(changedByMove(m.headers)))
	}
	return nil
}

// checkBatchHeadersKept refuses encoded changes that name a header of batches.
func (r *request) checkBatchHeadersKept(encoded []byte) error {
	changes, _, _ := content.DecodeTable(encoded)
	for _, name := range r.batchHeaders() {
		if _, isChanged := changes.Get(name); isChanged {
			return badRequest("a move cannot change the header '" + name +
				"', because the broker has already acted on it" + fsm.JobHeadersAdvice)
		}
	}
	return nil
}

// newMoveToken returns a command.StartHeaderMove.Token, which must be unpredictable and not 0.
func newMoveToken() uint64 {
	var b [8]byte
	rand.Read(b[:])
	return binary.BigEndian.Uint64(b[:]) | 1
}

// listHeaderChanges lists a background move's changes to headers, in the form of the parameters.
func listHeaderChanges(encoded []byte) (set, remove []string) {
	changes, _, _ := content.DecodeTable(encoded)
	set, remove = []string{}, []string{}
	for _, f := range changes {
		if forms, _ := f.Value.(content.Array); len(forms) > 0 {
			set = append(set, fmt.Sprintf("%s=%v", f.Name, forms[0]))
		} else {
			remove = append(remove, f.Name)
		}
	}
	return set, remove
}
