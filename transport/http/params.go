package http

import (
	"errors"
	"fmt"
	nethttp "net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/triagemq/triagemq/fsm"
)

// queryParamsMax limits the number of parameters in a query.
const queryParamsMax = 256

// parameter is a query parameter that a route declares.
type parameter interface {
	// names returns the names in the query that the parameter is read from.
	names() []string
	// parse reads the parameter. It returns nil if the query does not have it.
	parse(query url.Values) (any, error)
}

// param is a query parameter with one value of type T.
type param[T any] struct {
	name         string
	decode       func(text string) (T, error)
	defaultValue T    // used if the parameter is missing
	rejectEmpty  bool // see nonEmpty

	// These fields repeat what decode accepts, for the OpenAPI document.
	choices         []string
	lowest, highest int
}

func (p *param[T]) names() []string { return []string{p.name} }

func (p *param[T]) parse(query url.Values) (any, error) {
	values := query[p.name]
	if len(values) == 0 {
		return nil, nil
	}
	if slices.ContainsFunc(values, func(v string) bool { return v != values[0] }) {
		return nil, badRequest(p.name + " is given more than once")
	}
	if values[0] == "" && !p.rejectEmpty {
		return nil, nil // Forms and RabbitMQ's tools send unset parameters as empty ones.
	}
	value, err := p.decode(values[0])
	if apiErr := (*apiError)(nil); err != nil && !errors.As(err, &apiErr) {
		err = invalidParam(p.name, values[0], err)
	}
	return value, err
}

func invalidParam(name, value string, err error) error {
	return badRequest(fmt.Sprintf("%s=%s: %v", name, excerpt(value), err))
}

// get returns the parameter's value in a request, or its default.
func (p *param[T]) get(r *request) T {
	if value, given := r.params[p]; given {
		return value.(T)
	}
	return p.defaultValue
}

// isSet reports whether a request has the parameter.
func (p *param[T]) isSet(r *request) bool {
	_, given := r.params[p]
	return given
}

func boolParam(name string) *param[bool] {
	return &param[bool]{name: name, decode: func(text string) (bool, error) {
		if text != "true" && text != "false" {
			return false, errors.New("must be true or false")
		}
		return text == "true", nil
	}}
}

// nonEmpty makes an empty value an error. It is for parameters that restrict a change, where an
// empty value usually comes from an unset variable in a script.
func nonEmpty[T any](p *param[T]) *param[T] {
	p.rejectEmpty = true
	return p
}

func intParam(name string, defaultValue, lowest, highest int) *param[int] {
	decode := func(text string) (int, error) {
		n, err := strconv.Atoi(text)
		if err != nil || n < lowest || n > highest {
			return 0, fmt.Errorf("must be a number from %d to %d", lowest, highest)
		}
		return n, nil
	}
	return &param[int]{name: name, defaultValue: defaultValue, lowest: lowest, highest: highest, decode: decode}
}

func textParam(name string, bytesMax int) *param[string] {
	return &param[string]{name: name, decode: func(text string) (string, error) {
		if len(text) > bytesMax {
			return "", fmt.Errorf("must be at most %d bytes long", bytesMax)
		}
		return text, nil
	}}
}

// enumParam takes one of the given values. The first is the default.
func enumParam(name string, values ...string) *param[string] {
	return &param[string]{name: name, defaultValue: values[0], choices: values, decode: func(text string) (string, error) {
		if !slices.Contains(values, text) {
			return "", fmt.Errorf("must be one of %s", strings.Join(values, ", "))
		}
		return text, nil
	}}
}

// dryRunParam requests a dry run. Every route that does not declare this parameter rejects it, so
// that a change that was meant as a dry run is never carried out.
var dryRunParam = nonEmpty(boolParam("dry_run"))

const textNoDryRun = "dry_run: this request has no dry run, so it was not carried out"

// parseQuery checks the request's query against the parameters that its route declares.
func (r *request) parseQuery() (err error) {
	r.params, err = r.route.parseQuery(r.query)
	return err
}

func (rt *route) parseQuery(raw string) (map[parameter]any, error) {
	if raw == "" {
		return nil, nil
	}
	if strings.Count(raw, "&") >= queryParamsMax {
		return nil, badRequest(fmt.Sprintf("the query has more than %d parameters", queryParamsMax))
	}
	query, err := url.ParseQuery(raw)
	if err != nil && (rt.strict || rt.method != nethttp.MethodGet) {
		// The part that cannot be read may be a filter or a condition.
		return nil, badRequest("the query is not URL-encoded correctly: " + err.Error())
	}
	declared := rt.paramNames()
	for name := range query {
		if !slices.Contains(declared, name) {
			if err := rt.checkUnknown(name, declared); err != nil {
				return nil, err
			}
		}
	}
	values := map[parameter]any{}
	for _, p := range rt.params {
		value, err := p.parse(query)
		if err != nil {
			return nil, err
		}
		if value != nil {
			values[p] = value
		}
	}
	return values, nil
}

func (rt *route) paramNames() (names []string) {
	for _, p := range rt.params {
		names = append(names, p.names()...)
	}
	return names
}

// checkUnknown rejects an undeclared parameter, unless it is safe to ignore.
func (rt *route) checkUnknown(name string, declared []string) error {
	unknown := "unknown parameter " + strconv.Quote(excerpt(name))
	if i := slices.IndexFunc(declared, func(d string) bool { return resembles(name, d) }); i >= 0 && (rt.strict || rt.method != nethttp.MethodGet) {
		return badRequest(fmt.Sprintf("%s: did you mean %q?", unknown, declared[i]))
	}
	switch {
	case resembles(name, dryRunParam.name):
		return badRequest(textNoDryRun)
	case rt.strict:
		return badRequest(unknown)
	case slices.ContainsFunc(rt.rejectedParams, func(p parameter) bool { return slices.Contains(p.names(), name) }):
		return badRequest(name + ": this request affects all messages and cannot be narrowed; use POST queues/VHOST/QUEUE/messages/delete")
	}
	return nil
}

// resembles reports whether a name is probably meant to be the known one.
func resembles(name, known string) bool { return fsm.Resembles(name, known) }

// shorten truncates a text to bytesMax bytes with an ellipsis, without splitting a character.
func shorten(text string, bytesMax int) string {
	const ellipsis = "…"
	if len(text) <= bytesMax {
		return text
	}
	return strings.ToValidUTF8(text[:bytesMax-len(ellipsis)], "") + ellipsis
}

// excerpt shortens a client's text for an error message.
func excerpt(text string) string { return shorten(text, 64) }
