package filter

import (
	"errors"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strings"
)

// condition tests one value of a message, which is a string, a float64, a bool or nil.
type condition struct {
	holds func(value any) bool
	// scans is the number of times that holds may read a whole string, besides reading it once.
	scans int
	// negated is set for anything-but.
	negated bool
}

// holdsForEither tests a value that can be read as JSON or as text. An ordinary condition must hold
// for at least one reading, and anything-but must hold for both.
func (c condition) holdsForEither(value any, text string) bool {
	if c.negated {
		return c.holds(value) && c.holds(text)
	}
	return c.holds(value) || c.holds(text)
}

// operators are the names that a match expression can have.
var operators = []string{"anything-but", "cidr", "equals-ignore-case", "exists", "numeric", "prefix", "suffix", "wildcard"}

// add parses one element of a key's array, which is a value or a match expression.
func (k *key) add(element any) error {
	switch element := element.(type) {
	case []any:
		return errors.New("match value must be a string, a number, true, false, null or a match expression")
	case map[string]any:
		operator, operand, err := onlyMember(element)
		if err != nil {
			return err
		}
		if operator == "exists" && operand == false {
			k.orAbsent = true
			return nil
		}
		c, err := parseExpression(operator, operand)
		k.conditions = append(k.conditions, c)
		return err
	}
	k.conditions = append(k.conditions, condition{holds: func(value any) bool { return value == element }})
	return nil
}

func onlyMember(object map[string]any) (name string, value any, err error) {
	if len(object) != 1 {
		return "", nil, errors.New("a match expression must have exactly one key")
	}
	for name, value = range object {
	}
	return name, value, nil
}

func parseExpression(operator string, operand any) (condition, error) {
	switch operator {
	case "exists":
		if operand != true {
			return condition{}, errors.New("exists match pattern must be either true or false")
		}
		return condition{holds: func(value any) bool { return value != nil && value != "" }}, nil
	case "numeric":
		return parseNumeric(operand)
	case "anything-but":
		return parseAnythingBut(operand)
	}
	if !slices.Contains(operators, operator) {
		return condition{}, fmt.Errorf("unrecognized match type %.100q; use one of %s", operator, strings.Join(operators, ", "))
	}
	return parseTextExpression(operator, operand)
}

// parseTextExpression parses the operators that only a string can match.
func parseTextExpression(operator string, operand any) (c condition, err error) {
	pattern, ok := operand.(string)
	if !ok {
		return c, fmt.Errorf("%s match pattern must be a string", operator)
	}
	var holds func(string) bool
	switch operator {
	case "prefix":
		holds = func(s string) bool { return strings.HasPrefix(s, pattern) }
	case "suffix":
		holds = func(s string) bool { return strings.HasSuffix(s, pattern) }
	case "equals-ignore-case":
		holds, c.scans = func(s string) bool { return strings.EqualFold(s, pattern) }, 1
	case "cidr":
		holds, err = parseCIDR(pattern)
	case "wildcard":
		holds, err = parseWildcard(pattern)
		c.scans = 1
	}
	c.holds = func(value any) bool {
		s, ok := value.(string)
		return ok && holds(s)
	}
	return c, err
}

func parseCIDR(pattern string) (func(string) bool, error) {
	network, err := netip.ParsePrefix(pattern)
	if err != nil {
		return nil, fmt.Errorf("malformed CIDR %.100q; write an IP address, a slash and the number of mask bits", pattern)
	}
	const addressBytesMax = len("ffff:ffff:ffff:ffff:ffff:ffff:255.255.255.255")
	return func(s string) bool {
		if len(s) > addressBytesMax {
			return false
		}
		address, err := netip.ParseAddr(s)
		return err == nil && network.Contains(address)
	}, nil
}

