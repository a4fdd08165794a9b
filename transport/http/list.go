package http

import (
	"cmp"
	"errors"
	"fmt"
	nethttp "net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/regex"
	"github.com/triagemq/triagemq/transport/http/schema"
)

const (
	pageSizeMax = 500
	columnsMax  = 256
)

// These are RabbitMQ's list parameters. The name filter applies only if a page is requested.
var (
	columnsParam     = &param[[]string]{name: "columns", decode: decodeColumns}
	sortParam        = textParam("sort", command.ShortStringBytesMax)
	sortReverseParam = boolParam("sort_reverse")
	pageParam        = &param[int]{name: "page", decode: decodePageNumber}
	pageSizeParam    = &param[int]{name: "page_size", decode: decodePageNumber, defaultValue: 100}
	nameFilterParam  = textParam("name", command.PatternBytesMax)
	useRegexParam    = boolParam("use_regex")
	listParams       = []parameter{sortParam, sortReverseParam, pageParam, pageSizeParam, nameFilterParam, useRegexParam}
)

func decodeColumns(text string) ([]string, error) {
	if strings.Count(text, ",") >= columnsMax {
		return nil, fmt.Errorf("must name at most %d columns", columnsMax)
	}
	return strings.Split(text, ","), nil
}

// textInvalidPaging is RabbitMQ's reason for invalid paging parameters.
const textInvalidPaging = "Pagination parameters are invalid"

func decodePageNumber(text string) (int, error) {
	n, err := strconv.ParseInt(text, 10, 32)
	if err != nil {
		return 0, badRequest(textInvalidPaging)
	}
	return int(n), nil
}

// paging is the part of a list that a request asks for.
type paging struct {
	page, size int // Page 0 is the whole list.
	matchName  func(name string) bool
}

func (r *request) paging() (p paging, err error) {
	p.matchName = func(string) bool { return true }
	if !pageParam.isSet(r) {
		return p, nil
	}
	if p.page, p.size = pageParam.get(r), pageSizeParam.get(r); p.page < 1 || p.size < 1 || p.size > pageSizeMax {
		return p, &apiError{
			status: nethttp.StatusBadRequest, code: "invalid_pagination_parameters",
			reason: fmt.Sprintf("Invalid pagination parameters: page number %d, page size %d", p.page, p.size),
		}
	}
	switch name := nameFilterParam.get(r); {
	case name == "":
	case useRegexParam.get(r):
		// As for policies, the time to match must not depend on the size of the pattern.
		pattern, err := regex.CompileSimple("(?i)" + name)
		if errors.Is(err, regex.ErrComplex) {
			return p, invalidParam("name", name, errors.New("the regular expression is too complex; use fewer repetitions, or begin it with ^"))
		} else if err != nil {
			apiErr := badRequest(textInvalidPaging)
			apiErr.extra = object{{"detail", shorten(err.Error(), 200)}}
			return p, apiErr
		}
		p.matchName = pattern.Matches
	default:
		name = strings.ToLower(name)
		p.matchName = func(candidate string) bool { return strings.Contains(strings.ToLower(candidate), name) }
	}
	return p, nil
}

// bounds returns the range of the page in a list of the given length.
func (p paging) bounds(length int) (from, to int, err error) {
	from = (p.page - 1) * p.size
	if from >= length && p.page > 1 {
		return 0, 0, &apiError{
			status: nethttp.StatusBadRequest, code: "page_out_of_range",
			reason: fmt.Sprintf("Page out of range, page: %d page size: %d, len: %d", p.page, p.size, length),
		}
	}
	return from, min(from+p.size, length), nil
}

// envelope wraps a page of items in RabbitMQ's paging format.
func (p paging) envelope(items []object, filtered, total int) object {
	return objectOf(schema.Page[object]{
		FilteredCount: filtered, ItemCount: len(items), Items: items, TotalCount: total,
		Page: p.page, PageCount: max(1, (filtered+p.size-1)/p.size), PageSize: p.size,
	})
}

// respondList responds with a list, after applying the request's name filter, sort order, paging
// and columns.
func (r *request) respondList(items []object) (response, error) {
	p, err := r.paging()
	if err != nil {
		return response{}, err
	}
	if items == nil {
		items = []object{}
	}
	total := len(items)
	if p.page > 0 {
		items = slices.DeleteFunc(items, func(o object) bool {
			name, _ := o.get("name")
			text, _ := name.(string)
			return !p.matchName(text)
		})
	}
	r.sortObjects(items)
	if p.page == 0 {
		return ok(r.selectColumns(items))
	}
	from, to, err := p.bounds(len(items))
	if err != nil {
		return response{}, err
	}
	return ok(p.envelope(r.selectColumns(items[from:to]), len(items), total))
}

func (r *request) sortObjects(items []object) {
	if path := sortParam.get(r); path != "" {
		sortBy(r, items, func(o object) any {
			value, has := o.get(path)
			if !has {
				return 0 // Unused objects have no rate fields.
			}
			return value
		})
	}
}

// sortBy sorts items by the given value, in descending order if sort_reverse is set.
func sortBy[T any](r *request, items []T, value func(item T) any) {
	sign := 1
	if sortReverseParam.get(r) {
		sign = -1
	}
	slices.SortStableFunc(items, func(a, b T) int { return sign * compareJSON(value(a), value(b)) })
}

// compareJSON orders JSON values. Numbers sort before strings, and null sorts last.
func compareJSON(a, b any) int {
	x, xIsNumber := asFloat(a)
	y, yIsNumber := asFloat(b)
	if xIsNumber && yIsNumber {
		return cmp.Compare(x, y)
	}
	if kind := cmp.Compare(typeRank(a), typeRank(b)); kind != 0 {
		return kind
	}
	return cmp.Compare(fmt.Sprint(a), fmt.Sprint(b))
}

func typeRank(v any) int {
	switch v.(type) {
	case nil:
		return 3
	case string:
		return 1
	case int, int64, uint64, float64:
		return 0
	}
	return 2
}

func asFloat(v any) (float64, bool) {
	switch v := v.(type) {
	case int:
		return float64(v), true
	case int64:
		return float64(v), true
	case uint64:
		return float64(v), true
	case float64:
		return v, true
	}
	return 0, false
}

// selectColumns reduces the items to the fields in the columns parameter, if it is set.
func (r *request) selectColumns(items []object) []object {
	paths := r.columnPaths()
	if paths == nil {
		return items
	}
	picked := make([]object, len(items))
	for i := range items {
		picked[i] = items[i].pick(paths)
	}
	return picked
}

func (r *request) columnPaths() []string { return columnsParam.get(r) }

// respondObject responds with one object, reduced to the fields in the columns parameter.
func (r *request) respondObject(o object) (response, error) {
	if paths := r.columnPaths(); paths != nil {
		o = o.pick(paths)
	}
	return ok(o)
}