// parseWildcard parses a pattern in which * stands for any text. A backslash escapes * and itself.
func parseWildcard(pattern string) (func(string) bool, error) {
	var literals []string // the texts before, between and after the asterisks
	var literal []byte
	for i := 0; i < len(pattern); i++ {
		switch c := pattern[i]; {
		case c == '*' && len(literals) > 0 && len(literal) == 0:
			return nil, errors.New("wildcard match pattern must not have consecutive asterisks")
		case c == '*':
			literals, literal = append(literals, string(literal)), literal[:0]
		case c != '\\':
			literal = append(literal, c)
		case i+1 < len(pattern) && (pattern[i+1] == '*' || pattern[i+1] == '\\'):
			i++
			literal = append(literal, pattern[i])
		default:
			return nil, errors.New("a backslash in a wildcard match pattern must precede an asterisk or a backslash")
		}
	}
	last := string(literal)
	if len(literals) == 0 {
		return func(s string) bool { return s == last }, nil
	}
	return func(s string) bool {
		s, found := strings.CutPrefix(s, literals[0])
		// Taking the first occurrence of each literal leaves the most text for the later ones.
		for i := 1; found && i < len(literals); i++ {
			_, s, found = strings.Cut(s, literals[i])
		}
		return found && strings.HasSuffix(s, last)
	}, nil
}

// parseAnythingBut parses the negation of a value, of a list of values or of a text expression.
func parseAnythingBut(operand any) (condition, error) {
	if expression, ok := operand.(map[string]any); ok {
		return parseNegatedExpression(expression)
	}
	excluded := map[any]bool{}
	for _, value := range asList(operand) {
		switch value.(type) {
		case string, float64:
			excluded[value] = true
		default:
			return condition{}, errors.New("anything-but takes a string, a number, an array of those, or a match expression")
		}
	}
	if len(excluded) == 0 {
		return condition{}, errors.New("empty arrays are not allowed")
	}
	return condition{negated: true, holds: func(value any) bool { return !excluded[value] }}, nil
}

func parseNegatedExpression(expression map[string]any) (c condition, err error) {
	operator, operand, err := onlyMember(expression)
	if err != nil {
		return c, err
	}
	if !slices.Contains([]string{"prefix", "suffix", "equals-ignore-case", "wildcard"}, operator) {
		return c, fmt.Errorf("unsupported anything-but pattern %.100q; use prefix, suffix, equals-ignore-case or wildcard", operator)
	}
	patterns := asList(operand)
	if len(patterns) == 0 || len(patterns) > combinationsMax {
		return c, fmt.Errorf("anything-but takes 1 to %d patterns", combinationsMax)
	}
	excluded := make([]condition, len(patterns))
	for i, pattern := range patterns {
		if excluded[i], err = parseTextExpression(operator, pattern); err != nil {
			return c, err
		}
	}
	return condition{negated: true, scans: len(excluded), holds: func(value any) bool {
		return !slices.ContainsFunc(excluded, func(c condition) bool { return c.holds(value) })
	}}, nil
}

func asList(value any) []any {
	if list, ok := value.([]any); ok {
		return list
	}
	return []any{value}
}

// parseNumeric parses one comparison, such as ["=", 5], or a range, such as [">", 0, "<=", 5].
func parseNumeric(operand any) (condition, error) {
	terms, _ := operand.([]any)
	if len(terms) != 2 && len(terms) != 4 {
		return condition{}, errors.New(`numeric takes an operator and a number, or a range such as [">", 0, "<=", 100]`)
	}
	low, high := math.Inf(-1), math.Inf(1) // both inclusive
	for i := 0; i < len(terms); i += 2 {
		operator, _ := terms[i].(string)
		if !slices.Contains([]string{"=", "<", "<=", ">", ">="}, operator) {
			return condition{}, fmt.Errorf("unrecognized numeric operator %.100q; use =, <, <=, > or >=", fmt.Sprint(terms[i]))
		}
		n, ok := terms[i+1].(float64)
		switch {
		case !ok:
			return condition{}, fmt.Errorf("value of %s must be numeric", operator)
		case len(terms) == 4 && operator[0] != "><"[i/2]:
			return condition{}, errors.New("a numeric range must have > or >= first, and < or <= second")
		case i == 2 && n <= terms[1].(float64):
			return condition{}, errors.New("the bottom of a numeric range must be less than its top")
		}
		switch operator {
		case "=":
			low, high = n, n
		case ">=":
			low = n
		case ">":
			low = math.Nextafter(n, math.Inf(1))
		case "<=":
			high = n
		case "<":
			high = math.Nextafter(n, math.Inf(-1))
		}
	}
	return condition{holds: func(value any) bool {
		n, ok := value.(float64)
		return ok && low <= n && n <= high
	}}, nil
}
